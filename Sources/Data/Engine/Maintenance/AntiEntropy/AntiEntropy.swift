internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Compares this node's partitions with their other replicas, and sends what either has missed.
///
/// Each pair of replicas compares each partition once a period, and soon after one was away or its
/// hints were dropped. While nothing differs that takes one request and one response. Where the
/// roots differ, an `Exchange` finds the keys that do. This file decides when each happens.
struct AntiEntropy: MaintenanceJob {
    enum Notice: Sendable {
        /// Compare the partition now, unless it was found equal since then.
        case compare(PartitionID, sinceNs: UInt64)
        /// See `ReplicaPairs.invalidate` and `ReplicaPairs.expedite`.
        case invalidate(PartitionID)
        case expedite([PartitionID])
        /// Moves wait until these partitions are found equal since these times.
        case awaitedByMoves([PartitionID: UInt64])
        case lagChanged(PartitionID, PurgeLag?)
        /// A `PurgeCatchUp.Batch` has ended; it is incomplete if some keys were not decided.
        case catchUpEnded(id: UInt64, isComplete: Bool)
        /// `KeyComparisons` has sent a peer what it lacked.
        case sent(RepairWork, PartitionID, to: NodeNumber)
        /// The node, which may be this one, has taken a full chunk of hints.
        case hintBacklog(NodeNumber)
        /// The partition can be compared again. An interrupted refill may be repeated.
        case refillEnded(PartitionID, wasInterrupted: Bool)
    }

    enum Pending: Sendable {
        /// The indices of the pairs, in the order of the request.
        case roots([Int], startNs: UInt64)
        /// The current step of the exchange that has this request's ID.
        case exchange
    }

    static let timeoutNs: UInt64 = 10_000_000_000
    /// Longer than a write takes to reach all replicas.
    static let restNs: UInt64 = 300_000_000
    /// Until a pair that differed, or could not be compared, is tried again.
    static let retryNs: UInt64 = 2_000_000_000
    /// The same for a pair that only waits for its turn while a move waits for it.
    private static let moveRetryNs: UInt64 = 50_000_000
    /// Exchanges at once, and requests about roots at once: few enough for clients not to notice.
    private static let countMax = 8
    private static let rootsPerRequest = 64
    /// Pairs visited in one tick; an eighth of that after a full cycle in which none was due.
    private static let pairsPerTick = 128

    var outbox = Outbox<MaintenanceNotice>()
    var wakeNs = UInt64.max
    var pairs = ReplicaPairs()
    var requests = RequestTable<Pending>(.exchange)
    var running: [RunningExchange] = []
    var turns = ComparisonTurns()
    var catchUp = CatchUp()
    private var backlogs = HintBacklogs()
    /// As other jobs have reported them. Looked up, never iterated.
    private(set) var lags: [PartitionID: PurgeLag] = [:]
    private var awaitedSinceNs: [PartitionID: UInt64] = [:]
    /// Partitions that were refilled and not found equal since: what a stream leaves out goes key
    /// by key. Looked up, never iterated.
    private var refilled: Set<PartitionID> = []
    /// The indices of pairs that an admin wants compared before all others.
    private var urgent: [Int] = []
    private var epoch: UInt64 = 0
    private var cursor = 0
    private var visitsSinceDue = 0

    // MARK: Scheduling

    mutating func beginTick(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        if pairs.othersFirstNs == 0 { pairs.noteStart(context.now.monotonicNs) }
        if epoch != context.routing.epoch { rebuildPairs(&context) }
    }

    mutating func tick(_: Void, _ store: inout ReplicaStore, _ context: inout ShardContext) {
        wakeNs = .max
        let nowNs = context.now.monotonicNs
        for entry in requests.expire(nowNs) { fail(entry, refusal: nil, context) }
        // An exchange may end here, and the one after it then waits for the next tick.
        for index in running.indices where index < running.count { resume(index, &store, &context) }
        while running.count < Self.countMax, let index = urgent.last,
            context.mayWorkInBackground(orWakeAt: &wakeNs)
        {
            urgent.removeLast()
            if !pairs.all[index].isInFlight { beginExchange(index, &store, &context) }
        }
        if scheduleCatchUp(&store, &context) { visitsSinceDue = 0 }
        let count = pairs.all.count
        let visits = visitsSinceDue < count ? Self.pairsPerTick : Self.pairsPerTick / 8
        var hasRoom = self.hasRoom
        for _ in 0..<min(visits, count) where hasRoom {
            cursor = cursor + 1 < count ? cursor + 1 : 0
            visitsSinceDue += 1
            guard pairs.all[cursor].dueNs <= nowNs, !pairs.all[cursor].isInFlight else { continue }
            visitsSinceDue = 0
            let partition = pairs.all[cursor].partition
            let isMoving = context.routing.transfer(of: partition) != nil
            let goesBelowRoot = pairs.all[cursor].isRootUnequal || lags[partition] != nil
            // One exchange at a time: what one replica has missed, the others usually have.
            let isTaken =
                turns.isTaken(partition, nowNs) || running.contains { $0.partition == partition }
            if awaitsHints(partition, pairs.all[cursor].peer, context) {
                pairs.all[cursor].dueNs = nowNs + Self.retryNs
            } else if isTaken, goesBelowRoot || !isMoving {
                pairs.all[cursor].dueNs = nowNs + (isMoving ? Self.moveRetryNs : Self.retryNs)
            } else if goesBelowRoot {
                beginExchange(cursor, &store, &context)
            } else {
                compareRoots(from: cursor, store, &context)
            }
            hasRoom = self.hasRoom
        }
    }

