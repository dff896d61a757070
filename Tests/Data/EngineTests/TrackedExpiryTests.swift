import MartletCommands
import MartletEngine
import MartletInjection
import MartletRESP
import MartletRecords
import Testing

@testable import MartletSimulator

/// Client tracking of a key that expires while the nodes' clocks differ.
@Suite struct TrackedExpiryTests {
    @Test(arguments: [InjectedBug?.none, .trustsHomeClock])
    func `a read after the home's invalidation gets another`(bug: InjectedBug?) throws {
        try injecting(bug) {
            let nodes = try OneKeyCluster()
            let cluster = nodes.cluster
            for node in 1...3 {
                cluster.post(
                    .instructed(.feedChanged(FeedInterest(events: [], tracks: true))), to: node,
                    shard: 0)
            }
            cluster[nodes.home].hiddenSkewMs = 400
            #expect(nodes.call("SET k v PX 1000") == .ok)
            cluster.wait(ms: 100)
            cluster.changes = []
            cluster.wait(ms: 700)
            #expect(cluster.changes.map(\.key) == [nodes.key])
            #expect(nodes.call("GET k") == .bulk("v"))
            cluster.changes = []
            cluster.wait(ms: 150)
            #expect(cluster.changes.isEmpty)
            cluster.wait(ms: 350)
            #expect(cluster.changes.map(\.key) == (bug == nil ? [nodes.key] : []))
        }
    }
}
