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
    ///
    /// - Parameter isConfirmed: whether a majority goes by this node's topology, or did since its
    ///   start. Nothing is dropped before: a damaged disk may have brought back an older one.
    mutating func tick(isConfirmed: Bool, _ objects: inout ObjectStore, _ scope: inout Scope) {
        objects.sweepMemory(scope)
        source.tick(&scope)
        guard isConfirmed, scope.routing.gaps.currency == .current else { return }
        objects.leaveOthers(&scope)
        seeds.tick(&objects, &scope)
        shedding.tick(&objects, &scope)
    }

    /// Another topology holds; what it gives to others is dropped already.
    mutating func follow(
        _ change: Routing.Change, isSplit: Bool, _ objects: inout ObjectStore, _ scope: inout Scope
    ) {
        objects.trees.follow(&scope)
        let isAnew = isSplit || change.isFlush
        objects.gain(change, isSeeded: { !isAnew && seeds.isDone($0) }, &scope)
        seeds.follow(isAnew: isAnew, &objects, &scope)
        if isAnew || change.narrows { shedding = Shedding() }
    }

    /// Partitions for which this node has done what their stage asks, be it that the power fails.
    func verified(_ objects: ObjectStore, _ scope: Scope) -> [PartitionID] {
        scope.routing.transfers.filter { transfer in
            guard transfer.verifier == scope.routing.node, scope.isOfThisShard(transfer.partition)
            else { return false }
            return switch transfer.stage {
            // With a wrong clock it would refuse to serve what others give up for it.
            case .seeding: scope.dots.isClockSound && seeds.isDurable(transfer.partition, scope)
            case .dropping: shedding.isDone(transfer.partition, objects.trees, scope)
            case .announced, .filling, .serving, .withdrawn: false
            }
        }.map(\.partition)
    }

    // MARK: Events

    /// See `SeedSource.answer`.
    mutating func send(
        from start: [UInt8], to asker: Healer.Asker, _ exchanges: Exchanges, _ trees: Forest,
        _ scope: inout Scope
    ) {
        source.answer(from: start, asker, exchanges, trees, &scope)
    }

    mutating func noteAnswer(
        _ answer: PeerMessage, _ id: UInt64, _ objects: inout ObjectStore, _ scope: inout Scope
    ) {
        seeds.noteAnswer(answer, id, &objects, &scope)
    }

    mutating func noteLost(_ node: NodeNumber, _ scope: Scope) { seeds.noteLost(node, scope) }

    /// A worker has done what it was asked for.
    mutating func finish(_ result: BulkResult, _ objects: inout ObjectStore, _ scope: inout Scope) {
        switch result {
        case .packed(let token, let records, let next):
            source.finish(token, records, next: next, &scope)
        case .loaded(let token, let tally): seeds.finishLoad(token, tally, &objects, &scope)
        }
    }

    /// Takes in own records; false where they were not read for this.
    mutating func finishScan(
        _ token: UInt64, _ outcome: ScanOutcome, _ objects: inout ObjectStore, _ scope: inout Scope
    ) -> Bool {
        shedding.finishScan(token, outcome, &objects, &scope)
    }
}
