internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP

/// Choosing the node that leads a log, and so gets its commands.
///
/// It is the first of the fittest primaries. If some node cannot reach that one, a primary that
/// reaches both takes over, and stays until the earlier primary reaches all members again.
extension PartitionLogs {
    /// How long a command looks for a leader among replicas that refuse it.
    private static let leaderSearchNs: UInt64 = 800_000_000
    /// An earlier primary that was heard as leader within this time is not challenged.
    private static let incumbencyNs: UInt64 = 300_000_000
    /// How long commands go to a later primary before the earlier ones are asked again.
    private static let detourNs: UInt64 = 2_000_000_000

    /// The primary that is to lead, as far as this node can tell.
    mutating func presumedLeader(
        of partition: PartitionID, _ conditions: NodeConditions, _ context: inout ShardContext
    ) -> NodeNumber? {
        let (index, own, nowNs) = (partition.index, context.routing.node, context.now.monotonicNs)
        let replicas = context.routing.logReplicas(of: partition)
        if let node = all[index].choice.target(nowNs: nowNs),
            replicas.primaryPlace(of: node) != nil,
            context.fitnessToLead(node) < .stalled,
            node != own || mayLead(partition, replicas, conditions, &context)
        {
            return node
        }
        var (best, bestFitness) = (NodeNumber?.none, Fitness.unreachable)
        for node in replicas.nodes[..<replicas.primaries]
        where bestFitness != .serving && !all[index].choice.avoids(node, nowNs: nowNs) {
            let fitness = context.fitnessToLead(node)
            guard fitness < bestFitness,
                node != own || mayLead(partition, replicas, conditions, &context)
            else { continue }
            (best, bestFitness) = (node, fitness)
        }
        guard best == own, let other = incumbent(of: partition, replicas, context),
            replicas.primaryPlace(of: other) ?? 0 > replicas.own ?? 0,
            !all[index].choice.avoids(other, nowNs: nowNs)
        else { return best }
        return other
    }

    private mutating func mayLead(
        _ partition: PartitionID, _ replicas: ReplicaSet, _ conditions: NodeConditions,
        _ context: inout ShardContext
    ) -> Bool {
        guard replicas.isServedHere, conditions.isClockSound else { return false }
        // Its messages would wait for the disk, and the others are a majority without it.
        if context.fitnessToLead(context.routing.node) == .stalled, replicas.primaries > 2 {
            return false
        }
        if let isReachable = all[partition.index].leader?.quorum.isReachable(context.routing) {
            return isReachable
        }
        return !conditions.isLeaving
            && !all[partition.index].choice.avoids(
                context.routing.node, nowNs: context.now.monotonicNs)
            && LogQuorum(of: partition, &context.routing).isReachable(context.routing)
    }

    /// The other leader or candidate, if this node is not to challenge it.
    private mutating func incumbent(
        of partition: PartitionID, _ replicas: ReplicaSet, _ context: borrowing ShardContext
    ) -> NodeNumber? {
        guard let (node, atNs) = all[partition.index].look({ $0.hasRole ? nil : $0.heard }),
            let place = replicas.primaryPlace(of: node), let own = replicas.own, place != own,
            context.fitnessToLead(node)
                <= min(.noSpace, context.fitnessToLead(context.routing.node))
        else { return nil }
        let stays =
            place < own ? context.now.monotonicNs < atNs + Self.incumbencyNs : context.hasBrokenLink
        return stays ? node : nil
    }

    /// The node that should get a command which was forwarded to this one; nil for none.
    private mutating func betterLeader(
        of partition: PartitionID, _ replicas: ReplicaSet, isAble: Bool,
        _ context: inout ShardContext
    ) -> NodeNumber? {
        let (index, own, nowNs) = (partition.index, context.routing.node, context.now.monotonicNs)
        guard nowNs >= all[index].petitionedUntilNs else { return nil }
        if !isAble, let node = all[index].choice.target(nowNs: nowNs), node != own { return node }
        if let node = incumbent(of: partition, replicas, context) { return node }
        guard case let fitness = context.fitnessToLead(own), fitness != .serving else { return nil }
        let primaries = replicas.nodes[..<replicas.primaries]
        return primaries.min { context.fitnessToLead($0) < context.fitnessToLead($1) }
            .flatMap { context.fitnessToLead($0) < fitness ? $0 : nil }
    }

