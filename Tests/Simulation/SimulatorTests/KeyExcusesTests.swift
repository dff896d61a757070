import MartletControlPlane
import MartletEngine
import MartletMembership
import MartletObjects
import MartletPlacement
import MartletRecords
import Testing

@testable import MartletSimulator

/// The bounds of the excuses for single keys. Each test erases data where no fault explains it.
@Suite struct KeyExcusesTests {
    private let scene: Scene
    private var cluster: Cluster { scene.cluster }

    init() throws {
        var options = ClusterOptions(mode: .ordered, comparesTrees: true)
        options.consistency = Consistency(r: 2, w: 2, pr: 2, pw: 2, timeoutMs: 1000)
        options.control.settleNs = 0
        scene = Scene(try Cluster(options))
    }

    private func observe(with checker: any Checker) {
        cluster.observer = { [unowned scene] in
            scene.record($0)
            checker.observe($0, in: scene)
        }
    }

    private func erase(_ name: String, on nodes: Int...) {
        for node in nodes { cluster[node].disk.tamper(ObjectKey(Array(name.utf8))) { $0 = nil } }
    }

    @Test func `restoring an empty disk justifies new actors only at that node`() throws {
        let (scene, checker) = (Scene(try Cluster(Cluster.Options())), ActorChecker())
        scene.cluster.stop(1)
        scene.cluster.wipe(1)
        checker.observe(.doubted(node: 1), in: scene)
        #expect(scene.findings.isEmpty)
        checker.observe(.doubted(node: 2), in: scene)
        #expect(scene.findings.count == 1)
    }

    @Test(arguments: [(1, 0, true), (2, 0, false), (1, 3000, false)])
    func `only a prompt exit of its coordinator excuses a missing hint`(
        node: Int, afterMs: Int, isExcused: Bool
    ) {
        observe(with: HandoffChecker())
        _ = cluster.ask("SET r0 v", at: 1)
        cluster.wait(ms: UInt64(afterMs))
        erase("r0", on: 3)
        cluster.crash(node, losesPower: false)
        cluster.observer?(.drained)
        #expect(scene.findings.isEmpty == isExcused)
    }

    @Test(arguments: [CollectionKey.Use.lasting, .mixed], [1, 2])
    func `a lost element takes as many lost copies as had synced it`(
        use: CollectionKey.Use, lost: Int
    ) {
        observe(with: CollectionChecker(.set))
        let name = CollectionKey(type: .set, use: use).name
        _ = cluster.ask("SADD \(name) e", at: 1)
        for node in 1...3 {
            scene.noteDamage(
                of: ObjectKey(Array(name.utf8)), on: node, node <= lost ? .corruption : .powerLoss)
        }
        erase(name, on: 1, 2, 3)
        cluster.observer?(.healed)
        #expect(scene.findings.isEmpty == (lost == 2))
    }

    @Test(arguments: [("r0", false, true), ("r1", false, false), ("r0", true, false)])
    func `lost copies excuse only earlier writes of their own key`(
        name: String, isBefore: Bool, isExcused: Bool
    ) {
        observe(with: DurabilityChecker())
        if !isBefore { _ = cluster.ask("SET r0 v", at: 1) }
        for node in 1...2 { scene.noteDamage(of: ObjectKey(Array(name.utf8)), on: node, .putBack) }
        cluster.wait(ms: 1)
        if isBefore { _ = cluster.ask("SET r0 v", at: 1) }
        erase("r0", on: 1, 2, 3)
        cluster.observer?(.healed)
        #expect(scene.findings.isEmpty == isExcused)
    }

    @Test func `a flush excuses only the writes that overlap it`() {
        observe(with: DurabilityChecker())
        for step in 0..<3 {
            _ = cluster.ask("SET r0 v\(step)", at: 1)
            if step == 1 {
                scene.record(.flushed(node: 1, shard: 0, stamp: 1, servedNs: scene.cluster.timeNs))
            }
            cluster.wait(ms: 1)
        }
        #expect(scene.history.operations.map(scene.flushes.fate) == [.flushed, .open, .kept])
    }

