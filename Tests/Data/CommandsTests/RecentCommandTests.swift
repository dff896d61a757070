import MartletCausality
import MartletCommands
import MartletEssentials
import MartletObjects
import MartletRESP
import Testing

/// What a comparison with Redis 7.0 cannot show. The replies are those of Redis 7.4 and 8.8.
@Suite struct RecentCommandTests {
    private var store = ModelStore(nowMs: 1000)

    private static func text(_ reply: Reply) -> String {
        switch reply {
        case .array(let items), .map(let items), .keyed(let items):
            items.map(text).joined(separator: " ")
        case .bulk(let bytes): String(decoding: bytes, as: UTF8.self)
        case .integer(let number): "\(number)"
        case .double(let number): number.replyText
        case .simple(let text): text
        default: reply.errorLine?.code ?? "nil"
        }
    }

    /// Steps are `command = reply`, between semicolons or line ends.
    private mutating func expect(_ script: String) {
        for step in script.split(whereSeparator: ";\n".contains) {
            let parts = step.split(separator: " = ").map(String.init)
            let reply = Self.text(store.run(line: parts[0]))
            #expect(reply == parts[1], "\(step)")
        }
    }

    @Test func `doubles have their shortest digits`() {
        for text in [
            "1.1", "19.99", "-0", "1e-7", "0.000001", "1.5e-6", "1.2345678e-4", "0.0012345678",
            "1234.56789012", "12345.123456", "1.2345678901234e+4", "1000000000000000000", "5e+18",
            "123456789012345670000000", "1.2345678901234568e+24", "-1e+100",
        ] {
            #expect(Double(text)?.replyText == text)
        }
    }

    @Test mutating func `strings are set and deleted on conditions`() {
        expect(
            """
            MSETEX 2 a b c d NX EX 10 = 1;TTL c = 10;MSETEX 2 a x z z XX = 0;GET a = b
            MSETEX 1 a b KEEPTTL = 1;TTL a = 10;MSETEX 1 a x EX 0 = ERR;MSETEX 2 a b = ERR
            DIGEST a = 575a0b1c44d8843f;DELEX a IFNE b = 0;DELEX a IFDEQ 1 = ERR
            DELEX a IFDEQ 575A0B1C44D8843F = 1;DELIFEQ c x = 0;DELIFEQ c d = 1
            SET n 1 IFNE x = OK;SET n 2 IFNE 1 = nil;RPUSH l a = 1;DELEX l IFEQ a = ERR;DELEX l = 1
            """)
    }

    @Test(arguments: [
        ("DELEX k", true), ("XACKDEL s g IDS 1 1", true), ("SET k v IFNE w", true),
        ("XREADGROUP GROUP g c CLAIM 1 STREAMS s >", true), ("INCR k", false),
        ("MSETEX 2 a 1 b 2 EX 5", true), ("MSETNX a 1 b 2", false),
    ])
    func `DCALL does not hide that a command needs the feature level`(line: String, isRecent: Bool)
    {
        for prefix in ["", "DCALL W 1 DO ", "DCALL ONCE t UNTIL 4102444800000 DO "] {
            let words = (prefix + line).split(separator: " ").map { Array($0.utf8) }
            #expect(Invocation.interpret(arguments: words).isRecent == isRecent, "\(prefix)")
        }
    }

    @Test mutating func `ranks have scores, and bit ranges are checked first`() {
        expect(
            """
            ZADD z 1.1 a 2 b = 2;ZREVRANK z a WITHSCORE = 1 1.1;ZRANK z c WITHSCORE = nil
            ZRANK z a x = ERR;BITCOUNT k 0 = ERR;BITCOUNT z a b = ERR;BITPOS k 0 1 2 x = ERR
            """)
    }

    @Test mutating func `entries stay for the groups that need them`() {
        for id in 1...6 { store.run(line: "XADD s KEEPREF \(id) f v") }
        expect(
            """
            XREAD STREAMS s none + + = s 6-0 f v;XDELEX s ACKED IDS 2 1 1 = 1 -1
            XGROUP CREATE s g 0 = OK;XGROUP CREATE s h 2 = OK
            XREADGROUP GROUP g c COUNT 3 STREAMS s > = s 2-0 f v 3-0 f v 4-0 f v
            XDELEX s ACKED IDS 1 2 = 2;XACKDEL s g ACKED IDS 4 2 2 4 5 = 1 -1 2 -1
            XTRIM s MAXLEN 0 ACKED = 0;XGROUP DESTROY s h = 1;XTRIM s MAXLEN 0 ACKED = 1
            XRANGE s - 5 = 3-0 f v 5-0 f v;XADD s DELREF MAXLEN 3 7 f v = 7-0
            XPENDING s g = 0 nil nil nil;XDEL s 7 = 1;XSETID s 6 = ERR
            """)
    }

    @Test mutating func `idle entries are claimed, and consumers know when they were active`() {
        expect(
            """
            XGROUP CREATE s g 0 MKSTREAM = OK;XREADGROUP GROUP g c STREAMS s > = nil
            XINFO CONSUMERS s g = name c pending 0 idle 0 inactive -1
            XADD s 1 f v = 1-0;XREADGROUP GROUP g c STREAMS s > = s 1-0 f v
            """)
        store.nowMs += 500
        expect(
            """
            XREADGROUP GROUP g c CLAIM 501 STREAMS s > = nil
            XINFO CONSUMERS s g = name c pending 1 idle 0 inactive 500;XADD s 2 f v = 2-0
            XREADGROUP GROUP g d CLAIM 500 STREAMS s > = s 1-0 f v 500 1 2-0 f v 0 0
            XPENDING s g - + 1 = 1-0 d 0 2;RENAME s t = OK;EXISTS s = 0
            """)
    }

    @Test mutating func `CLAIM takes the longest idle of more entries than it holds`() {
        expect("XGROUP CREATE s g 0 MKSTREAM = OK")
        for id in 1...6 {
            expect("XADD s \(id) f v = \(id)-0;XREADGROUP GROUP g c STREAMS s > = s \(id)-0 f v")
        }
        expect(
            """
            XCLAIM s g c 0 4 IDLE 900 JUSTID = 4-0;XCLAIM s g c 0 2 IDLE 990 JUSTID = 2-0;XDEL s 2 = 1
            XREADGROUP GROUP g d COUNT 1 CLAIM 0 STREAMS s > = s 4-0 f v 900 1
            """)
    }

    @Test func `the limit on a reply counts what the client gets`() {
        var object = Object()
        for node in UInt64(1)...4 {
            let edits = (0..<45_000).map {
                HashEdit.increment(Array("f\($0)".utf8), by: .integer(1), result: [49])
            }
            object.write(
                .edit(.hash(edits)), dot: Dot(actor: Actor(rawValue: node << 48), counter: 1),
                stamp: Timestamp(wallMs: node), nowMs: 9)
        }
        let input = EvaluationInput(
            object, nowMs: 9, valueSizeMax: 1 << 20, collectionSizeMax: .max, randomSeed: 0)
        let error = Operation("HGETALL").evaluate(input).reply.errorLine
        #expect(error == nil)
    }
}
