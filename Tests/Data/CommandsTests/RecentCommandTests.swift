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
        case .array(let items), .map(let items), .keyed(let items), .pairs(let items):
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

    @Test mutating func `options may follow the fields of a hash`() {
        expect(
            """
            HSET h f 1 NX 2 = 2;HEXPIRE h 10 FIELDS 1 f NX = 1;HEXPIRE h 20 FIELDS 1 f NX = 0
            HEXPIRE h 30 FIELDS 2 f NX = 1 1;HPEXPIREAT h 2000 FIELDS 2 f NX GT = 0 0
            HEXPIRE h 5 FIELDS 1 f g = ERR;HEXPIRE h 5 FIELDS 1 f NX XX = ERR
            HEXPIRE h 5 FIELDS 1 f NX FIELDS 4 g = ERR;HEXPIRE h 5 FIELDS 3 f NX = ERR
            HSETEX h FIELDS 1 a 1 FNX EX 7 = 1;HSETEX h FIELDS 1 a 2 FNX = 0
            HSETEX h FXX FIELDS 1 a 3 KEEPTTL = 1;HTTL h FIELDS 1 a = 7
            HSETEX h FIELDS 1 a 1 EX = ERR;HGETEX h FIELDS 1 a PERSIST = 3;HTTL h FIELDS 1 a = -1
            """)
    }

    @Test func `options are forwarded in the order that earlier releases parse`() {
        let words = { (line: String) in line.split(separator: " ").map { Array($0.utf8) } }
        guard
            case .key(let request) = Invocation.interpret(
                arguments: words("HSETEX h FIELDS 1 a 1 PX 5"))
        else { return #expect(Bool(false), "not a command on one key") }
        #expect(request.arguments == words("HSETEX h PX 5 FIELDS 1 a 1"))
    }

    @Test mutating func `BITOP compares its first source with the others`() {
        // The digits are 0x30 plus their value.
        expect(
            """
            SET a 77 = OK;SET b 1 = OK;SET c 388 = OK
            BITOP DIFF d a b c = 3;BITFIELD d GET u8 0 GET u8 8 GET u8 16 = 4 7 0
            BITOP DIFF1 d a b c = 3;BITFIELD d GET u8 0 GET u8 8 GET u8 16 = 0 8 56
            BITOP ANDOR d a b c = 3;BITFIELD d GET u8 0 GET u8 8 GET u8 16 = 51 48 0
            BITOP ONE d a b c = 3;BITFIELD d GET u8 0 GET u8 8 GET u8 16 = 4 15 56
            BITOP ONE d a a a = 2;BITCOUNT d = 0;BITOP DIFF d a a = 2;BITCOUNT d = 0
            BITOP DIFF1 d none b b = 1;GET d = 1;BITOP ANDOR d none none = 0;EXISTS d = 0
            BITOP DIFF d a = ERR;BITOP ONE d a = 2;GET d = 77
            """)
    }

    @Test mutating func `AGGREGATE COUNT adds the weights of the sources`() {
        expect(
            """
            ZADD x 5 a 6 b = 2;ZADD y 7 b inf c = 2
            ZUNION 2 x y AGGREGATE COUNT WITHSCORES = a 1 c 1 b 2
            ZINTERSTORE z 2 x y WEIGHTS 2 0.5 AGGREGATE COUNT = 1;ZSCORE z b = 2.5
            ZINTERSTORE z 2 x y WEIGHTS inf -inf AGGREGATE COUNT = 1;ZSCORE z b = 0
            """)
    }

    @Test mutating func `XADD does not pretend to deduplicate`() {
        for line in ["XADD s IDMP p 1 * f v", "XADD s MAXLEN 5 IDMPAUTO p * f v"] {
            #expect(store.run(line: line).errorLine?.message.contains("DCALL ONCE") == true)
        }
        expect("EXISTS s = 0")
    }

    @Test mutating func `trimmed entries are no lag`() {
        func group(last: Int, read: String, lag: String) -> String {
            "XINFO GROUPS s = name g consumers 1 pending 0 last-delivered-id \(last)-0 "
                + "entries-read \(read) lag \(lag)"
        }
        func read(_ id: Int) -> String {
            "XREADGROUP GROUP g c NOACK COUNT 1 STREAMS s > = s \(id)-0 f v"
        }
        for id in 1...9 { expect("XADD s \(id) f v = \(id)-0") }
        for step in [
            "XGROUP CREATE s g 0 = OK", read(1), "XTRIM s MAXLEN 5 = 4",
            group(last: 1, read: "1", lag: "5"), read(5), group(last: 5, read: "5", lag: "4"),
            "XDEL s 6 = 1", read(7), group(last: 7, read: "nil", lag: "nil"), read(8), read(9),
            group(last: 9, read: "9", lag: "0"), "XADD s 10 f v = 10-0", "XTRIM s MAXLEN 0 = 5",
            group(last: 9, read: "9", lag: "0"),
            // A count that an earlier release has left too low.
            "XGROUP SETID s g 10 ENTRIESREAD 7 = OK", "XADD s 11 f v = 11-0", read(11),
            group(last: 11, read: "11", lag: "0"),
        ] { expect(step) }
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
