internal import MartletRESP

/// What the client has to know about a command that it is given as words.
enum CommandShape {
    /// Commands without keys, or whose keys `DCALL` does not take. All others, also unknown ones,
    /// are assumed to have a key: a wrong guess is then an error, not a silently weaker quorum.
    private static let keyless: Set<Keyword> = [
        "acl", "auth", "client", "cluster", "command", "config", "consistency", "dbsize", "dcall",
        "dglobal", "discard", "echo", "exec", "flushall", "flushdb", "function", "hello", "info",
        "keys", "lastsave", "latency", "module", "multi", "ping", "pubsub", "quit", "randomkey",
        "readonly", "readwrite", "reset", "ringwatch", "role", "scan", "select", "shutdown",
        "slowlog", "time", "unwatch", "wait", "monitor", "pfselftest", "publish", "spublish",
        "subscribe", "psubscribe", "ssubscribe", "unsubscribe", "punsubscribe", "sunsubscribe",
        "script", "dkeys", "dchanges", "waitaof", "save", "bgsave", "sentinel", "dapply", "dfollow",
        "ft.create", "ft.search", "ft.info", "ft._list", "ft.dropindex", "ft.aggregate",
        "ft.cursor",
    ]

    private static let scripts: Set<Keyword> = [
        "eval", "eval_ro", "evalsha", "evalsha_ro", "fcall", "fcall_ro",
    ]

    /// The first key of the command; nil if it has none.
    static func key(in words: [[UInt8]]) -> [UInt8]? {
        guard words.count > 1 else { return nil }
        let keyword = Keyword(words[0])
        switch keyword {
        // The key follows an operation, a subcommand or the number of keys.
        case "bitop", "object", "pfdebug", "lmpop", "sintercard", "zdiff", "zinter", "zintercard",
            "zmpop", "zunion", "xgroup", "xinfo", "msetex", "json.debug":
            return words.count > 2 ? words[2] : nil
        case "blmpop", "bzmpop": return words.count > 3 ? words[3] : nil
        case "xread", "xreadgroup": return streamRead(words).key
        case _ where scripts.contains(keyword):
            return words.count > 3 && Int(storedBytes: words[2]) != 0 ? words[3] : nil
        case "memory": return words.count > 2 && Keyword(words[1]) == "usage" ? words[2] : nil
        default: return keyless.contains(keyword) ? nil : words[1]
        }
    }

    /// The first key of an `XREAD` or `XREADGROUP`, and whether it has the option `BLOCK`.
    private static func streamRead(_ words: [[UInt8]]) -> (key: [UInt8]?, blocks: Bool) {
        var (index, blocks) = (1, false)
        while index + 1 < words.count {
            let option = Keyword(words[index])
            if option == "streams" { return (words[index + 1], blocks) }
            blocks = blocks || option == "block"
            index += option == "group" ? 3 : ["block", "count", "claim"].contains(option) ? 2 : 1
        }
        return (nil, blocks)
    }

    private static let multiKey: Set<Keyword> = [
        "bitop", "copy", "geosearchstore", "lcs", "lmove", "lmpop", "pfmerge", "rename", "renamenx",
        "rpoplpush", "sdiff", "sdiffstore", "sinter", "sintercard", "sinterstore", "smove", "sort",
        "sort_ro", "sunion", "sunionstore", "zdiff", "zdiffstore", "zinter", "zintercard",
        "zinterstore", "zmpop", "zrangestore", "zunion", "zunionstore", "xread", "xreadgroup",
        "json.mget", "json.mset",
        "msetex",
    ]

    /// Whether the command may read or write other keys than its first.
    static func mayUseSeveralKeys(_ words: [[UInt8]]) -> Bool {
        guard let name = words.first else { return false }
        let keyword = Keyword(name)
        switch keyword {
        case "del", "exists", "mget", "pfcount", "touch", "unlink": return words.count > 2
        case "mset", "msetnx": return words.count > 3
        case _ where blocking.contains(keyword) || scripts.contains(keyword): return true
        // `GEORADIUSBYMEMBER` is too long for a keyword.
        default: return multiKey.contains(keyword) || Keyword(Array(name.prefix(9))) == "georadius"
        }
    }

