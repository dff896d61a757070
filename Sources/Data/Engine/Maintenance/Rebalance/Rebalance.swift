internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// A shard's part in moving partitions: streaming them, verifying that nothing is missing, and
/// cleaning up keys that now belong only to others.
struct Rebalance: MaintenanceJob {
    typealias View = ReplicaPairs

    enum Notice: Sendable {
        /// A replica has reported its purge watermark, and this one is not behind a purge.
        case watermarkReported(PartitionID, WatermarkResponse, by: NodeNumber)
        /// This replica lacks most of the source's keys from this record key on.
        case refill(PartitionID, from: [UInt8], source: NodeNumber)
    }

    var outbox = Outbox<MaintenanceNotice>()
    private var incoming = IncomingStreams()
    private var source = StreamSource()
    private var moves = MoveVerifications()
    private var lastCopies = LastCopyChecks()
    private var survivors = SurvivorChecks()
    private var modeCheck = ModeChangeCheck()
    private var cleanup = Cleanup()
    private var epoch: UInt64 = 0
    /// Whether the topology that is being adopted splits the partitions.
    private var isSplitting = false

    @inline(__always)
    var wakeNs: UInt64 { min(min(incoming.wakeNs, source.wakeNs), cleanup.wakeNs) }

    /// What this shard reports to the leader of the plan.
    func progress(
        _ pairs: ReplicaPairs, _ inFlight: some InFlightRequests, _ store: ReplicaStore,
        _ context: ShardContext
    ) -> MoveProgress {
        let own = context.routing.transfers.filter {
            $0.verifier == context.routing.node && context.isOfThisShard($0.partition)
        }
        // These have done what their stage asks, even if the power fails.
        let verified = own.filter { transfer in
            switch transfer.stage {
            // With a wrong clock this node would refuse to serve what others give up for it.
            case .seeding: context.clock.isSound && incoming.isDurable(transfer.partition, context)
            case .filling: moves.isVerified(transfer, pairs, context)
            case .dropping: cleanup.isDone(transfer.partition, store.trees, context)
            case .announced, .serving, .withdrawn: false
            }
        }
        var drainedEpoch = min(inFlight.oldestEpoch, store.acceptor.oldestEpoch(context))
        if injected(.skipsDrain) { drainedEpoch = context.routing.epoch }
        var checkedEpoch = min(
            lastCopies.settledEpoch(pairs, store.trees, context.routing),
            survivors.settledEpoch(pairs, context.routing))
        // After a start, the checks are not known until the first tick.
        if epoch == 0,
            context.routing.transfers.contains(where: { SurvivorChecks.isNeeded(for: $0, context) })
        {
            checkedEpoch = 0
        }
        let modesEpoch = min(
            inFlight.logsSettledEpoch(context.routing), modeCheck.settledEpoch(pairs, context))
        var progress = MoveProgress(
            settledEpoch: min(drainedEpoch, checkedEpoch, modesEpoch),
            verified: verified.map(\.partition))
        progress.keepsHints = !store.hints.accounts.isEmpty
        return progress
    }

    // MARK: Time

    mutating func beginTick(_: inout ReplicaStore, _ context: inout ShardContext) {
        if epoch != context.routing.epoch { followMoves(&context) }
    }

    mutating func tick(
        _ pairs: ReplicaPairs, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        moves.tick(pairs, store, &context)
        let due =
            lastCopies.tick(&store.trees, context) + modeCheck.tick(context)
            + survivors.tick(nowNs: context.now.monotonicNs)
        for (partition, sinceNs) in due {
            outbox.post(.antiEntropy(.compare(partition, sinceNs: sinceNs)), &context)
        }
    }

    mutating func finishTick(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        store.sweepMemory(&context)
        source.tick(&context)
        if context.mayStoreStreams { store.dropUnownedPartitions(&context) }
        incoming.tick(&store, &context)
        postEndedRefills(&context)
        if context.mayStoreStreams { cleanup.tick(&store, &context) }
    }

    private mutating func postEndedRefills(_ context: inout ShardContext) {
        // A split in between leaves the number of some other partition, which is harmless.
        for (partition, wasInterrupted) in exchange(&incoming.endedRefills, with: []) {
            outbox.post(
                .antiEntropy(.refillEnded(partition, wasInterrupted: wasInterrupted)), &context)
        }
    }

    // MARK: Topology changes

    mutating func split(_: Split, _: inout ReplicaStore, _: inout ShardContext) {
        (moves, isSplitting) = (MoveVerifications(), true)
    }

    /// The store has already dropped what the topology gives to others.
    mutating func follow(
        _ change: Routing.Change, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let restarts = exchange(&isSplitting, with: false) || change.isFlush
        store.trees.follow(&context)
        store.gain(change, isStreamed: { !restarts && incoming.isDone($0) }, &context)
        incoming.follow(restarts: restarts, &store, &context)
        if restarts || change.narrows { cleanup = Cleanup() }
        followMoves(&context)
    }

    private mutating func followMoves(_ context: inout ShardContext) {
        epoch = context.routing.epoch
        survivors.follow(context)
        let nowNs = context.now.monotonicNs
        for partition in moves.follow(context) {
            outbox.post(.antiEntropy(.compare(partition, sinceNs: nowNs)), &context)
        }
        outbox.post(.antiEntropy(.awaitedByMoves(moves.sinceNs)), &context)
    }

    // MARK: Other events

    mutating func serve(
        streamFrom start: [UInt8], _ requester: PeerRequester, _ trees: Forest,
        _ context: inout ShardContext
    ) { source.serve(from: start, requester, trees, &context) }

    mutating func receive(
        _ response: PeerResponse, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) { incoming.receive(response, &store, &context) }

    mutating func receive(
        _ notice: Notice, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        switch notice {
        case .refill(let partition, let start, let source):
            incoming.refill(partition, from: start, source: source, &store, &context)
        case .watermarkReported(let partition, let response, let node):
            // Only a move that this node verifies takes over watermarks. One from the future would
            // stop this node's own writes.
            if moves.noteWatermark(of: partition, by: node), case .later(let ms) = response,
                ms <= context.clock.stampLimit(context.now).wallMs
            {
                store.advanceWatermark(of: partition, to: ms, &context)
            }
        }
    }

    mutating func noteLost(_ node: NodeNumber, _: inout ReplicaStore, _ context: inout ShardContext)
    { incoming.noteLost(node, context.now.monotonicNs) }

    mutating func finish(
        _ result: BulkResult, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        switch result {
        case .packed(let token, let chunk, let next):
            source.finish(token, chunk, next: next, &context)
        case .appended(let stream, let tally, let isFinished):
            incoming.finishAppending(to: stream, tally, isFinished: isFinished, &store, &context)
        case .ingested(let stream, let tally):
            incoming.finishIngesting(of: stream, tally, &store, &context)
        case .assembled, .prefetched, .copyStep, .precomputed, .indexed, .released:
            fatalError("a load has been reported to a stream")
        }
    }

    mutating func finishScan(
        _ token: ReadToken, _ outcome: ScanOutcome, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        if let suspect = cleanup.finishScan(token, outcome, &store, &context) {
            outbox.post(.corruptionRepair(.suspectTree(suspect)), &context)
        }
    }

    /// Cleanup has loaded a key. If that has failed, its next scan finds the key again.
    func finishLoad(_ load: KeyLoad, _ store: inout ReplicaStore, _ context: inout ShardContext) {
        if case .loaded(let handle) = load.outcome { store.cleanUp(handle: handle, &context) }
    }
}
