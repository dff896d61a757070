internal import MartletConsensus
internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials

/// The full mix: a run about data without an injected bug draws a random subset of all faults and
/// actions, so that every two of them meet in some runs. Its kind only says what it is sure to
/// have.
extension Plan {
    /// Faults that change what disks hold. They meet other features in the most ways, so they are
    /// in more runs, and happen more often there.
    private static let majorFaults: [Fault] = [.corruption, .diskPutBack, .flush]

    mutating func drawMix(_ seed: UInt64) {
        var random = SeededRandom(seed: seed ^ 0x6D69_7820_6F66_616C)
        let kind = RunKind(of: seed)
        // One number for the whole run: dense runs are where rare kinds meet.
        let oneIn = Int.random(in: 2...5, using: &random)
        faults = Fault.allCases.filter { $0 != .burstAfterCut && random.oneIn(oneIn) }
        for fault in Self.majorFaults
        where random.oneIn(oneIn + 1) || fault == .flush && kind == .flushes {
            faults += [fault, fault]
        }
        // These need a particular read to come by, and are otherwise too rare to meet all others.
        for fault in [Fault.blackoutAfterRead, .isolationAfterRead] where faults.contains(fault) {
            faults += [fault, fault]
        }
        faultOneIn = random.pick([3, 6, 12, 30])
        drawPurgeRest(&random)
        // After a flush, purges wait for as long as clocks may drift: mostly idle time.
        if faults.contains(.flush), options.seed % 4 != 0 { options.driftMsMax = 1000 }
        hasScans = hasScans || random.oneIn(2)
        if pipelines == nil, random.oneIn(4 * oneIn) {
            pipelines = PipelinePlan(&random)
        }
        movesPartitions = kind == .moves || !random.oneIn(kind == .pipelines ? 2 : 4)
        wishes = Reshaping.Wish.allCases.filter { _ in !random.oneIn(3) }
        if random.oneIn(oneIn) { drawRaftFaults(&random) }
        if raftFaults != nil || random.oneIn(2) {
            // A run lasts a few seconds, and is to see several elections.
            options.control.timing = RaftTiming(
                learnerHeartbeatNs: 200_000_000, electionNsMin: 300_000_000,
                electionNsMax: 600_000_000, chunkNs: 200_000_000)
        }
        limitCost()
        lulls = (0..<random.pick([0, 1, 1, 1, 2])).map { _ in
            Int.random(in: steps / 10...steps * 2 / 3, using: &random)
        }
        reshapesWhenEmpty = reshapesWhenEmpty && random.oneIn(2)
        options.plainStringSizeMax = random.pick([nil, 6, 100])
    }

    /// Many small runs find more than a few large ones, and lulls add steps of their own.
    private mutating func limitCost() {
        steps = min(steps, pipelines == nil ? 250 : 150)
        if options.nodes > 5 { options.shards = min(options.shards, options.nodes > 7 ? 1 : 2) }
        if let commandsMax = pipelines?.commandsMax { pipelines?.commandsMax = commandsMax / 2 }
    }

    private mutating func drawRaftFaults(_ random: inout SeededRandom) {
        // `Reshaping` makes the joins and leaves.
        let aimed = RaftFault.allCases.filter { $0 != .join && $0 != .leave && !random.oneIn(3) }
        raftFaults = RaftFaultPlan(
            faults: aimed, faultOneIn: random.oneIn(2) ? 6 : 15, startOneIn: nil, joins: 0,
            leavers: [])
    }
}
