public import MartletEssentials

/// The metadata that a node stores with each of its backups.
///
///     {"version": 1, "name": "20261223-042700", "cluster": "…", "node": 2, "epoch": 9,
///      "members": [1, 2, 3]}
///
/// On disk. Names may be added, never changed.
public struct BackupNote: Equatable, Sendable {
    private static let version = 1

    /// The same for all backups that were made together.
    public var name: String
    public var cluster: String
    public var node: Int
    /// The node's topology epoch, unchanged from the backup's beginning to its end.
    public var epoch: UInt64
    /// The members whose backups belong together.
    public var members: [Int]
    /// Identifies the instant that all parts show; nil if each member has chosen its own.
    public var cut: Int?
    /// How many keys the member held; nil if its release did not count them.
    public var keys: Int?

    public init(name: String, cluster: String, node: Int, epoch: UInt64, members: [Int]) {
        self.name = name
        self.cluster = cluster
        self.node = node
        self.epoch = epoch
        self.members = members
    }

    /// Nil if the text is not a note, or is one of a later release.
    public init?(_ text: String) {
        guard let json = try? JSON(parsing: Array(text.utf8)) else { return nil }
        self.init(json: json)
    }

    public init?(json: JSON) {
        guard json["version"]?.integer == Self.version, let name = json["name"]?.string,
            let cluster = json["cluster"]?.string, let node = json["node"]?.integer,
            let epoch = json["epoch"]?.string.flatMap({ UInt64($0) })
                ?? json["epoch"]?.integer.map({ UInt64(clamping: $0) })
        else { return nil }
        self.init(
            name: name, cluster: cluster, node: node, epoch: epoch,
            members: (json["members"]?.elements ?? []).compactMap(\.integer))
        (cut, keys) = (json["cut"]?.integer, json["keys"]?.integer)
    }

    public var json: JSON {
        let common: JSON = [
            "version": .integer(Self.version), "name": .string(name), "cluster": .string(cluster),
            "node": .integer(node), "epoch": .exact(epoch),
            "members": .array(members.map(JSON.integer)),
        ]
        let optional = [("cut", cut), ("keys", keys)].compactMap { name, value in
            value.map { JSON.Member(name, .integer($0)) }
        }
        return .object(common.members + optional)
    }

    func isOfSameSet(as other: BackupNote) -> Bool {
        epoch == other.epoch && name == other.name && cluster == other.cluster && cut == other.cut
    }
}
