import Foundation
import MartletEssentials
import MartletRESP
import MartletTestSupport
import Testing

extension ProcessTests {
    /// What guards the client port of one node guards the whole cluster.
    @Suite struct CredentialTests {
        private static let small = ["--shards", "1", "--partitions", "64"]

        /// Why a node with these settings does not start.
        private static func refusal(_ settings: [String], after old: TestServer? = nil) -> String {
            do {
                _ = try TestServer.martlet(small + settings, directory: old?.directory)
                return "it has started"
            } catch {
                return "\(error)"
            }
        }

        @Test(arguments: [
            (["--password", "p"], "AUTH p"), ([], "CONFIG SET requirepass p"),
            ([], "ACL SETUSER default off"), ([], "ACL SETUSER default >p"),
            ([], "ACL SETUSER default -@all"),
        ])
        func `nobody joins a guarded node that has no secret`(settings: [String], line: String)
            throws
        {
            let node = try TestServer.martlet(Self.small + settings)
            #expect(try node.client().say(line) == .ok)
            #expect(Self.refusal(["--join", node.peerAddress]).contains("'cluster-secret'"))
            node.kill()
        }

        @Test func `a cluster gets a password only with a secret, and shows who differs`() throws {
            let first = try TestServer.martlet(Self.small)
            let join = ["--join", first.peerAddress]
            #expect(Self.refusal(join + ["--password", "p"]).contains("'cluster-secret'"))
            let second = try TestServer.martlet(Self.small + join)
            let clients = try [first, second].map { try $0.client() }
            func setPassword(of node: TestServer) throws -> Int {
                let body = #"{"name":"password","value":"hunter2"}"#
                return try AdminPort(node).exchange("PUT", "/v1/config", body).0
            }
            let refusal = try clients[1].say("ACL SETUSER default off")
            #expect(refusal.text?.contains("'cluster-secret'") == true)
            #expect(try setPassword(of: second) == 400)

            for client in clients { #expect(try client.say("CONFIG SET cluster-secret s") == .ok) }
            for name in ["requirepass", "password"] {
                let reply = try clients[1].say("CONFIG SET \(name) hunter2")
                #expect(reply.text?.contains("only this node") == true)
            }
            func differing() throws -> [JSON?] {
                try (AdminPort(first).get("/v1/status")["problems"]?.elements ?? [])
                    .filter { $0["kind"] == "password" }.map { $0["nodes"] }
            }
            #expect(try differing().isEmpty)
            #expect(try setPassword(of: second) == 200)
            #expect(try eventually { try differing() == [[2]] })
            #expect(try !AdminPort(first).get("/v1/statistics").text.contains("password_mac"))
            #expect(try clients[1].run("CONFIG", "SET", "cluster-secret", "").isError)

            #expect(try setPassword(of: first) == 200)
            let file = first.directory.appendingPathComponent("password")
            try "hunter2".write(to: file, atomically: false, encoding: .utf8)
            let options = ["--admin", first.adminAddress, "--password-file", file.path, "status"]
            let status = try ProgramRun("martletctl", options)
            #expect(status.complaint.isEmpty && !status.output.contains("'password' differs"))
            second.stop()
            #expect(Self.refusal(["--password", "p"], after: second).contains("'cluster-secret'"))
        }
    }
}
