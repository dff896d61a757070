import Foundation
import MartletEssentials
import Testing

@testable import MartletClient

/// The strategies side by side, in virtual time: the table of the article on choosing nodes.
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

    private func row(_ strategy: Balancing) -> String {
        var servers = [(100, 2.0, "here"), (200, 1, "here"), (500, 2, "there")].map {
            Server(
                serviceNs: UInt64($0 * 1000),
                load: Balancer.Load(outstanding: 0, latencyNs: 0, weight: $1, zone: $2))
        }
        var (balancer, random) = (Balancer(strategy, seed: 1), SeededRandom(seed: 2))
        var answers = Alarms<(server: Int, sentNs: UInt64)>()
        var (nowNs, waits) = (UInt64(0), [UInt64]())
        while waits.count < Self.calls {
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
                waits.append(nowNs - sentNs)
            }
        }
        let cells = [
            "`\("\(strategy)".prefix { $0 != "(" })`", "\(waits.count * 1_000_000 / Int(nowNs))k",
            String(format: "%.1f ms", Double(waits.sorted()[waits.count / 100 * 99]) / 1e6),
            servers.map { "\(($0.calls * 100 + waits.count / 2) / waits.count)" }
                .joined(separator: " : "),
        ]
        return "| \(cells.joined(separator: " | ")) |"
    }

    @Test(arguments: Balancing.all) func `the article says what comes out`(strategy: Balancing)
        throws
    {
        let path = URL(filePath: #filePath).deletingLastPathComponent()
            .appending(path: "../../Sources/MartletClient/MartletClient.docc/ChoosingNodes.md")
        let row = row(strategy)
        let isThere = try String(contentsOf: path, encoding: .utf8).contains(row)
        #expect(isThere, "\(row)")
    }
}
