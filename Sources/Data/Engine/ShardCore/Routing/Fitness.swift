internal import MartletEssentials
internal import MartletMembership

/// What a shard knows of one member's condition. Members announce their own lack of space and of
/// writes; the rest is observed.
struct MemberState: Sendable {
    var isLinked = false
    /// It has refused a connection or announced its stop, and none has opened since.
    var refusesConnections = false
    var verdict = Liveness.alive
    /// A peer that owes a response for too long; or this node, if its disk hangs.
    var isStalled = false
    var lacksSpace = false
    var isCatchingUp = false

    @inline(__always) var isReachable: Bool { isLinked && verdict != .dead }

    /// A member that is only disconnected may still be serving others.
    var isGone: Bool { verdict == .dead || refusesConnections }
}

extension Routing {
    @inline(__always)
    func fitness(of member: NodeNumber) -> Fitness {
        let state = state(of: member)
        guard state.isReachable || member == node else { return .unreachable }
        return Fitness(
            isStalled: state.isStalled || state.verdict == .suspect, lacksSpace: state.lacksSpace,
            isCatchingUp: state.isCatchingUp)
    }

    /// How many primaries other than this node are at least so fit.
    func countPeers(in replicas: ReplicaSet, asFitAs limit: Fitness) -> Int {
        var count = 0
        for place in 0..<replicas.primaries
        where place != replicas.own && fitness(of: replicas.nodes[place]) <= limit {
            count += 1
        }
        return count
    }

    /// The first of the fittest primaries; nil if none can be reached. A home needs a complete copy
    /// more than it needs space.
    func home(among replicas: ReplicaSet) -> NodeNumber? {
        for wanted in [Fitness.serving, .noSpace, .catchingUp, .stalled] {
            for place in 0..<replicas.primaries where fitness(of: replicas.nodes[place]) == wanted {
                return replicas.nodes[place]
            }
        }
        return nil
    }
}

extension ShardContext {
    /// A node without any space cannot store even a log's ballots, like one whose disk hangs.
    func fitnessToLead(_ node: NodeNumber) -> Fitness {
        let isExhausted =
            node == routing.node ? space.holdsBatches : fullPeers.exhausted.contains(node)
        return max(routing.fitness(of: node), isExhausted ? .stalled : .serving)
    }

    /// Whether some member may be running, and unable to send commands to this node.
    var hasBrokenLink: Bool {
        routing.members.contains {
            $0 != routing.node && !routing.isLost($0) && routing.liveness(of: $0) != .dead
                && fitnessToLead($0) >= .stalled && !fullPeers.exhausted.contains($0)
        }
    }
}
