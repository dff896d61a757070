internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletPlacement

/// Partitions whose roots another replica was asked about, all in one message.
struct RootRound: Sendable {
    /// In one message.
    static let countMax = 64

    let id: UInt64
    let peer: NodeNumber
    /// Indices, in the order of the question.
    let pairs: [Int]
    let startNs: UInt64

    var deadlineNs: UInt64 { startNs + Exchanges.timeoutNs }
}

/// Comparing whole partitions: as long as nothing differs, this is all there is.
extension Exchanges {
    /// Asks about a pair that is due, and about others of the same node that will be soon: so a
    /// cluster in which nothing differs sends less than one message a partition.
    mutating func askRoots(
        from first: Int, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let nowNs = context.now.monotonicNs
        let peer = pairs[first].peer
        guard obstacle(pairs[first], store, context) == nil, let loops = partners[peer]
        else {
            pairs[first].dueNs = nowNs + Self.againNs
            return
        }
        guard context.mayWorkInBackground(orWakeAt: &wakeNs) else { return }
        let id = newID()
        let partitioning = context.routing.partitioning
        let loop = partitioning.shard(of: pairs[first].partition, among: loops)
        let soonNs = nowNs + context.settings.antiEntropyPeriodNs / 4
        var chosen: [Int] = []
        var roots: [PartitionRoot] = []
        var fence: UInt64 = 0
        for offset in pairs.indices where chosen.count < RootRound.countMax {
            let index = (first + offset) % pairs.count
            let pair = pairs[index]
            guard pair.peer == peer, partitioning.shard(of: pair.partition, among: loops) == loop,
                !pair.isUnderWay, !pair.isRootUnequal,
                pair.dueNs <= (pair.isVerified ? soonNs : nowNs),
                obstacle(pair, store, context) == nil,
                let tree = pair.tree(in: store.trees)
            else { continue }
            let mark = tree.total.mark(salt: id, isLeaf: false)
            roots.append(PartitionRoot(partition: pair.partition.rawValue, mark: mark))
            chosen.append(index)
            pairs[index].isUnderWay = true
            fence = max(fence, context.routing.repairView(of: pair.partition).fence)
        }
        rounds.append(RootRound(id: id, peer: peer, pairs: chosen, startNs: nowNs))
        context.counters.exchanges += UInt64(chosen.count)
        context.counters.treeRequests += 1
        context.pacer.spend(Pacer.recordCost)
        let positions = partitioning.positions(of: pairs[first].partition)
        context.effects.append(
            .send(
                peer, .tree(id: id, .roots(position: positions.lowerBound.rawValue, roots)),
                by: PlacementView(epoch: context.routing.epoch, fence: fence), after: .none))
    }

    mutating func takeRound(_ id: UInt64) -> RootRound? {
        guard let index = rounds.firstIndex(where: { $0.id == id }) else { return nil }
        let round = rounds.remove(at: index)
        for pair in round.pairs { pairs[pair].isUnderWay = false }
        return round
    }

    /// The other replica has said which partitions differ: each has an exchange of its own.
    mutating func finish(
        _ round: RootRound, _ differing: [UInt16], _ shared: inout MaintenanceContext,
        _ context: inout ShardContext
    ) {
        for (place, index) in round.pairs.enumerated() {
            if differing.contains(UInt16(place)) {
                pairs[index].isRootUnequal = true
                pairs[index].dueNs = context.now.monotonicNs
            } else {
                noteEqual(index, asOf: round.startNs, &shared, &context)
            }
        }
    }

    /// Another replica compares whole partitions with this one. Those that this shard cannot speak
    /// of now count as different: an exchange of their own will tell why.
    mutating func answer(
        _ id: UInt64, _ roots: [PartitionRoot], _ header: PeerFrameHeader, from peer: NodeNumber,
        link: LinkID, _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        var differing: [UInt16] = []
        for (place, root) in roots.prefix(Int(UInt16.max)).enumerated() {
            let partition = PartitionID(rawValue: root.partition)
            guard let pair = index(of: partition, peer),
                context.routing.acceptsRepair(header, of: partition),
                let tree = pairs[pair].tree(in: store.trees),
                !Self.differs(
                    tree.total.mark(salt: id, isLeaf: false) != root.mark, tree.total)
            else {
                differing.append(UInt16(place))
                continue
            }
            noteEqual(pair, asOf: context.now.monotonicNs, &shared, &context)
        }
        context.effects.append(
            .answer(link, .treeTold(id: id, .differing(differing)), after: .none))
    }
}
