import MartletMembership
import MartletPlacement
import MartletRESP
import MartletRecords
import Testing

@testable import MartletSimulator

@Suite struct WorkloadTests {
    @Test(arguments: UInt64(1)...6)
    func `transactions stay isolated and do not stall while nodes restart`(seed: UInt64) throws {
        #expect(try RunSpec(.races).run(seed).findings == [])
    }

    @Test(arguments: UInt64(1)...10)
    func `linearizable keys are strictly serializable under faults`(seed: UInt64) throws {
        #expect(try RunSpec(.linearizable).run(seed).findings == [])
    }

    @Test func `faults are aimed at the steps of a transaction`() throws {
        var spec = RunSpec(.rounds)
        spec.features = [.transfers]
        var made = Tally()
        for seed in UInt64(1)...4 { made.add(try spec.run(seed).exercise.faults) }
        for step in ["an intent", "a decision", "a recovery"] { #expect("\(made)".contains(step)) }
    }

    @Test func `a replica that is cut off removes no field that was renewed elsewhere`() throws {
        let options = ClusterOptions(
            nodes: 5, mode: .ordered, hasDetectors: true, comparesTrees: true)
        let cluster = try Cluster(options)
        cluster.wait(ms: 3000)
        let replicas = cluster.replicas(of: ObjectKey(Array("k".utf8)))
        let links = replicas[1...].flatMap { one in
            (1...5).filter { !replicas[1...].contains($0) }.map { (one, $0) }
        }
        _ = cluster.ask("HSET k kept 1 renewed 1", at: replicas[0])
        _ = cluster.ask("HPEXPIRE k 2000 FIELDS 1 renewed", at: replicas[0])
        for (one, other) in links { cluster.mail.cut(one, other) }
        cluster.wait(ms: 100)
        #expect(
            cluster.ask("HPERSIST k FIELDS 1 renewed", at: replicas[1]) == .array([.integer(1)]))
        for _ in 0..<10 {
            cluster.sweepAll()
            cluster.wait(ms: 1000)
        }
        for (one, other) in links { cluster.mail.heal(one, other) }
        cluster.wait(ms: 10_000)
        #expect(cluster.ask("HLEN k", at: replicas[0]) == .integer(2))
    }
}
