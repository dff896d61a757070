import MartletRESP
import Testing

@testable import MartletClient

/// Reading a stream as a sequence, and raw stream commands.
@Suite struct StreamTests {
    private func page(_ id: String) -> String { "%1 $1 s *1 *2 $3 \(id) *2 $1 f $1 v" }

    private func first(_ count: Int, of entries: StreamEntries) async throws -> [String] {
        var found: [String] = []
        for try await entry in entries.prefix(count) {
            found.append("\(entry.id) \(entry["f"] ?? "")")
        }
        return found
    }

    @Test func `a sequence continues after the last ID that it has read`() async throws {
        let node = Recorder(
            try ["*0", page("1-0"), page("2-0")].map { try CollectionCase.parse($0) })
        let entries = Martlet(carrier: node).entries(of: "s", pageCount: 5)
        #expect(try await first(2, of: entries) == ["1-0 v", "2-0 v"])
        #expect(node.texts.suffix(2) == [0, 1].map { "XREAD COUNT 5 BLOCK 0 STREAMS s \($0)-0" })
    }

    @Test func `a consumer gets its pending entries before new ones`() async throws {
        let replies = [page("1-0"), "%1 $1 s *0", page("2-0")]
        let node = Recorder(try replies.map { try CollectionCase.parse($0) })
        let entries = Martlet(carrier: node).entries(of: "s", group: "g", consumer: "c")
        #expect(try await first(2, of: entries) == ["1-0 v", "2-0 v"])
        let tails = ["STREAMS s 0-0", "STREAMS s 1-0", "BLOCK 0 STREAMS s >"]
        #expect(node.texts == tails.map { "XREADGROUP GROUP g c COUNT 10 " + $0 })
    }

    @Test func `a raw read is refused only if it would block`() async throws {
        let client = Martlet(carrier: Recorder([.nullArray]))
        _ = try await client.command("XREADGROUP", "GROUP", "block", "c", "STREAMS", "block", ">")
        await #expect(throws: ClientError.self) {
            _ = try await client.command("XREAD", "COUNT", 1, "BLOCK", 0, "STREAMS", "s", "$")
        }
    }
}
