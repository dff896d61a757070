import MartletRESP
import Testing

@testable import MartletServer
@testable import MartletSessions

@Suite struct ErrorCodeTests {
    @Test func `the codes of scripts neither become labels nor displace the server's`() {
        let statistics = ClientStatistics()
        for index in 0..<300 { statistics.noteError("E\(index) from a script") }
        statistics.noteError("NOQUORUM 1 of 2 replicas can be reached [outcome=not-done]")
        let series = ErrorCodes.byLabel(statistics.errors).map { "\($0.key)=\($0.value)" }
        #expect(series == ["NOQUORUM=1", "OTHER=300"])
        #expect(statistics.errors["E0"] == 1 && statistics.errors.count == 130)
    }

    @Test func `the error of a full size bound has its own label`() {
        let statistics = ClientStatistics()
        statistics.noteError("OOM the keyspace exceeds 'size-max' [outcome=not-done]")
        #expect(ErrorCodes.byLabel(statistics.errors).map(\.key) == ["OOM"])
    }

    @Test(arguments: ["", "NOQUORUM:count=9,x", "a\r\nb", String(repeating: "A", count: 33)])
    func `text that is no name does not reach INFO`(text: String) {
        #expect(ErrorCodes.code(of: text) == "OTHER")
    }
}

extension ProcessTests {
    @Suite struct ScriptErrorCountTests {
        @Test func `a script cannot pass its error off as a failure of the cluster`() throws {
            let server = try TestServer.martlet("--shards", "1")
            let client = try server.client()
            for command in ["EVAL", "EVAL_RO"] {
                for text in ["NOQUORUM", "NOQUORUM x [outcome=not-done]"] {
                    try client.run(command, "return {err = ARGV[1]}", "0", text)
                }
            }
            let info = try client.run("INFO", "errorstats").text ?? ""
            #expect(info.contains("errorstat_OTHER:count=4") && !info.contains("NOQUORUM"))
        }
    }
}
