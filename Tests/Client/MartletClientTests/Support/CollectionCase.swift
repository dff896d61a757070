import MartletRESP
import Testing

@testable import MartletClient

/// One call of a collection method, with the reply that Valkey 9.1 gives to its command.
struct CollectionCase: Sendable, CustomTestStringConvertible {
    typealias Call = @Sendable (Martlet) async throws -> Any?

    let isRead: Bool
    let command: String
    /// In RESP3, with spaces for line ends.
    let reply: String
    /// As `show` prints it.
    let result: String
    let call: Call

    static let all = [hashes, sets, lists, sortedSets, others, blocking, streams].flatMap { $0 }

    var testDescription: String { command }
    var arguments: [[UInt8]] { command.split(separator: " ").map { Array($0.utf8) } }
    var name: String {
        let words = command.lowercased().split(separator: " ")
        return words.prefix(["xgroup", "xinfo"].contains(words[0]) ? 2 : 1).joined(separator: "|")
    }

    /// Makes the call against a node that answers with `reply`.
    func run(_ reply: Reply) async throws -> (result: String, sent: Command) {
        let recorder = Recorder([reply])
        let result = show(try await call(Martlet(carrier: recorder)) as Any)
        return (result, try #require(recorder.commands.first))
    }

    static func parse(_ text: String, as version: RESPVersion = .three) throws -> Reply {
        var bytes: [UInt8] = []
        let lines = text.split(separator: " ").map { $0 + "\r\n" }.joined()
        ReplyEncoder(version: version).encode(try parse(Array(lines.utf8)), into: &bytes)
        return try parse(bytes)
    }

    private static func parse(_ bytes: [UInt8]) throws -> Reply {
        var parser = ReplyParser()
        parser.append(bytes)
        guard case .reply(let reply) = parser.next() else {
            throw ClientError.unexpected("no RESP")
        }
        return reply
    }

    private static func read(
        _ command: String, _ reply: String, _ result: String, _ call: @escaping Call
    ) -> Self {
        Self(isRead: true, command: command, reply: reply, result: result, call: call)
    }

    private static func write(
        _ command: String, _ reply: String, _ result: String, _ call: @escaping Call
    ) -> Self {
        Self(isRead: false, command: command, reply: reply, result: result, call: call)
    }
}

extension CollectionCase {
    private static let hashes: [Self] = [
        write("HSET h a 1", ":1", "true") { try await $0.hset("h", "a", to: 1) },
        write("HSET h b x c 2.5", ":2", "2") { try await $0.hset("h", ["c": 2.5, "b": "x"]) },
        write("HSETNX h a 2", ":0", "false") { try await $0.hsetnx("h", "a", to: 2) },
        read("HGET h a", "$1 1", "1") { try await $0.hget("h", "a", as: Int.self) },
        read("HGET h z", "_", "nil") { try await $0.hget("h", "z") },
        read("HMGET h b z", "*2 $1 x _", "[x nil]") { try await $0.hmget("h", ["b", "z"]) },
        read("HGETALL h", "%3 $1 a $1 1 $1 b $1 x $1 c $3 2.5", "[[a 1] [b x] [c 2.5]]") {
            try await $0.hgetall("h")
        },
        read("HKEYS h", "*3 $1 a $1 b $1 c", "[a b c]") { try await $0.hkeys("h") },
        read("HVALS h", "*3 $1 1 $1 x $3 2.5", "[1 x 2.5]") { try await $0.hvals("h") },
        read("HLEN h", ":3", "3") { try await $0.hlen("h") },
        read("HEXISTS h a", ":1", "true") { try await $0.hexists("h", "a") },
        read("HSTRLEN h c", ":3", "3") { try await $0.hstrlen("h", "c") },
        write("HINCRBY h a 1", ":2", "2") { try await $0.hincrby("h", "a") },
        write("HINCRBYFLOAT h c 0.25", "$4 2.75", "2.75") {
            try await $0.hincrbyfloat("h", "c", by: 0.25)
        },
        write("HDEL h b c", ":2", "2") { try await $0.hdel("h", "b", "c") },
        read("HRANDFIELD h", "$1 a", "a") { try await $0.hrandfield("h") },
        read("HRANDFIELD h -2", "*2 $1 a $1 a", "[a a]") {
            try await $0.hrandfield("h", count: -2)
        },
        read("HRANDFIELD h -2 WITHVALUES", "*2 *2 $1 a $1 2 *2 $1 a $1 2", "[[a 2] [a 2]]") {
            try await $0.hrandfieldWithValues("h", count: -2)
        },
        read("HSCAN h 0 COUNT 1000 MATCH a*", "*2 $1 0 *2 $1 a $1 2", "[[a 2]]") {
            try await collect($0.hscan("h", matching: "a*"))
        },
        write("HPEXPIRE h 9000 FIELDS 2 a z", "*2 :1 :-2", "[updated absent]") {
            try await $0.hexpire("h", ["a", "z"], after: .seconds(9))
        },
        write("HPEXPIREAT h 1 NX FIELDS 1 a", "*1 :0", "[conditionNotMet]") {
            try await $0.hexpire("h", ["a"], atUnixMs: 1, if: .hasNone)
        },
        write("HSETEX h FNX PXAT 9000000000000 FIELDS 1 b 1", ":1", "true") {
            try await $0.hsetex(
                "h", ["b": 1], if: .isAbsent, expiry: .at(unixMs: 9_000_000_000_000))
        },
        read("HPEXPIRETIME h FIELDS 2 b z", "*2 :9000000000000 :-2", "[9000000000000 nil]") {
            try await $0.hexpiretime("h", ["b", "z"])
        },
        write("HPERSIST h FIELDS 2 a z", "*2 :1 :-2", "[true false]") {
            try await $0.hpersist("h", ["a", "z"])
        },
        read("HPTTL h FIELDS 2 a z", "*2 :-1 :-2", "[unlimited absent]") {
            try await $0.httl("h", ["a", "z"])
        },
        write("HGETEX h PERSIST FIELDS 1 b", "*1 $1 1", "[1]") {
            try await $0.hgetex("h", ["b"], expiry: .never)
        },
        write("HGETDEL h FIELDS 2 b z", "*2 $1 1 _", "[1 nil]") {
            try await $0.hgetdel("h", ["b", "z"])
        },
    ]

