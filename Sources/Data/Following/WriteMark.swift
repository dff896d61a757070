internal import MartletCommands

/// A server's counters, of which two readings show whether it was written in between.
///
/// The replication offset would not do: it grows with pings, messages and expiry, and stands still
/// on a server without replicas.
public struct WriteMark: Sendable, Equatable {
    private static let unknown = "-"

    private let runID: String
    private let saveTime: String
    /// Since that save.
    private let changes: String
    /// It includes the writes that change nothing, such as a `BRPOP` that times out.
    private let writeCalls: String

    /// - Parameters:
    ///   - field: looks up a field of `INFO`.
    ///   - calls: its statistics of commands, by name.
    public init(field: (String) -> String?, calls: [(name: String, count: Int)]) {
        runID = field("run_id") ?? Self.unknown
        saveTime = [field("rdb_last_save_time"), field("rdb_saves")].map { $0 ?? Self.unknown }
            .joined(separator: "/")
        changes = field("rdb_changes_since_last_save") ?? Self.unknown
        let writes = calls.filter {
            $0.name == "swapdb"
                || CommandTable.find(Array($0.name.utf8))?.flags.contains(.write) == true
        }
        writeCalls = calls.isEmpty ? Self.unknown : "\(writes.reduce(0) { $0 &+ $1.count })"
    }

    public init?(text: String) {
        let words = text.split(separator: " ").map(String.init)
        guard words.count == 4 else { return nil }
        (runID, saveTime, changes, writeCalls) = (words[0], words[1], words[2], words[3])
    }

    public var text: String { "\(runID) \(saveTime) \(changes) \(writeCalls)" }

    /// Nil if the server does not report enough to tell.
    public func hasWrites(since earlier: WriteMark) -> Bool? {
        guard runID == earlier.runID else { return true }
        if saveTime == earlier.saveTime, changes != Self.unknown {
            return changes != earlier.changes
        }
        return writeCalls == Self.unknown ? nil : writeCalls != earlier.writeCalls
    }
}
