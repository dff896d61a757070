import MartletCommands
import MartletObjects
import MartletRESP
import Testing

/// `XREAD` and `XREADGROUP` as a blocked session runs them.
@Suite struct StreamReadTests {
    private var store = ModelStore(nowMs: 1_000)

    private func words(_ line: String) -> [[UInt8]] {
        line.split(separator: " ").map { Array($0.utf8) }
    }

    private func plan(_ line: String) throws -> MultiKeyPlan {
        let invocation = Invocation.interpret(arguments: words(line))
        let plan: MultiKeyPlan? = if case .plan(let plan) = invocation { plan } else { nil }
        return try #require(plan)
    }

    private mutating func attempt(_ plan: inout MultiKeyPlan, isRetry: Bool) -> Reply {
        plan = plan.attempt(on: plan.wait?.keys ?? [], isRetry: isRetry)
        var step = plan.advance(replies: [])
        while case .requests(let requests) = step {
            step = plan.advance(replies: requests.map { store.run($0) })
        }
        return if case .finished(let reply) = step { reply } else { .null }
    }

    @Test mutating func `the first attempt resolves $, and later ones ignore other types`() throws {
        store.run(line: "XADD s 5 f old")
        var read = try plan("XREAD BLOCK 0 STREAMS s t s $ $ $")
        #expect(attempt(&read, isRetry: false) == .nullArray)
        let wants = [StreamID(ms: 5, sequence: 0), .zero].map(BlockingWait.Want.entry)
        #expect(read.wait?.wants == wants)
        store.run(line: "SET t text")
        #expect(attempt(&read, isRetry: true) == .nullArray)
        store.run(line: "XADD s 6 f new")
        let expected = Reply.keyed([.bulk("s"), store.run(line: "XRANGE s 6 6")])
        #expect(attempt(&read, isRetry: true) == expected)
    }

    @Test(arguments: [
        ("DEL s", "NOGROUP"), ("SET s text", "WRONGTYPE"), ("XGROUP DESTROY s g", "NOGROUP"),
    ])
    mutating func `a consumer stops waiting when its group goes`(line: String, code: String) throws
    {
        store.run(line: "XGROUP CREATE s g $ MKSTREAM")
        var read = try plan("XREADGROUP GROUP g c BLOCK 0 STREAMS s >")
        #expect(attempt(&read, isRetry: false) == .nullArray)
        store.run(line: line)
        let reply = attempt(&read, isRetry: true)
        #expect(reply.errorLine?.code == code)
    }

    @Test func `reading pending entries never blocks`() throws {
        #expect(try plan("XREADGROUP GROUP g c BLOCK 0 STREAMS s t > 0").wait == nil)
    }

    @Test func `keys are found behind options that look like STREAMS`() {
        let line = "XREADGROUP NOACK GROUP streams streams COUNT 1 STREAMS a b 0 0"
        #expect(CommandTable.keys(in: words(line)) == words("a b"))
    }

    @Test func `a reply keeps its shape between nodes`() {
        let reply = Reply.keyed([.bulk("s"), .array([])])
        var (bytes, parser) = ([UInt8](), ReplyParser.betweenNodes)
        ReplyEncoder.betweenNodes.encode(reply, into: &bytes)
        parser.append(bytes)
        #expect(parser.next() == .reply(reply))
    }

    @Test mutating func `a full stream can still be consumed and trimmed`() {
        let value = String(repeating: "v", count: ModelStore.valueSizeMax - 1_000)
        store.run(line: "XGROUP CREATE s g $ MKSTREAM")
        #expect(!store.run(line: "XADD s 1 f \(value)").isError)
        while !store.run(line: "XADD s * f v").isError {}
        for line in ["XREADGROUP GROUP g c STREAMS s >", "XACK s g 1", "XDEL s 1"] {
            let reply = store.run(line: line)
            #expect(!reply.isError, "\(line)")
        }
    }
}