    /// The commands that return elements of one collection.
    private static let returningElements: Set<Keyword> = [
        "georadius", "georadius_ro", "geosearch", "hget", "hgetall", "hgetdel", "hgetex", "hkeys",
        "hmget", "hrandfield", "hscan", "hvals", "lindex", "lmove", "lmpop", "lpop", "lrange",
        "rpop", "rpoplpush", "sdiff", "sinter", "smembers", "sort", "sort_ro", "spop",
        "srandmember", "sscan", "zdiff", "zinter", "zmpop", "zpopmax", "zpopmin", "zrandmember",
        "zrange", "zrangebylex", "zrangebyscore", "zrevrange", "zrevrangebylex", "zscan",
        "xautoclaim", "xclaim", "xinfo", "xrange", "xread", "xreadgroup", "xrevrange",
        "json.get", "json.resp", "json.objkeys", "json.arrpop", "ft.search", "ft.aggregate",
        "ft.cursor",
    ]

    /// How many stored values the reply can hold. A collection counts as one value.
    static func valueCount(of words: [[UInt8]]) -> Int {
        guard let name = words.first else { return 0 }
        let keyword = Keyword(name)
        switch keyword {
        case "mget", "sunion", "json.mget": return words.count - 1
        case "zunion":
            let keyCount = words.dropFirst().first.flatMap { Int(storedBytes: $0) } ?? 0
            return max(0, min(keyCount, words.count - 2))
        case "get", "getdel", "getex", "getset", "getrange", "substr", "dump", "lcs", "dget",
            "dexport", "ddump", "dcall", "dglobal", "keys", "scan":
            return 1
        case "set": return words.dropFirst(3).contains { Keyword($0) == "get" } ? 1 : 0
        default: return returningElements.contains(keyword) || scripts.contains(keyword) ? 1 : 0
        }
    }

    /// Commands after which others would be answered differently, or not at all.
    private static let unshareable: Set<Keyword> = [
        "auth", "consistency", "discard", "exec", "hello", "monitor", "multi", "psubscribe",
        "punsubscribe", "quit", "readonly", "readwrite", "reset", "select", "ssubscribe",
        "subscribe", "sunsubscribe", "unsubscribe", "unwatch", "watch",
    ]

    private static let blocking: Set<Keyword> = [
        "blmove", "blmpop", "blpop", "brpop", "brpoplpush", "bzmpop", "bzpopmax", "bzpopmin",
    ]

    static func checkShareable(_ words: [[UInt8]]) throws(ClientError) {
        guard let name = words.first, !name.isEmpty else {
            throw ClientError(.misuse, "the command is empty", .notDone)
        }
        let isStreamRead = Keyword(name) == "xread" || Keyword(name) == "xreadgroup"
        let awaitsChanges =
            Keyword(name) == "dchanges"
            && stride(from: 2, to: words.count, by: 2).contains { Keyword(words[$0]) == "block" }
        guard !blocking.contains(Keyword(name)), !(isStreamRead && streamRead(words).blocks),
            !awaitsChanges
        else {
            let shown = String(decoding: name, as: UTF8.self)
            throw ClientError(
                .misuse, "\(shown) would block a shared connection: use its dedicated method",
                .notDone)
        }
        let modes: [Keyword] = ["reply", "tracking", "caching"]
        let isClientMode =
            Keyword(name) == "client" && words.count > 1 && modes.contains(Keyword(words[1]))
        guard !isClientMode, !unshareable.contains(Keyword(name)) else {
            let shown = String(decoding: name, as: UTF8.self)
            throw ClientError(
                .misuse, "\(shown) would change the state of a shared connection", .notDone)
        }
    }
}
