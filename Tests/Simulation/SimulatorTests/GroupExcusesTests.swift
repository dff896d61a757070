import MartletCausality
import MartletEngine
import MartletEssentials
import MartletMembership
import MartletPlacement
import MartletRESP
import MartletRecords
import Testing

@testable import MartletSimulator

/// The bounds of the excuses for sessions, on invented histories in five nodes. Times are in
/// seconds.
@Suite struct GroupExcusesTests {
    private static let second: UInt64 = 1_000_000_000

    private var scene: Scene
    private var plan = Plan(seed: 1, RunSpec(.stalls))
    private var group = KeyGroup(.transfers, .ordered, number: 1, createdNs: 0)

    init() throws {
        plan.options = ClusterOptions(nodes: 5, mode: .ordered)
        // With ballots, an unknown outcome excuses nothing.
        plan.options.featureLevel = .fifth
        plan.workloads?.isStrict = false
        scene = Scene(try Cluster(plan.options))
        scene.health.sample(scene.cluster, scene.damage)
    }

    private var excuses: GroupExcuses { GroupExcuses(group, scene, plan) }
    /// Of key 0, and the other nodes.
    private var replicas: [Int] { scene.replicas(of: group.objectKeys[0]) }
    private var others: [Int] { (1...5).filter { !replicas.contains($0) } }

    /// It takes one second. A nil reply is an unknown outcome.
    @discardableResult
    private func call(_ name: String, _ keys: Int..., at time: UInt64, reply: Reply? = .integer(1))
        -> Call
    {
        let call = Call(.plain, keys.map { [name, group.keys[$0]] }, startNs: time * Self.second)
        call.end = reply.map { ((time + 1) * Self.second, $0) }
        (call.ticks, call.node) = ((time, time + 1), replicas[0])
        group.calls.append(call)
        return call
    }

    private func fail(_ parts: Outages.Part..., at time: UInt64) {
        for part in parts { scene.cluster.outages.note(part, atNs: time * Self.second) }
    }

    /// Stores two concurrent versions of key 0.
    private func fork(at time: UInt64) {
        for node: UInt16 in 1...2 {
            let actor = MartletCausality.Actor(node: NodeNumber(rawValue: node), epochMs: time)
            var context = CausalContext()
            context.insert(Dot(actor: actor, counter: 1))
            scene.forks.noteStored(context, of: group.objectKeys[0], atNs: time * Self.second)
        }
    }

    @Test func `an unknown outcome excuses only the calls after a fork of its key`() {
        fork(at: 5)
        call("INCR", 0, at: 10, reply: nil)
        fail(.down(replicas[0]), at: 10)
        let reads = [call("GET", 0, at: 20), call("GET", 0, at: 40)]
        #expect(reads.map(excuses.order) == [nil, nil])
        fork(at: 30)
        #expect(reads.map(excuses.order) == [nil, .unknownOutcome])
    }

    @Test mutating func `a bulk command is excused without a fork`() {
        plan.options.bounds.bulkKeys = 1
        let reads = [call("MGET", 0, at: 10), call("MGET", 0, 1, at: 20)]
        #expect(reads.map(excuses.order) == [nil, .bulk])
    }

    @Test func `no outage excuses a race`() {
        let race = [call("INCR", 0, at: 10), call("INCR", 0, at: 10)]
        fail(.slow(replicas[1]), .down(replicas[2]), .link(replicas[0], replicas[1]), at: 10)
        #expect(race.map(excuses.order) == [nil, nil])
    }

    @Test func `the product's state prolongs an outage only up to a limit`() {
        var outages = Outages()
        outages.note(.link(1, 2), atNs: 0)
        for time: UInt64 in 0...20 {
            for part in [Outages.Part.link(1, 2), .link(1, 3)] {
                outages.prolong(part, atNs: time * Self.second, nsMax: 5 * Self.second) { true }
            }
        }
        #expect(outages.periods.map(\.endNs) == [6 * Self.second])
    }

    @Test func `an excuse spreads only forward, and only by writes of several keys`() {
        let before = call("GET", 0, at: 5)
        call("INCR", 0, at: 10, reply: nil)
        fail(.down(replicas[0]), at: 10)
        fork(at: 12)
        call("GET", 0, 2, at: 20)
        let untouched = call("GET", 1, at: 25)
        call("INCR", 0, 1, at: 30)
        let calls = [before, untouched, call("GET", 2, at: 40), call("GET", 1, at: 40)]
        #expect(calls.map { excuses.order(of: $0) != nil } == [false, false, false, true])
    }

