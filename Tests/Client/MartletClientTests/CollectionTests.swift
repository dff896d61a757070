import MartletHashSlots
import MartletRESP
import Testing

@testable import MartletClient

/// Arguments, routing and reply decoding of the collection commands.
@Suite struct CollectionTests {
    private func recorder(_ replies: String..., slots: SlotTable? = nil) throws -> Recorder {
        Recorder(try replies.map { try CollectionCase.parse($0) }, slots: slots)
    }

    @Test(arguments: CollectionCase.all)
    func `a method sends its command and decodes the reply`(item: CollectionCase) async throws {
        for version in [RESPVersion.two, .three] {
            let (result, sent) = try await item.run(CollectionCase.parse(item.reply, as: version))
            #expect(result == item.result)
            #expect(sent.words.joined(separator: " ") == item.command)
            #expect(sent.isRead == item.isRead)
            #expect(sent.slot == CommandShape.key(in: item.arguments).map { slot(of: $0) })
        }
        for reply in [Reply.boolean(true), .array([.array([.null])]), .map([.null, .null])] {
            let error = await #expect(throws: ClientError.self) { _ = try await item.run(reply) }
            #expect(error?.code == .unexpectedReply)
        }
    }

    @Test func `flat pairs are decoded, and half a pair is an error`() async throws {
        let client = Martlet(carrier: try recorder("*4 $1 a $4 -inf $1 b $5 1e+20", "*1 $1 a"))
        let expected = [Scored("a", score: -.infinity), Scored("b", score: 1e20)]
        #expect(try await client.zrangeWithScores("z") == expected)
        await #expect(throws: ClientError.self) { try await client.hgetall("h") }
    }

    @Test func `a scan follows its cursor past empty pages, with the client's quorum`() async throws
    {
        let node = try recorder("*2 $1 7 *1 $1 a", "*2 $1 9 *0", "*2 $1 0 *1 $1 b")
        let client = Martlet(carrier: node).with(consistency: Consistency(r: .all))
        #expect(try await collect(client.sscan("s", pageCount: 5)) == ["a", "b"])
        #expect(node.texts == [0, 7, 9].map { "DCALL R ALL DO SSCAN s \($0) COUNT 5" })
    }

    @Test func `only writes carry a token, also when the key follows a count`() async throws {
        let node = try recorder("_", "*0", "_")
        let client = Martlet(carrier: node).once(IdempotencyToken("9:t"))
        _ = try await client.lmpop(["l"], from: .left)
        _ = try await client.zdiff(["l"])
        _ = try await client.command("ZMPOP", 1, "l", "MIN")
        #expect(node.commands.map(\.hasToken) == [true, false, true])
        #expect(node.commands.allSatisfy { $0.slot == slot(of: Key("l").bytes) })
    }

    @Test func `an empty list of elements writes nothing`() async throws {
        let node = try recorder(":3")
        let client = Martlet(carrier: node)
        #expect(try await client.sadd("s", []) == 0)
        #expect(try await client.hmget("h", []) == [])
        #expect(try await client.rpush("l", []) == 3)
        #expect(node.texts == ["LLEN l"])
    }

    @Test func `a transaction returns typed results and is not resent`() async throws {
        let node = try recorder("*4 +OK +QUEUED +QUEUED *2 $1 a ,2")
        let (job, score) = try await Martlet(carrier: node)
            .transaction(.lpop("l"), .zscore("z", "a"))
        #expect(job == "a" && score == 2)
        #expect(node.allTexts == ["MULTI", "LPOP l", "ZSCORE z a", "EXEC"])
        #expect(node.commands.map(\.isRead) == [false])
    }

    @Test func `a multi-key command keeps a writing pipeline on one node`() async throws {
        // The slots of "a" and "b" are 15495 and 3300.
        let slots = SlotTable(
            Cluster.slots([(0...5000, [1]), (5001...16383, [2])]), from: Cluster.node(1))
        let whole = try recorder("*2 :1 :1", slots: slots)
        try await Martlet(carrier: whole).pipeline(.sadd("b", 1), .sintercard(["a", "b"]))
        #expect(whole.commands.count == 1)
        let divided = try recorder("*1 :1", "*1 :1", slots: slots)
        try await Martlet(carrier: divided).pipeline(.sadd("b", 1), .scard("a"))
        #expect(divided.commands.count == 2)
    }
}