    private static let sets: [Self] = [
        write("SADD s 1 2", ":2", "2") { try await $0.sadd("s", 1, 2) },
        write("SADD t 2 3", ":2", "2") { try await $0.sadd("t", [2, 3]) },
        write("SREM t 3 4", ":1", "1") { try await $0.srem("t", 3, 4) },
        read("SMEMBERS s", "~2 $1 1 $1 2", "[1 2]") { try await $0.smembers("s", as: Int.self) },
        read("SMEMBERS t", "~1 $1 2", "[2]") { try await $0.smembers("t") },
        read("SCARD s", ":2", "2") { try await $0.scard("s") },
        read("SISMEMBER s 1", ":1", "true") { try await $0.sismember("s", 1) },
        read("SMISMEMBER s 1 9", "*2 :1 :0", "[true false]") {
            try await $0.smismember("s", [1, 9])
        },
        read("SRANDMEMBER t", "$1 2", "2") { try await $0.srandmember("t") },
        read("SRANDMEMBER t 5", "*1 $1 2", "[2]") { try await $0.srandmember("t", count: 5) },
        read("SSCAN t 0 COUNT 1", "*2 $1 0 *1 $1 2", "[2]") {
            try await collect($0.sscan("t", pageCount: 0))
        },
        read("SUNION t u", "~1 $1 2", "[2]") { try await $0.sunion(["t", "u"]) },
        read("SINTER s t", "~1 $1 2", "[2]") { try await $0.sinter(["s", "t"]) },
        read("SDIFF s t", "~1 $1 1", "[1]") { try await $0.sdiff(["s", "t"]) },
        read("SINTERCARD 2 s t LIMIT 1", ":1", "1") {
            try await $0.sintercard(["s", "t"], limit: 1)
        },
        write("SUNIONSTORE u s t", ":2", "2") { try await $0.sunionstore(["s", "t"], into: "u") },
        write("SINTERSTORE u s t", ":1", "1") { try await $0.sinterstore(["s", "t"], into: "u") },
        write("SDIFFSTORE u s t", ":1", "1") { try await $0.sdiffstore(["s", "t"], into: "u") },
        write("SMOVE s u 1", ":1", "true") { try await $0.smove("s", 1, to: "u") },
        write("SPOP s", "$1 2", "2") { try await $0.spop("s") },
        write("SPOP u 2", "~1 $1 1", "[1]") { try await $0.spop("u", count: 2) },
    ]

