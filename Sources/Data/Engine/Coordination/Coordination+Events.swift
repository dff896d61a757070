internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletRecords

/// Passing peers' messages, storage progress, time and notices to the parts that they concern.
extension Coordination {
    // MARK: Requests

    /// Whether the message is a second copy of a proposal. It gets no response.
    @inline(__always)
    mutating func isDuplicate(_ message: PeerMessage, link: LinkID, _ now: Now) -> Bool {
        guard case .propose(_, _, let write) = message else { return false }
        var isNew = replicaService.proposals.insert(write.sequence, link, nowNs: now.monotonicNs)
        if injected(.acceptsDuplicateProposals) { isNew = true }
        return !isNew
    }

    mutating func receive(
        _ message: LogMessage, from node: NodeNumber, link: LinkID, _ header: PeerFrameHeader,
        _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        logs.receive(
            LogRequest(message: message, node: node, link: link, header: header), conditions,
            &storeWaiters, &queues, &replies, &store, &context)
    }

    // MARK: Responses

    /// A peer responds to a request that was sent for a command.
    @inline(__always)
    mutating func noteResponse(
        _ message: PeerMessage, from node: NodeNumber, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        if !stalledPeers.isEmpty {
            stalledPeers.noteResponse(to: message.answeredID, from: node, &context)
        }
        proposer.collisions.noteResponse(from: node)
        context.slowPeers.noteResponse(to: message.answeredID, from: node, context.now)
        switch message {
        case .same(let id) where FlightKind(of: id) == .intent,
            .wrote(let id, _) where FlightKind(of: id) == .intent:
            participant.preparations.note(id, by: node, &replies, &context)
        case .differs(let id, _) where FlightKind(of: id) == .intent,
            .shown(let id, _) where FlightKind(of: id) == .intent:
            participant.preparations.noteFailure(id, at: node, &replies, &context)
        case .same(let id):
            conclude(
                reads.note(.same, of: id, from: node, &locks, &store, &context), &store, &context)
        case .differs(let id, let record):
            mergeCopy(.init(read: id, node: node, record: record), &store, &context)
        case .shown(let id, let shown):
            conclude(reads.noteShown(shown, of: id, by: node, &store, &context), &store, &context)
            guard let record = shown.record else {
                return conclude(
                    reads.note(.same, of: id, from: node, &locks, &store, &context), &store,
                    &context)
            }
            mergeCopy(.init(read: id, node: node, record: record), &store, &context)
        case .wrote(let id, _) where FlightKind(of: id) == .read:
            conclude(
                reads.note(.repaired, of: id, from: node, &locks, &store, &context), &store,
                &context)
        case .wrote(let id, let isDurable):
            noteWritten(id, by: node, isDurable: isDurable, &store, &context)
        case .wroteBeside(let id, let isDurable, let wasKnown, let record):
            guard let report = WriteRound.Report(decoding: record, wasKnown: wasKnown) else {
                context.counters.corruptRecords += 1
                return noteFailure(of: id, at: node, nil, &store, &context)
            }
            writes.noteWritten(
                id, by: node, isDurable: isDurable, report: report, &replies, &store, &context)
        case .forwarded(let id, let reply): finishForward(id, reply, from: node, &store, &context)
        case .outbid(let id, let ballot):
            store.acceptor.promises.observe(ballot, &context)
            noteFailure(of: id, at: node, .conflict, &store, &context)
        case .epochTold(let id, let epoch):
            gate.noteResponse(to: id, epoch: epoch, from: node, in: &context.confirmation)
            reviewConfirmation(&context)
        case .refused(let id, let refusal):
            var isCounted = false
            if injected(.countsRefusals) { isCounted = true }
            if isCounted { noteWritten(id, by: node, isDurable: true, &store, &context) }
            context.noteRefusal(refusal, by: node)
            noteFailure(of: id, at: node, refusal, &store, &context)
        // Requests, and responses to Maintenance or to release 0.4.0.
        case .handedOver, .hintsKept, .treeTold, .write, .check, .lock, .unlock, .chosen, .forward,
            .hint, .handoff, .wait, .bound,
            .log, .intent, .propose, .inquiry, .probe, .cellsWanted, .batch, .batchServed,
            .hintsWanted, .tree, .epochWanted,
            .control, .execute, .executed:
            break
        }
    }

