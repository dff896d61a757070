internal import MartletCommands
internal import MartletEssentials

/// Making requests wait for `Precomputations` and `PagePrefetches`, and resuming them.
extension Coordination {
    /// Whether the command must wait for a worker, or for the repair of a corrupt page.
    @inline(__always)
    mutating func awaitsPages(
        _ command: PendingCommand, _ handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        if store.isCorrupt(handle) { return true }
        if !precomputations.isEmpty || command.request.operation.mayProcessMuch,
            precomputations.awaitsPrecomputation(command, handle, &lockService, &store, &context)
        {
            return true
        }
        guard store.arePagesCold(context.now) else { return false }
        prefetches.prefetchPages(for: command, handle, &store, &context)
        return prefetches.pending.contains(command.sequence)
    }

    mutating func notePrefetched(
        _ command: UInt64, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        prefetches.pending.remove(command)
        wake(.retry, &store, &context)
    }

    mutating func notePrecomputed(
        _ result: Precomputed, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        precomputations.noteResult(result, &store, &context)
        storePrecomputed(&store, &context)
    }

    @inline(never)
    mutating func storePrecomputed(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        guard precomputations.storePages(&store, &context) else { return }
        var done = precomputations.removeFirst()
        let result = done.result
        context.precomputed.add(result, after: lastSequence, context.now)
        // Enough for a round, in which the other replicas take at least 4 KiB per millisecond.
        let extraMs = UInt32(clamping: 100 + (result.record?.count ?? 0) / 4096)
        for lane in queues.allLanes {
            let request = queues[queues.head(of: lane)].command.request
            guard request.key == result.key, request.mayBeForwarded else { continue }
            queues.extendTimeouts(in: lane, by: extraMs, context.now)
        }
        if let write = done.write {
            serve(held: [write] + done.laterMessages.take(), &store, &context)
        }
        for step in done.steps { receive(step, &store, &context) }
        wakeRetries(&context)
        precomputations.startWorker(&context)
    }

    /// Whether the message waits behind a write of its key.
    @inline(never)
    mutating func holdsBack(
        _ waiting: EarlyMessages.Waiting, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        guard let earlier = precomputations.holdBack(waiting, context) else { return true }
        serve(held: earlier, &store, &context)
        return false
    }

    /// Serves all held messages at once, so that a lost node's locks go with its others.
    mutating func releaseMessages(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        for index in precomputations.indices {
            serve(held: precomputations.takeMessages(at: index), &store, &context)
        }
    }

    private mutating func serve(
        held: [EarlyMessages.Waiting], _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        for one in held {
            serve(
                one.late(nowNs: context.now.monotonicNs), from: one.node, link: one.link,
                one.header, &store, &context)
        }
    }
}
