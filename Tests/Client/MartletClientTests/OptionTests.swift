import MartletCommands
import MartletRESP
import Testing

@testable import MartletClient

/// Options reach every command that they are meant for.
@Suite struct OptionTests {
    @Test func `pairs are sent in the order of their keys`() async throws {
        let names = (10..<30).map { "k\($0)" }
        let pairs = Dictionary(
            uniqueKeysWithValues: names.map { (Key($0), "v" as any StoredValue) })
        let recorder = Recorder([.ok, .integer(1)])
        try await Martlet(carrier: recorder).mset(pairs)
        try await Martlet(carrier: recorder).msetnx(pairs)
        let rest = names.map { " \($0) v" }.joined()
        #expect(recorder.texts == ["MSET" + rest, "MSETNX" + rest])
    }

    @Test func `raw commands get quorums and tokens without naming their key`() async throws {
        let recorder = Recorder([.ok, .ok, .ok, .array([.ok, .ok])])
        let client = Martlet(carrier: recorder).with(consistency: Consistency(w: .all))
        _ = try await client.command("SET", "k", "v")
        _ = try await client.once(IdempotencyToken("9:t")).command("INCR", "k")
        _ = try await client.command("INFO", "server")
        var pipeline = Pipeline()
        try pipeline.command(words: ["DEL", "k"])
        try pipeline.command(words: ["ECHO", "k"])
        _ = try await client.execute(pipeline)
        #expect(
            recorder.allTexts == [
                "DCALL W ALL DO SET k v", "DCALL W ALL ONCE t UNTIL 9 DO INCR k", "INFO server",
                "DCALL W ALL DO DEL k", "ECHO k",
            ])
    }

    @Test func `the client finds the same first key as the nodes`() {
        for spec in CommandTable.all.flatMap({ $0.subcommands.isEmpty ? [$0] : $0.subcommands }) {
            let name = spec.name.split(separator: "|").map { Array($0.utf8) }
            // Numbers, because some commands take a key count.
            let rest = [2, 3, 4, 5].map(\.storedBytes)
            let words = name + (spec.name.hasSuffix("|help") ? [] : rest)
            // It is sent on a connection of its own.
            guard spec.name != "watch" else { continue }
            let keys = CommandTable.keys(in: words)
            #expect(CommandShape.key(in: words) == keys.first, "\(spec.name)")
            #expect(keys.count < 2 || CommandShape.mayUseSeveralKeys(words), "\(spec.name)")
        }
    }

    @Test func `an explicit timeout wins over that of a consistency`() async throws {
        let slow = Consistency(timeout: .seconds(30))
        let recorder = Recorder(Array(repeating: .array([.bulk("c"), .array([])]), count: 4))
        let client = Martlet(carrier: recorder)
        let hasty = client.with(timeout: .seconds(2))
        _ = try await hasty.with(consistency: slow).getVersioned("k")
        _ = try await hasty.getVersioned("k", consistency: slow)
        _ = try await client.with(consistency: slow).with(timeout: .seconds(2)).getVersioned("k")
        _ = try await client.getVersioned("k", consistency: slow)
        #expect(recorder.timeouts == [2, 2, 2, 31].map { .seconds($0) })
    }

    @Test func `a session does not weaken its client's quorums`() async throws {
        let recorder = Recorder([.array([.bulk("c"), .array([])]), .bulk("d")])
        var session = try Martlet(carrier: recorder).with(consistency: Consistency(pw: .all))
            .session()
        try await session.put("k", "v")
        #expect(recorder.texts.last == "DCALL PW ALL DO DPUT k c v")
    }

    @Test func `no way to print a configuration shows a password`() {
        var configuration = Martlet.Configuration(nodes: [
            "redis://u:s3cret@a", "b,password=s3cret",
        ])
        configuration.password = "s3cret"
        var text = "\(configuration) \(String(reflecting: [configuration]))"
        dump(configuration, to: &text)
        text += "\(#expect(throws: ClientError.self) { try Martlet(configuration) } as Any)"
        #expect(text.contains("@a") && text.contains("timeout"))
        #expect(!text.contains("s3cret"))
    }
}
