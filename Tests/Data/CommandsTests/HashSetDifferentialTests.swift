import Foundation
import MartletCommands
import MartletEssentials
import MartletRESP
import Testing

/// Random commands on hashes, sets and HyperLogLogs, and `SORT`, compared with a real Redis.
@Suite(.enabled(if: RedisOracle.isInstalled, "needs redis-server from Debian"), .serialized)
struct HashSetDifferentialTests {
    /// In a template, a word that is a key of this table stands for one of its values.
    private static let choices: [Substring: [String]] = [
        "$k": ["a", "b", "c", "d"],
        "$m": ["1", "2", "3", "-7", "10", "x", "y", "", "007"],
        "$v": ["1", "-5", "2.5", "x", "", " 1", "9223372036854775807", "inf", "1e2"],
        "$n": ["0", "1", "2", "-1", "x", "9223372036854775807", "-9223372036854775808"],
        "$f": ["1", "-0.25", "1e3", "x", "inf", "nan"],
        "$p": ["#", "nosort", "w*", "h*->f", "h*->", "*"],
        "$o": ["ASC", "DESC", "LIMIT", "STORE", "odd"],
    ]

    /// Random picks are limited to counts at which the result is determined.
    private static let templates = [
        "hashes": """
        HSET $k $m $v;HSET $k $m $v $m $v;HSET $k $m $v $m;HMSET $k $m $v $m $v;HMSET $k $m $v $m;\
        HSETNX $k $m $v;HGET $k $m;HMGET $k $m $m $m;HEXISTS $k $m;HSTRLEN $k $m;HLEN $k;\
        HDEL $k $m $m $m;HGETALL $k;HKEYS $k;HVALS $k;HINCRBY $k $m $n;HINCRBYFLOAT $k f $f;\
        HSET $k f 1.5;HSET $k f x;HRANDFIELD $k 99;HRANDFIELD $k 0 WITHVALUES;HRANDFIELD $k $n odd;\
        HRANDFIELD $k 9223372036854775807 WITHVALUES;HRANDFIELD none;HSET one f v;\
        HRANDFIELD one -3 WITHVALUES;HRANDFIELD one;HSCAN $k 0;HSCAN $k 0 MATCH ? COUNT $n;\
        HSCAN $k x;HSCAN $k 0 TYPE hash;SET d x;DEL $k;TYPE $k
        """,
        "sets": """
        SADD $k $m;SADD $k $m $m $m $m;SADD $k $m $m $m;SREM $k $m $m;SCARD $k;SISMEMBER $k $m;\
        SMISMEMBER $k $m $m;SMEMBERS $k;SPOP $k 99;SPOP $k 0;SPOP $k -1;SPOP $k x;SPOP $k 1 2;\
        SADD one x;SPOP one;SRANDMEMBER one;SRANDMEMBER one -3;SRANDMEMBER $k 99;\
        SRANDMEMBER $k -9223372036854775808;SRANDMEMBER $k 1 2;SSCAN $k 0 MATCH ? COUNT 99;\
        SMOVE $k $k $m;SUNION $k $k $k;SINTER $k $k;SINTER $k $k $k;SDIFF $k $k $k;SDIFF $k;\
        SUNIONSTORE $k $k $k;SINTERSTORE $k $k $k;SDIFFSTORE $k $k $k;SINTERCARD $n $k $k;\
        SINTERCARD 2 $k $k LIMIT $n;SET d x;DEL d;EXPIRE $k 1000;PERSIST $k
        """,
        "hyperloglogs": """
        PFADD $k;PFADD $k $m $v;PFADD $k $v $m $n;PFCOUNT $k;PFCOUNT $k $k;PFMERGE $k;\
        PFMERGE $k $k $k;SET d x;SADD d x;DEL $k;EXPIRE $k 1000;PERSIST $k;TYPE $k
        """,
        "sort": """
        SADD a $m $m;RPUSH b $m $m;LPOP b 3;ZADD c 1 $m 2 $m;SREM a x y 007;DEL $k;HSET d f 1;\
        MSET w1 $v w2 $v w3 $v;SET w10 $f;HSET h1 f $v;HSET h2 f $v;HSET wx f 1;SORT $k;\
        SORT $k ALPHA $o;SORT $k BY w* LIMIT $n $n;SORT b BY $p $o;SORT b BY $p ALPHA GET $p GET #;\
        SORT c BY nosort DESC LIMIT $n $n;SORT_RO $k ALPHA GET $p;SORT_RO $k STORE e;\
        SORT $k BY nosort GET $p STORE e;SORT $k BY h*->f DESC STORE e;LRANGE e 0 -1
        """,
    ]

