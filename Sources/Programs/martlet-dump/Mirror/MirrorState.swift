internal import MartletClient
internal import MartletEssentials
internal import MartletFollowing
internal import MartletPlatform

/// How far a mirror has come, in the file that it continues from.
///
///     {"version": 1, "cursor", "selection", "target", "partial", "exclusions",
///      "spared_databases", "spares", "servers", "replication_id"}
struct MirrorState: Equatable {
    private static let version = 1
    private static let sizeMax = 256 << 20

    /// The target has every change before it. Nil until a full copy ends.
    var cursor: ChangeCursor?
    /// The options that select keys.
    var selection = ""
    /// See `MirrorTarget.identity`.
    var target = ""
    /// See `KeyCopier.isPartial`.
    var isPartial = false
    /// The patterns that a follower has excluded. `FLUSHALL` makes the cluster forget them.
    var exclusions: [String] = []
    /// Those in which only the target had keys when the first copy began.
    var sparedDatabases: [Int] = []
    /// Whether the target differs from the cluster in keys that were spared.
    var sparesKeys = false
    var servers = TargetServers()

    /// Nil if there is no such file.
    static func load(from path: String) throws -> MirrorState? {
        guard FileSystem.exists(path) else { return nil }
        let invalid = Failure.failed(
            "\(path) is not a mirror state file: remove it, or name another file with --state")
        let bytes = try FileSystem.read(path, bytesMax: sizeMax)
        guard let json = try? JSON(parsing: bytes), json["version"]?.integer == version,
            let cursor = json["cursor"]?.string, let selection = json["selection"]?.string,
            let target = json["target"]?.string
        else { throw invalid }
        // Releases before 0.6.0 list there the keys that they could not copy.
        let isComplete = json["unsettled"]?.elements.isEmpty ?? true
        return MirrorState(
            cursor: cursor.isEmpty || !isComplete ? nil : ChangeCursor(rawValue: cursor),
            selection: selection,
            target: target, isPartial: json["partial"]?.bool == true,
            exclusions: json["exclusions"]?.elements.compactMap(\.string) ?? [],
            sparedDatabases: json["spared_databases"]?.elements.compactMap(\.integer) ?? [],
            sparesKeys: json["spares"]?.bool == true,
            servers: TargetServers(
                addresses: json["servers"]?.elements.compactMap(\.string) ?? [],
                replicationID: json["replication_id"]?.string ?? ""))
    }

    func save(to path: String) throws {
        let json: JSON = [
            "version": .integer(Self.version), "cursor": .string(cursor?.rawValue ?? ""),
            "selection": .string(selection), "target": .string(target), "partial": .bool(isPartial),
            "exclusions": .array(exclusions.map(JSON.string)), "spares": .bool(sparesKeys),
            "spared_databases": .array(sparedDatabases.map(JSON.integer)),
            "servers": .array(servers.addresses.map(JSON.string)),
            "replication_id": .string(servers.replicationID),
        ]
        try FileSystem.writeAtomically(Array((json.text + "\n").utf8), to: path)
    }
}
