import MartletRESP
import Testing

@testable import MartletClient

@Suite struct ChangesTests {
    private func page(_ cursor: String, _ keys: String...) -> MartletRESP.Reply {
        let pairs = keys.map { MartletRESP.Reply.array([.integer(3), .bulk(Array($0.utf8))]) }
        return .array([.bulk(Array(cursor.utf8)), .array(pairs)])
    }

    @Test func `the sequence skips idle pages, and throws on a gap`() async throws {
        let node = Recorder([
            page("a"), page("a"), page("b", "k"), page("c"), .error("RESYNC flushed"),
        ])
        let client = Martlet(carrier: node)
        var pages = client.changes(after: try await client.changeCursor(), matching: "k*")
            .makeAsyncIterator()
        #expect(try await pages.next()?.keys == [ChangedKey("k", in: 3)])
        #expect(try await pages.next()?.cursor.rawValue == "c")
        let error = await #expect(throws: ClientError.self) { try await pages.next() }
        #expect(error?.code == .resync && error?.isRetryable == false)
        let blocking = ["a", "a", "b", "c"].map { "DCHANGES \($0) COUNT 1000 MATCH k* BLOCK 5000" }
        #expect(node.texts == ["DCHANGES $"] + blocking)
        #expect(node.commands.map { $0.lease != nil } == [false, true, true, true, true])
    }

    @Test func `a raw command must not block a shared connection`() async {
        let client = Martlet(carrier: Recorder([page("a")]))
        await #expect(throws: ClientError.self) {
            try await client.command("DCHANGES", "$", "BLOCK", 0)
        }
    }
}
