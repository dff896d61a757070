internal import MartletEssentials

/// Which replicas form a key's quorums. On disk and on the wire: never reuse a number.
public enum Scope: UInt8, CaseIterable, Sendable {
    /// Those in the coordinator's region. The others get each write asynchronously.
    case local = 1
    /// Those of all regions.
    case global = 2

    public var name: String { self == .local ? "local" : "global" }
}

/// Where a member runs, and whether it may store data.
public struct Site: Hashable, Sendable {
    public var region: String
    /// A witness votes in Raft, and stores neither data nor hints.
    public var isWitness: Bool

    public init(region: String = Region.defaultName, isWitness: Bool = false) {
        (self.region, self.isWitness) = (region, isWitness)
    }
}

/// A data center that stores n replicas of every partition.
public struct Region: Hashable, Sendable {
    /// On disk and on the wire: never reuse a number.
    public enum State: UInt8, CaseIterable, Sendable {
        /// It is receiving its replicas. Its members forward commands on local keys.
        case joining = 1
        case serving = 2
        /// It is giving up its replicas, or was lost. No write waits for it.
        case leaving = 3

        public var name: String {
            switch self {
            case .joining: "joining"
            case .serving: "serving"
            case .leaving: "leaving"
            }
        }
    }

    /// The region of members that name none.
    public static let defaultName = "default"
    public static let nameSizeMax = 63
    /// A number must fit `TransactionID.decisionRegion`.
    public static let numbers: ClosedRange<UInt8> = 1...15

    /// Unique among the present regions, and unchanged by renaming.
    public let number: UInt8
    public internal(set) var name: String
    public internal(set) var state: State

    /// Why this cannot name a region; nil if it can.
    public static func defect(ofName name: String) -> String? {
        let isValid = name.utf8.allSatisfy {
            switch Unicode.Scalar($0) {
            case "a"..."z", "A"..."Z", "0"..."9", "-", "_", ".": true
            default: false
            }
        }
        guard !isValid || !(1...nameSizeMax).contains(name.utf8.count) else { return nil }
        return "a region name must be 1 to \(nameSizeMax) letters, digits, '-', '_' or '.'"
    }
}

/// The regions that store data. Members of any other region store nothing, and forward commands.
///
/// Invariant: names and numbers are unique, and at least one region is serving.
public struct Regions: Hashable, Sendable {
    /// In the order in which they were added, which is that of their replicas in a partition.
    public internal(set) var all = [Region(number: 1, name: Region.defaultName, state: .serving)]
    /// The scope of keys whose keyspace sets none.
    public internal(set) var defaultScope = Scope.global
    public internal(set) var scopeChange: ScopeChange?
    /// Whether the topology has a section for regions. A step cannot remove a section.
    var isUsed = false

    public init() {}

    /// Whether partitions may have replicas in more than one region. Otherwise scopes are moot.
    @inlinable public var areSeveral: Bool { all.count > 1 }

    var hasJoining: Bool { all.contains { $0.state == .joining } }

    public subscript(name: String) -> Region? { all.first { $0.name == name } }

    /// The region whose replicas coordinate the local keys of a member in the named one.
    public func home(of name: String) -> Region {
        let serving = all.filter { $0.state == .serving }
        invariant(!serving.isEmpty, "no region is serving")
        return serving.first { $0.name == name } ?? serving[0]
    }

    var defect: String? {
        guard Set(all.map(\.name)).count == all.count, Set(all.map(\.number)).count == all.count,
            all.allSatisfy({ Region.numbers.contains($0.number) }),
            all.contains(where: { $0.state == .serving })
        else { return "regions" }
        return all.lazy.compactMap { Region.defect(ofName: $0.name) }.first
    }
}

/// What an operator can change about regions.
public enum RegionChange: Hashable, Sendable {
    /// Gives the region's members n replicas of every partition. The second region must name the
    /// default scope, since that decides the guarantees.
    case add(String, defaultScope: Scope?)
    /// Takes the region's replicas away, and then its members.
    case remove(String)
    /// Renames a region and moves its members along. No data moves.
    case rename(String, to: String)
    case setDefaultScope(Scope)
}
