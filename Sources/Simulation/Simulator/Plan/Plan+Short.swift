internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement

/// Most runs are short: few nodes, few keys and few kinds of clients, so that faults meet the same
/// requests often and the recovery has little to do.
extension Plan {
    mutating func shorten(_ random: inout SeededRandom) {
        let kind = RunKind(of: options.seed)
        (options.partitions, options.skipsIdleTicks) = (64, true)
        if !random.oneIn(3) { options.shards = 1 }
        // A search has few kinds of clients anyway, and needs its steps.
        if spec.isBugSearch { return }
        if isRaftOnly { return steps /= 3 }
        if kind != .moves, !random.oneIn(3) { removeMoves() }
        guard spec.isFullMix else {
            return (healthySteps, crashSteps, steps) = (healthySteps / 4, crashSteps / 4, steps / 3)
        }
        (healthySteps, steps) = (healthySteps / 16, Int.random(in: 60...100, using: &random))
        lulls = random.oneIn(8) ? [steps / 2] : []
        reshapesWhenEmpty = reshapesWhenEmpty && random.oneIn(2)
        hasScans = hasScans && (kind == .flushes || random.oneIn(3))
        keysPerKind = min(keysPerKind, 2)
        pipelines?.commandsMax /= 3
        if workloads != nil, kind != .pipelines, !random.oneIn(3) {
            keepFewSessions(&random)
        } else {
            (workloads, healthySteps) = (nil, 0)
        }
    }

    mutating func removeMoves() {
        (movesPartitions, reshapesWhenEmpty) = (false, false)
        // Only `Reshaping` follows a keyspace's change of n.
        keyspaces.replicaRange = nil
    }

    private mutating func keepFewSessions(_ random: inout SeededRandom) {
        (stringClients, keysPerKind, pipelines, hasCollections) = (1, 1, nil, false)
        workloads?.features = Array(Feature.allCases.shuffled(using: &random).prefix(2))
        workloads?.modes = [random.pick([.ordered, .ordered, .linearizable, .available])]
    }
}
