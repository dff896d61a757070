internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// A shard's part in moving keys, beside what comparing replicas does for it: getting the bulk of a
/// partition, sending it, and dropping keys that are only others' by now.
///
/// It has the machines for these, and knows which of them an event is for.
///
/// Confined to its shard.
struct Mover: Sendable {
    private var seeds = Seeds()
    private var source = SeedSource()
    private var shedding = Shedding()

    /// When work that waits for the pacer may go on; .max where none does.
    @inline(__always)
    var wakeNs: UInt64 { min(seeds.wakeNs, source.wakeNs, shedding.wakeNs) }

    /// Called every tick.
    /// Nothing is dropped before a majority has confirmed the topology: a corrupt disk may have
    /// brought back an older one.
    mutating func tick(
        _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        store.sweepMemory(context)
        source.tick(&context)
        guard context.confirmation.isConfirmed, context.routing.unverified.topologyState == .current
        else { return }
        store.leaveOthers(&context)
        seeds.tick(&store, &context)
        shedding.tick(&shared, &store, &context)
    }

    /// Another topology holds; what it gives to others is dropped already.
    mutating func follow(
        _ change: Routing.Change, isSplit: Bool, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        store.trees.follow(&context)
        let isAnew = isSplit || change.isFlush
        store.gain(change, isStreamed: { !isAnew && seeds.isDone($0) }, &context)
        seeds.follow(isAnew: isAnew, &store, &context)
        if isAnew || change.narrows { shedding = Shedding() }
    }

    /// Partitions for which this node has done what their stage asks, be it that the power fails.
    func verified(_ store: ReplicaStore, _ context: ShardContext) -> [PartitionID] {
        context.routing.transfers.filter { transfer in
            guard transfer.verifier == context.routing.node,
                context.isOfThisShard(transfer.partition)
            else { return false }
            return switch transfer.stage {
            // With a wrong clock it would refuse to serve what others give up for it.
            case .seeding: context.clock.isSound && seeds.isDurable(transfer.partition, context)
            case .dropping: shedding.isDone(transfer.partition, store.trees, context)
            case .announced, .filling, .serving, .withdrawn: false
            }
        }.map(\.partition)
    }

    // MARK: Events

    /// See `SeedSource.answer`.
    mutating func send(
        from start: [UInt8], to asker: Healer.Asker, _ trees: Forest,
        _ context: inout ShardContext
    ) {
        source.answer(from: start, asker, trees, &context)
    }

    mutating func noteAnswer(
        _ answer: PeerMessage, _ id: UInt64, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        seeds.noteAnswer(answer, id, &store, &context)
    }

    mutating func noteLost(_ node: NodeNumber, _ context: ShardContext) {
        seeds.noteLost(node, context)
    }

    /// A worker has done what it was asked for.
    mutating func finish(
        _ result: BulkResult, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        switch result {
        case .packed(let token, let records, let next):
            source.finish(token, records, next: next, &context)
        case .loaded(let token, let tally): seeds.finishLoad(token, tally, &store, &context)
        }
    }

    /// Takes in own records; false where they were not read for this.
    mutating func finishScan(
        _ token: UInt64, _ outcome: ScanOutcome, _ shared: inout MaintenanceContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        shedding.finishScan(token, outcome, &shared, &store, &context)
    }
}