    /// Whether either replica is receiving a backlog of hints, and the comparison is not urgent.
    func awaitsHints(_ partition: PartitionID, _ peer: NodeNumber, _ context: ShardContext) -> Bool
    {
        let nowNs = context.now.monotonicNs
        guard backlogs.contains(peer, nowNs) || backlogs.contains(context.routing.node, nowNs)
        else { return false }
        return context.routing.transfer(of: partition) == nil && lags[partition] == nil
            && !context.routing.unverified.contains(partition)
    }

    private var hasRoom: Bool {
        running.count < Self.countMax
            && requests.entries.count { if case .roots = $0.pending { true } else { false } }
                < Self.countMax
    }

    mutating func compareNow(_ choice: RepairChoice, _ nowNs: UInt64) {
        for index in pairs.all.indices
        where choice.contains(pairs.all[index].partition, pairs.all[index].peer) {
            pairs.all[index].dueNs = nowNs
            if choice.isUrgent { urgent.append(index) }
        }
    }

    /// All pairs as admins see them.
    func shown(_ store: ReplicaStore, _ context: ShardContext) -> [RepairPair] {
        pairs.all.map { pair in
            pair.shown(
                obstacle: obstacle(pair, store, context.routing),
                periodNs: context.settings.antiEntropyPeriodNs, context.now.monotonicNs)
        }
    }

    /// What keeps a pair from being compared now.
    func obstacle(_ pair: ReplicaPair, _ store: ReplicaStore, _ routing: Routing) -> RepairObstacle?
    {
        if !routing.canReach(pair.peer) { return .unreachable }
        if !pairs.supportsTrees(pair.peer) { return .knowsNoTrees }
        if routing.isHeldBack(pair.partition, with: pair.peer) { return .paused }
        if let lag = lags[pair.partition], lag.source?.peer != pair.peer { return .isOfThePast }
        // What hints are about to deliver must not be sent twice.
        if store.hints.accounts.account(pair.peer, pair.partition).records > 0 { return .hints }
        return pair.tree(in: store.trees) == nil ? .uncounted : nil
    }

    /// Compares the root of a pair that is due, and of others with the same peer that soon will be.
    /// A cluster without differences thus sends less than one message per partition.
    private mutating func compareRoots(
        from first: Int, _ store: ReplicaStore, _ context: inout ShardContext
    ) {
        let (nowNs, partitioning) = (context.now.monotonicNs, context.routing.partitioning)
        let (peer, partition) = (pairs.all[first].peer, pairs.all[first].partition)
        guard obstacle(pairs.all[first], store, context.routing) == nil,
            let shards = pairs.shardCounts[peer]
        else { return pairs.all[first].dueNs = nowNs + Self.retryNs }
        guard context.mayWorkInBackground(orWakeAt: &wakeNs) else { return }
        let (salt, shard) = (requests.nextID, partitioning.shard(of: partition, among: shards))
        let soonNs = nowNs + context.settings.antiEntropyPeriodNs / 4
        var chosen: [Int] = []
        var roots: [PartitionRoot] = []
        var fence: UInt64 = 0
        for offset in pairs.all.indices where chosen.count < Self.rootsPerRequest {
            let index = (first + offset) % pairs.all.count
            guard pairs.all[index].peer == peer, pairs.all[index].dueNs <= soonNs else { continue }
            let pair = pairs.all[index]
            guard partitioning.shard(of: pair.partition, among: shards) == shard,
                !pair.isInFlight, !pair.isRootUnequal, pair.isVerified || pair.dueNs <= nowNs,
                obstacle(pair, store, context.routing) == nil, let tree = pair.tree(in: store.trees)
            else { continue }
            let digest = tree.total.mark(salt: salt, isLeaf: false)
            roots.append(PartitionRoot(partition: pair.partition.rawValue, digest: digest))
            chosen.append(index)
            pairs.all[index].isInFlight = true
            fence = max(fence, context.routing.repairView(of: pair.partition).fence)
        }
        invariant(chosen.first == first, "the pair that is due was not chosen")
        let id = requests.issue(
            .roots(chosen, startNs: nowNs), to: [peer], deadlineNs: nowNs + Self.timeoutNs)
        context.counters.exchanges += UInt64(chosen.count)
        context.counters.treeRequests += 1
        context.pacer.spend(Pacer.recordCost)
        let message = MaintenanceRequest.antiEntropy(.roots(roots))
            .message(id: id, position: partitioning.positions(of: partition).lowerBound.rawValue)
        let view = PlacementView(epoch: context.routing.epoch, fence: fence)
        context.effects.append(.send(peer, message, by: view, after: .none))
    }

