internal import MartletObjects

/// Command templates to draw from, between semicolons. A leading number is the weight.
///
/// `K` is the key and `L` another. `#` is a unique string, and `##` one of any size. `%` is a large
/// number, `?` a small one, and `T` a short TTL. `+` is a new element and `-` a recent one. `C` is
/// a causal context and `P` a `DUMP` payload, both from earlier replies. `@` is the offset of a
/// page that the key has never had.
struct CommandMix: ExpressibleByStringLiteral {
    let templates: [[String]]

    init(stringLiteral text: String) {
        templates = text.split(separator: ";").flatMap { template in
            let words = template.split(whereSeparator: \.isWhitespace).map(String.init)
            return Int(words[0]).map { Array(repeating: Array(words[1...]), count: $0) } ?? [words]
        }
    }

    static func of(_ kind: StringKey) -> Self {
        switch kind {
        case .counter: "GET K; DGET K; 8 INCRBY K %"
        case .register:
            "2 DEL K; PEXPIRE K T; PERSIST K; 2 GET K; DGET K; SET K # PX T; SET K # NX; 3 SET K #"
        case .expiring: "GET K; SET K # PX T"
        case .siblings: "5 DGET K; 2 DDEL K C; 8 DPUT K C #"
        }
    }

    static func of(_ type: CollectionType) -> Self {
        switch type {
        case .hash: "HKEYS K; 3 HDEL K -; HSET K - #; 4 HSET K + #"
        case .set: "SMEMBERS K; 3 SREM K -; SADD K -; 5 SADD K +"
        case .sortedSet: "ZRANGE K 0 -1; 3 ZREM K -; ZADD K % -; 4 ZADD K % +"
        case .list: "2 LRANGE K 0 -1; 3 LPOP K; 3 LREM K 0 -; 4 LPUSH K +; 8 RPUSH K +"
        case .hyperLogLog: "STRLEN K; PFADD K -; 8 PFADD K +"
        case .string: "STRLEN K; 2 BITCOUNT K; 6 SETRANGE K @ +"
        case .stream, .document: fatalError("only sessions' workloads use \(type)s")
        }
    }

    static let increments: [CollectionType: Self] = [
        .hash: "HINCRBY K sum %", .sortedSet: "ZINCRBY K % sum",
    ]
    static let deletion: Self = "DEL K"
    static let expiry: Self = "PERSIST K; 3 PEXPIRE K T"
    static let race: Self = "DEL K; 6 GET K; 3 SET K #"
    static let regionSets: Self = "4 SMEMBERS K; 2 SREM K -; SADD K -; 3 SADD K +"

    /// For a key with one writer: each reply follows from the commands before it.
    static let own: Self = """
        6 SET K ##; 5 GET K; DEL K; APPEND K ##; STRLEN K; GETSET K ##; SET K ## NX; SET K ## XX;
        SET K ## KEEPTTL; GETDEL K; SETRANGE K ? ++; EXISTS K; EXPIRE K 100000; PERSIST K;
        SET K ## EX 100000; SET K ## GET
        """

    /// All string commands with their options.
    static let shared: Self = """
        6 SET K ##; 3 SET K ## NX; 3 SET K ## XX; 3 SET K ## GET; 3 SET K ## KEEPTTL;
        3 SET K ## PX T; 3 SET K ## XX GET PX T; 3 SET K ## EX 100; 3 SETNX K ##; 3 SETEX K 1 ##;
        3 PSETEX K T ##; 3 GETSET K ##; 3 RESTORE K 0 P REPLACE;
        3 GET K; STRLEN K; GETRANGE K 0 -2; TYPE K; EXISTS K; TOUCH K; DUMP K; PTTL K; TTL K;
        EXPIRETIME K; SUBSTR K 1 3; OBJECT ENCODING K; 6 APPEND K ##; 6 SETRANGE K ? xy;
        2 SETBIT K ? 1; 2 SETBIT K ? 0; GETBIT K ?; BITCOUNT K; BITPOS K 1; BITFIELD_RO K GET u8 0;
        2 BITFIELD K SET u8 #1 200 GET u4 0; 2 BITFIELD K OVERFLOW SAT INCRBY i5 3 7;
        2 INCR K; 2 DECR K; 2 DECRBY K T; 2 INCRBYFLOAT K 0.5; 2 SET K %; 3 INCRBY K T;
        PEXPIRE K T; PEXPIRE K T NX; PEXPIRE K T XX; PEXPIRE K T GT; PEXPIRE K T LT; EXPIRE K 100;
        PEXPIREAT K 99999999999999; EXPIREAT K 99999999999; GETEX K PX T; GETEX K PERSIST;
        2 PERSIST K; 3 GETDEL K; 3 UNLINK K; 6 DEL K
        """

    static let multiKey: Self = """
        2 MSET K ## L ##; 2 MGET K L; MSETNX K ## L ##; RENAME K L; RENAMENX K L; COPY K L REPLACE;
        DEL K L; EXISTS K L; BITOP XOR K K L; LCS K L
        """
}
