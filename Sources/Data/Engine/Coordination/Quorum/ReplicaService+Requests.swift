internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRecords

/// Work that waits for the hint store.
enum HintRequest: InFlight {
    case peerHint(LinkID, id: UInt64)
    case ownHint(write: UInt64)
    /// A quorum read asks this node as a fallback.
    case check(LinkID, id: UInt64, fingerprint: UInt64)
    /// Commands that this node coordinates as a fallback.
    case fallback(load: UInt64)
}

/// Requests of other coordinators.
extension ReplicaService {
    /// Serves a write or a check, after loading the object if need be.
    @inline(__always)
    mutating func serve(
        _ event: StoreWaiters.Work, id: UInt64, _ key: ObjectKey, _ header: PeerFrameHeader,
        _ timeoutMs: UInt32, link: LinkID, _ lockService: inout LockService,
        _ logs: inout PartitionLogs, _ storeWaiters: inout StoreWaiters,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        var isAccepted = context.accepts(header, about: key)
        if injected(.fencesByNode), header.epoch < context.routing.epoch { isAccepted = false }
        guard isAccepted else { return context.refuse(id, .epoch, link) }
        let replicas = context.routing.allReplicas(of: key)
        // A node that is no primary answers from hints, unless the sender's topology makes it one.
        let isCopy =
            replicas.isHeldHere || replicas.isCompanionLeaving
            || header.epoch > context.routing.epoch
        guard replicas.isStoredHere && (isCopy || !event.isCheck) else {
            guard case .check(_, _, let fingerprint, _) = event,
                BackgroundRequestKind(of: id) == nil
            else { return context.refuse(id, .notReplica, link) }
            return store.hints.carryOut(
                .read(token(for: .check(link, id: id, fingerprint: fingerprint))), key, &context)
        }
        if replicas.isUnverified, event.isCheck,
            let refusal = Self.refusal(ofCheck: id, replicas, &context)
        {
            return context.refuse(id, refusal, link)
        }
        if let handle = store.find(key, &context) {
            return serveLoaded(event, handle, &lockService, &logs, &storeWaiters, &store, &context)
        }
        guard timeoutMs > 0 else { return context.dropLate(id, link) }
        let deadlineNs = context.deadlineNs(timeoutMs: timeoutMs)
        let bytes = if case .write(let write) = event { write.record.count } else { 0 }
        let token = storeWaiters.add(
            event, bytes: bytes, deadlineNs: deadlineNs, nowNs: context.now.monotonicNs
        ) { store.load(key, for: $0, from: .peer(link), &context) }
        if token == nil { context.refuse(id, .overloaded, link) }
    }

    /// Serves a write or a check whose object is in memory.
    @inline(__always)
    mutating func serveLoaded(
        _ work: StoreWaiters.Work, _ handle: CacheHandle, _ lockService: inout LockService,
        _ logs: inout PartitionLogs, _ storeWaiters: inout StoreWaiters,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        context.pacer.notePeerRequest()
        switch work {
        case .write(var write):
            let refusals = context.counters.refusals
            guard !Self.take(write, handle: handle, &store, &context) else {
                if context.counters.refusals != refusals, ObjectPatch.isPatch(write.record) {
                    Self.noteMissed(write, handle, &store, context)
                }
                // Coordinators do not count on a replica below its disk floor.
                if !lockService.intents.isEmpty,
                    context.counters.refusals == refusals || context.isSpaceLow
                {
                    lockService.intents.noteWrite(
                        write.record, on: store.withEntry(handle) { $0.key }, &context)
                }
                return
            }
            write.fetches += 1
            let isWaiting =
                write.fetches <= ReplicaStore.fetchesMax
                && storeWaiters.awaitCells(
                    for: .write(write), bytes: write.record.count, of: handle, from: write.node,
                    &store, &context)
            guard !isWaiting else { return }
            Self.noteMissed(write, handle, &store, context)
            context.refuse(write.id, .overloaded, write.link)
        case .cellQuery(let link, let id, let query):
            Self.sendCells(query, id, handle: handle, link: link, &store, &context)
        case .check(let link, let id, let fingerprint, let sinceNs):
            // Such a check names the time of an expiry, which a write in the log may have averted.
            if BackgroundRequestKind(of: id) == .expiry,
                logs.hasUnappliedWrite(
                    of: store.withEntry(handle) { $0.key }, beforeMs: fingerprint)
            {
                return context.refuse(id, .overloaded, link)
            }
            if !lockService.intents.isEmpty, BackgroundRequestKind(of: id) == nil,
                case let key = store.withEntry(handle, { $0.key }),
                lockService.intents.blocks(
                    key,
                    isOrdered: lockService.keyLocks.contains(.init(round: id, link: link), on: key),
                    &context)
            {
                return context.refuse(id, .locked, link)
            }
            if store.hasLaggingKeys, case let key = store.withEntry(handle, { $0.key }),
                lockService.keyLocks.isExclusive(.init(round: id, link: link), on: key),
                Self.withholdsCopy(of: key, &store, &context)
            {
                return context.refuse(id, .unreadable, link)
            }
            Self.compare(
                fingerprint, sinceNs: sinceNs, id, handle: handle, link: link, &store, &context)
        case .queue, .supersede, .copy, .logged: fatalError("it is no peer's request")
        }
    }

