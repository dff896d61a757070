import MartletEngine
import MartletRESP
import MartletRecords
import Testing

@testable import MartletSimulator

@Suite struct IsolatedClockTests {
    @Test func `a node that starts alone with a wrong clock keeps values with TTLs`() throws {
        let test = try SessionCluster { $0.confirmsEpoch = true }
        let (cluster, key) = (test.cluster, ObjectKey(Array("k".utf8)))
        try test.ask("SET k v EX 3600")
        cluster.wait(ms: 100)
        let record = try #require(cluster[3].disk.records[key])
        for node in 1...3 { cluster.crash(node, losesPower: false) }
        cluster[3].skewMs = 86_400_000
        cluster.start(3)
        cluster.wait(ms: 3000)
        cluster.sweep(3)
        cluster.wait(ms: 100)
        #expect(cluster[3].disk.records[key] == record)
    }
}