    private static let lists: [Self] = [
        write("RPUSH l c d c", ":3", "3") { try await $0.rpush("l", "c", "d", "c") },
        write("LPUSH l b a", ":5", "5") { try await $0.lpush("l", "b", "a") },
        write("LPUSHX m a", ":0", "0") { try await $0.lpushx("m", ["a"]) },
        write("RPUSHX l e", ":6", "6") { try await $0.rpushx("l", ["e"]) },
        read("LLEN l", ":6", "6") { try await $0.llen("l") },
        read("LRANGE l 1 2", "*2 $1 b $1 c", "[b c]") { try await $0.lrange("l", from: 1, to: 2) },
        read("LINDEX l -1", "$1 e", "e") { try await $0.lindex("l", at: -1) },
        read("LPOS l z RANK 1 MAXLEN 0", "_", "nil") { try await $0.lpos("l", of: "z") },
        read("LPOS l c RANK -1 MAXLEN 9 COUNT 0", "*2 :4 :2", "[4 2]") {
            try await $0.lpos("l", of: "c", count: 0, rank: -1, comparisonsMax: 9)
        },
        write("LSET l 0 z", "+OK", "[]") { try await $0.lset("l", at: 0, to: "z") },
        write("LINSERT l BEFORE z y", ":7", "7") { try await $0.linsert("l", "y", before: "z") },
        write("LINSERT l AFTER q y", ":-1", "nil") { try await $0.linsert("l", "y", after: "q") },
        write("LREM l 0 y", ":1", "1") { try await $0.lrem("l", "y") },
        write("LTRIM l 0 -1", "+OK", "[]") { try await $0.ltrim("l", from: 0, to: -1) },
        write("LPOP l", "$1 z", "z") { try await $0.lpop("l") },
        write("RPOP l", "$1 e", "e") { try await $0.rpop("l") },
        write("LPOP m 2", "_", "[]") { try await $0.lpop("m", count: 2) },
        write("RPOP l 2", "*2 $1 c $1 d", "[c d]") { try await $0.rpop("l", count: 2) },
        write("LMOVE l m LEFT RIGHT", "$1 b", "b") {
            try await $0.lmove("l", from: .left, to: "m", at: .right)
        },
        write("LMPOP 2 n m RIGHT COUNT 2", "*2 $1 m *1 $1 b", "[m [b]]") {
            try await $0.lmpop(["n", "m"], from: .right, count: 2)
        },
        write("LMPOP 1 n LEFT COUNT 1", "_", "nil") { try await $0.lmpop(["n"], from: .left) },
    ]

