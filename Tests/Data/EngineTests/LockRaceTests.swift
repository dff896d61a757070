import MartletControlPlane
import MartletEssentials
import MartletInjection
import MartletMembership
import MartletPlacement
import MartletRESP
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// Races that random runs seldom produce. With its injected bug, each test must
/// see a history that is not linearizable.
@Suite struct LockRaceTests {
    /// Node 3 has missed a write with a later timestamp, which hides its own `SET` until the other
    /// replicas have reported that write.
    @Test(arguments: [InjectedBug?.none, .locksBesideOverwrites])
    func `a script does not discard a SET that is in flight`(bug: InjectedBug?) throws {
        try injecting(bug) {
            let cluster = try Cluster(ClusterOptions(mode: .available))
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
            let script = try #require(cluster.connect(to: 1, loop: 0, isObserved: false))
            cluster.send([["EVAL", "GETSET k third", "1", "k"]], on: script) { _ in }
            cluster.wait(ms: 10)
            for envelope in delayed { cluster.mail.planArrival(envelope) }
            cluster.wait(ms: 100)
            #expect(cluster.clients[set].reply == .ok)
            #expect(cluster.ask("GET k", at: 1) == .bulk("third"))
            #expect(script.answered.first?.reply.strings == [bug == .none ? "second" : "first"])
        }
    }

    @Test(arguments: UInt64(1)...4)
    func `increments get distinct replies while the first replica leaves`(seed: UInt64) throws {
        #expect(try !repeatsReply(seed: seed))
    }

    private func repeatsReply(seed: UInt64) throws -> Bool {
        var options = ClusterOptions(seed: seed, hasDetectors: true, comparesTrees: true)
        (options.nodes, options.mode, options.confirmsEpoch) = (4, .ordered, true)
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
