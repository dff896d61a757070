import Synchronization
import Testing

@testable import MartletSimulator

/// Whole clusters, drawn from fixed seeds. `tools/soak` runs fresh ones.
@Suite struct SimulationTests {
    /// Not those that `tools/test` gives to `martlet-sim`.
    private static let seeds = Array(UInt64(1000)..<1200)

    /// A run is the most expensive thing here, and one serves several tests.
    private static let results = Mutex<[UInt64: SimulationResult]>([:])

    private static func result(_ seed: UInt64) throws -> SimulationResult {
        if let known = results.withLock({ $0[seed] }) { return known }
        let result = try RunSpec().run(seed)
        results.withLock { $0[seed] = result }
        return result
    }

    @Test(arguments: seeds) func `every rule is kept`(seed: UInt64) throws {
        let result = try Self.result(seed)
        #expect(result.findings == [], "seed \(seed): \(result.plan)")
    }

    @Test func `no excuse is used in a run without its cause`() throws {
        for seed in Self.seeds {
            let (exercise, plan) = (try Self.result(seed).exercise, Plan(seed: seed, RunSpec()))
            let used = Excuse.allCases.filter { excuse in
                exercise.excuses.rows.contains { $0.name.hasSuffix(": " + excuse.rawValue) }
            }
            #expect(used.filter { !$0.hasCause(in: plan, exercise.faults) } == [], "seed \(seed)")
        }
    }

    @Test(arguments: [1003, 1 << 40] as [UInt64])
    func `a seed gives the same run, with its events or without`(seed: UInt64) throws {
        let one = try Self.result(seed)
        let traced = try RunSpec().run(seed, eventsMax: 100)
        #expect(one.fingerprint == traced.fingerprint)
        #expect(one.exercise == traced.exercise)
        #expect(traced.events.count == 100)
    }

    @Test func `different seeds give different runs`() throws {
        let prints = try (1000..<1005).map { try Self.result($0).fingerprint }
        #expect(Set(prints).count == 5)
    }

    /// In this run a client keeps sending while members join and leave an empty cluster.
    @Test func `held commands do not keep a node from reporting that it is empty`() throws {
        #expect(try SimulationResult(Plan(seed: 77_011_515, RunSpec())).findings == [])
    }

    /// In these runs an empty cluster changes members while linearizable keys are locked.
    @Test(arguments: [81_013_843, 81_013_955] as [UInt64])
    func `transactions and held writes do not wait for each other`(seed: UInt64) throws {
        #expect(try SimulationResult(Plan(seed: seed, RunSpec())).findings == [])
    }

    /// In this run a replica misses the release of a transaction that then runs key by key.
    @Test func `a transaction that has fallen back does not renew its leftover locks`() throws {
        #expect(try SimulationResult(Plan(seed: 82_003_773, RunSpec())).findings == [])
    }

    /// In this run a join to a single node is aborted while the joiner drives a transaction.
    @Test func `a node that is no member does not commit as the only replica`() throws {
        #expect(try SimulationResult(Plan(seed: 121_001_158, RunSpec())).findings == [])
    }

    /// From the last seed on, to meet the runs of the other test in the middle.
    @Test func `every checker sees its case, and every kind of fault is made`() throws {
        var exercise = Exercise()
        for seed in Self.seeds.reversed() {
            exercise.add(try Self.result(seed).exercise)
        }
        #expect(exercise.checks.rows.filter { $0.count == 0 }.map(\.name) == [])
        #expect(exercise.agreement.rows.filter { $0.count == 0 }.map(\.name) == [])
        let made = exercise.faults.rows.map(\.name)
        #expect(Exercise.faultKinds.filter { !made.contains($0) } == [])
        #expect(exercise.engine["overloads"] > exercise.engine["delayRefusals"])
        #expect(exercise.engine["delayRefusals"] > 0)
    }
}
