internal import MartletCausality
internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement

/// Running the head of a queue through `PartitionLogs`.
extension Coordination {
    /// Nil if the key is not linearizable.
    @inline(never)
    mutating func attemptLogged(
        _ command: PendingCommand, _ turn: Turn, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Step? {
        let access = context.routing.access(to: command.request.key)
        if let step = logs.route(command, access, conditions, &queues, &replies, &store, &context) {
            return step
        }
        guard access.isLogged else { return nil }
        let partition = context.routing.partition(of: command.request.key)
        return runLogged(command, partition, turn, &store, &context)
    }

    private mutating func runLogged(
        _ command: PendingCommand, _ partition: PartitionID, _ turn: Turn,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Step {
        let (request, index) = (command.request, partition.index)
        let mayWrite = request.operation.kind != .read
        // Logs may be full of intents, which only decisions remove.
        let needsRoom = mayWrite && !request.operation.isDecision
        let pending = logs.all[index].state?.pending[request.key]
        guard pending.map({ $0.object != nil }) ?? true, !needsRoom || !logs.all[index].isFull
        else {
            return .wait(logs.all[index].line)
        }
        guard !needsRoom || logs.bytes < limits.bytes else {
            rejectAsFull(request, &context)
            return .done
        }
        let awaited = turn.handle.flatMap { store.isFallbackCopy($0) ? nil : $0 }
        let found = awaited ?? store.find(request.key, &context)
        if context.work.isPressed,
            let line = HeavyWork.line(
                for: request.operation,
                size: found.map { store.size(of: $0, isPassSpent: context.work.isSpent) },
                hasTurn: turn.isGranted, context.work)
        {
            return .wait(line)
        }
        guard let handle = found else { return .load(ofHints: false) }
        if awaitsPages(command, handle, &store, &context) { return .wait(.retry) }
        guard pending != nil || logs.isCurrent(request.key, partition, &context) else {
            return .read(handle, context.routing.logReplicas(of: partition))
        }
        if case .peer = request.origin, mayWrite, context.now.monotonicNs >= request.beginByNs {
            replies.dropLate(request.origin, &context)
            return .done
        }
        var staged = store.privateCopy(of: handle, as: pending?.object)
        guard staged.base.context.highestCounter(of: .log) <= logs.counterMax(context.now) else {
            respond(to: request.origin, CoordinationError.counterForged, &context)
            return .done
        }
        if !replies.failedWrites.isEmpty,
            let step = probeQuorum(before: command, handle, nil, &store, &context)
        {
            return step
        }
        return logs.run(
            command, &staged, after: pending?.index ?? 0, handle, partition, participant.branches,
            &queues, &replies, &store, &context)
    }

    mutating func receiveLogMessage(
        _ message: LogMessage, from node: NodeNumber, link: LinkID, _ header: PeerFrameHeader,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        logs.receive(
            message, from: node, link: link, header, conditions, &storeWaiters, &queues, &replies,
            &store, &context)
    }

    /// Call after the routing has adopted a topology.
    mutating func followLogs(_ context: inout ShardContext) {
        guard context.routing.linearizable.isUsed else { return }
        forwarding.forgetRefusals()
        wakeRetries(&context)
        logs.followTopology(&queues, &replies, &context)
    }
}
