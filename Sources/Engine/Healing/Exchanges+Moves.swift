internal import MartletCausality
internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// A partition on its way that this node looks over, as the one who gets it, or gives it up.
struct Filling: Sendable {
    /// At which it began.
    let epoch: UInt64
    let sinceNs: UInt64
    /// Who has told up to when it has purged: what others bring back must be known for the past.
    var toldCut: [NodeNumber] = []
    var askAgainNs: UInt64 = 0
    /// The batch with the last of what was missing, once nothing is.
    var batch: UInt64?
}

/// Partitions on their way to other replicas, of which this node has to find that nothing is
/// missing: see `Transfer.Stage.filling`.
extension Exchanges {
    private static let askAgainNs: UInt64 = 300_000_000

    /// Compares anew what has begun to be filled, with all others: what was compared before says
    /// nothing of writes by those who are refused only now.
    mutating func noteTransfers(_ scope: inout Scope) {
        let nowNs = scope.now.monotonicNs
        var filled: [PartitionID: Filling] = [:]
        for transfer in scope.routing.transfers
        where transfer.stage == .filling && transfer.verifier == scope.routing.node
            && scope.isOfThisShard(transfer.partition)
        {
            if let known = fillings[transfer.partition], known.epoch == transfer.since {
                filled[transfer.partition] = known
            } else {
                filled[transfer.partition] = Filling(epoch: transfer.since, sinceNs: nowNs)
                compareSoon(transfer.partition, sinceNs: nowNs, nowNs)
            }
        }
        fillings = filled
    }

    /// Called every tick.
    mutating func tickFillings(_ keeper: HintKeeper, _ trees: Trees, _ scope: inout Scope) {
        guard !fillings.isEmpty else { return }
        for transfer in scope.routing.transfers {
            let partition = transfer.partition
            guard var filling = fillings[partition] else { continue }
            let others = scope.routing.others(of: partition)
            if !others.allSatisfy({ filling.toldCut.contains($0) }) {
                askForCuts(of: partition, others, &filling, trees, &scope)
            } else if !isSame(partition, others, filling) || !keeper.keepsNothing(of: partition) {
                filling.batch = nil
            } else if filling.batch == nil {
                filling.batch = scope.batches.last
                scope.syncSoon()
            }
            fillings[partition] = filling
        }
    }

    private func isSame(
        _ partition: PartitionID, _ others: [NodeNumber], _ filling: Filling
    ) -> Bool {
        others.allSatisfy { node in
            index(of: partition, node).map {
                pairs[$0].isVerified(sinceNs: filling.sinceNs)
            } ?? false
        }
    }

    private func askForCuts(
        of partition: PartitionID, _ others: [NodeNumber], _ filling: inout Filling,
        _ trees: Trees, _ scope: inout Scope
    ) {
        guard filling.askAgainNs <= scope.now.monotonicNs else { return }
        filling.askAgainNs = scope.now.monotonicNs + Self.askAgainNs
        for node in others where !filling.toldCut.contains(node) && partners[node] != nil {
            scope.askForCut(of: partition, node, trees)
        }
    }

    /// Another replica has told up to when it has purged; nil where that is no further than here.
    mutating func noteCut(
        of partition: PartitionID, _ cutMs: UInt64?, by node: NodeNumber,
        _ objects: inout ObjectStore, _ scope: inout Scope
    ) {
        // One that no clock has shown yet would stop own writes.
        if let cutMs, cutMs <= scope.dots.stampLimit(scope.now).wallMs {
            objects.moveCut(of: partition, to: cutMs, &scope)
        }
        guard let filling = fillings[partition], !filling.toldCut.contains(node) else { return }
        fillings[partition]?.toldCut.append(node)
    }

    /// How far this shard is with partitions on their way, as far as comparing tells.
    func progress(
        _ coordinator: Coordinator, _ keeper: HintKeeper, _ scope: Scope
    ) -> MoveProgress {
        var progress = MoveProgress(
            settledEpoch: min(scope.routing.epoch, coordinator.oldestEpoch),
            verified: verified(scope))
        if scope.bug == .skipsDrain { progress.settledEpoch = scope.routing.epoch }
        progress.keepsHints = !keeper.accounts.isEmpty
        return progress
    }

    /// Those of which nothing is missing, even after a loss of power. Ascending.
    private func verified(_ scope: Scope) -> [PartitionID] {
        guard !fillings.isEmpty else { return [] }
        return scope.routing.transfers.filter { transfer in
            guard let filling = fillings[transfer.partition], filling.epoch == transfer.since else {
                return false
            }
            if scope.bug == .believesNewcomers { return true }
            let others = scope.routing.others(of: transfer.partition)
            if scope.bug == .verifiesWithOne, !others.isEmpty {
                return others.contains { isSame(transfer.partition, [$0], filling) }
            }
            guard let batch = filling.batch else { return false }
            return isSame(transfer.partition, others, filling)
                && scope.batches.isReached(Hold(batch: batch, isDurable: true))
        }.map(\.partition)
    }

    private static func name(_ partition: PartitionID, _ peer: NodeNumber) -> UInt64 {
        UInt64(partition.rawValue) << 32 | UInt64(peer.rawValue)
    }

    /// Spreads what is due at once, so that a start of all nodes, or the end of a cut, is no storm.
    static func jitter(_ pair: ReplicaPair) -> UInt64 {
        ((name(pair.partition, pair.peer) &+ 1) &* 0x9E37_79B9_7F4A_7C15) >> 44
    }

    /// Another period counts from now on.
    mutating func setPeriod(_ periodNs: UInt64, _ scope: inout Scope) {
        scope.settings.antiEntropyPeriodNs = periodNs
        for index in pairs.indices {
            let soonNs = scope.now.monotonicNs + (periodNs >> 20) * Self.jitter(pairs[index])
            pairs[index].dueNs = min(pairs[index].dueNs, soonNs)
        }
    }

    /// `node` was away, or the data plane has given up hints for it.
    mutating func hurry(to node: NodeNumber, _ partition: PartitionID? = nil, _ nowNs: UInt64) {
        for index in pairs.indices
        where pairs[index].peer == node
            && partition ?? pairs[index].partition == pairs[index].partition
        {
            pairs[index].doubt(nowNs)
            hurry(index, nowNs)
        }
    }
}