    /// Asks for a stream if this replica lacks most of what the peer has in the whole partition, or
    /// in its rest.
    ///
    /// - Parameter theirs: the peer's keys in each run.
    mutating func beginRefill(
        _ grid: SegmentGrid, _ runs: [Range<Int>], theirs: [Int], from peer: NodeNumber,
        _ tree: SumTree, _ context: inout ShardContext
    ) -> Bool {
        let (partition, routing, settings) = (grid.partition, context.routing, context.settings)
        let factor = routing.unverified.contains(partition) ? 1 : settings.verifiedStreamFactor
        guard runs.reduce(0, { $0 + $1.count }) == Segments.count(of: grid.partitioning),
            grid.scale == 0,
            settings.streamBytes > 0, let keysMin = settings.exchangeThresholds.streamKeys,
            !refilled.contains(partition), lags[partition] == nil,
            routing.transfer(of: partition) == nil,
            routing.depth(of: partition, with: peer)
                == routing.depth(of: partition, with: routing.node),
            context.space.allows(.bulkCopy), context.mayStoreStreams,
            let first = Exchange.firstDeficit(
                own: runs.map { Int(tree.sum(of: $0).count) }, theirs: theirs,
                keysMin: keysMin * factor)
        else { return false }
        refilled.insert(partition)
        let start = grid.start(of: runs[first].lowerBound)
        outbox.post(.rebalance(.refill(partition, from: start, source: peer)), &context)
        return true
    }

    // MARK: Results

    mutating func receive(
        _ response: PeerResponse, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        // Late or duplicate.
        guard let entry = requests.accept(response.id, from: response.node) else { return }
        switch (entry.pending, AntiEntropyResponse(response.message)) {
        case (.roots(let indices, let startNs), .differing(let differing)):
            for (place, index) in indices.enumerated() {
                pairs.all[index].isInFlight = false
                if differing.contains(UInt16(place)) {
                    pairs.all[index].noteUnequalRoot(dueNs: context.now.monotonicNs)
                } else {
                    noteEqual(index, asOf: startNs, &context)
                }
            }
        case (.roots, _): fail(entry, refusal: response.message.refusal, context)
        case (.exchange, _):
            if !advance(exchange(awaiting: entry.id), response, &store, &context) {
                fail(entry, refusal: response.message.refusal, context)
            }
        }
    }

    /// A request was refused, or has timed out.
    private mutating func fail(
        _ entry: RequestTable<Pending>.Entry, refusal: PeerMessage.Refusal?, _ context: ShardContext
    ) {
        let indices =
            switch entry.pending {
            case .roots(let indices, _): indices
            case .exchange: [running.remove(at: exchange(awaiting: entry.id)).pair]
            }
        for index in indices {
            let partition = pairs.all[index].partition
            let isAwaited =
                context.routing.transfer(of: partition) != nil
                || context.routing.unverified.contains(partition)
            let isTransient = refusal == .epoch || refusal == .overloaded && isAwaited
            pairs.all[index].noteFailure(isTransient: isTransient, context.now.monotonicNs)
        }
    }

