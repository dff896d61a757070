/// Draws valid and invalid commands on sorted sets, lists and geospatial indexes, to which Redis'
/// replies are deterministic.
public struct OrderedTypeCommands<Random: RandomNumberGenerator> {
    private let templates: [Substring]
    private var random: Random

    public init(_ family: OrderedTypeFamily, random: Random) {
        templates = family.templates.split { $0 == "\n" || $0 == ";" }
        self.random = random
    }

    /// Begins by deleting the keys that it uses, and setting one of another type.
    public mutating func script(count: Int) -> [[String]] {
        let start = ["DEL a b c d e", "SET text x"]
        return start.map { $0.split(separator: " ").map(String.init) }
            + (0..<count).map { _ in next() }
    }

    private mutating func next() -> [String] {
        var words = expand(templates.randomElement(using: &random) ?? "")
        switch Int.random(in: 0..<40, using: &random) {
        case 0 where words.count > 1: words.removeLast()
        case 1: words.append("junk")
        default: break
        }
        return words
    }

    /// In a template `a|b` is a choice, `a,b` two words, a leading `?` makes a part optional, and a
    /// lower-case name stands for one of its values.
    private mutating func expand(_ template: Substring) -> [String] {
        template.split(separator: " ").flatMap { part -> [String] in
            if part.hasPrefix("?"), Int.random(in: 0..<3, using: &random) > 0 { return [] }
            let choice = part.drop { $0 == "?" }.split(separator: "|").randomElement(using: &random)
            return (choice ?? "").split(separator: ",").map { value(of: $0) }
        }
    }

    private mutating func value(of name: Substring) -> String {
        let extremes = "9223372036854775807 -9223372036854775807 4294967296 1.5 x"
        switch name {
        case "key": return pick("a b c", "d text")
        case "member": return pick("m n o p q r s t", "1 10 _")
        case "element": return pick("x y z", "1 _")
        case "index": return pick("0 0 1 2 3 6 -1 -1 -2 -3 -7", extremes + " -9223372036854775808")
        case "count": return pick("0 1 1 2 3 -1 -2", extremes)
        case "score":
            return pick(
                "0 1 2 3 -1 1.5 0.1 -2.7 1e-5 inf -inf",
                "1e300 -1e308 4e-324 1e20 0x1p4 1. .5 Infinity nan 1e400 1e-400 1e _ x")
        case "bound":
            return pick("-inf +inf -inf inf 0 1 (1 2 (3 1.5 (0.1", "( _ 1e400 (-inf (inf nan ((1 x")
        case "name": return pick("- + - + [m (m [o (q [t [oo", "[ ( m _ +m")
        case "longitude": return pick(String(Double.random(in: 10...14, using: &random)), "181 x")
        case "latitude": return pick(String(Double.random(in: 50...53, using: &random)), "86 x")
        case "length": return pick("0 20 100 150 300 1000 90000", "1e300 inf -1 x")
        case "unit": return pick("km km KM mi m ft", "yd")
        default: return String(name)
        }
    }

    /// `_` is the empty word.
    private mutating func pick(_ usual: String, _ rare: String) -> String {
        let words = Int.random(in: 0..<12, using: &random) == 0 ? rare : usual
        let word = words.split(separator: " ").randomElement(using: &random) ?? "_"
        return word == "_" ? "" : String(word)
    }
}

public enum OrderedTypeFamily: CaseIterable, Sendable {
    case scores, ranges, names, algebra, lists, geo

    private static let fill = "ZADD key score member score member score member score member"
    private static let search = "ASC|DESC ?WITHDIST ?WITHCOORD ?WITHHASH ?COUNT,count"
    private static let area =
        "FROMMEMBER,member|FROMLONLAT,longitude,latitude "
        + "BYRADIUS,length,unit|BYBOX,length,length,unit"

