import MartletPlacement
import Testing

@testable import MartletSimulator

/// Runs are chosen by what their plans have, since any change of timing gives a seed another run.
@Suite struct RegionRunTests {
    private func check(where isWanted: (Plan) -> Bool, _ change: (inout Plan) -> Void = { _ in })
        throws
    {
        let plans = (UInt64(1)...1000).map { Plan(seed: $0, RunSpec(.regions)) }.filter(isWanted)
        try #require(plans.count >= 2)
        for var plan in plans.prefix(2) {
            change(&plan)
            #expect(try SimulationResult(plan).findings == [], "seed \(plan.options.seed)")
        }
    }

    @Test(arguments: [RegionPlan.Fate.added, .removed, .lost], [false, true])
    func `no rule is broken while regions and scopes change`(fate: RegionPlan.Fate, aborts: Bool)
        throws
    {
        try check {
            $0.regions?.fate == fate && $0.regions?.aborts == aborts
                && $0.regions?.changesScopes == true
        }
    }

    @Test func `commands and transactions keep their locks while nodes restart`() throws {
        try check { $0.crashSteps > 0 }
    }

    @Test func `confirmations in other regions stay within the bound on requests`() throws {
        try check(where: { $0.spec.needs == [.atomicity] }) {
            $0.options.regions?.sessionWrites = .each
            $0.workloads?.features = [.strings, .sets]
            $0.options.inFlightMax = 2
        }
    }

    /// In this run a joining replica is unverified, and a majority needs it.
    @Test func `a replica that refuses every proposal does not make its coordinator spin`() throws {
        #expect(try SimulationResult(Plan(seed: 9_000_232, RunSpec(.regions))).findings == [])
    }

    /// In this run a fallback node's hint is delayed until the new region has copied the partition.
    @Test func `a write may have no hint for a region that is added after it`() throws {
        #expect(try SimulationResult(Plan(seed: 62_013_085, RunSpec())).findings == [])
    }

    /// In this run a zone change asks for another voter after three of seven are lost.
    @Test func `a change of voters keeps the majority that a lost region has left`() throws {
        #expect(try SimulationResult(Plan(seed: 81_013_402, RunSpec())).findings == [])
    }

    /// In this run the removal is aborted while a write with `w=EACH` takes its locks.
    @Test func `a write need not wait for a region that was leaving when it began`() throws {
        #expect(try SimulationResult(Plan(seed: 76_008_265, RunSpec())).findings == [])
    }

    /// In this run two transactions begin to lock a key at different replicas, and retry in step.
    @Test func `transactions that have deadlocked do not do so again`() throws {
        #expect(try SimulationResult(Plan(seed: 66_003_644, RunSpec())).findings == [])
    }

    @Test func `comparisons between regions end beside a hot key`() throws {
        try check { $0.regions?.hasHotKey == true && $0.movesPartitions }
    }
}