    /// Both replicas hold everything that either held at `startNs`.
    mutating func noteEqual(_ index: Int, asOf startNs: UInt64, _ context: inout ShardContext) {
        let nowNs = context.now.monotonicNs
        context.counters.exchangesEqual += 1
        pairs.all[index].noteEqual(asOf: startNs)
        noteCaughtUp(with: index, asOf: startNs, context.routing)
        let pair = pairs.all[index]
        if let source = lags[pair.partition]?.source, source.peer == pair.peer {
            // Nothing is here that was purged there.
            outbox.post(.verification(.caughtUp(pair.partition, with: source)), &context)
        }
        // The peer may have missed something since the exchange began.
        guard pair.isVerified else { return pairs.all[index].dueNs = nowNs + Self.retryNs }
        turns.noteEqual(pair.peer, pair.partition, nowNs)
        if !refilled.isEmpty, pairs.isEqual(pair.partition, sinceNs: 0) {
            refilled.remove(pair.partition)
        }
        outbox.post(.hintedHandoff(.foundEqual(pair.peer, pair.partition)), &context)
        outbox.post(.verification(.foundEqual(pair.peer, pair.partition)), &context)
        if let sinceNs = awaitedSinceNs[pair.partition], !pair.isVerified(sinceNs: sinceNs) {
            // They were equal before the move's stage began.
            return pairs.all[index].dueNs = nowNs
        }
        // The lower node compares; the other does only if that fails to happen.
        let periodNs = context.settings.antiEntropyPeriodNs * pair.periods
        let extraNs = context.routing.node < pair.peer ? 0 : periodNs / 2
        pairs.all[index].dueNs = nowNs + periodNs + extraNs - (periodNs >> 22) * pair.jitter
    }

    // MARK: Other events

    mutating func receive(
        _ notice: Notice, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let nowNs = context.now.monotonicNs
        switch notice {
        case .compare(let partition, let sinceNs): pairs.compare(partition, sinceNs: sinceNs, nowNs)
        case .invalidate(let partition): pairs.invalidate(partition, nowNs)
        case .expedite(let partitions): for one in partitions { pairs.expedite(one, nowNs) }
        case .awaitedByMoves(let sinceNs): awaitedSinceNs = sinceNs
        case .lagChanged(let partition, let lag):
            lags[partition] = lag
            // The next exchange with the source drops what that has purged.
            if let source = lag?.source, let index = pairs.index(of: partition, source.peer) {
                pairs.all[index].noteUnequalRoot(dueNs: 0)
            }
        case .catchUpEnded(let id, let isComplete):
            finishCatchUp(id, isComplete: isComplete, &store, &context)
        case .refillEnded(let partition, let wasInterrupted):
            if wasInterrupted { refilled.remove(partition) }
            pairs.invalidate(partition, nowNs)
        case .hintBacklog(let node): backlogs.noteFullChunk(for: node, nowNs)
        case .sent(let work, let partition, let node):
            if let index = pairs.index(of: partition, node) { pairs.all[index].work += work }
        }
    }

    mutating func noteReachable(_ node: NodeNumber, _: Forest, _ context: inout ShardContext) {
        pairs.noteMissedWrites(of: node, context.now.monotonicNs)
    }

    mutating func noteLost(_ node: NodeNumber, _: inout ReplicaStore, _ context: inout ShardContext)
    {
        let nowNs = context.now.monotonicNs
        // It may have taken writes that no other replica has heard of.
        pairs.noteMissedWrites(of: node, nowNs)
        pairs.noteLostCoordinator(node, context.routing, nowNs)
        for index in running.indices.reversed() where running[index].peer == node {
            end(index, dueNs: nowNs + Self.retryNs)
        }
        for entry in requests.fail(node) { fail(entry, refusal: nil, context) }
    }

    /// The parts inherit what is known of their partitions. Work in flight ends.
    mutating func split(_ split: Split, _: inout ReplicaStore, _: inout ShardContext) {
        requests.cancel { _ in true }
        (running, urgent, awaitedSinceNs, turns) = ([], [], [:], ComparisonTurns())
        (lags, refilled) = (split.copyToParts(lags), [])
        catchUp.split(split)
        pairs.all = pairs.all.flatMap { $0.split(split) }.sorted { $0.partition < $1.partition }
    }

    mutating func follow(_: Routing.Change, _: inout ReplicaStore, _ context: inout ShardContext) {
        rebuildPairs(&context)
    }

    /// An exchange continues if both nodes still hold the partition and its fence has not moved:
    /// records that were read before a flush must not be sent after it.
    private mutating func rebuildPairs(_ context: inout ShardContext) {
        let formerEpoch = epoch
        epoch = context.routing.epoch
        for entry in requests.entries {
            guard case .roots(let indices, _) = entry.pending else { continue }
            for index in indices { pairs.all[index].isInFlight = false }
            requests.cancel(entry.id)
        }
        // The cursor stays: while partitions move, the last pairs would never have their turn.
        (urgent, visitsSinceDue) = ([], 0)
        let moved = pairs.rebuild(context)
        for index in running.indices.reversed() {
            let (partition, peer) = (running[index].partition, running[index].peer)
            guard let pair = moved[running[index].pair] else {
                requests.cancel(running.remove(at: index).requestID)
                continue
            }
            running[index].pair = pair
            if context.routing.replicas(of: partition).view.fence > formerEpoch
                || context.routing.isHeldBack(partition, with: peer)
            {
                end(index, dueNs: nil)
            }
        }
    }
}