    private static let sortedSets: [Self] = [
        write("ZADD z NX 1.0 a 2.0 b 3.0 c", ":3", "3") {
            try await $0.zadd("z", ["b": 2, "a": 1, "c": 3], if: .isAbsent)
        },
        write("ZADD z GT CH 1.5 a", ":1", "1") {
            try await $0.zadd("z", ["a": 1.5], newScore: .isGreater, countsUpdates: true)
        },
        write("ZADD z inf d", ":1", "true") { try await $0.zadd("z", "d", score: .infinity) },
        write("ZADD z LT INCR 1.0 a", "_", "nil") {
            try await $0.zadd("z", "a", increment: 1, newScore: .isLess)
        },
        write("ZINCRBY z -0.5 a", ",1", "1.0") { try await $0.zincrby("z", "a", by: -0.5) },
        read("ZCARD z", ":4", "4") { try await $0.zcard("z") },
        read("ZCOUNT z (1.0 +inf", ":3", "3") { try await $0.zcount("z", from: .exclusive(1)) },
        read("ZLEXCOUNT z - [b", ":2", "2") { try await $0.zlexcount("z", to: .inclusive("b")) },
        read("ZSCORE z d", ",inf", "inf") { try await $0.zscore("z", "d") },
        read("ZMSCORE z a q", "*2 ,1 _", "[1.0 nil]") { try await $0.zmscore("z", ["a", "q"]) },
        read("ZRANK z b", ":1", "1") { try await $0.zrank("z", "b") },
        read("ZREVRANK z q", "_", "nil") { try await $0.zrevrank("z", "q") },
        read("ZRANGE z 0 -1", "*4 $1 a $1 b $1 c $1 d", "[a b c d]") { try await $0.zrange("z") },
        read("ZRANGE z 0 1 REV", "*2 $1 d $1 c", "[d c]") {
            try await $0.zrange("z", .ranks(to: 1), isReversed: true)
        },
        read("ZRANGE z + (a BYLEX REV LIMIT 1 2", "*2 $1 c $1 b", "[c b]") {
            try await $0.zrange("z", .lex(from: .exclusive("a")), isReversed: true, limit: 1..<3)
        },
        read(
            "ZRANGE z 2.5 1.0 BYSCORE REV WITHSCORES", "*2 *2 $1 b ,2 *2 $1 a ,1",
            "[[b 2.0] [a 1.0]]"
        ) { try await $0.zrangeWithScores("z", .scores(from: 1, to: 2.5), isReversed: true) },
        write("ZRANGESTORE y z -inf (2.0 BYSCORE", ":1", "1") {
            try await $0.zrangestore("z", .scores(to: .exclusive(2)), into: "y")
        },
        read("ZRANDMEMBER y", "$1 a", "a") { try await $0.zrandmember("y") },
        read("ZRANDMEMBER y 2", "*1 $1 a", "[a]") { try await $0.zrandmember("y", count: 2) },
        read("ZRANDMEMBER y 2 WITHSCORES", "*1 *2 $1 a ,1", "[[a 1.0]]") {
            try await $0.zrandmemberWithScores("y", count: 2)
        },
        read("ZSCAN y 0 COUNT 1000", "*2 $1 0 *2 $1 a $1 1", "[[a 1.0]]") {
            try await collect($0.zscan("y"))
        },
        read("ZUNION 2 y x", "*1 $1 a", "[a]") { try await $0.zunion(["y", "x"]) },
        read("ZUNION 2 y y WEIGHTS 2.0 3.0 AGGREGATE MAX WITHSCORES", "*1 *2 $1 a ,3", "[[a 3.0]]")
        { try await $0.zunionWithScores(["y", "y"], weights: [2, 3], aggregate: .max) },
        write("ZUNIONSTORE x 2 y z", ":4", "4") {
            try await $0.zunionstore(["y", "z"], into: "x")
        },
        read("ZINTER 2 y z AGGREGATE MIN", "*1 $1 a", "[a]") {
            try await $0.zinter(["y", "z"], aggregate: .min)
        },
        read("ZINTER 2 y z WITHSCORES", "*1 *2 $1 a ,2", "[[a 2.0]]") {
            try await $0.zinterWithScores(["y", "z"])
        },
        write("ZINTERSTORE w 2 y z WEIGHTS 1.0 0.0", ":1", "1") {
            try await $0.zinterstore(["y", "z"], weights: [1, 0], into: "w")
        },
        read("ZINTERCARD 2 y z LIMIT 0", ":1", "1") { try await $0.zintercard(["y", "z"]) },
        read("ZDIFF 2 z y", "*3 $1 b $1 c $1 d", "[b c d]") { try await $0.zdiff(["z", "y"]) },
        read("ZDIFF 2 y v WITHSCORES", "*1 *2 $1 a ,1", "[[a 1.0]]") {
            try await $0.zdiffWithScores(["y", "v"])
        },
        write("ZDIFFSTORE w 2 z y", ":3", "3") { try await $0.zdiffstore(["z", "y"], into: "w") },
        write("ZREM w b q", ":1", "1") { try await $0.zrem("w", "b", "q") },
        write("ZREMRANGEBYLEX w - [c", ":1", "1") {
            try await $0.zremrange("w", .lex(to: .inclusive("c")))
        },
        write("ZREMRANGEBYSCORE w 9.0 +inf", ":1", "1") {
            try await $0.zremrange("w", .scores(from: 9))
        },
        write("ZREMRANGEBYRANK w 0 -1", ":0", "0") { try await $0.zremrange("w", .all) },
        write("ZPOPMIN z", "*2 $1 a ,1", "[a 1.0]") { try await $0.zpopmin("z") },
        write("ZPOPMAX v", "*0", "nil") { try await $0.zpopmax("v") },
        write("ZPOPMIN z 2", "*2 *2 $1 b ,2 *2 $1 c ,3", "[[b 2.0] [c 3.0]]") {
            try await $0.zpopmin("z", count: 2)
        },
        write("ZPOPMAX z 2", "*1 *2 $1 d ,inf", "[[d inf]]") {
            try await $0.zpopmax("z", count: 2)
        },
        write("ZMPOP 2 v y MAX COUNT 1", "*2 $1 y *1 *2 $1 a ,1", "[y [[a 1.0]]]") {
            try await $0.zmpop(["v", "y"], from: .max)
        },
    ]

