import Foundation
import MartletEssentials
import MartletRESP
import MartletTestSupport
import Synchronization
import Testing

extension ClusterScenarios {
    /// Transfers between accounts in different slots, by scripts, `MULTI` and `WATCH`.
    @Suite struct BankScenarios {}
}

/// Clients of all nodes that move money and check the total, until they are stopped.
private final class Bank: Sendable {
    static let accounts = (0..<8).map { "account\($0)" }
    static let total = 1000 * accounts.count
    private static let script = """
        local from, to = redis.call('get', KEYS[1]), redis.call('get', ARGV[1])
        redis.call('set', KEYS[1], from - 7)
        return redis.call('set', ARGV[1], to + 7)
        """

    let commits = Atomic(0)
    let isOpen = Atomic(true)
    let clients = Atomic(0)
    let wrongTotals = Mutex<[[Int]]>([])

    static func balances(_ reply: Reply) -> [Int]? {
        guard case .array(let values) = reply else { return nil }
        return values.compactMap {
            if case .bulk(let bytes) = $0 { Int(String(decoding: bytes, as: UTF8.self)) } else { 0 }
        }
    }

    /// Errors are expected while nodes are killed.
    func work(port: UInt16, seed: UInt64) {
        var random = SeededRandom(seed: seed)
        while isOpen.load(ordering: .relaxed) {
            do {
                let connection = try RedisConnection(port: port)
                while isOpen.load(ordering: .relaxed) { try step(connection, &random) }
            } catch {
                Thread.sleep(forTimeInterval: 0.05)
            }
        }
    }

    private func step(_ connection: RedisConnection, _ random: inout SeededRandom) throws {
        let pair = Self.accounts.shuffled(using: &random)
        let (from, to) = (pair[0], pair[1])
        var commands = [["MULTI"], ["DECRBY", from, "5"], ["INCRBY", to, "5"], ["EXEC"]]
        switch Int.random(in: 0..<4, using: &random) {
        case 0: commands = [["EVAL", Self.script, "1", from, to]]
        case 1:
            let read = try connection.pipeline([["WATCH", from, to], ["MGET", from, to]])
            guard read[0] == .ok, let old = Self.balances(read[1]) else { break }
            commands[1...2] = [["SET", from, "\(old[0] - 3)"], ["SET", to, "\(old[1] + 3)"]]
        case 2:
            guard let all = Self.balances(try connection.call(["MGET"] + Self.accounts)),
                all.reduce(0, +) != Self.total
            else { return }
            return wrongTotals.withLock { $0.append(all) }
        default: break
        }
        if try connection.pipeline(commands).last?.isError == false {
            commits.add(1, ordering: .relaxed)
        }
    }
}

extension ClusterScenarios.BankScenarios {
    @Test func `the total never changes, while each node is killed and partitions move`() throws {
        let cluster = try Cluster(nodes: 4, ["request-timeout-ms": "10000"])
        #expect(
            try cluster[0].connect().call(["MSET"] + Bank.accounts.flatMap { [$0, "1000"] }) == .ok)
        let bank = Bank()
        for (client, port) in (cluster.ports + cluster.ports).enumerated() {
            bank.clients.add(1, ordering: .relaxed)
            Thread.detachNewThread {
                bank.work(port: port, seed: UInt64(client))
                bank.clients.subtract(1, ordering: .relaxed)
            }
        }
        defer { bank.isOpen.store(false, ordering: .relaxed) }
        var steps: [() throws -> Void] = [{}]
        for node in cluster.nodes {
            steps.append(node.kill)
            steps.append {
                try node.start()
                try cluster.waitUntilReady()
            }
        }
        steps += [{ try cluster.add() }, { _ = try cluster.waitForRest() }]
        for step in steps {
            try step()
            let before = bank.commits.load(ordering: .relaxed)
            try wait(for: "transfers") { bank.commits.load(ordering: .relaxed) > before + 60 }
        }
        bank.isOpen.store(false, ordering: .relaxed)
        try wait(for: "the clients to stop") { bank.clients.load(ordering: .relaxed) == 0 }
        #expect(bank.wrongTotals.withLock { $0 } == [])
        for node in cluster.nodes {
            let balances = Bank.balances(try node.connect().call(["MGET"] + Bank.accounts))
            #expect(balances?.reduce(0, +) == Bank.total)
        }
    }
}
