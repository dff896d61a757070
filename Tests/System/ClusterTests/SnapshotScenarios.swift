import Foundation
import MartletRESP
import Testing

extension ClusterScenarios {
    /// Snapshots beside a member that is slow.
    @Suite struct SnapshotScenarios {}
}

extension ClusterScenarios.SnapshotScenarios {
    @Test(arguments: [0, 2]) func `a slow member is left out`(slow: Int) throws {
        let network = try ProxyNetwork(nodes: 3)
        let settings = ["disk-floor": "1mb", "snapshot-free-percent": "0"]
        let cluster = try Cluster(nodes: 3, settings, on: network)
        let others = (0..<3).filter { $0 != slow }
        #expect(try cluster[0].call("SET", "key", "kept") == .ok)
        network.apply(.delay(ms: 350, from: [slow], to: others))
        let output = try cluster[1].order("backup", "snapshots")
        #expect(output.contains("too slowly"), "\(output)")
        try network.heal()
        #expect(try cluster[1].call("DEL", "key") == .integer(1))
        try cluster[1].order("restore", "snapshots", "--all")
        #expect(try cluster[1].call("GET", "key") == .bulk("kept"))
    }
}
