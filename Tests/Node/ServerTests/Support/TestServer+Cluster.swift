import MartletTestSupport
import Testing

extension TestServer {
    /// Nodes with two replicas, so that three of them forward some requests.
    static func cluster(of count: Int, _ more: String...) throws -> [TestServer] {
        let settings = ["--n", "2", "--partitions", "64", "--wal-sync", "1000"] + more
        var servers = [try martlet(settings)]
        for _ in 1..<count {
            servers.append(try martlet(settings + ["--join", servers[0].peerAddress]))
        }
        for server in servers {
            let client = try server.client()
            try #require(
                try eventually {
                    let nodes = try client.run("CLUSTER", "NODES").text ?? ""
                    return nodes.split(separator: "\n").count == count
                        && !nodes.contains("disconnected")
                })
        }
        return servers
    }
}
