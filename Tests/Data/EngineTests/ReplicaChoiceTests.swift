import MartletEngine
import Testing

@testable import MartletSimulator

@Suite struct ReplicaChoiceTests {
    @Test func `the reads of one pass ask the same replica`() throws {
        let cluster = try Cluster(ClusterOptions())
        for command in ["SET # v", "GET #"] {
            for index in 0..<20 {
                cluster.submit(command.replacing("#", with: "key\(index)"), at: 1)
            }
            cluster.wait(ms: 50)
        }
        let checks = [2, 3].map { cluster[$0].process?.shards[0].plane.counters.replicaReads }
        #expect(checks == [20, 0] || checks == [0, 20])
    }
}
