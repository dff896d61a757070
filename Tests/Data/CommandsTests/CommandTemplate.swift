import MartletEssentials

/// A command whose arguments grow with a size.
///
/// Words between `<` and `>` are repeated that often. `N` is the size, and `M` one more. `#` is the
/// number of an element: always the same, each another, or of none. `%` makes a key the large one,
/// or each another short one. `V` is a short or a long value, and `P` a costly pattern.
///
/// Left out are products that a command must compute, and that have limits of their own: `LCS` of
/// two long strings, a large sorted set with many weights, and `SORT`'s lookups of a long element.
struct CommandTemplate {
    let words: [String]

    /// A `|` in the first word separates commands with the same arguments.
    static let all: [CommandTemplate] = """
        GET|GETDEL|GETEX|STRLEN|DIGEST|DUMP|TYPE|TTL|PTTL|EXPIRETIME|PEXPIRETIME|PERSIST p
        SET|GETSET|SETNX|APPEND|DELIFEQ s V; APPEND p V; SETEX|PSETEX s 100 V; DELEX p IFEQ V
        SET s V < EX 100 >; SETRANGE p N V; GETRANGE|SUBSTR p 0 N; INCR|DECR n
        INCRBY|DECRBY|INCRBYFLOAT n N; MGET|DEL|UNLINK|EXISTS|TOUCH < s% >; MGET < p >
        MSET|MSETNX < s% v >; MSETEX N < s% v > EX 100; LCS s1 s; GETBIT p N; SETBIT p N 1
        BITCOUNT p; BITPOS p 0; BITFIELD p < INCRBY u8 #00 1 >; BITFIELD s < SET u8 #00 1 >
        BITFIELD_RO p < GET u8 #00 >; BITOP AND d p < s% >; BITOP XOR d p < s% >
        BITOP DIFF d p < s% >; RENAME|RENAMENX|COPY h d; MOVE z 1; RESTORE|RESTORE-ASKING d 0 V
        EXPIRE|PEXPIRE|EXPIREAT|PEXPIREAT h 99999 < NX >; OBJECT ENCODING h
        SORT|SORT_RO l ALPHA; SORT l BY V LIMIT 0 1; SORT l ALPHA DESC LIMIT 0 1 < GET s* >
        HSET|HMSET h < e# v >; HSETNX h V V; HGET|HEXISTS|HSTRLEN h V; HMGET|HDEL h < e# >
        HLEN|HGETALL|HKEYS|HVALS h; HINCRBY|HINCRBYFLOAT h V 1; HRANDFIELD h -N WITHVALUES
        HRANDFIELD h N; HSCAN h 0 COUNT N0 MATCH P; HSCAN h 0 < MATCH e* >
        HEXPIRE|HPEXPIRE|HEXPIREAT|HPEXPIREAT h 99999 FIELDS N < e# >
        HTTL|HPTTL|HEXPIRETIME|HPEXPIRETIME|HPERSIST|HGETDEL h FIELDS N < e# >
        HGETEX h EX 100 FIELDS N < e# >; HSETEX h FXX KEEPTTL FIELDS N < e# v >
        SADD|SREM|SMISMEMBER t < e# >; SCARD|SMEMBERS t; SISMEMBER t V; SPOP|SRANDMEMBER t N
        SRANDMEMBER t -N; SSCAN t 0 COUNT N0 MATCH P; SMOVE t d V; SUNION|SINTER|SDIFF t < t% >
        SUNIONSTORE|SINTERSTORE|SDIFFSTORE d t < t% >; SINTERCARD N < t% >
        ZADD z < # e# >; ZADD z GT CH < # e# >; ZINCRBY z 1 V; ZREM|ZMSCORE z < e# >; ZCARD z
        ZSCORE|ZRANK|ZREVRANK z V; ZPOPMIN|ZPOPMAX|ZRANDMEMBER z N; ZRANDMEMBER z -N WITHSCORES
        ZMPOP N < z% > MIN COUNT N; BZMPOP 1 N < z% > MAX COUNT N; BZPOPMIN|BZPOPMAX < z% > 1
        ZSCAN z 0 COUNT N0 MATCH P; ZRANGE|ZREVRANGE|ZCOUNT|ZREMRANGEBYRANK|ZREMRANGEBYSCORE z 0 N
        ZRANGEBYSCORE z 0 N LIMIT N N; ZREVRANGEBYSCORE z N 0; ZRANGESTORE d z 0 N
        ZRANGEBYLEX|ZLEXCOUNT|ZREMRANGEBYLEX z [V +; ZREVRANGEBYLEX z + [V
        ZUNION|ZINTER|ZDIFF|ZINTERCARD M z < z# >; ZUNION N < z# > WEIGHTS < # >
        ZUNIONSTORE|ZINTERSTORE|ZDIFFSTORE d M z < z# >; ZDIFF N < z% >
        LPUSH|RPUSH|LPUSHX|RPUSHX l < e# >; LPOP|RPOP|LINDEX l N; LLEN l; LRANGE|LTRIM l 1 N
        LSET l N V; LPOS l V COUNT 0; LINSERT l BEFORE V V; LREM l 0 V; LMOVE l l LEFT RIGHT
        BLMOVE l d LEFT RIGHT 1; RPOPLPUSH l d; BRPOPLPUSH l d 1; BLPOP|BRPOP < l% > l 1
        LMPOP N < l% > LEFT COUNT N; BLMPOP 1 N < l% > LEFT COUNT N
        PFADD y < e# >; PFCOUNT|PFMERGE < y% >
        GEOADD g < 1 1 e# >; GEOPOS|GEOHASH g < e# >; GEODIST g V V
        GEOSEARCH g FROMMEMBER e1 BYRADIUS N km ASC COUNT N < WITHDIST >
        GEOSEARCHSTORE d g FROMLONLAT 0 0 BYBOX N N km; GEORADIUS|GEORADIUS_RO g 0 0 N km
        GEORADIUSBYMEMBER|GEORADIUSBYMEMBER_RO g e1 N km
        XADD x * < f# v >; XADD x MAXLEN 1 * f V; XLEN x; XRANGE x - +; XREVRANGE x + - COUNT N
        XDEL x < #-1 >; XACK x g < #-1 >; XTRIM x MAXLEN 1 ACKED; XSETID x N0-1
        XDELEX x ACKED IDS N < #-1 >; XACKDEL x g DELREF IDS N < #-1 >; XPENDING x g
        XPENDING x g - + N c; XCLAIM x g c1 0 < #-1 >; XCLAIM x g c1 0 < #-1 > JUSTID
        XAUTOCLAIM x g c1 0 0 COUNT N JUSTID; XGROUP DELCONSUMER x g c; XGROUP DESTROY x g
        XINFO STREAM x FULL COUNT 0; XINFO CONSUMERS x g; XREAD COUNT 1 STREAMS < x > < #-1 >
        XREADGROUP GROUP g c COUNT 1 STREAMS < x > < #-1 >
        JSON.GET j < $.o.e# >; JSON.GET j $..*; JSON.MGET < j > $.b; JSON.SET|JSON.MERGE j $.o.* 1
        JSON.SET j $.s "V"; JSON.MSET < j $.o.e# 1 >; JSON.DEL|JSON.FORGET|JSON.CLEAR j $.a[*]
        JSON.TYPE|JSON.STRLEN|JSON.OBJLEN|JSON.ARRLEN|JSON.TOGGLE|JSON.OBJKEYS|JSON.RESP j $..*
        JSON.NUMINCRBY|JSON.NUMMULTBY j $.o.* 2; JSON.STRAPPEND j $..* "V"
        JSON.ARRPOP j $..*; JSON.GET j $..[?(@=~"(x+)+y")]
        JSON.ARRAPPEND j $.a < # >; JSON.ARRINSERT j $.a 0 < # >; JSON.ARRINDEX j $..* "V"
        JSON.ARRTRIM j $.a 1 N; JSON.DEBUG MEMORY j $..*; JSON.GET j $.a[?(@=="V")]
        """.split { $0 == ";" || $0.isNewline }.flatMap { line in
            let words = line.split(separator: " ").map(String.init)
            return words[0].split(separator: "|").map {
                CommandTemplate(words: [String($0)] + words[1...])
            }
        }

