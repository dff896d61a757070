import Foundation
import MartletCommands
import MartletEssentials
import MartletRESP
import Testing

/// Commands on streams, compared with a real Redis.
@Suite(.enabled(if: RedisOracle.isInstalled, "needs redis-server from Debian"), .serialized)
struct StreamDifferentialTests {
    /// In a template, a word that is a key of this table stands for one of its values. `$next`
    /// is an ID that grows, and `$i` is often a recent one.
    private static let choices: [Substring: [String]] = [
        "$k": ["a", "a", "a", "a", "b", "b", "c"],
        "$g": ["g", "g", "g", "gg", ""],
        "$c": ["x", "y", "xy"],
        "$i": ["0", "0-1", "-", "+", "(3", "(0-0", "x", "1-", "18446744073709551615"],
        "$n": ["0", "1", "1", "2", "5", "-1", "x"],
    ]

    private static let templates = """
        XADD $k $next f v;XADD $k $next f v;XADD $k $next f 1 g 2;XADD $k $next f v;\
        XADD $k NOMKSTREAM $next f v;XADD $k MAXLEN = 6 $next f v;XADD $k MINID $i $next f v;\
        XADD $k MAXLEN $n LIMIT $n $next f v;XADD $k 0-* f v;XADD $k $next f v g;XLEN $k;\
        XRANGE $k $i $i;XRANGE $k - + COUNT $n;XREVRANGE $k + $i COUNT $n;XDEL $k $i $i;\
        XTRIM $k MAXLEN $n;XTRIM $k MINID $i;XTRIM $k LIMIT $n;XSETID $k $next;\
        XSETID $k $next ENTRIESADDED 500 MAXDELETEDID $i;XREAD COUNT $n STREAMS a b 0 0;\
        XREAD STREAMS a $next;XREAD STREAMS a x;XREAD STREAMS $k $k $ 0;\
        XGROUP CREATE $k $g $i MKSTREAM;XGROUP CREATE $k $g $ ENTRIESREAD $n;XGROUP CREATE $k $g 0;\
        XGROUP SETID $k $g $i;XGROUP DESTROY b $g;XGROUP CREATECONSUMER $k $g $c;\
        XGROUP DELCONSUMER $k $g $c;XREADGROUP GROUP $g $c COUNT $n STREAMS $k >;\
        XREADGROUP GROUP g $c STREAMS a b > >;XREADGROUP GROUP $g $c NOACK COUNT 1 STREAMS $k >;\
        XREADGROUP GROUP $g $c COUNT $n STREAMS $k 0;XACK $k $g $i $i;XPENDING $k $g;\
        XPENDING $k $g $i + $n;XPENDING $k $g - + 9 $c;XPENDING $k $g IDLE 999999 - + 9;\
        XCLAIM $k $g $c 0 $i $i;XCLAIM $k $g $c 0 $i FORCE JUSTID RETRYCOUNT $n;\
        XCLAIM $k $g $c 0 $i FORCE LASTID $i;XCLAIM $k $g $c 999999 $i;\
        XAUTOCLAIM $k $g $c 0 $i COUNT $n;XAUTOCLAIM $k $g $c 0 0 JUSTID;XINFO STREAM $k;\
        XINFO STREAM $k FULL;XINFO STREAM $k FULL COUNT $n;XINFO GROUPS $k;XINFO CONSUMERS $k $g;\
        SET c x;DEL c;COPY a b REPLACE;RENAME b c;TYPE $k;OBJECT ENCODING $k;SORT a;ZUNION 1 a
        """

    /// A model store and a Redis that get the same commands.
    private struct Pair {
        let redis: RedisOracle
        let version: RESPVersion
        var store = ModelStore(nowMs: UInt64(Date().timeIntervalSince1970 * 1000))

        init(_ version: RESPVersion = .two) throws {
            (redis, self.version) = (try RedisOracle(), version)
            _ = try redis.answer(Self.bytes(["HELLO", "\(version.rawValue)"]))
        }

        static func bytes(_ words: [String]) -> [[UInt8]] { words.map { Array($0.utf8) } }

        mutating func compare(_ line: String) throws {
            try compare(line.split(separator: " ").map(String.init))
        }

        mutating func compare(_ words: [String]) throws {
            var (encoded, parser) = ([UInt8](), ReplyParser())
            ReplyEncoder(version: version).encode(store.run(Self.bytes(words)), into: &encoded)
            parser.append(encoded)
            let ours: Reply = if case .reply(let reply) = parser.next() { reply } else { .null }
            // Redis 7.0 lacks this check.
            if ours.errorLine?.message.hasSuffix("current max_deleted_entry_id") == true { return }
            let theirs = try redis.answer(Self.bytes(words))
            if !theirs.isError { try createConsumer(of: words) }
            let hasIdle = words[0] == "XPENDING" && words.count > 3
            let isSame = Self.masked(ours, hasIdle) == Self.masked(theirs, hasIdle)
            try #require(isSame, "\(words): \(ours) is not \(theirs)")
        }