    /// Nil if this node is to lead.
    mutating func findLeader(
        for command: PendingCommand, _ partition: PartitionID, _ conditions: NodeConditions,
        _ replies: inout Replies, _ context: inout ShardContext
    ) -> Coordination.Step? {
        let (request, nowNs) = (command.request, context.now.monotonicNs)
        guard !conditions.areWritesHeld else {
            replies.refuse(request, CoordinationError.writesHeld, .overloaded, &context)
            return .done
        }
        if request.mayBeForwarded {
            guard let node = presumedLeader(of: partition, conditions, &context) else {
                let quorum = LogQuorum(of: partition, &context.routing)
                let silenceMs = request.consistency.silenceMs
                if silenceMs > 0, quorum.isMet(by: { context.expects($0, forMs: silenceMs) }) {
                    return .wait(.quorum)
                }
                if quorum.isReachable(context.routing),
                    nowNs < command.arrivedNs + Self.leaderSearchNs
                {
                    return .wait(.retry)
                }
                replies.rejectForQuorum(request.origin, CoordinationError.noLeader, &context)
                return .done
            }
            guard node == context.routing.node else { return .forward }
        } else {
            let replicas = context.routing.logReplicas(of: partition)
            let isAble = mayLead(partition, replicas, conditions, &context)
            let other = betterLeader(of: partition, replicas, isAble: isAble, &context)
            if let other, case .peer(let link, _) = request.origin {
                answer(LogAdvice(kind: .referral, node: other).body, partition, link, &context)
            }
            guard isAble, other == nil else {
                replies.refuse(request, CoordinationError.noLeader, .notReplica, &context)
                return .done
            }
        }
        return nil
    }

    // MARK: Advice

    /// Tells a candidate that the last leader is alive, and that this node could replace it.
    mutating func object(
        to candidate: NodeNumber, _ partition: PartitionID, _ link: LinkID,
        _ conditions: NodeConditions, _ context: inout ShardContext
    ) {
        let (last, own) = (all[partition.index].replica.promised.node, context.routing.node)
        let replicas = context.routing.logReplicas(of: partition)
        guard last != candidate, last != own, replicas.primaryPlace(of: last) != nil,
            context.fitnessToLead(last) < .stalled, context.fitnessToLead(own) == .serving,
            mayLead(partition, replicas, conditions, &context)
        else { return }
        answer(LogAdvice(kind: .objection, node: last).body, partition, link, &context)
    }

    mutating func take(
        _ advice: LogAdvice, from node: NodeNumber, _ partition: PartitionID,
        _ queues: inout KeyQueues, _ replies: inout Replies, _ context: inout ShardContext
    ) {
        let (index, nowNs) = (partition.index, context.now.monotonicNs)
        let fitness = context.fitnessToLead(advice.node)
        switch advice.kind {
        case .petition: all[index].petitionedUntilNs = nowNs + LeaderChoice.petitionNs
        case .objection:
            // The two could only depose each other in turns.
            guard fitness >= .stalled, let candidate = all[index].candidate,
                candidate.ballot == nil, !candidate.isRecovery
            else { return }
            petition(node, after: advice, partition, &context)
            stepDown(from: partition, forNs: Self.defeatNs, &queues, &replies, &context)
        case .referral:
            guard fitness <= min(.noSpace, context.fitnessToLead(node)),
                !all[index].choice.hasDeclined(advice.node, nowNs: nowNs)
            else { return petition(node, after: advice, partition, &context) }
            let replicas = context.routing.logReplicas(of: partition)
            let isLater =
                replicas.primaryPlace(of: advice.node) ?? 0 > replicas.primaryPlace(of: node) ?? 0
            // Of two primaries that name each other, the earlier one has a reason not to lead.
            if !isLater, all[index].choice.wasReferred(to: node, by: advice.node, nowNs: nowNs) {
                return petition(node, after: advice, partition, &context)
            }
            all[index].choice.follow(
                advice.node, from: node, forNs: isLater ? Self.detourNs : Self.incumbencyNs,
                nowNs: nowNs)
        }
    }

    private mutating func petition(
        _ node: NodeNumber, after advice: LogAdvice, _ partition: PartitionID,
        _ context: inout ShardContext
    ) {
        context.send(
            LogAdvice(kind: .petition, node: advice.node).body,
            about: all[partition.index].replica.positions, to: node)
        all[partition.index].choice.insist(
            on: node, expectsRefusal: advice.kind == .referral,
            untilNs: context.now.monotonicNs + Self.detourNs)
    }
}
