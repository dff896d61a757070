import MartletRESP
import Testing

@testable import MartletClient

/// Commands about all keys, at nodes of a release without `DGLOBAL`.
@Suite struct AllKeysTests {
    private func earlierNode(clusterMode: String) -> Recorder {
        Recorder([
            .error("ERR unknown command 'DGLOBAL', with args beginning with: 'DBSIZE' "),
            .array([.map([.bulk("cluster-enabled"), .bulk(clusterMode)]), .integer(7)]),
        ])
    }

    @Test func `outside cluster mode the plain command is used`() async throws {
        let node = earlierNode(clusterMode: "no")
        #expect(try await Martlet(carrier: node).dbsize() == 7)
        #expect(
            node.commands.flatMap { Command.read($0.bytes) }
                == [["DGLOBAL", "DBSIZE"], ["CONFIG", "GET", "cluster-enabled"], ["DBSIZE"]])
        #expect(node.commands[0].name == "DBSIZE")
    }

    @Test func `in cluster mode a part of the keys is an error`() async throws {
        let client = Martlet(carrier: earlierNode(clusterMode: "yes"))
        let error = try await #require(throws: ClientError.self) {
            try await client.command("dbsize", isRead: true)
        }
        #expect(error.message.contains("upgrade all nodes"))
    }
}