        /// Since Redis 7.2, a consumer is also created if it gets no entry.
        private func createConsumer(of words: [String]) throws {
            guard ["XREADGROUP", "XCLAIM", "XAUTOCLAIM"].contains(words[0]) else { return }
            for key in CommandTable.keys(in: Self.bytes(words)) {
                _ = try redis.answer(
                    Self.bytes(["XGROUP", "CREATECONSUMER"]) + [key]
                        + Self.bytes([words[2], words[3]]))
            }
        }

        /// Without times, the figures of Redis' radix tree, and the counters of groups, which Redis
        /// 7.0 gets wrong after a trim.
        private static func masked(_ reply: Reply, _ hasIdle: Bool) -> Reply {
            func masked(_ items: [Reply]) -> [Reply] {
                var items = items
                if let newer = items.firstIndex(
                    where: { $0 == .bulk("inactive") || $0 == .bulk("active-time") })
                {
                    items.removeSubrange(newer...newer + 1)
                }
                let names: [Reply] = [
                    "idle", "radix-tree-keys", "radix-tree-nodes", "entries-read", "lag",
                ].map {
                    .bulk($0)
                }
                return items.indices.map { index in
                    guard case .integer(let number) = items[index] else {
                        return Self.masked(items[index], hasIdle)
                    }
                    let isNamed = index > 0 && names.contains(items[index - 1])
                    return isNamed || number > 1 << 40 || hasIdle && index == 2
                        ? .null : items[index]
                }
            }
            if case .array(let items) = reply { return .array(masked(items)) }
            return if case .map(let items) = reply { .map(masked(items)) } else { reply }
        }
    }

    @Test(arguments: [RESPVersion.two, .three])
    func `every reply is the one that Redis gives`(version: RESPVersion) throws {
        let environment = ProcessInfo.processInfo.environment
        let rounds = environment["MARTLET_DIFFERENTIAL_ROUNDS"].flatMap { Int($0) } ?? 4
        let seed = environment["MARTLET_FUZZ_SEED"].flatMap { UInt64($0) } ?? 0
        var random = SeededRandom(seed: seed &+ UInt64(version.rawValue))
        let templates = Self.templates.split(separator: ";")
        var (pair, last) = (try Pair(version), 10)
        for _ in 0..<rounds * 400 {
            let template = try #require(templates.randomElement(using: &random))
            let words = template.split(separator: " ").map { word in
                if word == "$next" {
                    last += Int.random(in: 0...1, using: &random)
                    return "\(last)" + (template.hasPrefix("XADD") && random.oneIn(3) ? "-*" : "")
                }
                if word == "$i", !random.oneIn(4) {
                    return "\(last - Int.random(in: 0...8, using: &random))"
                }
                return Self.choices[word]?.randomElement(using: &random) ?? String(word)
            }
            try pair.compare(words)
        }
    }

    @Test func `approximate trimming removes whole hundreds`() throws {
        var pair = try Pair()
        for id in 1...730 { try pair.compare("XADD s MAXLEN ~ 555 \(id) f v") }
        for options in [
            "MAXLEN ~ 0 LIMIT 99", "MAXLEN 580", "MAXLEN ~ 540", "MAXLEN ~ 0 LIMIT 170",
            "MINID ~ 401", "MINID ~ 550", "MAXLEN ~ 1", "MAXLEN ~ 0",
        ] {
            try pair.compare("XTRIM s \(options)")
        }
    }

    @Test func `a stream's DUMP payload is interchangeable with Redis'`() throws {
        var pair = try Pair()
        for id in 1...230 {
            try pair.compare("XADD s \(id * 999)-\(300 - id) f \(id) \(id % 7 == 0 ? "g" : "h") v")
        }
        // Around each size at which a listpack changes an encoding.
        for size in [63, 64, 125, 126, 4095, 4096, 16_377, 16_378, 16_379] {
            try pair.compare("XADD s 999999-* f \(String(repeating: "v", count: size))")
        }
        for line in [
            "XADD s 18446744073709551615-7 f v", "XGROUP CREATE s g 0", "XGROUP CREATE s h $",
            "XREADGROUP GROUP g x COUNT 3 STREAMS s >", "XGROUP CREATECONSUMER s g y",
            "XDEL s 1998-298", "XADD empty MAXLEN 0 5 f v",
        ] {
            try pair.compare(line)
        }
        _ = try pair.redis.answer(Pair.bytes(["CONFIG", "SET", "sanitize-dump-payload", "yes"]))
        for key in ["s", "empty"] {
            let (dump, restore) = (
                Pair.bytes(["DUMP", key]), Pair.bytes(["RESTORE", "copy", "0"])
            )
            guard case .bulk(let ours) = pair.store.run(dump),
                case .bulk(let theirs) = try pair.redis.answer(dump)
            else { throw RedisOracle.Failure(text: "no payload") }
            #expect(try pair.redis.answer(restore + [ours]) == .ok)
            #expect(pair.store.run(restore + [theirs]) == .ok)
            for line in ["XINFO STREAM copy FULL COUNT 0", "XREVRANGE copy + -", "DEL copy"] {
                try pair.compare(line)
            }
        }
    }
}
