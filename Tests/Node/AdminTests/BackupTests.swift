import MartletAccessControl
import MartletEssentials
import MartletLogging
import MartletMembership
import MartletSettings
import MartletTestSupport
import Testing

@testable import MartletAdmin

@Suite struct BackupTests {
    private let sink = MemorySink()

    private func ask(
        _ method: String, _ body: String = "", query: String = ""
    ) throws -> (status: Int, answer: JSON) {
        let router = AdminRouter(
            backend: FixedBackend(), configuration: ConfigurationStore(Configuration()),
            log: Log(sink: sink))
        let response = router.respond(
            to: HTTPRequest(
                method: method, target: Array("/v1/backup\(query)".utf8),
                headers: [(name: "Content-Type", value: "application/json")],
                body: Array(body.utf8)))
        return (response.status, try JSON(parsing: response.body))
    }

    @Test func `the report in JSON`() throws {
        let backup: JSON = ["name": "monday", "time": 7, "epoch": 3, "files": 5, "bytes": 70_000]
        let expected: JSON = [
            "node": 1, "state": "done", "folder": "/backups/node-1", "name": "monday",
            "copied_bytes": 65_536, "milliseconds": 9, "reason": nil, "backups": [backup],
        ]
        #expect(try ask("GET") == (200, expected))
        #expect(try ask("DELETE", "{}") == (200, expected))
    }

    @Test(arguments: [("+info", false), ("+@admin", true)])
    func `only an administrator sees the keys that a restore names`(rule: String, sees: Bool) throws
    {
        var (users, records) = (UserDirectory(), UserRecords())
        let rules = ["-@all", rule].map { Array($0.utf8) }
        records.apply(try users.update(User.defaultName, rules: rules) { $0 })
        users.follow(records)
        let router = AdminRouter(
            backend: FixedBackend(), configuration: ConfigurationStore(Configuration()),
            users: users, log: Log(sink: sink))
        let target = Array("/v1/backup?operation=13".utf8)
        let report = try JSON(
            parsing: router.respond(to: HTTPRequest(method: "GET", target: target)).body)
        #expect(report["state"] == "done" && report["operation"] == 13)
        #expect(report.text.contains("private") == sees)
    }

    @Test(arguments: ["GET", "DELETE"]) func `a request can name one operation`(method: String)
        throws
    {
        #expect(try ask(method, "{}", query: "?operation=7").answer["operation"] == 7)
        #expect(try ask(method, "{}", query: "?operation=x").status == 400)
    }

    @Test(
        arguments: [
            (#"{"directory": "/b", "name": "monday"}"#, .make(name: "monday")),
            (#"{"directory": "/b", "name": "a.1-_Z", "drop": true}"#, .drop(name: "a.1-_Z")),
            (#"{"directory": "/b", "keep": 7}"#, .keep(7)),
            (#"{"directory": "/b", "check": true}"#, .check(name: nil)),
            (#"{"directory": "/b", "check": true, "name": "x"}"#, .check(name: "x")),
            (#"{"directory": "/b", "check": true, "number": 2}"#, .checkNumber(2)),
            (#"{"directory": "/b", "drop": true, "number": 2}"#, .dropNumber(2)),
            (#"{"directory": "/b"}"#, .list),
        ] as [(String, BackupOrder.Task)])
    func `what a node is to do`(body: String, task: BackupOrder.Task) throws {
        #expect(try BackupOrder(Array(body.utf8)) == BackupOrder(directory: "/b", task))
        let (status, answer) = try ask("POST", body)
        #expect(status == 200 && answer["state"] == "copying")
    }

    @Test(
        arguments: [
            ("{", "the body must have \"directory\", a path"),
            ("{}", "the body must have \"directory\", a path"),
            (#"{"directory": "b"}"#, "'b' is not an absolute path"),
            (#"{"directory": "/b\u0000k"}"#, "the path contains a NUL"),
            (#"{"directory": "/b", "check": true, "node": "../x"}"#, "\"node\" must be at least 1"),
            (
                #"{"directory": "/b", "name": "x", "node": 2}"#,
                "\"node\" and \"number\" require \"check\" or \"drop\" of one backup"
            ),
            (#"{"directory": "/b", "keep": 0}"#, "\"keep\" must be at least 1"),
            (
                #"{"directory": "/b", "name": "../x"}"#,
                "a backup name must be 1 to 64 letters, digits, dots, '-' and '_'"
            ),
        ])
    func `what makes no sense is refused`(body: String, reason: String) throws {
        #expect(try ask("POST", body) == (400, ["error": .string(reason)]))
    }
}
