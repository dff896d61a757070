import Simulator
import Synchronization
import Testing

/// Whole clusters, drawn from seeds. Fresh ones are run by `martlet-sim`, from `tools/test`.
@Suite struct SimulationTests {
    private static let seeds = first(70) { $0.isUsual } + onceBroken
    /// A command that had written before a flush, and was begun anew, was denied; and a node took
    /// what a client remembered of a purged key for writes that it had forgotten; and a value that
    /// was lifted was counted under the deadline of another. The last six misled checkers, by
    /// members that are gone, a read beside a purge, a PERSIST that lay with a fallback, and a
    /// right clock of one who was no member yet.
    private static let onceBroken: [UInt64] = [
        121_002_569, 121_002_873, 300_010_978, 536, 2152, 906_442, 932_318, 1_391_788_855,
        1_391_790_572, 440_002_030, 440_022_916,
    ]
    /// What only other kinds of runs bring about counts, too.
    private static let otherSeeds =
        first(5) { $0 == .restores } + first(18) { $0 == .flushes } + first(20) { $0 == .pipelines }
        + first(6) { $0 == .moves }

    /// Some of its loops fall so far behind that they refuse commands.
    private static let slowSeed = (167...999).first { RunKind(of: $0).isUsual } ?? 0

    private static func first(_ count: Int, _ isWanted: (RunKind) -> Bool) -> [UInt64] {
        Array((0..<1000 as Range<UInt64>).filter { isWanted(RunKind(of: $0)) }.prefix(count))
    }

    /// A run is the most expensive thing here, and one serves several tests.
    private static let results = Mutex<[UInt64: SimulationResult]>([:])

    private static func result(_ seed: UInt64) throws -> SimulationResult {
        if let known = results.withLock({ $0[seed] }) { return known }
        let result = try SimulationResult(running: seed)
        results.withLock { $0[seed] = result }
        return result
    }

    @Test(arguments: seeds) func `every rule is kept`(seed: UInt64) throws {
        let result = try Self.result(seed)
        #expect(result.findings == [], "seed \(seed): \(result.plan)")
    }

    @Test(arguments: [3, 1 << 40] as [UInt64])
    func `a seed gives the same run, with its events or without`(seed: UInt64) throws {
        let one = try Self.result(seed)
        let traced = try SimulationResult(running: seed, eventsMax: 100)
        #expect(one.fingerprint == traced.fingerprint)
        #expect(one.exercise == traced.exercise)
        #expect(traced.events.count == 100)
    }

    @Test func `different seeds give different runs`() throws {
        let prints = try (0..<5).map { try Self.result($0).fingerprint }
        #expect(Set(prints).count == 5)
    }

    /// From the last seed on, to meet the runs of the other test in the middle.
    @Test func `every checker sees its case, and every kind of fault is made`() throws {
        var exercise = Exercise()
        for seed in [Self.slowSeed] + Self.otherSeeds + Self.seeds.reversed() {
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
