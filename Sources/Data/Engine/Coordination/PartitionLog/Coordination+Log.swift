internal import MartletCausality
internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement

/// Running the head of a queue through `PartitionLogs`.
extension Coordination {
    /// Nil if the key is not linearizable.
    @inline(never)
    mutating func routeLogged(
        _ command: PendingCommand, _ turn: Turn, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Step? {
        let request = command.request
        let access = context.routing.access(to: request.key)
        if access.isDraining, !request.continuesBranch {
            // The change may be waiting for another key of its transaction.
            guard request.opensBranch,
                context.now.monotonicNs >= command.arrivedNs + Branch.shortLeaseNs
            else { return .wait(.retry) }
            replies.respond(to: request.origin, TransactionStep.lost, &context)
            return .done
        }
        guard access.isLogged else { return nil }
        guard request.ticket == nil || request.isRecovery || request.operation.carriesElements
        else {
            replies.refuseTicket(of: request, &context)
            return .done
        }
        return logs.route(command, conditions, &queues, &replies, &store, &context)
            ?? runLogged(command, turn, &store, &context)
    }

    private mutating func runLogged(
        _ command: PendingCommand, _ turn: Turn, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Step {
        let request = command.request
        let (partition, mayWrite) = (
            context.routing.partition(of: request.key), request.operation.kind != .read
        )
        // Logs may be full of intents, which only decisions remove.
        let needsRoom = mayWrite && !request.operation.isDecision
        let pending = logs.all[partition.index].state?.pending[request.key]
        guard pending.map({ $0.object != nil }) ?? true,
            !needsRoom || !logs.all[partition.index].isFull
        else {
            return .wait(logs.all[partition.index].line)
        }
        guard !needsRoom || logs.bytes < limits.bytes else {
            rejectAsFull(request, &context)
            return .done
        }
        let handle: CacheHandle
        switch loadStoredCopy(for: command, needsRead: false, turn, &store, &context) {
        case .pass(let found): handle = found
        case .stop(let step): return step
        }
        guard pending != nil || logs.isCurrent(request.key, partition, &context) else {
            return .read(handle, context.routing.logReplicas(of: partition))
        }
        if case .peer = request.origin, mayWrite, context.now.monotonicNs >= request.beginByNs {
            replies.dropLate(request.origin, &context)
            return .done
        }
        let staged = store.privateCopy(of: handle, as: pending?.object)
        guard staged.base.context.highestCounter(of: .log) <= logs.counterMax(context.now) else {
            replies.respond(to: request.origin, CoordinationError.counterForged, &context)
            return .done
        }
        if !replies.failedWrites.isEmpty,
            let step = probeQuorum(before: command, handle, nil, &store, &context)
        {
            return step
        }
        var logged = LoggedCommand(command, on: staged, in: partition, after: pending?.index ?? 0)
        guard logged.removeExpired(handle, &logs, &store, &context) else { return .wait(.retry) }
        if request.opensBranch {
            logged.begin(&logs, &queues, &replies, &context)
        } else {
            logged.run(handle, &forwarding.tickets, &logs, &queues, &replies, &store, &context)
        }
        return .done
    }

    /// Call after the routing has adopted a topology.
    mutating func followLogs(_ context: inout ShardContext) {
        guard context.routing.linearizable.isUsed else { return }
        forwarding.forgetRefusals()
        wakeRetries(&context)
        logs.followTopology(&queues, &replies, &context)
    }
}
