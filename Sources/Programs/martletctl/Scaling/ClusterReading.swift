/// What one look at a cluster has told: all that is decided by.
struct ClusterReading: Sendable {
    struct Member: Sendable {
        /// 32 hexadecimal digits, for ever the same.
        var id: String
        var number: Int
        var peerAddress = ""
        var zone = ""
        var weight = 100
        /// It gives up all that it holds, and is a member until then.
        var isLeaving = false
        /// Whether it serves requests.
        var isReady = true
        /// Nil when it did not tell.
        var uptimeSeconds: Double?
        /// Percent of its processors that it has used since the look before; nil when unknown.
        var cpu: Double?
        /// Since the look before, too.
        var requestsPerSecond: Double?
        var processors: Double?
        /// What it stores, and the percent of its room that this takes.
        var dataBytes: Double?
        var diskPercent: Double?
    }

    /// Why the members are not to change now.
    enum Obstacle: Equatable, Sendable {
        case moving
        case leaderless
        case disagreement
        /// Loads and shares are not comparable between regions, and a provider knows of none.
        case regions
        /// These cannot be reached by the others, or do not answer.
        case away([Int])

        var text: String {
            switch self {
            case .moving: "rebalancing is in progress"
            case .regions: "clusters with several regions or a witness must be sized by hand"
            case .leaderless: "the cluster has no leader"
            case .disagreement: "the members do not agree on the topology yet"
            case .away(let nodes):
                "node\(nodes.count == 1 ? "" : "s") "
                    + nodes.map(String.init).joined(separator: ", ") + " cannot be reached"
            }
        }
    }

    /// When it was, on a clock that never goes back.
    var seconds: Double
    /// The version of the topology.
    var epoch: Int
    /// How many replicas there are to be of each key.
    var n: Int
    /// By number.
    var members: [Member]
    /// What is not here is unknown.
    var figures: [Measure: Double] = [:]
    var obstacle: Obstacle?

    /// Where the next node would do the most good.
    var scarcestZone: String {
        Self.weights(of: members).min { ($0.weight, $0.zone) < ($1.weight, $1.zone) }?.zone ?? ""
    }

    /// Who can best be done without: of the zone that has the most, the newest. Nil where replicas
    /// would be left with fewer zones.
    var leaver: Member? {
        let zones = Self.weights(of: members)
        func weight(_ member: Member) -> Int {
            zones.first { $0.zone == member.zone }?.weight ?? 0
        }
        return members.filter { member in
            zones.count > n || members.contains { $0.zone == member.zone && $0.id != member.id }
        }.max { (weight($0), $0.number) < (weight($1), $1.number) }
    }

    private static func weights(of members: [Member]) -> [(zone: String, weight: Int)] {
        Dictionary(grouping: members, by: \.zone).map { zone, members in
            (zone, members.reduce(0) { $0 + $1.weight })
        }
    }
}
