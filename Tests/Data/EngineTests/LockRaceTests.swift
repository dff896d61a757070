import MartletControlPlane
import MartletEssentials
import MartletInjection
import MartletMembership
import MartletRESP
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// Races on `ordered` keys that random runs seldom produce. With its injected bug, each test must
/// see a history that is not linearizable.
@Suite struct LockRaceTests {
    /// Node 3 has missed a write with a later timestamp, which hides its own `SET` until the other
    /// replicas have reported that write.
    @Test(arguments: [InjectedBug?.none, .locksBesideOverwrites])
    func `GETSET does not discard a SET that is in flight`(bug: InjectedBug?) throws {
        try injecting(bug) {
            var options = ClusterOptions()
            options.featureLevel = .fourth
            let cluster = try Cluster(options)
            cluster.settle()
            cluster[2].hiddenSkewMs = 300
            cluster.network.rules[.init(from: 2, to: 3)] = .lose
            #expect(cluster.ask("SET k first", at: 2) == .ok)
            let ways = [Network.Way(from: 3, to: 1), Network.Way(from: 3, to: 2)]
            cluster.network.rules = [ways[0]: .hold, ways[1]: .hold]
            let set = cluster.submit("SET k second", at: 3)
            cluster.settle()
            let delayed = ways.flatMap { cluster.network.takeHeld($0) }
            cluster.network.rules = [:]
            let exchange = cluster.submit("GETSET k third", at: 1)
            cluster.wait(ms: 10)
            for envelope in delayed { cluster.mail.planArrival(envelope) }
            cluster.wait(ms: 100)
            #expect(cluster.clients[set].reply == .ok)
            #expect(cluster.ask("GET k", at: 1) == .bulk("third"))
            #expect(cluster.clients[exchange].reply == .bulk(bug == .none ? "second" : "first"))
        }
    }

    /// From feature level 4 on, replicas refuse locks without a common arbiter. That masks the bug.
    @Test(arguments: [InjectedBug?.none, .locksOneArbiter], [FeatureLevel.orderedMode, .highest])
    func `increments get distinct replies while the arbiter leaves`(
        bug: InjectedBug?, level: FeatureLevel
    ) throws {
        try injecting(bug) {
            let hasDuplicate = try (1...4).contains { try repeatsReply(at: level, seed: $0) }
            #expect(hasDuplicate == (bug != .none && level < .intents))
        }
    }

    private func repeatsReply(at level: FeatureLevel, seed: UInt64) throws -> Bool {
        var options = ClusterOptions(seed: seed, hasDetectors: true, comparesTrees: true)
        (options.nodes, options.featureLevel, options.confirmsEpoch) = (4, level, true)
        (options.control.settleNs, options.consistency.timeoutMs) = (0, 4000)
        options.profile = FaultProfile(messageMs: 20, keepsOrder: true)
        let cluster = try Cluster(options)
        cluster.wait(ms: 3000)
        let clients = (0..<8).flatMap { key in (2...4).map { (key: key, node: $0) } }
        var pending = clients.map { cluster.submit("INCR k\($0.key)", at: $0.node) }
        cluster.wait(ms: 1000)
        let id = cluster[1].description.id
        cluster.governance.propose(.leave(id), at: 2)
        var (seen, hasDuplicate) = (Set<[Int]>(), false)
        let hasEnded = cluster.wait(msMax: 60_000, stepMs: 2) {
            for (index, client) in clients.enumerated() {
                guard let reply = cluster.clients[pending[index]].reply else { continue }
                if case .integer(let sum) = reply, !seen.insert([client.key, Int(sum)]).inserted {
                    hasDuplicate = true
                }
                pending[index] = cluster.submit("INCR k\(client.key)", at: client.node)
            }
            return hasDuplicate || cluster[2].disk.facts.topology?.member(id: id) == nil
        }
        try #require(hasEnded && seen.count > clients.count)
        return hasDuplicate
    }
}
