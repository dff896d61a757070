internal import MartletEssentials
internal import MartletPeerProtocol

/// Passing other coordinators' requests to the parts that serve them.
extension Coordination {
    @inline(__always)
    mutating func serve(
        _ message: PeerMessage, from node: NodeNumber, link: LinkID, _ header: PeerFrameHeader,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let now = context.now
        if !precomputations.isEmpty {
            guard
                let earlier = precomputations.holdBack(
                    .init(message, from: node, link: link, header, now), context)
            else { return }
            serve(held: earlier, &store, &context)
        }
        // No changed cell takes less than a 32nd of its counted size.
        if let (key, record) = message.write(largerThan: context.settings.loopSizeMax / 32),
            precomputations.precomputes(
                record, of: key, .init(message, from: node, link: link, header, now), &store,
                &context)
        {
            return
        }
        if case .forward(let id, let consistency, let arguments) = message {
            let command = ForwardedCommand(
                id: id, consistency: consistency, arguments: arguments, node: node, link: link)
            if let request = forwarding.receive(command, header, conditions, &replies, &context) {
                receive(request, &store, &context)
            }
        } else if let (work, handle) = replicaService.serve(
            message, from: node, link: link, header, &locks, &storeWaiters, &store, &context)
        {
            serve(work, handle, &store, &context)
        }
    }

    @inline(__always)
    mutating func serve(
        _ work: StoreWaiters.Work, _ handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        // Such a check names the time of an expiry, which a write that is not merged may have
        // averted.
        if case .check(let check) = work, BackgroundRequestKind(of: check.id) == .expiry,
            case let key = store.withEntry(handle, { $0.key }),
            store.acceptor.contains(key)
                || logs.hasUnappliedWrite(
                    of: key, beforeMs: KeyExpiry(of: key, word: check.fingerprint).atMs)
        {
            return context.refuse(check.id, .overloaded, check.link)
        }
        replicaService.serve(work, handle, &locks, &storeWaiters, &store, &context)
    }

    // MARK: Workers

    @inline(never)
    private mutating func serve(
        held: [EarlyMessages.Waiting], _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        for one in held {
            serve(
                one.late(nowNs: context.now.monotonicNs), from: one.node, link: one.link,
                one.header, &store, &context)
        }
    }

    /// Serves all held messages at once, so that a lost node's locks go with its others.
    mutating func releaseMessages(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        for index in precomputations.indices {
            serve(held: precomputations.takeMessages(at: index), &store, &context)
        }
    }

    mutating func notePrefetched(
        _ command: UInt64, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        prefetches.pending.remove(command)
        wake(.retry, &store, &context)
    }

    /// Resumes what has waited for a worker, once its pages are stored.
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
            if request.key == result.key, request.mayBeForwarded {
                queues.extendTimeouts(in: lane, by: extraMs, context.now)
            }
        }
        if let write = done.write {
            serve(held: [write] + done.laterMessages.take(), &store, &context)
        }
        resumeSteps(of: result.key, &store, &context)
        wakeRetries(&context)
        precomputations.startWorker(&context)
    }
}
