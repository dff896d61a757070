internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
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

/// What all requests of other coordinators about a key have in common.
struct PeerRequest: Sendable {
    let id: UInt64
    let key: ObjectKey
    let link: LinkID
    let header: PeerFrameHeader
    var timeoutMs = PeerMessage.unlimitedPatienceMs
}

/// Requests of other coordinators.
extension ReplicaService {
    /// Returns the entry on which a request is served now. Otherwise it has been refused, is served
    /// from hints, or waits for its load.
    @inline(__always)
    mutating func find(
        for work: StoreWaiters.Work, _ request: PeerRequest, _ storeWaiters: inout StoreWaiters,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> CacheHandle? {
        let (id, key, link) = (request.id, request.key, request.link)
        guard isServed(work, request, &store, &context) else { return nil }
        if let handle = store.find(key, &context) { return handle }
        guard request.timeoutMs > 0 else {
            context.dropLate(id, link)
            return nil
        }
        let deadlineNs = context.deadlineNs(timeoutMs: request.timeoutMs)
        let token = storeWaiters.add(
            work, bytes: work.size, deadlineNs: deadlineNs, nowNs: context.now.monotonicNs
        ) { store.load(key, for: $0, from: .peer(link), &context) }
        if token == nil { context.refuse(id, .overloaded, link) }
        return nil
    }

    /// Whether this node's stored copy serves the request.
    @inline(__always)
    private mutating func isServed(
        _ work: StoreWaiters.Work, _ request: PeerRequest, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        let (id, key, link, header) = (request.id, request.key, request.link, request.header)
        var isAccepted = context.accepts(header, about: key)
        if injected(.fencesByNode), header.epoch < context.routing.epoch { isAccepted = false }
        guard isAccepted else {
            context.refuse(id, .epoch, link)
            return false
        }
        let replicas = context.routing.allReplicas(of: key)
        // A node that is no primary answers from hints, unless the sender's topology makes it one.
        let isCopy =
            replicas.isHeldHere || replicas.isCompanionLeaving
            || header.epoch > context.routing.epoch
        guard replicas.isStoredHere && (isCopy || !work.isCheck) else {
            if case .check(let check) = work, BackgroundRequestKind(of: id) == nil {
                store.hints.carryOut(
                    .read(token(for: .check(link, id: id, fingerprint: check.fingerprint))), key,
                    &context
                )
            } else {
                context.refuse(id, .notReplica, link)
            }
            return false
        }
        guard replicas.isUnverified, work.isCheck,
            let refusal = Self.refusal(ofCheck: id, replicas, &context)
        else { return true }
        context.refuse(id, refusal, link)
        return false
    }
    /// Merges a write or a read repair, after fetching the cells that it builds on if need be.
    @inline(__always)
    static func serve(
        _ write: StoreWaiters.PeerWrite, _ handle: CacheHandle, _ locks: inout LockService,
        _ storeWaiters: inout StoreWaiters, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        var write = write
        let isPrepared =
            !locks.intents.isEmpty
            && locks.intents.contains(write.record, on: store.withEntry(handle) { $0.key })
        // An intent that counts towards a majority has reserved the space of its write.
        if context.space.isLow, isPrepared { write.usesReserve = true }
        let backed = write.isChosen ? store.backedVersion(of: handle, context) : nil
        let refusals = context.counters.refusals
        guard !take(write, handle: handle, &store, &context) else {
            let isMerged = context.counters.refusals == refusals
            if !isMerged, ObjectPatch.isPatch(write.record) {
                noteMissed(write, handle, &store, context)
            }
            if isMerged { store.keepBacked(handle, above: backed) }
            if isMerged, isPrepared {
                locks.noteWrite(write.record, on: store.withEntry(handle) { $0.key }, &context)
            }
            return
        }
        write.fetches += 1
        let isWaiting =
            write.fetches <= ReplicaStore.fetchesMax
            && storeWaiters.awaitCells(
                for: .write(write), of: handle, from: write.node, &store, &context)
        guard !isWaiting else { return }
        noteMissed(write, handle, &store, context)
        context.refuse(write.id, .overloaded, write.link)
    }

    /// Why a digest check is refused although its object is in memory; nil if it is served.
    @inline(__always)
    static func refusal(
        ofCheckBy owner: KeyLocks.Owner, _ handle: CacheHandle, _ locks: inout LockService,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> PeerMessage.Refusal? {
        if locks.mayRefuseChecks, BackgroundRequestKind(of: owner.round) == nil,
            let refusal = locks.refusal(
                ofCheckBy: owner, on: store.withEntry(handle) { $0.key }, &context)
        {
            return refusal
        }
        guard store.hasLaggingKeys, case let key = store.withEntry(handle, { $0.key }),
            locks.keyLocks.contains(owner, on: key),
            withholdsCopy(of: key, &store, &context)
        else { return nil }
        return .unreadable
    }
    @inline(never)
    private static func noteMissed(
        _ write: StoreWaiters.PeerWrite, _ handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: borrowing ShardContext
    ) {
        let key = store.withEntry(handle) { $0.key }
        store.noteLag(behind: CellSource(key: key, node: write.node), context)
    }

    /// Whether a replica grants its lock without showing its copy, which the round needs
    /// for the previous holder's write. If the others are no majority, that write needed this
    /// replica, and so does the round.
    @inline(never)
    private static func withholdsCopy(
        of key: ObjectKey, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {

        let replicas = context.routing.replicas(of: key)
        return store.mayLackWrite(of: key, context)
            && 2 * context.routing.countPeers(in: replicas, asFitAs: .noSpace) > replicas.primaries
    }

    // MARK: Hints

    mutating func token(for request: HintRequest) -> WaiterToken {
        WaiterToken(owner: .coordination, number: hintRequests.insert(request))
    }

    mutating func keepHint(
        _ request: PeerRequest, _ record: [UInt8], from coordinator: NodeNumber,
        for target: NodeNumber, wantsDurability: Bool, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let (id, key, link) = (request.id, request.key, request.link)
        guard context.accepts(request.header, about: key) else {
            return context.refuse(id, .epoch, link)
        }
        let replicas = context.routing.allReplicas(of: key)
        guard target != context.routing.node, replicas.holderPlace(of: target) != nil else {
            return context.refuse(id, .notReplica, link)
        }
        let receipt = HintTask.Receipt(
            token: token(for: .peerHint(link, id: id)), wantsDurability: wantsDurability,
            isLocalWrite: false, isSoleCopy: replicas.holderPlace(of: coordinator) == nil)
        store.hints.carryOut(.keep(record: record, target: target, for: receipt), key, &context)
    }

    /// - Parameter write: the write that counts the hint towards its quorum, if any.
    mutating func keepOwnHint(
        _ record: [UInt8], of key: ObjectKey, for target: NodeNumber,
        write: (id: UInt64, wantsDurability: Bool)?,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let receipt = write.map {
            HintTask.Receipt(
                token: token(for: .ownHint(write: $0.id)), wantsDurability: $0.wantsDurability,
                isLocalWrite: true, isSoleCopy: !context.routing.replicas(of: key).isHeldHere)
        }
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
