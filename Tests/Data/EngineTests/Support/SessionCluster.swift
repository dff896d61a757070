import MartletCommands
import MartletEssentials
import MartletMembership
import MartletPlacement
import MartletRESP
import MartletRecords
import MartletSessions
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// A simulated cluster whose messages and passes take time, used through its sessions.
struct SessionCluster {
    let cluster: Cluster

    init(nodes: Int = 3, _ change: (inout ClusterOptions) -> Void = { _ in }) throws {
        var options = ClusterOptions(nodes: nodes, mode: .ordered, hasDetectors: true)
        options.profile = FaultProfile(
            messageMs: 2, passMs: 1, loadMs: 0, syncMs: 1, keepsOrder: true)
        options.consistency.timeoutMs = 1000
        change(&options)
        cluster = try Cluster(options)
        cluster.wait(ms: 3000)
    }

    /// Pipelines commands between semicolons. A script stands in brackets, with commas between its
    /// calls.
    @discardableResult
    func send(_ text: String, at node: Int = 1, on connection: ClientConnection? = nil) throws
        -> ClientConnection
    {
        let connection = try #require(
            connection ?? cluster.connect(to: node, loop: 0, isObserved: false))
        let commands = Text.commands(in: text).map { words in
            guard words[0].first == "[" else { return words }
            return [
                "EVAL",
                String(words.joined(separator: " ").dropFirst().dropLast()).replacing(
                    ",", with: ";"), "1", words[1].filter { $0 != "," && $0 != "]" },
            ]
        }
        cluster.send(commands, on: connection) { _ in }
        return connection
    }

    @discardableResult
    func replies(_ connection: ClientConnection) throws -> [Reply] {
        for _ in 0..<30_000 where connection.openCount > 0 { cluster.wait(ms: 1) }
        try #require(connection.openCount == 0)
        return connection.answered.map(\.reply)
    }

    /// Returns the last reply.
    @discardableResult
    func ask(_ text: String, at node: Int = 1, on connection: ClientConnection? = nil) throws
        -> Reply
    {
        try #require(try replies(send(text, at: node, on: connection)).last)
    }

    func setKeyspace(
        _ prefix: String, mode: ConsistencyMode = .ordered,
        _ atomicity: Keyspace.AtomicitySetting? = nil
    ) {
        cluster.governance.propose(
            .setKeyspace(
                prefix: Array(prefix.utf8), Quorums(), mode: .mode(mode), atomicity: atomicity),
            at: 1)
        cluster.wait(ms: mode == .linearizable ? 10_000 : 500)
    }

    /// Kills all nodes, starts them, and lets them recover.
    func restartAll() {
        for node in cluster.nodes { cluster.crash(node.index, losesPower: false) }
        for node in cluster.nodes { cluster.start(node.index) }
        cluster.wait(ms: 3000)
    }

    func replicas(_ key: String) -> [Int] { cluster.replicas(of: ObjectKey(Array(key.utf8))) }

    func keys(_ prefix: String = "k", where matches: ([Int]) -> Bool) -> [String] {
        (0..<400).map { "\(prefix)\($0)" }.filter { matches(replicas($0)) }
    }

    func statistics(_ node: Int = 1) throws -> ClientStatistics {
        try #require(cluster[node].process).sessions.hosts[0].desk.statistics
    }

    func plane(_ node: Int) throws -> DataPlane {
        try #require(cluster[node].process).shards[0].plane
    }
}
