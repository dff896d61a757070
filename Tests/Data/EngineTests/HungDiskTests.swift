import MartletEssentials
import MartletMembership
import MartletPlacement
import MartletRESP
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// One replica's disk completes nothing, while its node keeps answering the failure detector.
@Suite struct HungDiskTests {
    private static let script = "[INCR k, INCR k]"

    /// Clients of all other nodes repeat the command. Each must succeed in every one of `seconds`.
    private func expectProgress(
        of command: String, _ test: SessionCluster, hung: Int, in seconds: Range<Int>
    ) throws {
        let nodes = test.cluster.nodes.map(\.index).filter { $0 != hung }
        let clients = try nodes.map { try test.send(command, at: $0) }
        for second in -1..<seconds.upperBound {
            test.cluster[hung].isDiskHeld = second >= 0
            var (served, errors) = (Set<Int>(), [Reply]())
            for _ in 0..<200 {
                test.cluster.wait(ms: 5)
                for (node, client) in zip(nodes, clients) where client.openCount == 0 {
                    errors += client.answered.map(\.reply).filter(\.isError)
                    served.insert(node)
                    try test.send(command, on: client)
                }
            }
            guard seconds.contains(second) else { continue }
            try #require(errors == [] && served.sorted() == nodes, "in second \(second)")
        }
    }

    @Test(arguments: [script, "INCR k"], [1, 3])
    func `a contended key is delayed only once`(command: String, hung: Int) throws {
        let test = try SessionCluster { $0.profile.messageMs = 15 }
        try expectProgress(of: command, test, hung: hung, in: 2..<13)
    }

    @Test(arguments: [script, "SET k v"])
    func `commands are forwarded to other replicas`(command: String) throws {
        let test = try SessionCluster(nodes: 5) { $0.profile.messageMs = 15 }
        try expectProgress(of: command, test, hung: test.replicas("k")[0], in: 14..<20)
    }

    @Test(arguments: [true, false])
    func `a partition's leader is replaced`(syncsAll: Bool) throws {
        let test = try SessionCluster {
            ($0.profile.messageMs, $0.comparesTrees, $0.acknowledgesDurable) = (15, true, syncsAll)
        }
        test.setKeyspace("k", mode: .linearizable)
        let leader = test.replicas("k")[0]
        try expectProgress(of: "INCR k", test, hung: leader, in: 6..<12)
        #expect(try test.plane(leader).isDiskStalled)
        test.cluster[leader].isDiskHeld = false
        test.cluster.writeBatches(leader)
        test.cluster.wait(ms: 3000)
        #expect(try !test.plane(leader).isDiskStalled)
        #expect(try !test.ask("INCR k", at: leader).isError)
    }
}