    func expanded(size: Int, seed: UInt64) -> [String] {
        var random = SeededRandom(seed: seed)
        // Four consecutive seeds have all combinations.
        let (isVaried, isMissing) = (seed % 2 == 0, seed / 2 % 2 == 0)
        let values = words.map { _ in
            isVaried && random.oneIn(2) ? "e1" : String(repeating: "a", count: 100 * size)
        }
        func word(at place: Int, _ turn: Int) -> String {
            let word = words[place]
            guard place > 0, word.count < 3 || word.contains(where: { !$0.isUppercase }) else {
                return word
            }
            if word == "M" { return "\(size + 1)" }
            if word == "P" { return "*" + String(repeating: "a", count: size) + "b" }
            if ["N", "-N", "N0", "N0-1"].contains(word) {
                return word.replacing("N", with: "\(size)")
            }
            return word.reduce(into: "") { text, letter in
                switch letter {
                case "#": text += "\((isVaried ? turn + 1 : 0) + (isMissing ? size : 0))"
                case "%": text += isVaried ? "\(turn + 1)" : ""
                case "V": text += values[place]
                default: text.append(letter)
                }
            }
        }
        var (result, place) = ([String](), 0)
        while place < words.count {
            guard words[place] == "<", let end = words[place...].firstIndex(of: ">") else {
                result.append(word(at: place, 0))
                place += 1
                continue
            }
            for turn in 0..<size { result += (place + 1..<end).map { word(at: $0, turn) } }
            place = end + 1
        }
        return result
    }
}
