internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Everything that replicas do without a client: hinted handoff, anti-entropy, tombstone GC,
/// verification, rebalancing, corruption repair, and explaining a key to an admin.
///
/// `DataPlane` calls only this type. Confined to its shard.
struct Maintenance: Sendable {
    var shared = MaintenanceContext()
    private(set) var deliverer = HintDeliverer()
    private var receiver = HintReceiver()
    private(set) var healer = Healer()
    private(set) var mover = Mover()
    private var rescues = CorruptionRepair()
    private var inquiries = KeyInquiries()
    /// Requests for a key's hints that wait for the hint store. The link is nil for this node's own.
    private var hintRequests = FlightTable<HintListing>()

    private struct HintListing: InFlight {
        let link: LinkID?
        let id: UInt64
    }

    @inline(__always) var nextNoticeSequence: UInt64 { shared.notices.nextSequence }

    /// When work that waits for the pacer may go on; .max if none does.
    @inline(__always) var wakeNs: UInt64 {
        min(min(healer.wakeNs, receiver.wakeNs), min(deliverer.wakeNs, mover.wakeNs))
    }

    // MARK: The start, and admins

    mutating func start(
        with trees: FoundTrees, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) { healer.start(with: trees, &store, &context) }

    mutating func noteUnverified(
        _ names: [PartitionName], _ store: inout ReplicaStore, _ context: inout ShardContext
    ) { healer.openGaps(names, &shared, &store, &context) }

    mutating func noteRollback(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        healer.noteRollback(&shared, &store, &context)
    }

    mutating func noteCorruption(
        in partitions: [PartitionID], keys: [ObjectKey], _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        store.trees.each { for partition in partitions { $0.scrub(partition) } }
        for key in keys { restore(key, &store, &context) }
    }

    mutating func configure(
        periodNs: UInt64, scrubNs: UInt64, purgeRestNs: UInt64, _ context: inout ShardContext
    ) {
        healer.configure(periodNs: periodNs, scrubNs: scrubNs, purgeRestNs: purgeRestNs, &context)
    }

    mutating func compareNow(_ choice: RepairChoice, _ now: Now) {
        healer.compareNow(choice, now.monotonicNs)
    }

    mutating func expire(
        _ key: ObjectKey, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) { run(.expiry, on: key, &store, &context) }

    /// Asks what the replicas hold of a key. That changes none of them.
    mutating func describe(
        _ key: ObjectKey, token: UInt64, timeoutMs: UInt64, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard let id = inquiries.begin(key, token: token, timeoutMs: timeoutMs, &context) else {
            return
        }
        listHints(of: key, HintListing(link: nil, id: id), &store, &context)
        if context.routing.replicas(of: key).isStoredHere {
            run(.describe(id: id), on: key, &store, &context)
        }
    }

    // MARK: Peers

    /// Refuses a request that would exchange data with a replica whose purge watermark is unknown.
    @inline(__always)
    mutating func refuses(
        _ message: PeerMessage, from node: NodeNumber, _ link: LinkID, _ context: inout ShardContext
    ) -> Bool {
        !healer.freshness.isSettled && healer.refuses(message, from: node, link, &context)
    }

    mutating func serve(
        _ message: PeerMessage, from node: NodeNumber, link: LinkID, _ header: PeerFrameHeader,
        _ inFlight: some InFlightRequests, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        if case .handoff(let id, let entries) = message {
            // They are all of one partition.
            guard let first = entries.first, context.accepts(header, about: ObjectKey(first.key)),
                !context.routing.isSplit(since: header)
            else { return context.refuse(id, .epoch, link) }
            receiver.receive(id, entries, link: link, &shared, &store, &context)
        } else if case .tree(let id, let question) = message {
            guard !context.confirmation.isSuspended else { return context.refuse(id, .epoch, link) }
            let asker = Healer.Asker(node: node, link: link, id: id, header: header)
            if case .records(_, let start) = question {
                return mover.send(from: start, to: asker, store.trees, &context)
            }
            healer.answer(question, of: asker, inFlight, &shared, &store, &context)
        } else if case .hintsWanted(let id, let key) = message {
            listHints(of: ObjectKey(key), HintListing(link: link, id: id), &store, &context)
        }
    }

    /// Whether a response is for Maintenance, and not for a client's command.
    @inline(__always)
    static func awaits(_ response: PeerMessage) -> Bool {
        if let id = response.answeredID, BackgroundRequestKind(of: id) != nil { return true }
        if case .hintsKept = response { return true }
        if case .handedOver = response { return true }
        if case .refused(let id, _) = response { return FlightKind(of: id) == .handoff }
        return false
    }

