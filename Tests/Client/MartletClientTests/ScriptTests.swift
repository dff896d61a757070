import MartletRESP
import Testing

@testable import MartletClient

/// Scripts and functions.
@Suite struct ScriptTests {
    @Test(arguments: [
        ("", "da39a3ee5e6b4b0d3255bfef95601890afd80709"),
        ("abc", "a9993e364706816aba3e25717850c26c9cd0d89d"),
        (
            "abcdbcdecdefdefgefghfghighijhijkijkljklmklmnlmnomnopnopq",
            "84983e441c3bd26ebaae4aa1f95129e5e54670f1"
        ),
    ])
    func `a script is named by its SHA-1`(source: String, sha: String) {
        #expect(LuaScript(source).sha == sha)
    }

    @Test func `the source is sent only if the nodes lack the script`() async throws {
        let script = LuaScript("abc")
        let recorder = Recorder([.error("NOSCRIPT No matching script."), .integer(1), .integer(2)])
        let client = Martlet(carrier: recorder)
        #expect(try await client.eval(script, keys: ["k"], arguments: [7]) == .integer(1))
        #expect(try await client.eval(script) == .integer(2))
        #expect(
            recorder.texts == [
                "EVALSHA \(script.sha) 1 k 7", "EVAL abc 1 k 7", "EVALSHA \(script.sha) 0",
            ])
    }

    @Test func `only read-only calls may be sent again`() async throws {
        let recorder = Recorder([.null, .null, .null])
        let client = Martlet(carrier: recorder)
        try await client.eval(LuaScript("abc", isReadOnly: true))
        try await client.fcall("f", keys: ["k"], isReadOnly: true)
        try await client.fcall("f")
        #expect(recorder.commands.map(\.name) == ["EVALSHA_RO", "FCALL_RO", "FCALL"])
        #expect(recorder.commands.map(\.isRead) == [true, true, false])
    }
}