    @inline(never)
    private static func noteMissed(
        _ write: StoreWaiters.PeerWrite, _ handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: borrowing ShardContext
    ) {
        let key = store.withEntry(handle) { $0.key }
        store.noteLag(behind: CellSource(key: key, node: write.node), context)
    }

    /// Whether an arbiter grants its lock without showing its copy, which the round would rely on
    /// for the previous holder's write. If the others are no majority, that write needed this
    /// replica, and so does the round.
    @inline(never)
    private static func withholdsCopy(
        of key: ObjectKey, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        if injected(.trustsLaggingArbiter) { return false }
        let replicas = context.routing.replicas(of: key)
        return store.mayLackWrite(of: key, context)
            && 2 * context.routing.countPeers(in: replicas, asFitAs: .noSpace) > replicas.primaries
    }

    // MARK: Hints

    mutating func token(for request: HintRequest) -> WaiterToken {
        WaiterToken(owner: .coordination, number: hintRequests.insert(request))
    }

    mutating func keepHint(
        _ id: UInt64, _ record: [UInt8], of key: ObjectKey, for target: NodeNumber,
        wantsDurability: Bool, link: LinkID, _ header: PeerFrameHeader, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard context.accepts(header, about: key) else {
            return context.refuse(id, .epoch, link)
        }
        guard target != context.routing.node,
            context.routing.allReplicas(of: key).holderPlace(of: target) != nil
        else { return context.refuse(id, .notReplica, link) }
        let receipt = HintTask.Receipt(
            token: token(for: .peerHint(link, id: id)), wantsDurability: wantsDurability,
            isLocalWrite: false)
        store.hints.carryOut(.keep(record: record, target: target, for: receipt), key, &context)
    }

    mutating func finishHintTask(
        _ token: WaiterToken, _ outcome: HintOutcome, _ context: inout ShardContext
    ) {
        switch (hintRequests.remove(token.number), outcome) {
        case (.peerHint(let link, let id), .stored(let isDurable)):
            context.effects.append(
                .answer(link, .wrote(id: id, isDurable: isDurable), after: .none))
        case (.peerHint(let link, let id), .refused(let refusal)),
            (.check(let link, let id, _), .refused(let refusal)):
            context.refuse(id, PeerMessage.Refusal(refusal), link)
        case (.check(let link, let id, let fingerprint), .read(let hints)):
            context.counters.replicaReads += 1
            let object = hints.merged(&context)
            let hold = Hold(batch: hints.batch, isDurable: context.settings.acknowledgesDurable)
            let answer =
                object.fingerprint == fingerprint
                ? PeerMessage.same(id: id)
                : .differs(id: id, record: object.isUnknown ? [] : object.encoded())
            context.effects.append(.answer(link, answer, after: context.batches.left(of: hold)))
        case (.ownHint(let write), .stored(let isDurable)):
            notices.post(.ownHintStored(write: write, isDurable: isDurable), &context)
        case (.ownHint(let write), .refused):
            notices.post(.ownHintRefused(write: write), &context)
        case (.fallback(let load), .read):
            notices.post(.hintsLoaded(load: load, isRefused: false), &context)
        case (.fallback(let load), .refused):
            notices.post(.hintsLoaded(load: load, isRefused: true), &context)
        case (nil, _), (.peerHint, .read), (.ownHint, .read), (.check, .stored),
            (.fallback, .stored):
            fatalError("the hint store has reported something that was not asked for")
        }
    }
}