    /// A replica has stored a write, or has accepted a proposal.
    mutating func noteWritten(
        _ id: UInt64, by node: NodeNumber, isDurable: Bool, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard let index = proposer.index(of: id, &writes) else {
            return writes.noteWritten(
                id, by: node, isDurable: isDurable, &replies, &store, &context)
        }
        let ending = proposer.note(
            { .accepted(by: $0, isDurable: isDurable) }, from: node, at: index, &writes, &replies,
            &store, &context)
        conclude(ending, &context)
    }

    /// - Parameter refusal: nil if it is unknown whether the node has carried out the request.
    mutating func noteFailure(
        of id: UInt64, at node: NodeNumber, _ refusal: PeerMessage.Refusal?,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        switch FlightKind(of: id) {
        case .read:
            conclude(
                reads.noteFailure(of: id, at: node, refusal, &store, &context), &store, &context)
        case .write:
            guard let index = proposer.index(of: id, &writes) else {
                return writes.noteFailure(of: id, at: node, refusal, &replies, &store, &context)
            }
            conclude(
                proposer.note(
                    { .failed(at: $0, refusal) }, from: node, at: index, &writes, &replies, &store,
                    &context), &context)
        case .forward: failForward(id, at: node, refusal, &store, &context)
        case .intent: participant.preparations.noteFailure(id, at: node, &replies, &context)
        case .handoff, nil: break
        }
    }

    /// Loads the rounds that have responses, and adds the entries that they pin: see `Prefetch`.
    mutating func locate(_ lookups: [Prefetch.Lookup], for prefetch: inout Prefetch) {
        var sum = 0
        for case .response(let id) in lookups {
            let found: (handle: CacheHandle?, sum: Int)? =
                switch FlightKind(of: id) {
                case .read: reads.readFields(of: id)
                case .write: writes.readFields(of: id)
                case .forward, .handoff, .intent, nil: nil
                }
            guard let found else { continue }
            sum &+= found.sum
            if let handle = found.handle { prefetch.handles.append(handle) }
        }
        prefetch.sum &+= sum
    }

    // MARK: Peers

    mutating func noteLinkOpened(
        to node: NodeNumber, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        reads.noteLinkOpened(to: node)
        forwarding.latencies.add(node)
        logs.noteReachable(node, context.routing.partitioning)
        gate.noteLinkOpened(to: node, &context)
        startupLinks.noteOpened(to: node, nowNs: context.now.monotonicNs)
        locks.intents.noteLinkOpened(context.now)
        if startupLinks.isWaiting || clockJudgement != .sound { wakeRetries(&context) }
        if injected(.keepsRoundsAfterRestart) { return }
        // The node may have restarted, and forgotten that it must refuse rounds from before it has
        // dropped an intent.
        for id in reads.ids(where: {
            $0.logSerial == nil && $0.replicas.holderPlace(of: node) != nil
        }) {
            conclude(reads.end(id, .restart(), &store, &context), &store, &context)
        }
    }

    // MARK: The store

    /// More batches are written or durable, so this node's own copies count.
    mutating func noteStored(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        if !precomputations.isEmpty { storePrecomputed(&store, &context) }
        if !logs.all.isEmpty { logs.noteStored(&storeWaiters, &queues, &replies, &store, &context) }
        participant.preparations.noteStored(&replies, &context)
        store.acceptor.noteStored(&context)
        while let (id, isDurable) = writes.takeStored(context) {
            noteWritten(id, by: context.routing.node, isDurable: isDurable, &store, &context)
        }
    }

    /// See `Acceptor.settled`.
    mutating func noteSettled(
        _ key: ObjectKey, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        replicaService.resumeChecks(of: key, &locks, &store, &context)
        replicaService.grantLocks(on: key, &locks, &storeWaiters, &store, &context)
        wakeAfterWrite(of: key, &store, &context)
    }

    // MARK: Time and notices

