import MartletEssentials
import Testing

@testable import MartletClient

/// The balancing strategies in virtual time, against three servers that take 100, 200 and 500 µs
/// per call. Together they can serve 17,000 calls a second.
@Suite struct StrategyStudyTests {
    /// Serves one call after the other.
    private struct Server {
        let serviceNs: UInt64
        var load: Balancer.Load
        var freeNs: UInt64 = 0
        var latency = Latency()
        var calls = 0
    }

    private static let calls = 10_000
    private static let callers = 16

    private struct Result {
        let callsPerSecond: Int
        /// Each server's share of the calls, in percent.
        let shares: [Int]
    }

    private func simulate(_ strategy: Balancing) -> Result {
        var servers = [(100, 2.0, "here"), (200, 1, "here"), (500, 2, "there")].map {
            Server(
                serviceNs: UInt64($0 * 1000),
                load: Balancer.Load(outstanding: 0, latencyNs: 0, weight: $1, zone: $2))
        }
        var (balancer, random) = (Balancer(strategy, seed: 1), SeededRandom(seed: 2))
        var answers = Alarms<(server: Int, sentNs: UInt64)>()
        var (nowNs, answered) = (UInt64(0), 0)
        while answered < Self.calls {
            while answers.count < Self.callers {
                // First places go by weight.
                let first = [0, 0, 1, 2, 2][Int(random.next() % 5)]
                for index in servers.indices {
                    servers[index].load.latencyNs = servers[index].latency.estimateNs(nowNs: nowNs)
                    servers[index].load.preference = (index + 3 - first) % 3
                }
                let index = balancer.choose(servers.map(\.load))
                let tookNs = servers[index].serviceNs / 2 + random.next() % servers[index].serviceNs
                servers[index].freeNs = max(servers[index].freeNs, nowNs) + tookNs
                servers[index].load.outstanding += 1
                answers.set((index, nowNs), atNs: servers[index].freeNs)
            }
            nowNs = answers.nextNs ?? nowNs
            while let (index, sentNs) = answers.popDue(nowNs: nowNs) {
                servers[index].load.outstanding -= 1
                servers[index].calls += 1
                servers[index].latency.measure(nowNs - sentNs, nowNs: nowNs)
                answered += 1
            }
        }
        return Result(
            callsPerSecond: answered * 1_000_000_000 / Int(nowNs),
            shares: servers.map { ($0.calls * 100 + answered / 2) / answered })
    }

    /// Thousands of calls a second, rounded down, and the shares.
    private static let expected: [Substring: (rate: Int, shares: [Int])] = [
        "powerOfTwoChoices": (16, [59, 29, 12]),
        "leastOutstanding": (16, [59, 30, 12]),
        "lowestLatency": (10, [99, 1, 0]),
        "roundRobin": (6, [33, 33, 33]),
        "random": (6, [35, 33, 32]),
        "weighted": (5, [40, 20, 40]),
        "dynamicWeights": (16, [61, 27, 12]),
        "hash": (5, [40, 20, 40]),
        "boundedHash": (17, [59, 29, 12]),
        "zoneFirst": (14, [67, 33, 0]),
    ]

    @Test(arguments: Balancing.all)
    func `each strategy divides the calls as expected`(strategy: Balancing) throws {
        let expected = try #require(Self.expected["\(strategy)".prefix { $0 != "(" }])
        let result = simulate(strategy)
        #expect(result.callsPerSecond / 1000 == expected.rate)
        #expect(result.shares == expected.shares)
    }
}
