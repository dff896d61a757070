import MartletEssentials
import MartletRESP
import MartletTestSupport
import Testing

@testable import MartletServer

extension ProcessTests {
    /// Sorted sets, lists and geospatial indexes through real nodes, which forward some requests.
    @Suite struct OrderedTypeServerTests {
        @Test(arguments: [1, 3])
        func `replies are those of Redis in both protocols`(nodeCount: Int) throws {
            guard let redis = try TestServer.redis() else { return }
            let servers = try TestServer.cluster(of: nodeCount)
            for version: UInt64 in [2, 3] {
                let ours = try servers.map { try $0.client() }
                let theirs = try redis.client()
                for client in ours + [theirs] { try client.run("HELLO", "\(version)") }
                for family in OrderedTypeFamily.allCases {
                    var commands = OrderedTypeCommands(family, random: SeededRandom(seed: version))
                    for (index, words) in commands.script(count: 80).enumerated() {
                        let reply = try ours[index % nodeCount].run(words)
                        let expected = try theirs.run(words)
                        var (found, wanted) = ([UInt8](), [UInt8]())
                        ReplyEncoder.betweenNodes.encode(reply, into: &found)
                        ReplyEncoder.betweenNodes.encode(expected, into: &wanted)
                        try #require(
                            OlderRedis.isSame(ours: found, theirs: wanted),
                            "RESP\(version): \(words)")
                    }
                }
            }
            withExtendedLifetime((redis, servers)) {}
        }
    }
}