    fileprivate var templates: String {
        switch self {
        case .scores:
            """
            \(Self.fill); \(Self.fill); ZINCRBY key score member; ZRANGE key 0 -1 WITHSCORES
            ZADD key ?NX|XX ?GT|LT ?CH ?INCR score member ?score,member; ZREM key member member
            ZCARD key; ZSCORE key member; ZMSCORE key member member; ZRANK|ZREVRANK key member
            ZPOPMIN|ZPOPMAX key ?count; ZMPOP 2|2|2|count key key MIN|MAX ?COUNT,count
            ZSCAN key 0 ?MATCH,[m-p] ?COUNT,count; ZRANDMEMBER key 0|x WITHSCORES
            ZADD e score m; ZRANDMEMBER e ?-2|2 ?WITHSCORES
            """
        case .ranges:
            """
            \(Self.fill); \(Self.fill); ZRANGE|ZREVRANGE key index index ?WITHSCORES ?REV
            ZRANGE key bound bound BYSCORE ?REV ?LIMIT,index,index ?WITHSCORES
            ZRANGEBYSCORE|ZREVRANGEBYSCORE key bound bound ?WITHSCORES ?LIMIT,index,index
            ZCOUNT|ZREMRANGEBYSCORE key bound bound; ZREMRANGEBYRANK key index index
            ZRANGESTORE b|c key index,index|bound,bound,BYSCORE ?REV ?LIMIT,index,index
            ZRANGE key 0 -1 WITHSCORES ?LIMIT,index,index
            """
        case .names:
            """
            ZADD a|b 0 member 0 member 0 member; ZLEXCOUNT|ZREMRANGEBYLEX key name name
            ZRANGEBYLEX|ZREVRANGEBYLEX key name name ?LIMIT,index,index ?WITHSCORES
            ZRANGE key name name BYLEX ?REV ?LIMIT,index,index; ZRANGE key 0 -1 WITHSCORES
            ZRANGESTORE c key name name BYLEX ?REV ?WITHSCORES
            """
        case .algebra:
            """
            \(Self.fill); \(Self.fill); ZRANGE key 0 -1 WITHSCORES
            ZUNION|ZINTER 3 key key key ?WEIGHTS,score,score,score ?AGGREGATE,MIN WITHSCORES
            ZUNIONSTORE|ZINTERSTORE c|d 2 key key ?WEIGHTS,score,score ?AGGREGATE,SUM|AGGREGATE,MAX
            ZDIFF|ZUNION 2|2|count key key ?WITHSCORES; ZDIFFSTORE d 2 key key ?WITHSCORES
            ZINTERCARD 2|2|count key key ?LIMIT,count; ZDIFF 3 key key key ?AGGREGATE,MIN
            """
        case .lists:
            """
            LPUSH|RPUSH key element element element; RPUSH key element element ?element
            LPUSHX|RPUSHX key element ?element; LPOP|RPOP key ?count; LLEN key; LINDEX key index
            LRANGE key 0,-1|index,index; LSET key index element; LTRIM key 0,-2|index,index
            LINSERT key BEFORE|AFTER|AFTER|junk element element; LREM key index element
            LPOS key element ?RANK,count ?COUNT,count ?MAXLEN,count; RPOPLPUSH key key
            LMOVE key key LEFT|RIGHT LEFT|RIGHT; LMPOP 2|2|2|count key key LEFT|RIGHT ?COUNT,count
            """
        case .geo:
            """
            GEOADD key longitude latitude member longitude latitude member
            GEOADD key ?NX ?XX ?CH longitude latitude member; GEOPOS|GEOHASH key member ?member
            GEODIST key member member ?unit; ZRANGE a|b|c 0 -1 WITHSCORES; ZRANGE e 0 -1
            GEORADIUS|GEORADIUS_RO key longitude latitude length unit \(Self.search)
            GEORADIUSBYMEMBER|GEORADIUSBYMEMBER_RO key member length unit \(Self.search)
            GEORADIUS key longitude latitude length unit STORE,c|STOREDIST,e ?WITHDIST
            GEORADIUSBYMEMBER key member length unit STORE,c|STOREDIST,e ?COUNT,count ?ANY
            GEOSEARCH key \(Self.area) \(Self.search)
            GEOSEARCH key ?FROMMEMBER,m ASC ASC ASC ASC ASC
            GEOSEARCHSTORE e key \(Self.area) ?STOREDIST ?COUNT,count
            """
        }
    }
}
