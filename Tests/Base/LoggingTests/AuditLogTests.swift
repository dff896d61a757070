import MartletLogging
import MartletTestSupport
import Testing

@Suite struct AuditLogTests {
    private let sink = MemorySink()

    private func audit() throws -> AuditLog {
        try AuditLog(path: "", log: Log(sink: sink), sink: sink) { .logfmt }
    }

    @Test func `a user name cannot forge a field or a line`() throws {
        try audit().record(.loginFailed, user: Array("a\n event=command".utf8), client: "c")
        #expect(sink.lines.count == 1)
        #expect(
            sink.lines[0].hasSuffix(
                #"event=login_failed user="a\\x0a event=command" client=c"# + "\n"))
    }

    @Test func `a flood of failed logins is counted and hides no action`() throws {
        let audit = try audit()
        for _ in 0..<300 { audit.record(.loginFailed, user: [], client: "c") }
        audit.record(.command, user: [], client: "c")
        #expect(sink.lines.count == 101)
        #expect(sink.lines[100].contains("event=command "))
        sink.advance(ms: 10_000)
        audit.tick()
        #expect(sink.lines.last?.hasSuffix("event=dropped kind=login_failed count=200\n") == true)
    }
}
