import MartletEssentials
import MartletMembership
import MartletObjects
import MartletPlacement
import MartletRESP
import MartletRecords
import Testing

@testable import MartletCommands
@testable import MartletEngine
@testable import MartletSimulator

/// Three simulated nodes that publish `expired`, and the key `k`.
struct OneKeyCluster {
    let cluster: Cluster
    let key = ObjectKey(Array("k".utf8))
    /// The key's replicas, in order of preference.
    let home: Int, second: Int, third: Int
    private let isLinearizable: Bool

    init(isLinearizable: Bool = false, purgeRestMs: Int = 60_000) throws {
        var options = ClusterOptions(seed: 1, hasDetectors: true, comparesTrees: true)
        (options.mode, options.purgeRestMs) = (.ordered, purgeRestMs)
        let cluster = try Cluster(options)
        cluster.wait(ms: 3000)
        if isLinearizable {
            cluster.governance.propose(
                .setKeyspace(prefix: Array("k".utf8), Quorums(), mode: .mode(.linearizable)), at: 1)
            cluster.wait(ms: 10_000)
            try #require(cluster.hasLinearizableKeys)
        }
        let replicas = cluster.replicas(of: key)
        (home, second, third) = (replicas[0], replicas[1], replicas[2])
        (self.cluster, self.isLinearizable) = (cluster, isLinearizable)
        for node in 1...3 { enableEvents(on: node) }
    }

    var expiredCount: Int { cluster.changes.count { $0.events.contains(.expired) } }

    var logs: [LogStatistics] {
        cluster.nodes.compactMap { $0.process?.shards[0].plane.logStatistics }
    }

    func enableEvents(on node: Int) {
        let interest = FeedInterest(events: [.expired, .keyeventChannel], tracks: false)
        cluster.post(.instructed(.feedChanged(interest)), to: node, shard: 0)
    }

    /// Runs a command through the second replica.
    @discardableResult
    func call(_ command: String) -> Reply? { reply(to: cluster.submit(command, at: second)) }

    /// Takes a step of a transaction that the second replica drives.
    @discardableResult
    func step(_ kind: TransactionStep.Kind) -> Reply? {
        var id = TransactionID(driver: cluster[second].number, run: 1, serial: 0)
        id.isLinearizable = isLinearizable
        let request = KeyRequest(
            key: key.bytes, operation: .step(TransactionStep(id, kind)), database: .zero)
        return reply(to: cluster.submit(request.arguments, at: second))
    }

    /// Begins a transaction with one command.
    func begin(_ operation: Operation) {
        #expect(step(.begin(leaseMs: 60_000, mayWrite: true, mayWait: true)) == .ok)
        #expect(step(.run(operation, command: "eval"))?.isError == false)
    }

    /// Lets time pass, with a sweep of every node each second.
    func sweep(seconds: Int) {
        for _ in 0..<seconds {
            for node in 1...3 where cluster[node].isRunning { cluster.sweep(node) }
            cluster.wait(ms: 1000)
        }
    }

    private func reply(to number: UInt64) -> Reply? {
        cluster.settle()
        for _ in 0..<300 where cluster.clients[number].reply == nil { cluster.wait(ms: 10) }
        return cluster.clients[number].reply
    }
}