    mutating func tick(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        let nowNs = context.now.monotonicNs
        gate.tick(&context)
        wakeIfGateIsOpen(&context)
        reviewOwnWrites(&store, &context)
        // A round may be waiting for a fetch that has become a long copy.
        for key in store.copies.incoming.map(\.key) {
            guard let queue = queues.queue(of: key), case .reading(let id) = queues[queue].state
            else { continue }
            conclude(reads.endIfCatchingUp(id, &store, &context), &store, &context)
        }
        replies.failedWrites.tick(nowNs: nowNs)
        if !stalledPeers.isEmpty { stalledPeers.tick(&context) }
        reviewStalls(&store, &context)
        reviewSilence(&context)
        writes.tickRegions(&replies, &context)
        context.precomputed.tick(nowNs: nowNs, into: &context.effects)
        deferredSteps.tick(&replies, &context)
        storePrecomputed(&store, &context)
        participant.expire(&locks, &store, &context)
        locks.expireLeases(&context)
        locks.intents.tick(&context)
        startupLinks.tick(nowNs: nowNs)
        wakeRetries(&context)
        if context.routing.linearizable.isUsed {
            logs.tick(conditions, &storeWaiters, &queues, &replies, &store, &context)
        }
        for waiter in storeWaiters.takeLate(nowNs: nowNs, &store) { timeOut(waiter, &context) }
    }

    @inline(__always) var nextNoticeSequence: UInt64 {
        min(
            min(notices.nextSequence, locks.notices.nextSequence, replies.notices.nextSequence),
            min(
                logs.notices.nextSequence, replicaService.notices.nextSequence,
                writes.notices.nextSequence))
    }

    mutating func deliverNotice(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        let own = context.routing.node
        switch takeOldestNotice(&context) {
        case .wake(let line): wake(line, &store, &context)
        case .writeEnded(let key): wakeAfterWrite(of: key, &store, &context)
        case .verdict(let doubt, let reply): noteVerdict(reply, on: doubt, &store, &context)
        case .releaseReceipts(let key): releaseReceipts(of: key, &store, &context)
        case .loggedPopEnded(let command, let reply):
            noteLoggedPop(command, reply, &store, &context)
        case .grantLocks(let key):
            replicaService.grantLocks(on: key, &locks, &storeWaiters, &store, &context)
        case .claimArrived(let key): rejectBusySteps(on: key, &store, &context)
        case .claimEnded(let id, let key): rejectBusySteps(on: key, ended: id, &store, &context)
        case .collided(let key): proposer.collisions.contended.note(key, context.now)
        case .ownLockGranted(let id):
            conclude(reads.noteGrant(of: id, by: own, &locks, &store, &context), &store, &context)
        case .ownLockRefused(let id, let isBusy):
            conclude(reads.end(id, .refused(isBusy: isBusy), &store, &context), &store, &context)
        case .peerStalled(let node, let id, let key):
            stalledPeers.add(node, owing: id, on: key, &context)
        case .supersede(let overwrite): supersede(overwrite, &store, &context)
        case .keepHint(let key, let record, let target, let write):
            replicaService.keepOwnHint(record, of: key, for: target, write: write, &store, &context)
        case .missedWrite(let key, let target, let bytes):
            store.hints.noteMissedWrite(of: key, bytes: bytes, by: target, &context)
        case .copyFailed(let id, let node):
            conclude(
                reads.endIfCatchingUp(id, &store, &context)
                    ?? reads.noteFailure(of: id, at: node, nil, &store, &context), &store, &context)
        case .ownHintStored(let id, let isDurable):
            noteWritten(id, by: own, isDurable: isDurable, &store, &context)
        case .ownHintRefused(let id): noteFailure(of: id, at: own, nil, &store, &context)
        case .loadHints(let key, let load):
            store.hints.carryOut(
                .read(replicaService.token(for: .fallback(load: load))), key, &context)
        case .hintsLoaded(let load, let isRefused):
            finishHintLoad(load, isRefused: isRefused, &store, &context)
        case nil: fatalError("no notice is pending")
        }
    }

    private mutating func takeOldestNotice(_ context: inout ShardContext) -> CoordinationNotice? {
        let sequence = nextNoticeSequence
        if notices.nextSequence == sequence { return notices.take(&context) }
        if locks.notices.nextSequence == sequence { return locks.notices.take(&context) }
        if writes.notices.nextSequence == sequence { return writes.notices.take(&context) }
        if replies.notices.nextSequence == sequence { return replies.notices.take(&context) }
        if logs.notices.nextSequence == sequence { return logs.notices.take(&context) }
        return replicaService.notices.take(&context)
    }
}
