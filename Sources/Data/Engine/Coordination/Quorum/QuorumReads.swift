internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRecords
internal import MartletReplication

/// The read and locking rounds in flight, with their timers and what they have learned about the
/// replicas.
///
/// A round asks r − 1 replicas to compare digests, hedges if they are slow, and repairs those that
/// differ. A *locking round* also waits for locks, each of whose grants shows the replica's copy.
///
/// It knows no commands. A method that ends a round returns the result, whose entry is still pinned
/// and whose locks are still held.
struct QuorumReads: Sendable {
    typealias Result = ReadRound.Result

    /// Past this many detached rounds, a round's outstanding responses are not waited for.
    private static let detachedMax = 1024

    private(set) var rounds = FlightTable<ReadRound>(.read)
    private var latencies = PeerLatencies()
    private var hedgeBudget = HedgeBudget()
    private var hedgeTimes = DeadlineWheel(tickMs: 1)
    private var deadlines = DeadlineWheel(tickMs: ShardContext.tickMs)
    private var detachedCount = 0
    /// The round that repairs each key after its reply. Looked up and never iterated.
    private var backgroundRepairs: [ObjectKey: UInt64] = [:]

    @inline(__always) var isAwaited: Bool { rounds.count > detachedCount }
    @inline(__always) var wakeNs: UInt64 { isAwaited ? hedgeTimes.nextNs : .max }

    /// The round that a queue in this state waits for, if any.
    @inline(__always)
    func round(of state: KeyQueue.State) -> ReadRound? {
        guard case .reading(let id) = state else { return nil }
        invariant(rounds.holds(id), "a queue waits for a read that has ended")
        return rounds[id]
    }

    /// The IDs of the rounds that still serve commands.
    func ids(where matches: (ReadRound) -> Bool) -> [UInt64] {
        rounds.ids.filter { rounds.look($0) { $0.map { !$0.isDetached && matches($0) } == true } }
    }

    mutating func noteLinkOpened(to node: NodeNumber) { latencies.add(node) }
    /// An overwrite has superseded something since the round's start.
    mutating func markStale(_ id: UInt64) { _ = rounds.update(id) { $0.isStale = true } }
    mutating func noteLostReplica(of id: UInt64) {
        _ = rounds.update(id) { $0.hasLostReplica = true }
    }

    /// A transaction has asked for the round's key.
    mutating func noteTransaction(beside id: UInt64) {
        _ = rounds.update(id) { $0.followsTransaction = $0.round.hasLocks }
    }

    @inline(__always)
    mutating func readFields(of id: UInt64) -> (CacheHandle?, Int)? {
        rounds.update(id) { $0.readFields() }
    }

    // MARK: Starting

