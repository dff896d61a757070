import Foundation
import MartletEssentials
import MartletTestSupport
import Testing

extension ProcessTests {
    @Suite struct ModeMismatchTests {
        @Test func `nodes that disagree on the consistency mode both say so`() throws {
            let first = try TestServer.martlet("--shards", "1", "--partitions", "64")
            let second = try TestServer.martlet(
                "--shards", "1", "--join", first.peerAddress, "--consistency-mode", "available")
            for server in [first, second] {
                try #require(eventually { server.log.contains("disagree on 'consistency-mode'") })
                let port = AdminPort(server)
                #expect(try port.metric("martlet_consistency_mode_mismatches") == 1)
                #expect(try port.get("/v1/status").text.contains("'consistency-mode' is"))
            }
        }
    }
}
