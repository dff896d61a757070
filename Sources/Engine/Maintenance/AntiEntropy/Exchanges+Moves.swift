internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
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
    mutating func noteTransfers(_ context: inout ShardContext) {
        let nowNs = context.now.monotonicNs
        var filled: [PartitionID: Filling] = [:]
        for transfer in context.routing.transfers
        where transfer.stage == .filling && transfer.verifier == context.routing.node
            && context.isOfThisShard(transfer.partition)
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
    mutating func tickFillings(
        _ trees: Trees, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard !fillings.isEmpty else { return }
        for transfer in context.routing.transfers {
            let partition = transfer.partition
            guard var filling = fillings[partition] else { continue }
            let others = context.routing.others(of: partition)
            if !others.allSatisfy({ filling.toldCut.contains($0) }) {
                askForCuts(of: partition, others, &filling, trees, &context)
            } else if !isSame(partition, others, filling)
                || !store.hints.keepsNothing(of: partition)
            {
                filling.batch = nil
            } else if filling.batch == nil {
                filling.batch = context.batches.last
                context.syncSoon()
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
        _ trees: Trees, _ context: inout ShardContext
    ) {
        guard filling.askAgainNs <= context.now.monotonicNs else { return }
        filling.askAgainNs = context.now.monotonicNs + Self.askAgainNs
        for node in others where !filling.toldCut.contains(node) && partners[node] != nil {
            Freshness.askForCut(of: partition, node, trees, &context)
        }
    }

    /// Another replica has told up to when it has purged; nil where that is no further than here.
    mutating func noteCut(
        of partition: PartitionID, _ cutMs: UInt64?, by node: NodeNumber,
        _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        // One that no clock has shown yet would stop own writes.
        if let cutMs, cutMs <= context.clock.stampLimit(context.now).wallMs {
            store.advanceWatermark(of: partition, to: cutMs, &context)
        }
        guard let filling = fillings[partition], !filling.toldCut.contains(node) else { return }
        fillings[partition]?.toldCut.append(node)
    }

    /// How far this shard is with partitions on their way, as far as comparing tells.
    func progress(
        _ inFlight: some InFlightRequests, _ store: ReplicaStore, _ context: ShardContext
    ) -> MoveProgress {
        var progress = MoveProgress(
            settledEpoch: min(context.routing.epoch, inFlight.oldestEpoch),
            verified: verified(context))
        if injected(.skipsDrain) { progress.settledEpoch = context.routing.epoch }
        progress.keepsHints = !store.hints.accounts.isEmpty
        return progress
    }

    /// Those of which nothing is missing, even after a loss of power. Ascending.
    private func verified(_ context: ShardContext) -> [PartitionID] {
        guard !fillings.isEmpty else { return [] }
        return context.routing.transfers.filter { transfer in
            guard let filling = fillings[transfer.partition], filling.epoch == transfer.since else {
                return false
            }
            if injected(.believesNewcomers) { return true }
            let others = context.routing.others(of: transfer.partition)
            if injected(.verifiesWithOne), !others.isEmpty {
                return others.contains { isSame(transfer.partition, [$0], filling) }
            }
            guard let batch = filling.batch else { return false }
            return isSame(transfer.partition, others, filling)
                && context.batches.isReached(Hold(batch: batch, isDurable: true))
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
    mutating func setPeriod(_ periodNs: UInt64, _ context: inout ShardContext) {
        context.settings.antiEntropyPeriodNs = periodNs
        for index in pairs.indices {
            let soonNs = context.now.monotonicNs + (periodNs >> 20) * Self.jitter(pairs[index])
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
