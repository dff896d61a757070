import Foundation
import MartletHistories
import MartletRESP
import Testing

extension ClusterScenarios {
    /// Three nodes, n = 3: what clients notice of nodes that are dead, and of nodes that stand
    /// still, which closes no connection.
    @Suite struct AvailabilityScenarios {}
}

/// What happens to a node.
private enum Loss: CaseIterable, CustomTestStringConvertible {
    case killed, stopped

    var testDescription: String { self == .killed ? "kill -9" : "SIGSTOP" }

    func happen(to node: Server) {
        switch self {
        case .killed: node.kill()
        case .stopped: node.pause()
        }
    }

    func end(of node: Server) throws {
        switch self {
        case .killed: try node.start()
        case .stopped: node.resume()
        }
    }
}

extension ClusterScenarios.AvailabilityScenarios {
    @Test(arguments: Loss.allCases)
    private func `without one of three nodes every request succeeds, and soon as fast as ever`(
        _ loss: Loss
    ) throws {
        let cluster = try Cluster(nodes: 3)
        let plan = Load.Plan(clients: 4, seed: 800, patience: .seconds(20), removes: true)
        let load = Load(on: [cluster[0], cluster[1]], plan)
        try load.waitFor(more: 300)
        loss.happen(to: cluster[2])
        try waitUntilPrompt("requests without the node", count: 100) { index throws in
            #expect(try cluster[index % 2].call("SET", "key \(index)", "1") == .ok)
            #expect(try cluster[1 - index % 2].call("INCR", "key \(index)") == .integer(2))
            #expect(try cluster[index % 2].call("GET", "key \(index)") == .bulk("2"))
        }
        try load.waitFor(more: 500)
        let record = load.stop()
        try loss.end(of: cluster[2])
        #expect(record.troubles.isEmpty, "\(record.troubles.prefix(3))")
        #expect(try cluster.defects(in: record, load.plan, .monotonic, after: .reads) == [])
    }

    @Test(arguments: Loss.allCases)
    private func `without two of three, r = w = 1 goes on and r = w = 2 is refused at once`(
        _ loss: Loss
    ) throws {
        let cluster = try Cluster(nodes: 3)
        #expect(try cluster[0].call("SET", "key", "1") == .ok)
        for node in cluster.nodes[1...] { loss.happen(to: node) }
        try cluster[0].waitUntilRejectedAtOnce(
            ["SET", "key", "2"], ["GET", "key"], ["INCR", "count"], with: "NOQUORUM")
        let modest = try cluster[0].connect()
        #expect(try !modest.call("CONSISTENCY", "R", "1", "W", "1").isError)
        try waitUntilPrompt("requests with r = w = 1", count: 20) { index throws in
            #expect(try modest.call("SET", "key \(index)", "alone") == .ok)
            #expect(try modest.call("GET", "key \(index)") == .bulk("alone"))
        }
        for node in cluster.nodes[1...] { try loss.end(of: node) }
        try cluster.waitUntilReady()
        for node in cluster.nodes {
            #expect(try node.call("DGET", "key 7", "R", "ALL").siblings?.values == ["alone"])
        }
    }
}