    private static let unordered: Set<String> = [
        "HRANDFIELD", "SMEMBERS", "SPOP", "SRANDMEMBER", "SUNION", "SINTER", "SDIFF", "HSCAN",
        "SSCAN",
    ]

    @Test(arguments: templates.keys.sorted(), [2, 3])
    func `every reply is the one that Redis gives`(family: String, version: Int) throws {
        let environment = ProcessInfo.processInfo.environment
        let rounds = environment["MARTLET_DIFFERENTIAL_ROUNDS"].flatMap { Int($0) } ?? 4
        let seed = environment["MARTLET_FUZZ_SEED"].flatMap { UInt64($0) } ?? 0
        var random = SeededRandom(seed: seed &+ UInt64(version))
        let templates = try #require(Self.templates[family]).split(separator: ";")
        let redis = try RedisOracle()
        _ = try redis.answer(Self.bytes(["HELLO", "\(version)"]))
        let encoder = ReplyEncoder(version: version == 2 ? .two : .three)
        var store = ModelStore(nowMs: 1_000_000)
        // A command on HyperLogLogs is slow in a debug build.
        for _ in 0..<rounds * (family == "hyperloglogs" ? 10 : 200) {
            let template = try #require(templates.randomElement(using: &random))
            let words = template.split(separator: " ").map {
                Self.choices[$0]?.randomElement(using: &random) ?? String($0)
            }
            var encoded: [UInt8] = []
            encoder.encode(store.run(Self.bytes(words)), into: &encoded)
            let theirs = try redis.answer(encodeCommand(Self.bytes(words)), replies: 1).bytes
            let isUnordered = Self.unordered.contains(words[0])
            let (found, wanted) = (
                Self.lines(encoded, isUnordered), Self.lines(theirs, isUnordered)
            )
            try #require(found == wanted, "\(words)")
        }
    }

    /// The sizes reach from the sparse encoding into the dense one.
    @Test func `HyperLogLog strings and counts are interchangeable with Redis'`() throws {
        let redis = try RedisOracle()
        var store = ModelStore(nowMs: 1_000_000)
        for size in [0, 1, 100, 1000, 10_000] {
            let elements = (0..<size).map { String(repeating: "é", count: $0 % 11) + "\($0)" }
            let add = Self.bytes(["PFADD", "k\(size)"] + elements)
            #expect(store.run(add) == (try redis.answer(add)))
            let get = Self.bytes(["GET", "k\(size)"])
            guard case .bulk(let ours) = store.run(get),
                case .bulk(let theirs) = try redis.answer(get)
            else { throw RedisOracle.Failure(text: "no string") }
            #expect(ours == theirs, "\(size) elements")
            _ = try redis.answer(Self.bytes(["SET", "copy"]) + [ours])
            let count = try redis.answer(Self.bytes(["PFCOUNT", "copy"]))
            #expect(store.run(line: "PFCOUNT k\(size)") == count)
        }
        for line in [
            "PFMERGE all k100 k10000", "PFADD all more", "GET all", "PFCOUNT all k1000",
            "APPEND k1 tail", "PFCOUNT k1", "PFMERGE all k1", "SETRANGE k100 4 x", "PFCOUNT k100",
        ] {
            let words = Self.bytes(line.split(separator: " ").map(String.init))
            #expect(store.run(words) == (try redis.answer(words)), "\(line)")
        }
    }

    private static func bytes(_ words: [String]) -> [[UInt8]] { words.map { Array($0.utf8) } }

    private static func lines(_ reply: [UInt8], _ isUnordered: Bool) -> [String] {
        let lines = String(decoding: reply, as: UTF8.self).components(separatedBy: "\r\n")
        return isUnordered ? lines.sorted() : lines
    }
}