    private static let others: [Self] = [
        write("PFADD p a b", ":1", "true") { try await $0.pfadd("p", "a", "b") },
        read("PFCOUNT p", ":2", "2") { try await $0.pfcount("p") },
        write("PFMERGE q p", "+OK", "[]") { try await $0.pfmerge(["p"], into: "q") },
        read("PFCOUNT p q", ":2", "2") { try await $0.pfcount(["p", "q"]) },
        write("GEOADD g NX CH 13.0 38.0 a", ":1", "1") {
            try await $0.geoadd("g", ["a": origin], if: .isAbsent, countsUpdates: true)
        },
        read("GEOPOS g a z", "*2 *2 ,13 ,38 _", "[[13.0 38.0] nil]") {
            try await $0.geopos("g", ["a", "z"])
        },
        read("GEOHASH g a z", "*2 $11 sqc0pvdq1c0 _", "[sqc0pvdq1c0 nil]") {
            try await $0.geohash("g", ["a", "z"])
        },
        read("GEODIST g a a mi", "$6 0.0000", "0.0") {
            try await $0.geodist("g", from: "a", to: "a", in: .miles)
        },
        read("GEOSEARCH g FROMLONLAT 13.0 38.0 BYRADIUS 5.0 m ASC", "*1 $1 a", "[a]") {
            try await $0.geosearch("g", nearby)
        },
        read(
            "GEOSEARCH g FROMLONLAT 13.0 38.0 BYRADIUS 5.0 m ASC WITHDIST WITHHASH WITHCOORD",
            "*1 *4 $1 a $6 0.1296 :3479065152021743 *2 ,13 ,38",
            "[[a 0.1296 3479065152021743 [13.0 38.0]]]"
        ) { try await $0.geosearchWithDetails("g", nearby) },
        write(
            "GEOSEARCHSTORE f g FROMMEMBER a BYBOX 1.0 2.0 km DESC COUNT 3 ANY STOREDIST", ":1", "1"
        ) { try await $0.geosearchstore("g", box, into: "f", storesDistances: true) },
        read("SORT_RO l LIMIT 0 5 DESC ALPHA", "*1 $1 c", "[c]") {
            try await $0.sort(
                "l", SortOptions(isDescending: true, isAlphabetic: true, limit: 0..<5))
        },
        read("SORT_RO l BY w* GET # GET v*", "*2 $1 c _", "[c nil]") {
            try await $0.sort("l", SortOptions(by: "w*"), get: ["#", "v*"])
        },
        write("SORT t STORE o", ":1", "1") { try await $0.sort("t", into: "o") },
    ]
}

private let origin = GeoCoordinate(longitude: 13, latitude: 38)
private let nearby = GeoSearch(around: .coordinate(origin), within: .radius(5, .meters))
private let box = GeoSearch(
    around: .member("a"), within: .box(width: 1, height: 2, .kilometers), order: .farthestFirst,
    count: 3, acceptsAny: true)

func collect<Element>(_ scan: CollectionScan<Element>) async throws -> [Element] {
    var elements: [Element] = []
    for try await element in scan { elements.append(element) }
    return elements
}

/// A value without type names, labels or quotes.
private func show(_ value: Any) -> String {
    let mirror = Mirror(reflecting: value)
    let children = mirror.children.map { show($0.value) }
    if mirror.displayStyle == .optional { return children.first ?? "nil" }
    if value is Key || [nil, .enum].contains(mirror.displayStyle) { return "\(value)" }
    let items = mirror.displayStyle == .dictionary ? children.sorted() : children
    return "[" + items.joined(separator: " ") + "]"
}

extension CollectionCase {
    private static let blocking: [Self] = [
        write("BLPOP n l 0.050", "*2 $1 l $1 a", "[l a]") {
            try await $0.blpop(["n", "l"], timeout: .milliseconds(50))
        },
        write("BRPOP n 0.001", "_", "nil") { try await $0.brpop(["n"], timeout: .zero) },
        write("BLMPOP 2.000 1 l LEFT COUNT 2", "*2 $1 l *1 $1 a", "[l [a]]") {
            try await $0.blmpop(["l"], from: .left, count: 2, timeout: .seconds(2))
        },
        write("BLMOVE l m LEFT RIGHT 0", "$1 b", "b") {
            try await $0.blmove("l", from: .left, to: "m", at: .right, timeout: nil)
        },
        write("BZPOPMIN z 0", "*3 $1 z $1 a ,1", "[z [a 1.0]]") {
            try await $0.bzpopmin(["z"], timeout: nil)
        },
        write("BZPOPMAX z 0", "*3 $1 z $1 a ,2", "[z [a 2.0]]") {
            try await $0.bzpopmax(["z"], timeout: nil)
        },
        write("BZMPOP 0 1 z MAX COUNT 1", "*2 $1 z *1 *2 $1 a ,1", "[z [[a 1.0]]]") {
            try await $0.bzmpop(["z"], from: .max, timeout: nil)
        },
    ]
}

extension CollectionCase {
    private static let id = StreamID(ms: 5, sequence: 1)
    private static let end = StreamID.max
    private static let entries = "*1 *2 $3 5-1 *2 $1 f $1 v"
    private static let shown = "[[[5 1] [[f [118]]]]]"