    @inline(__always)
    mutating func plan(
        _ round: consuming KeyRound, _ consistency: Consistency, for request: borrowing Request,
        _ handle: CacheHandle, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> ReadPlan {
        hedgeBudget.noteRead()
        return ReadPlan(round, consistency, for: request, handle, &latencies, &store, &context)
    }

    /// Sends the round's first requests, and returns its ID.
    @inline(__always)
    mutating func start(
        _ read: consuming ReadRound, asking asked: PlaceSet, in order: PlaceList,
        _ locks: inout LockService, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> UInt64 {
        let (key, replicas, handle, nowNs) = (
            PeerKey(read.key), read.replicas, read.handle, read.startedNs
        )
        let (fingerprint, sinceNs, locked) = (read.fingerprint, read.sinceNs, read.round.places)
        var hedgeNs = read.deadlineNs
        let id = rounds.insert(consume read)
        store.pin(handle)
        store.retainSnapshot(handle)
        let timeoutMs = context.remainingMs(until: hedgeNs)
        let hold = store.holdBehindWrites(of: handle, context)
        for index in 0..<order.count where asked.contains(order[index]) {
            let node = replicas.nodes[order[index]]
            latencies.noteChosen(node, inPass: context.pass, nowNs: nowNs)
            hedgeNs = min(hedgeNs, nowNs + latencies.noteRequest(to: node, nowNs: nowNs))
            let check = PeerMessage.check(
                id: id, key: key, fingerprint: fingerprint, patienceMs: timeoutMs,
                sinceNs: context.peerClocks.leastNs(node, atNs: sinceNs, nowNs: nowNs))
            context.send(check, to: node, about: replicas, after: hold)
        }
        hedgeTimes.schedule(id, atNs: hedgeNs, nowNs: nowNs)
        if !locked.isEmpty {
            beginLocking(id, at: locked, replicas, &locks, &store, &context)
        } else if let place = latencies.placeToProbe(in: order, of: replicas, nowNs: nowNs),
            !asked.contains(place)
        {
            probe(place, of: id, &store, &context)
        }
        return id
    }

    /// Also asks a replica that reads have been avoiding, to notice when it has recovered.
    private mutating func probe(
        _ place: Int, of id: UInt64, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard hedgeBudget.spend() else { return }
        context.counters.probes += 1
        rounds[existing: id].probe = place
        if case .ask = rounds[existing: id].quorum.askAlso(place) {
            _ = ask(place, of: id, &store, &context)
        }
    }

    /// Asks one more replica; false if it is unreachable.
    private mutating func ask(
        _ place: Int, of id: UInt64, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        let read = rounds[existing: id]
        let (node, nowNs) = (read.replicas.nodes[place], context.now.monotonicNs)
        guard node != context.routing.node, context.routing.canReach(node) else { return false }
        rounds[existing: id].noteAsked(place, nowNs: nowNs)
        let check = PeerMessage.check(
            id: id, key: PeerKey(read.key),
            fingerprint: read.merged?.fingerprint ?? read.fingerprint,
            patienceMs: context.remainingMs(until: read.deadlineNs),
            sinceNs: context.peerClocks.leastNs(node, atNs: read.sinceNs, nowNs: nowNs))
        context.send(
            check, to: node, about: read.replicas,
            after: store.holdBehindWrites(of: read.handle, context))
        hedgeTimes.schedule(
            id, atNs: nowNs + latencies.noteRequest(to: node, nowNs: nowNs), nowNs: nowNs)
        return true
    }

    // MARK: Locking

    @inline(never)
    private mutating func beginLocking(
        _ id: UInt64, at places: PlaceSet, _ replicas: ReplicaSet, _ locks: inout LockService,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        context.counters.lockRounds += 1
        for place in 0..<replicas.primaries where places.contains(place) && place != replicas.own {
            _ = latencies.noteRequest(to: replicas.nodes[place], nowNs: context.now.monotonicNs)
        }
        guard case .lock(let first) = rounds.update(id, { $0.round.apply(.started(as: id)) }) else {
            fatalError("a locking round asks for no lock")
        }
        requestLocks(at: first, of: id, &locks, &store, &context)
    }

    private mutating func requestLocks(
        at places: PlaceSet, of id: UInt64, _ locks: inout LockService, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        _ = rounds.update(id) { $0.requestLocks(at: places, &locks, &store, &context) }
    }

    /// A replica has granted its lock, and has shown its copy.
    @inline(never)
    mutating func noteGrant(
        of id: UInt64, by node: NodeNumber, _ locks: inout LockService, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Result? {
        switch rounds.update(id, { $0.noteGrant(by: node, &store) }) {
        case .lock(let places): requestLocks(at: places, of: id, &locks, &store, &context)
        case .merge: return proceed(id, rounds.update(id) { $0.resume() }, &store, &context)
        case nil, .none?, .restart, .adopt, .evaluate, .askMore, .storeOwn, .chosen, .prepared,
            .refused, .resolve:
            break
        }
        return nil
    }

    /// A replica has raised the round's ballot, or has an intent whose notice is overdue. Unless
    /// that ends the round, its copy counts next.
    @inline(never)
    mutating func noteShown(
        _ shown: ShownCopy, of id: UInt64, by node: NodeNumber, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Result? {
        store.acceptor.promises.observe(max(shown.raised, shown.intent?.ballot ?? .zero), &context)
        guard let read = rounds[id], !read.isDetached,
            let place = read.replicas.holderPlace(of: node)
        else { return nil }
        if let intent = shown.intent {
            _ = rounds[existing: id].round.apply(.shown(intent, by: place))
        }
        if rounds[existing: id].round.apply(.raised(to: shown.raised, by: place)) == .restart {
            store.acceptor.promises.overtake(shown.raised, &context)
            return end(id, .restart(), &store, &context)
        }
        // Rule 7. Its commands lock the key next, which adopts the intent.
        let (consistency, primaries) = (read.consistency, read.replicas.primaries)
        guard shown.intent != nil, !read.round.plan.needsBallot,
            context.hasMajority(read.replicas) && 2 * consistency.r > primaries
                || 2 * consistency.pr > primaries
        else { return nil }
        return end(id, .refused(isBusy: false), &store, &context)
    }

    // MARK: Responses

    /// A replica has responded to a check, a lock or a read repair.
    @inline(__always)
    mutating func note(
        _ response: ReadRound.Response, of id: UInt64, from node: NodeNumber,
        _ locks: inout LockService, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Result? {
        if let result = count(response, of: id, from: node, &store, &context) { return result }
        guard response.showsCopy, rounds.update(id, { $0.isAwaitingLocks }) == true else {
            return nil
        }
        return noteGrant(of: id, by: node, &locks, &store, &context)
    }

    /// - Parameter refusal: nil if the replica has become unreachable, or its copy is unusable.
    @inline(never)
    mutating func noteFailure(
        of id: UInt64, at node: NodeNumber, _ refusal: PeerMessage.Refusal?,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Result? {
        guard let read = rounds[id] else { return nil }
        // Its request has waited in line until the round's timeout, or for a newer topology.
        let hasWaited = (refusal == .late || refusal == .epoch) && read.isAwaitingLocks
        if hasWaited || refusal == .locked || refusal == .busy {
            return end(id, .refused(isBusy: refusal == .busy), &store, &context)
        }
        if read.isAwaitingLocks, let place = read.replicas.holderPlace(of: node) {
            if refusal == .unreadable || refusal == .corrupt {
                rounds[existing: id].lostCopies.insert(place)
            }
            if read.round.ungranted.contains(place) {
                let unfit = context.routing.canReach(node) ? PlaceSet(place) : PlaceSet()
                return end(id, .restart(avoiding: unfit), &store, &context)
            }
        }
        rounds[existing: id].addFallbacks(&context)
        return count(.failed, of: id, from: node, &store, &context)
    }

    @inline(__always)
    private mutating func count(
        _ response: ReadRound.Response, of id: UInt64, from node: NodeNumber,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Result? {
        // A late response.
        guard let progress = rounds.update(id, { $0.apply(response, from: node) }) ?? nil else {
            return nil
        }
        let nowNs = context.now.monotonicNs
        if case .failed = response {
            if progress.wasPending { latencies.noteResponse(node, askedNs: nil, nowNs: nowNs) }
            if progress.wasRepairing { context.counters.repairsFailed += 1 }
        } else if progress.wasPending {
            latencies.noteResponse(node, askedNs: progress.askedNs, nowNs: nowNs)
            if case .behind(let place) = progress.event {
                rounds[existing: id].sendRepair(to: PlaceSet(place), as: id, &store, &context)
                context.counters.repairs += 1
            }
        }
        guard !progress.isOver else {
            discard(id, nowNs: nowNs)
            return nil
        }
        return proceed(id, progress.next, &store, &context)
    }

    /// Does what the round's quorum asks for, until it waits or ends.
    private mutating func proceed(
        _ id: UInt64, _ first: ReadQuorum.Effect?, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Result? {
        var next = first
        while case .ask(let place) = next {
            let isAsked = ask(place, of: id, &store, &context)
            if !isAsked { rounds[existing: id].addFallbacks(&context) }
            next = rounds.update(id) {
                isAsked ? $0.quorum.advance() : $0.quorum.apply(.failed(place))
            }
        }
        switch next ?? .none {
        case .none, .ask: return nil
        case .merge: return repairCopies(of: id, &store, &context)
        case .answer: return end(id, .succeeded(isReplicated: true), &store, &context)
        case .reject(let shortfall): return end(id, .failed(shortfall), &store, &context)
        }
    }

    // MARK: Read repair

    /// Merges the object of a replica whose digest differed. Only then does its response count.
    ///
    /// - Parameter copy: it may have waited for missing cells.
    mutating func merge(
        _ copy: StoreWaiters.PeerCopy, _ locks: inout LockService, _ waiters: inout StoreWaiters,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Result? {
        let (id, node) = (copy.read, copy.node)
        // A late response.
        guard let read = rounds[id] else { return nil }
        guard !read.isDetached else { return count(.same, of: id, from: node, &store, &context) }
        if copy.fetches == 0 { context.counters.mismatches += 1 }
        var theirs: UInt64?
        switch copy.record.isEmpty ? nil : store.receive(copy.record, from: node, for: read.handle)
        {
        case nil: theirs = Object().fingerprint
        case .corrupt: context.counters.corruptRecords += 1
        case .incomplete:
            var next = copy
            next.fetches += 1
            if copy.fetches < ReplicaStore.fetchesMax,
                waiters.awaitCells(for: .copy(next), of: read.handle, from: node, &store, &context)
            {
                return nil
            }
            if read.replicas.isHeldHere, !store.isCorrupt(read.handle) {
                store.noteLag(behind: CellSource(key: read.key, node: node), context)
            }
            if let result = endIfCatchingUp(id, &store, &context) { return result }
        case .delta(var delta):
            let fingerprint = delta.fingerprint
            // The hints of a fallback with a restored directory may hold purged values.
            if read.replicas.isHeldHere, read.replicas.primaryPlace(of: node) == nil {
                store.dropPurged(of: &delta, handle: read.handle, context)
            }
            let backed = store.backedVersion(of: read.handle, context)
            if store.merge(delta, into: read.handle, .fetched, &context) == nil {
                store.keepBacked(read.handle, above: backed)
                theirs = fingerprint
            }
        }
        guard let theirs else { return noteFailure(of: id, at: node, nil, &store, &context) }
        return note(.differs(theirs), of: id, from: node, &locks, &store, &context)
    }

    /// Enough replicas have responded, and some differed. With r > n/2 the reply waits until r
    /// replicas hold the merged object; otherwise the repair follows it.
    private mutating func repairCopies(
        of id: UInt64, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Result? {
        let (read, nowNs) = (rounds[existing: id], context.now.monotonicNs)
        store.discardSnapshot(read.handle)
        // Other replicas may have dropped an expired payload already. This must follow the merges,
        // since a sibling that lives longer keeps the others.
        store.expire(handle: read.handle, &context)
        let merged = ObjectSnapshot(store.copy(of: read.handle))
        var behind = read.places(behind: merged)
        if injected(.skipsReadRepair) { behind = PlaceSet() }
        guard !behind.isEmpty else {
            return end(id, .succeeded(isReplicated: true), &store, &context)
        }
        let far = read.places(farBehindAmong: behind, &store, context)
        if let avoided = read.placesToAvoid(among: far, context) {
            return end(id, .restart(avoiding: avoided), &store, &context)
        }
        if read.writeReplacesRepair(without: far, context) {
            return end(id, .succeeded(isReplicated: false), &store, &context)
        }
        var repairsFirst = 2 * read.consistency.r > read.replicas.primaries
        if injected(.repairsAfterAnswer) { repairsFirst = false }
        guard repairsFirst else {
            // One for each key at a time.
            if backgroundRepairs[read.key] == nil, detachedCount < Self.detachedMax {
                backgroundRepairs[read.key] = id
                rounds[existing: id].quorum.end(behind: behind)
                read.sendRepair(merged, to: behind, as: id, &store, &context)
                context.counters.backgroundRepairs += UInt64(behind.count)
            }
            return end(id, .succeeded(isReplicated: true), &store, &context)
        }
        if let earlier = backgroundRepairs[read.key] { discard(earlier, nowNs: nowNs) }
        let next = rounds.update(id) { read in
            (read.merged, read.repairStartedNs) = (merged, nowNs)
            return read.quorum.settle(behind: behind)
        }
        read.sendRepair(merged, to: behind, as: id, &store, &context)
        context.counters.repairs += UInt64(behind.count)
        hedgeTimes.schedule(id, atNs: nowNs + ReadRound.slowRepairNs, nowNs: nowNs)
        return proceed(id, next, &store, &context)
    }

    // MARK: Time

    /// The IDs of the rounds whose replicas may be slow, and of those that may have timed out.
    mutating func takeDue(nowNs: UInt64) -> (slow: [UInt64], late: [UInt64]) {
        (hedgeTimes.advance(toNs: nowNs), deadlines.advance(toNs: nowNs))
    }

    /// Times a round out, or hedges it if its replicas are slow.
    mutating func wake(
        _ id: UInt64, isSlow: Bool, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Result? {
        let (read, nowNs) = (rounds[existing: id], context.now.monotonicNs)
        guard nowNs < read.deadlineNs else {
            // The commands that have time left try again.
            if read.isAwaitingLocks { return end(id, .restart(), &store, &context) }
            for node in read.awaitedNodes { context.noteTimeout(of: node) }
            let repairs = (0..<read.replicas.primaries).count(where: read.quorum.isRepairing)
            context.counters.repairsFailed += UInt64(repairs)
            if read.isDetached { discard(id, nowNs: nowNs) }
            return end(id, .failed(read.quorum.shortfall), &store, &context)
        }
        if !isSlow || !read.isDeadlineScheduled {
            rounds[existing: id].isDeadlineScheduled = true
            deadlines.schedule(id, atNs: read.deadlineNs, nowNs: nowNs)
        }
        guard isSlow, !read.isDetached, read.quorum.canAskMore else { return nil }
        var dueNs = read.hedgeNs(latencies)
        if nowNs >= dueNs {
            if injected(.answersLateReads) { return answerLate(id, &store, &context) }
            if hedgeBudget.spend() {
                context.counters.hedges += 1
                return proceed(id, rounds[existing: id].hedgeNext(), &store, &context)
            }
            context.counters.hedgesDenied += 1
            dueNs = nowNs + PeerLatencies.hedgeRetryNs
        }
        hedgeTimes.schedule(id, atNs: dueNs, nowNs: nowNs)
        return nil
    }

    // MARK: Ending

    /// Ends a round whose coordinator has turned out to be catching up, so that its commands go to
    /// another. The replicas that it cannot merge have not failed.
    mutating func endIfCatchingUp(
        _ id: UInt64, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Result? {
        guard let read = rounds[id], read.logSerial == nil,
            store.leavesToPeers(read.key, read.replicas, &context)
        else { return nil }
        return end(id, .restart(), &store, &context)
    }

    /// Forgets the detached rounds that a topology change concerns.
    mutating func discardDetached(where isConcerned: (ReadRound) -> Bool, nowNs: UInt64) {
        for id in rounds.ids where rounds[id].map({ $0.isDetached && isConcerned($0) }) == true {
            discard(id, nowNs: nowNs)
        }
    }

    /// Ends a round for its commands; nil if that has happened before. After a success it stays,
    /// detached, while responses are outstanding.
    mutating func end(
        _ id: UInt64, _ ending: ReadRound.Ending, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Result? {
        var mayStay = ending.isSuccess && detachedCount < Self.detachedMax
        if injected(.answersLateReads) { mayStay = false }
        var isQuiet = true
        let result = rounds.update(id) { read -> Result? in
            guard !exchange(&read.isDetached, with: true) else { return nil }
            isQuiet = read.quorum.isQuiet
            if mayStay, !isQuiet, let hedge = read.hedge, read.quorum.isCounted(hedge) {
                context.counters.hedgesWon += 1
            }
            return read.result(ending, atStart: store.releaseSnapshot(read.handle), context.now)
        }
        guard let result = result ?? nil else { return nil }
        detachedCount += 1
        if isQuiet || !mayStay { discard(id, nowNs: context.now.monotonicNs) }
        return result
    }

    /// Removes a detached round. Replicas that have not responded count as slow.
    private mutating func discard(_ id: UInt64, nowNs: UInt64) {
        guard let read = rounds.remove(id), read.isDetached else {
            fatalError("the read is not detached")
        }
        detachedCount -= 1
        if !backgroundRepairs.isEmpty, backgroundRepairs[read.key] == id {
            backgroundRepairs[read.key] = nil
        }
        guard !read.quorum.isQuiet else { return }
        for place in 0..<PlaceSet.placesMax where read.quorum.isPending(place) {
            latencies.noteNoResponse(
                read.replicas.nodes[place], askedNs: read.askedNs(place) ?? nowNs, nowNs: nowNs)
        }
    }

    // MARK: Injected bugs

    private mutating func answerLate(
        _ id: UInt64, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Result? {
        guard !rounds[existing: id].isAwaitingLocks else { return nil }
        return end(id, .succeeded(isReplicated: true), &store, &context)
    }
}
