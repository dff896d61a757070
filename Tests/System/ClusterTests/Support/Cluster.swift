import Foundation
import MartletRESP

/// Some nodes that have joined into one cluster. The first founded it.
final class Cluster {
    private let settings: [String: String]
    private let network: (any FaultyNetwork)?
    private(set) var nodes: [Server] = []

    /// Starts nodes of these settings and waits until all see all, and vote.
    ///
    /// - Parameter network: where they live; nil: on the loopback interface.
    init(
        nodes count: Int, _ settings: [String: String] = [:],
        on network: (any FaultyNetwork)? = nil
    ) throws {
        self.settings = settings
        self.network = network
        for _ in 0..<count { try add() }
        try waitUntilReady()
        // Members become voters one at a time. Until then, the loss of one may cost the majority.
        if count > 1 { try waitForVoters(count) }
    }

    /// Waits until all nodes that run know of so many voters.
    func waitForVoters(_ count: Int) throws {
        try wait(for: "\(count) voters") {
            try nodes.filter(\.isRunning).allSatisfy {
                try $0.metric("martlet_consensus_voters") == Double(count)
            }
        }
    }

    subscript(_ index: Int) -> Server { nodes[index] }

    var ports: [UInt16] { nodes.map(\.port) }

    /// Starts one more node, that joins the others.
    @discardableResult
    func add(
        _ more: [String: String] = [:], prepare: (Server) throws -> Void = { _ in }
    ) throws -> Server {
        let server = try Server(
            "node \(nodes.count + 1)", settings: settings.merging(more) { $1 },
            at: network?.places[nodes.count] ?? .loopback())
        server.seeds = nodes.map(\.peerAddress)
        // Nobody looks for another node at the first one's address: it need not wait for that.
        if nodes.isEmpty, server.settings["found"] == nil { server.settings["found"] = "yes" }
        try prepare(server)
        nodes.append(server)
        try server.start()
        return server
    }

    /// Has a node, not the first, hand over what it holds, and waits for its end. Once.
    func leave(_ index: Int) throws {
        let run = try nodes[0].martletctl("leave", "\(index + 1)")
        guard run.isSuccess else { throw Failure("leave: \(run.errors)") }
        _ = try awaitEnd(index)
    }

    /// Waits for a node that is a member no more, and goes on without it.
    func awaitEnd(_ index: Int) throws -> ChildProcess.Ending? {
        defer { nodes.remove(at: index) }
        return try nodes[index].process?.wait(within: .seconds(180))
    }

    /// Keys of many slots: whoever answers for all of them knows all members.
    private static let probes = (0..<24).map { "probe:\($0)" }

    /// Waits until every node that runs reaches every replica, by reading only.
    func waitUntilReady() throws {
        let running = nodes.filter(\.isRunning)
        for node in running {
            try wait(for: "\(node.name) to reach all replicas") {
                for key in Self.probes {
                    let reply = try node.call(
                        "DGET", key, "R", "ALL", "PR", "ALL", "TIMEOUT", "500")
                    if reply.isError { throw Unready(key: key, reply: reply) }
                }
                return true
            }
        }
        try wait(for: "all nodes to see the same epoch") {
            Set(try running.map { try $0.info("epoch") }).count <= 1
        }
    }
}

/// What a wait ends with, if that was in vain.
private struct Unready: Error {
    let key: String
    let reply: Reply
}

extension Server {
    /// A cluster of one.
    static func alone(_ settings: [String: String] = [:]) throws -> Server {
        try Cluster(nodes: 1, settings)[0]
    }
}
