import MartletEssentials
import MartletPlatform
import Testing

@testable import MartletBackups
@testable import martletctl

@Suite struct BackupTests {
    private static let status = """
        {"cluster":{"id":"c","moving":false},"members":[{"number":1,"self":true,\
        "admin_address":"x:1","liveness":"alive"},{"number":3,"admin_address":"x:3","liveness":"lost"}]}
        """

    private static func report(_ state: String, epoch: Int = 9, reason: String = "null") -> String {
        """
        {"node":1,"state":"\(state)","folder":"/b/node-1","name":"monday","copied_bytes":2097152,\
        "milliseconds":3100,"reason":\(reason),"backups":[\
        {"name":"monday","time":7,"epoch":\(epoch),"files":5,"bytes":4194304}]}
        """
    }

    private func run(
        _ words: String..., replies: [String]
    ) -> (outcome: Program.Outcome, requests: [String]) {
        let node = FakeNode(replies.map { FakeNode.reply($0) })
        let outcome = withExtendedLifetime(node) {
            Program.run(["--admin", node.address.description, "backup"] + words, password: nil)
        }
        return (outcome, node.requests)
    }

    @Test func `all members make one, but those that are lost, and are waited for`() {
        let result = run(
            "/b", "--name", "monday",
            replies: [
                Self.status, Self.report("copying"), Self.report("copying"), Self.report("done"),
            ])
        #expect(
            result.outcome.output == """
                Backup monday is complete.

                node  folder        size   copied  took
                   1  /b/node-1  4.0 MiB  2.0 MiB   3 s

                """)
        #expect(result.requests.count == 4)
        #expect(result.requests[1].hasPrefix("POST /v1/backup HTTP/1.1\r\n"))
        #expect(result.requests[1].hasSuffix(#"{"directory":"/b","name":"monday"}"#))
    }

    @Test func `a member with a wildcard admin address is asked at its peer host`() throws {
        let client = AdminClient(address: SocketAddress(host: "asked", port: 1), password: nil)
        for (peer, expected) in [("other:2", "other:3"), ("127.0.0.1:2", "asked:3")] {
            let member: JSON = ["admin_address": "0.0.0.0:3", "peer_address": .string(peer)]
            #expect(client.address(of: member)?.description == expected)
        }
    }

    @Test func `one node is not asked in the place of several`() {
        let status = """
            {"members":[{"number":1,"admin_address":"127.0.0.1:1"},\
            {"number":2,"admin_address":"127.0.0.1:1"}]}
            """
        let result = run("/b", replies: [status])
        #expect(result.outcome.status == .failed)
        #expect(result.outcome.complaint.contains("nodes 1 and 2 both have the admin address"))
    }

    @Test func `what was made by others is dropped where one fails, and the reason is told`() {
        let failed = Self.report("failed", reason: #""the disk is full""#)
        let result = run(
            "/b", replies: [Self.status, Self.report("copying"), failed])
        #expect(result.outcome.status == .failed)
        #expect(
            result.outcome.complaint
                == "martletctl: no backup was made: node 1: the disk is full\n")
    }

    /// A listing by node 1, which sees the parts of these nodes of a backup of nodes 1 and 2.
    private static func listing(of nodes: [Int], by reader: Int = 1) -> JSON {
        let parts = nodes.map { node in
            BackupPart(
                folder: "node-\(node)", number: 3, time: 7,
                note: BackupNote(
                    name: "monday", cluster: "c", node: node, epoch: 9, members: [1, 2]),
                files: 5, bytes: 4 << 20)
        }
        return ["node": .integer(reader), "state": "done", "parts": .array(parts.map(\.json))]
    }

    @Test func `the folder of a member that has left is listed and checked by another`() {
        let list = """
            Backups of this cluster (c):

            backup  node     size  files  keys
            monday     1  4.0 MiB      5     ?
            monday     2  4.0 MiB      5     ?

            """
        let done = Self.listing(of: [1, 2]).text
        let listed = run("--list", "/b", replies: [Self.status, done, done])
        #expect(listed.outcome.output == list)
        let checked = run("--check", "/b", replies: [Self.status] + repeatElement(done, count: 6))
        #expect(
            checked.outcome.output
                == "All files of monday passed verification.\nIt is a backup of this cluster (c).\n"
        )
        #expect(checked.requests[3].hasSuffix(#""/b","node":1,"number":3,"check":true}"#))
        #expect(checked.requests[5].hasSuffix(#""/b","node":2,"number":3,"check":true}"#))
        let json = run("--list", "/b", "--json", replies: [Self.status, done, done])
        let sets =
            #""sets":[{"name":"monday","members":[1,2],"defect":null,"time":7,"keys":null,"cluster":"c"}]"#
        #expect(
            json.outcome.output == #"{"nodes":["# + done + "]," + sets + #","cluster":"c"}"# + "\n")
    }

    @Test func `a check fails if nobody can read a member's folder`() {
        let done = Self.listing(of: [1]).text
        let checked = run("--check", "/b", replies: [Self.status, done, done])
        #expect(checked.outcome.status == .failed)
        #expect(checked.outcome.complaint.contains("backup 'monday' lacks the part of node 2"))
    }

    @Test func `a member that does not answer matters only if nobody sees its folder`() {
        let silent: JSON = ["node": 2, "state": "failed"]
        #expect(BackupSurvey([Self.listing(of: [1, 2]), silent], cluster: "c").blindSpots == [])
        #expect(BackupSurvey([Self.listing(of: [1]), silent], cluster: "c").blindSpots == [silent])
    }

    @Test func `each member reads its own folder, on a shared disk or on its own`() {
        for seen in [[[1], [2]], [[1, 2], [1, 2]]] {
            let survey = BackupSurvey(
                [Self.listing(of: seen[0]), Self.listing(of: seen[1], by: 2)], cluster: "c")
            #expect(survey.catalog.sets.map(\.defect) == [nil])
            #expect(survey.catalog.sets[0].found.map { survey.address(of: $0).reader } == [1, 2])
        }
    }

    @Test func `a node of an earlier release is listed, but its check does not pass`() {
        let done = Self.report("done")
        let listed = run("--list", "/b", replies: [Self.status, done, done])
        #expect(listed.outcome.output.hasSuffix("monday     1  4.0 MiB      5     ?\n"))
        let checked = run("--check", "/b", replies: [Self.status, done, done, done, done])
        #expect(checked.outcome.complaint.contains("upgrade that node"))
        #expect(
            checked.requests[3].hasSuffix(#"{"directory":"/b","name":"monday","check":true}"#))
    }

    @Test(arguments: [
        [], ["relative"], ["/a", "/b"], ["--keep", "0", "/a"], ["--keep"], ["--list"],
        ["--list", "--check", "/a"], ["--stop", "/a"], ["--list", "--keep", "3", "/a"], ["--all"],
        ["--cluster", "c", "/a"],
    ])
    func `what makes no sense is wrong usage, and nobody is asked`(_ words: [String]) {
        let outcome = Program.run(["--admin", "127.0.0.1:1", "backup"] + words, password: nil)
        #expect(outcome.status == .usage, "\(outcome.complaint)")
    }
}