    mutating func noteResponse(
        _ response: PeerMessage, from node: NodeNumber, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        if let id = response.answeredID, let kind = BackgroundRequestKind(of: id) {
            switch kind {
            case .inquiry: inquiries.note(id, node, response, &context)
            case .rescue:
                if let rescue = rescues.note(id, node, response, &shared, &context) {
                    rescues.finish(rescue, &store, &context)
                }
            case .seed: mover.noteAnswer(response, id, &store, &context)
            case .freshness, .purge, .exchange, .offer, .past:
                healer.noteAnswer(response, to: kind, id, from: node, &shared, &store, &context)
            }
        } else if case .hintsKept(let id, let hints) = response {
            inquiries.note(id, node, hints: hints, &context)
        } else if case .handedOver(let id, let windowBytes, let refused) = response {
            deliverer.noteHandedOver(
                id, windowBytes: windowBytes, refused, &shared, &store, &context)
        } else if case .refused(let id, let refusal) = response {
            context.noteRefusal(refusal, by: node)
            deliverer.fail(id, &context)
        }
    }

    mutating func noteSupportsTrees(_ node: NodeNumber, shards: Int) { healer.meet(node, shards) }

    mutating func noteLinkClosed(to node: NodeNumber) { healer.close(node) }

    /// The node can be reached again, and may have missed writes.
    mutating func noteReachable(
        _ node: NodeNumber, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        deliverer.hurry(to: node)
        healer.hurry(to: node, store.trees, &context)
    }

    mutating func noteLost(
        _ node: NodeNumber, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        deliverer.noteLost(node, &context)
        healer.noteLost(node, &shared, &store, &context)
        mover.noteLost(node, context)
        inquiries.noteLost(node, &context)
        for rescue in rescues.noteLost(node) { rescues.finish(rescue, &store, &context) }
    }

    // MARK: Time

    /// The first step of a tick: decides which partitions may be served.
    mutating func verify(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        healer.verify(store.trees, &context)
    }

    /// Runs hinted handoff, anti-entropy and tombstone GC.
    mutating func tick(
        _ inFlight: some InFlightRequests, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        receiver.tick(&shared, &store, &context)
        deliverer.tick(&store, &context)
        healer.tick(inFlight, &shared, &store, &context)
    }

    /// The last step of a tick: runs rebalancing, and times out requests about single keys.
    mutating func finishTick(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        inquiries.tick(&context)
        mover.tick(&shared, &store, &context)
        while let rescue = rescues.popDue(&context) { rescues.finish(rescue, &store, &context) }
    }

    // MARK: Topology changes

    mutating func split(_ split: Split, _ store: inout ReplicaStore, _ context: inout ShardContext)
    {
        deliverer.split()
        healer.split(split, &store, &context)
    }

    mutating func interrupt(_ change: Routing.Change, _ context: inout ShardContext) {
        if change.isFlush { receiver.refuseAll(&shared, &context) }
        deliverer.interrupt(change)
        rescues.cancel(change)
    }

    mutating func follow(
        _ change: Routing.Change, isSplit: Bool, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        mover.follow(change, isSplit: isSplit, &store, &context)
        healer.follow(change, &store, &context)
        healer.verify(after: change, store.trees, &context)
    }

    // MARK: The store's reports

    mutating func noteStored(_ context: inout ShardContext) {
        healer.settleStored(&shared, &context)
    }

    mutating func finishScan(
        _ token: ReadToken, _ outcome: ScanOutcome, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        if token.family != .objects {
            deliverer.finishScan(token.number, outcome, &shared, &store, &context)
        } else if !mover.finishScan(token.number, outcome, &shared, &store, &context) {
            healer.finishScan(token.number, outcome, &shared, &store, &context)
        }
    }

    mutating func finishBulk(
        _ result: BulkResult, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) { mover.finish(result, &store, &context) }

    /// Fetches an unreadable record from other replicas, for the waiters that the store holds.
    mutating func repair(
        _ key: ObjectKey, until deadlineNs: UInt64, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        context.counters.corruptRecords += 1
        // If no replica can restore it, the tree must stop counting it.
        shared.notices.post(.healing(.suspectTree(context.routing.partition(of: key))), &context)
        rescues.begin(key, until: deadlineNs, &store, &context)
    }

    mutating func resume(
        _ token: WaiterToken, _ handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) { run(shared.take(token), handle, &store, &context) }

