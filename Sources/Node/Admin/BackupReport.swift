public import MartletBackups
public import MartletEssentials

/// `GET /v1/backup`: what a node does with its backups, or did last.
public struct BackupReport: Sendable, Equatable {
    public enum State: String, Sendable {
        /// Nothing since the start.
        case none
        case copying
        case checking
        case done
        case failed
    }

    /// Failures after which a program may try again.
    public enum Cause: String, Sendable {
        case nameTaken = "name_taken"
        case topologyChanged = "topology_changed"
        case unverified
        case diskStalled = "disk_stalled"
        /// Too little space is free for snapshots.
        case diskLow = "disk_low"
        /// No majority responds quickly enough to pause writes.
        case tooSlow = "too_slow"
    }

    /// A backup in the folder.
    public struct Backup: Sendable, Equatable {
        public var name: String
        /// In seconds since 1970.
        public var time: Int
        /// Of the topology that it goes by.
        public var epoch: UInt64
        public var files: Int
        /// Of all its files, also of those that it shares with others.
        public var bytes: Int

        public init(name: String, time: Int, epoch: UInt64, files: Int, bytes: Int) {
            self.name = name
            self.time = time
            self.epoch = epoch
            self.files = files
            self.bytes = bytes
        }
    }

    public var node: Int
    public var state = State.none
    /// This node's folder.
    public var folder = ""
    /// The backup that is made, or looked at.
    public var name = ""
    public var copiedBytes = 0
    public var milliseconds = 0
    public var reason: String?
    public var cause: Cause?
    /// All in the folder that have all their files, oldest first; known once it is done.
    public var backups: [Backup] = []
    /// After a listing: the backups in all members' folders that this node can see, damaged ones
    /// included.
    public var parts: [BackupPart]?

    /// Each where it applies: `operation` (identifies the order), `done_bytes`, `total_bytes`,
    /// `cut`, `time`, `pause_ms`, `archived_chunks`, of a listing `concurrent_changes`, and of a
    /// restore `percent`, `keys_restored`, `keys_skipped`, `keys_left_out`, `keys_merged` and
    /// `elements_added`, or in a dry run `keys_new`, `keys_equal`, `keys_differing`,
    /// `keys_unmergeable` and `elements_missing`.
    public var figures: [String: Int] = [:]
    /// Each where it applies: of a restore `cluster`, `left_out`, `warnings`, `indexes_restored`
    /// and `definitions_missing`, of a listing `in_use`, and of a removal `versioned`.
    public var details: [String: JSON] = [:]
    /// The report of the order before, whose sender may not have seen its end yet.
    public var previous: JSON?

    public init(node: Int) { self.node = node }

    public var isUnderWay: Bool { state == .copying || state == .checking }

    /// For a user who only monitors: without the texts, which name keys, users and indexes.
    var summary: BackupReport {
        var summary = self
        (summary.details, summary.parts, summary.previous) = ([:], nil, nil)
        summary.reason = reason.map { _ in "only a user with '+@admin' may see the reason" }
        return summary
    }

    /// Scripted against: names may be added, never changed.
    ///
    ///     {"node", "state", "folder", "name", "copied_bytes", "milliseconds", "reason", "cause",
    ///      "backups": [{"name", "time", "epoch", "files", "bytes"}],
    ///      "parts": [{"folder", "number", "time", "note", "files", "bytes", "damage"}]}
    public var json: JSON {
        let listing = parts.map { [JSON.Member("parts", .array($0.map(\.json)))] } ?? []
        let failure = cause.map { [JSON.Member("cause", .string($0.rawValue))] } ?? []
        let optional = details.merging(figures.mapValues(JSON.integer)) { $1 }
            .sorted { $0.key < $1.key }.map { JSON.Member($0.key, $0.value) }
        let earlier = previous.map { [JSON.Member("previous", $0)] } ?? []
        return .object(progress.members + failure + listing + optional + earlier)
    }

    private var progress: JSON {
        [
            "node": .integer(node),
            "state": .string(state.rawValue),
            "folder": .string(folder),
            "name": .string(name),
            "copied_bytes": .integer(copiedBytes),
            "milliseconds": .integer(milliseconds),
            "reason": reason.map(JSON.string) ?? .null,
            "backups": .array(
                backups.map { backup in
                    [
                        "name": .string(backup.name),
                        "time": .integer(backup.time),
                        "epoch": .exact(backup.epoch),
                        "files": .integer(backup.files),
                        "bytes": .integer(backup.bytes),
                    ]
                }),
        ]
    }
}