    @Test func `a full context excuses only its key and its partition`() throws {
        let scene = Scene(try Cluster(ClusterOptions(contextActorsMax: 3)))
        let keys = ["r0", "r1"].map { ObjectKey(Array($0.utf8)) }
        for node in 1...3 {
            #expect(scene.prunedPartitions == [])
            _ = scene.cluster.ask("SET r0 v\(node)", at: node)
            _ = scene.cluster.ask("SET r1 w\(node)", at: 1)
        }
        #expect(keys.map { scene.mayBePruned($0) } == [true, false])
        #expect(!scene.mayBePruned(keys[0], sinceNs: scene.cluster.timeNs + 1))
        #expect(
            scene.prunedPartitions == [scene.cluster.partitioning.partition(of: keys[0].position)])
    }

    @Test(arguments: 0...4) func `a corrupt record excuses one key of a count`(count: Int) {
        observe(with: CountChecker())
        for name in ["r0", "r1"] { _ = cluster.ask("SET \(name) \(name)", at: 1) }
        scene.noteDamage(of: ObjectKey(Array("r0".utf8)), on: 1, .corruption)
        cluster.observer?(.counted(count))
        #expect(scene.findings.isEmpty == (1...3).contains(count))
    }

    @Test(arguments: [(2, 1000, true), (1, 1000, false), (2, 13_000, false)])
    func `only a recent majority of wrong clocks excuses a disagreement`(
        wrong: Int, afterMs: Int, isExcused: Bool
    ) {
        observe(with: ClockChecker())
        cluster.wait(ms: 3000)
        for node in 1...wrong { cluster[node].skewMs = 100_000 }
        cluster.observer?(.sampled)
        for node in 1...wrong { cluster[node].skewMs = 0 }
        cluster.wait(ms: UInt64(afterMs))
        cluster[3].hiddenSkewMs = 5000
        cluster.observer?(.sampled)
        #expect(scene.findings.isEmpty == isExcused)
    }

    @Test(arguments: [1, 2]) func `a stall excuses only the requests of its node`(paused: Int) {
        observe(with: LivenessChecker())
        let terms = (cluster.options.consistency, false, UInt64(1))
        _ = cluster.clients.add(
            [[], []], at: 1, terms, atNs: cluster.timeNs)
        cluster.pause(paused)
        cluster.wait(ms: 4000)
        #expect(scene.findings.isEmpty == (paused == 1))
    }

    @Test func `a finished change of n excuses no read`() {
        observe(with: MonotonicReadChecker())
        _ = cluster.ask("SET r0 v", at: 1)
        cluster.governance.propose(.replicate(n: 2), at: 1)
        #expect(
            cluster.wait(msMax: 60_000) {
                cluster.shards.allSatisfy { $0.topology.n == 2 && !$0.topology.isMoving }
            })
        for node in 1...3 { cluster.stop(node) }
        erase("r0", on: 1, 2, 3)
        for node in 1...3 { cluster.start(node) }
        cluster.wait(ms: 1000)
        _ = cluster.ask("DGET r0", at: 1)
        #expect(scene.findings.map(\.checker) == [Rule.monotonicReads.rawValue])
    }

    @Test func `the acknowledgement of a write without a value is checked or counted`() {
        let checker = AcknowledgementChecker()
        observe(with: checker)
        for command in ["SADD k e", "PEXPIRE k 5000", "DEL k", "DEL k"] {
            _ = cluster.ask(command, at: 1)
        }
        #expect([checker.cases, scene.shares.excuses.total] == [3, 1])
    }

    /// In the first run the key is a hash. In the second, n grows to 2 after the restore.
    @Test(arguments: [81_014_309, 84_005_441] as [UInt64])
    func `a restore of the only replica may bring back purged data`(seed: UInt64) throws {
        #expect(try SimulationResult(Plan(seed: seed, RunSpec())).findings == [])
    }

    /// In this run a scrub finds a lost page a millisecond before the final read of all replicas.
    @Test func `a final read is repeated while a lost page is being repaired`() throws {
        #expect(try SimulationResult(Plan(seed: 83_005_015, RunSpec())).findings == [])
    }

    /// In this run `DECR` yields a number that was written to another key before a flush.
    @Test func `a value is not taken for a flushed one of another key`() throws {
        #expect(try SimulationResult(Plan(seed: 80_005_089, RunSpec())).findings == [])
    }

    /// In this run a node that has yet to learn of a flush replaces a value written after it.
    @Test func `a write during a flush need not remove the value that it has seen`() throws {
        #expect(try SimulationResult(Plan(seed: 78_015_811, RunSpec())).findings == [])
    }
}