    /// - Parameter failure: nil if a topology change has cancelled the waiter.
    mutating func fail(_ token: WaiterToken, _ failure: LoadFailure?, _ context: inout ShardContext)
    {
        let refusal: PeerMessage.Refusal =
            switch failure {
            case .unreadable: .unreadable
            case .refused: .overloaded
            case .unrepaired: .corrupt
            case nil: .epoch
            }
        abandon(shared.take(token), refusal, &context)
    }

    private mutating func run(
        _ task: KeyTask, on key: ObjectKey, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        if let handle = store.peek(key) { return run(task, handle, &store, &context) }
        if !shared.park(task, for: key, &store, &context) { abandon(task, .overloaded, &context) }
    }

    private mutating func run(
        _ task: KeyTask, _ handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        switch task {
        case .describe(let id):
            let own = store.copy(of: handle)
            inquiries.note(id, context.routing.node, own.isUnknown ? .none : .object(own), &context)
        case .expiry: store.expire(handle: handle, &context)
        case .shedding: store.shed(handle: handle, &context)
        // Loading has repaired it.
        case .restoration: break
        case .handoff(let chunk): receiver.goOn(chunk, &shared, &store, &context)
        case .tombstone(let task): healer.goOn(purging: task, &shared, &store, &context)
        case .past(let id): healer.goOn(settling: id, &shared, &store, &context)
        }
    }

    private mutating func abandon(
        _ task: KeyTask, _ refusal: PeerMessage.Refusal, _ context: inout ShardContext
    ) {
        switch task {
        case .describe(let id):
            inquiries.note(id, context.routing.node, .unknown(.refused(refusal)), &context)
        case .handoff(let chunk): receiver.interrupt(chunk, refusal, &shared, &context)
        case .tombstone(let task): healer.interrupt(purging: task)
        case .past(let id): healer.interrupt(settling: id, refusal, &shared, &context)
        // A later scan finds the key again.
        case .expiry, .restoration, .shedding: break
        }
    }

    /// Rewrites a corrupt record from the cache, or else from other replicas.
    private mutating func restore(
        _ key: ObjectKey, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard let handle = store.peek(key) else {
            return run(.restoration, on: key, &store, &context)
        }
        store.rewrite(handle: handle, &context)
    }

    private mutating func listHints(
        of key: ObjectKey, _ listing: HintListing, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let token = WaiterToken(owner: .maintenance, number: hintRequests.insert(listing))
        store.hints.carryOut(.read(token), key, &context)
    }

    mutating func finishHintTask(
        _ token: WaiterToken, _ outcome: HintOutcome, _ context: inout ShardContext
    ) {
        guard let listing = hintRequests.remove(token.number) else {
            fatalError("the hint store has reported a waiter twice")
        }
        var kept: [KeptHint] = []
        if case .read(let hints) = outcome {
            kept = hints.copies.map { KeptHint(target: $0.target, record: $0.object.encoded()) }
        }
        guard let link = listing.link else {
            return shared.notices.post(.hintsTold(question: listing.id, kept), &context)
        }
        context.effects.append(.answer(link, .hintsKept(id: listing.id, hints: kept), after: .none))
    }

    mutating func noteHintsDropped(
        for node: NodeNumber, _ partition: PartitionID, _ context: inout ShardContext
    ) {
        shared.notices.post(.healing(.compareSoon(node, partition)), &context)
    }

    // MARK: Deferred work

    /// Returns partitions that have become unverified, whose requests `DataPlane` interrupts.
    mutating func deliverNotice(_ store: inout ReplicaStore, _ context: inout ShardContext)
        -> [PartitionID]?
    {
        switch shared.notices.take(&context) {
        case .healing(let errand): healer.carryOut(errand, &shared, &store, &context)
        case .takeOwnHints(let id, let entries):
            receiver.receive(id, entries, link: nil, &shared, &store, &context)
        case .ownHintsAnswered(let response):
            noteResponse(response, from: context.routing.node, &store, &context)
        case .restore(let key): restore(key, &store, &context)
        case .settleStamps(let key):
            // A load corrects the timestamps by itself.
            if let handle = store.peek(key) {
                store.settleStamps(handle: handle, &context)
            } else {
                run(.expiry, on: key, &store, &context)
            }
        case .settleHint(let key): store.hints.carryOut(.settle, key, &context)
        case .hintsTold(let id, let kept):
            inquiries.note(id, context.routing.node, hints: kept, &context)
        case .partitionsUnverified(let partitions): return partitions
        case nil: fatalError("no notice is pending")
        }
        return nil
    }
}