    @Test mutating func `available keys are excused only for races`() {
        group = KeyGroup(.counters, .available, number: 1, createdNs: 0)
        let calls = [call("INCR", 0, at: 5), call("INCR", 0, at: 10), call("INCR", 0, at: 10)]
        #expect(calls.map(excuses.order) == [nil, nil, nil])
        fork(at: 10)
        #expect(calls.map(excuses.order) == [nil, .availableMode, .availableMode])
    }

    @Test func `a majority is gone only while two of the key's replicas are`() {
        let loop = Cluster.LoopID(node: replicas[0], life: 1, shard: 0)
        for (node, time) in [(others[0], 1), (replicas[1], 1), (replicas[2], 10)] {
            scene.cluster.absences.note(
                .connectionRefused(scene.cluster[node].number), at: loop,
                atNs: UInt64(time) * Self.second)
        }
        scene.cluster.absences.noteEnd(of: loop.node, atNs: 12 * Self.second)
        let calls = [5, 10, 15].map { call("GET", 0, at: $0) }
        #expect(calls.map(excuses.order) == [nil, nil, nil])
        for time: UInt64 in [5, 10, 15] {
            scene.fallbacks.note(group.objectKeys[0], atNs: time * Self.second)
        }
        #expect(calls.map(excuses.order) == [nil, .sloppyQuorum, nil])
    }

    @Test(arguments: [Keyspace.Atomicity.available, .majority])
    mutating func `only what may go on without a majority is excused`(atomicity: Keyspace.Atomicity)
    {
        (plan.options.atomicity, plan.options.featureLevel) = (atomicity, .highest)
        let loop = Cluster.LoopID(node: replicas[0], life: 1, shard: 0)
        for node in replicas[1...] {
            scene.cluster.absences.note(
                .connectionRefused(scene.cluster[node].number), at: loop, atNs: 0)
        }
        scene.fallbacks.note(group.objectKeys[0], atNs: 10 * Self.second)
        let increment = call("INCR", 0, at: 10)
        #expect(excuses.order(of: increment) == (atomicity == .available ? .sloppyQuorum : nil))
    }

    @Test mutating func `ballots excuse no unknown outcome and no torn transaction`() {
        plan.options.featureLevel = .highest
        call("INCR", 0, 1, at: 10, reply: nil)
        fail(.down(1), .down(2), at: 10)
        fork(at: 12)
        let read = call("GET", 0, at: 20)
        #expect(excuses.order(of: read) == nil && excuses.tearing(atNs: .max) == nil)
    }

    @Test mutating func `a log is excused only by failed disks of its own replicas`() {
        group = KeyGroup(.counters, .linearizable, number: 1, createdNs: 0)
        let read = call("GET", 0, at: 100)
        let found = (others + replicas.prefix(2)).map { node in
            scene.cluster[node].restoresNs = [0]
            scene.health.sample(scene.cluster, scene.damage)
            return excuses.order(of: read)
        }
        #expect(found == [nil, nil, nil, .logMajorityLost])
        group = KeyGroup(.counters, .linearizable, number: 1, createdNs: 1)
        let later = call("GET", 0, at: 100)
        #expect(excuses.order(of: later) == nil)
    }

    /// In this run the key moves after its last call, and its only replica is then restored.
    @Test func `a final read is excused by the replicas that the key has then`() throws {
        #expect(try SimulationResult(Plan(seed: 64_014_686, RunSpec())).findings == [])
    }

    /// In this run the subscriber's node is removed while a pipeline is published.
    @Test func `a subscriber on a decommissioned node is owed no message`() throws {
        #expect(try SimulationResult(Plan(seed: 64_016_267, RunSpec())).findings == [])
    }

    @Test mutating func `a torn transaction takes an unknown outcome and two failed nodes`() {
        call("INCR", 0, 1, at: 2)
        fail(.down(1), .down(2), at: 2)
        call("INCR", 0, 1, at: 10, reply: nil)
        fail(.down(1), at: 10)
        #expect(excuses.tearing(atNs: .max) == nil)
        fail(.down(2), at: 11)
        #expect([9 * Self.second, .max].map { excuses.tearing(atNs: $0) } == [nil, .tornByFaults])
        plan.workloads?.isStrict = true
        #expect(excuses.tearing(atNs: .max) == nil)
    }
}
