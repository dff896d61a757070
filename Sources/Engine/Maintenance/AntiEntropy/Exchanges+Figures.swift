internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletPlacement

/// What is known of pairs, and what keeps them from being compared.
extension Exchanges {
    /// Whether each other replica of this shard's partitions was found to hold the same since then.
    func hasCompared(sinceNs: UInt64) -> Bool {
        pairs.allSatisfy { $0.isVerified(sinceNs: sinceNs) }
    }

    func uncompared(sinceNs: UInt64) -> [String] {
        pairs.filter { !$0.isVerified(sinceNs: sinceNs) }.map {
            "partition \($0.partition) with node \($0.peer)"
        }
    }

    /// All pairs as admins see them.
    func shown(_ store: ReplicaStore, _ context: ShardContext) -> [RepairPair] {
        pairs.map { pair in
            pair.shown(
                obstacle: obstacle(pair, store, context),
                periodNs: context.settings.antiEntropyPeriodNs, context.now.monotonicNs)
        }
    }

    /// An admin wants these to be compared, or to be compared first.
    mutating func compareNow(_ choice: RepairChoice, _ nowNs: UInt64) {
        for index in pairs.indices where choice.contains(pairs[index].partition, pairs[index].peer)
        {
            pairs[index].dueNs = nowNs
            if choice.isUrgent { wanted.append(index) }
        }
    }

    /// What keeps a pair from being compared now.
    func obstacle(
        _ pair: ReplicaPair, _ store: ReplicaStore, _ context: ShardContext
    ) -> RepairObstacle? {
        if !context.routing.canReach(pair.peer) { return .unreachable }
        if partners[pair.peer] == nil { return .knowsNoTrees }
        if context.routing.isHeldBack(pair.partition, with: pair.peer) { return .paused }
        switch pasts[pair.partition] {
        case nil: break
        case .unknown: return .isOfThePast
        case .behind(let lead): if lead.peer != pair.peer { return .isOfThePast }
        }
        // What is on its way as hints is not to go twice.
        if store.hints.accounts.account(pair.peer, pair.partition).records > 0 { return .hints }
        return pair.tree(in: store.trees) == nil ? .uncounted : nil
    }
}