    private static let streams: [Self] = [
        write("XADD s MAXLEN 9 * a 1 b x", "$3 5-1", "[5 1]") {
            try await $0.xadd("s", ["b": "x", "a": 1], trimming: .maxLength(9))
        },
        read("XLEN s", ":1", "1") { try await $0.xlen("s") },
        read("XRANGE s 5-1 \(end)", entries, shown) { try await $0.xrange("s", from: id) },
        read("XREVRANGE s 5-1 0-0 COUNT 1", entries, shown) {
            try await $0.xrevrange("s", through: id, count: 1)
        },
        read("XREAD STREAMS s t 0-0 5-1", "%1 $1 s \(entries)", "[[s \(shown)]]") {
            try await $0.xread(after: ["t": id, "s": .zero])
        },
        write("XDEL s 5-1", ":1", "1") { try await $0.xdel("s", [id]) },
        write("XDELEX s ACKED IDS 1 5-1", "*1 :2", "[2]") {
            try await $0.xdelex("s", [id], .onlyAcknowledged).map(\.rawValue)
        },
        write("XACKDEL s g DELREF IDS 1 5-1", "*1 :1", "[1]") {
            try await $0.xackdel("s", group: "g", [id], .deleteReferences).map(\.rawValue)
        },
        write("XTRIM s MINID 5-1", ":2", "2") { try await $0.xtrim("s", .minID(id)) },
        write("XSETID s 5-1", "+OK", "[]") { try await $0.xsetid("s", to: id) },
        write("XGROUP CREATE s g $ MKSTREAM", "+OK", "[]") {
            try await $0.xgroupCreate("s", group: "g")
        },
        write("XGROUP SETID s g 5-1", "+OK", "[]") {
            try await $0.xgroupSetID("s", group: "g", after: id)
        },
        write("XGROUP DESTROY s g", ":1", "true") { try await $0.xgroupDestroy("s", group: "g") },
        write("XGROUP CREATECONSUMER s g c", ":1", "true") {
            try await $0.xgroupCreateConsumer("s", group: "g", consumer: "c")
        },
        write("XGROUP DELCONSUMER s g c", ":2", "2") {
            try await $0.xgroupDeleteConsumer("s", group: "g", consumer: "c")
        },
        write("XREADGROUP GROUP g c NOACK STREAMS s >", "%1 $1 s \(entries)", "[[s \(shown)]]") {
            try await $0.xreadgroup(["s"], group: "g", consumer: "c", awaitsAck: false)
        },
        write("XREADGROUP GROUP g c BLOCK 50 STREAMS s >", "_", "[]") {
            try await $0.xreadgroup(["s"], group: "g", consumer: "c", timeout: .milliseconds(50))
        },
        write("XREADGROUP GROUP g c STREAMS s 0-0", "%1 $1 s *1 *2 $3 5-1 _", "[[[5 1] []]]") {
            try await $0.xreadgroup("s", group: "g", consumer: "c", pendingAfter: .zero)
        },
        write("XACK s g 5-1", ":1", "1") { try await $0.xack("s", group: "g", [id]) },
        read("XPENDING s g IDLE 0 0-0 5-1 9 c", "*1 *4 $3 5-1 $1 c :7 :2", "[2]") {
            try await $0.xpending("s", group: "g", consumer: "c", through: id, count: 9)
                .map(\.deliveryCount)
        },
        write("XCLAIM s g c 1000 5-1", entries, shown) {
            try await $0.xclaim("s", group: "g", consumer: "c", [id], minIdle: .seconds(1))
        },
        write("XAUTOCLAIM s g c 0 0-0", "*3 $3 0-0 \(entries) *1 $3 4-0", "[nil \(shown) [[4 0]]]")
        {
            try await $0.xautoclaim("s", group: "g", consumer: "c", minIdle: .zero)
        },
        read(
            "XINFO STREAM s",
            "%4 $6 length :1 $17 last-generated-id $3 5-1 $13 entries-added :2 $6 groups :3",
            "[1 [5 1] 2 3]"
        ) { try await $0.xinfo("s") },
        read(
            "XINFO GROUPS s",
            "*1 %5 $4 name $1 g $9 consumers :1 $7 pending :2 $17 last-delivered-id $3 5-1 "
                + "$3 lag _", "[[g 1 2 [5 1] nil]]"
        ) { try await $0.xinfoGroups("s") },
        read("XINFO CONSUMERS s g", "*1 %3 $4 name $1 c $7 pending :2 $4 idle :7", "[2]") {
            try await $0.xinfoConsumers("s", group: "g").map(\.pendingCount)
        },
    ]
}
