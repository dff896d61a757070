/// A workload of sessions: the requests that clients send to one `KeyGroup`.
enum Feature: String, CaseIterable {
    case strings, bank, queues, sets, hashes, streams
    case sortedSets = "sorted sets"
    /// Scripts add each element to two sets.
    case pairs
    /// Keys whose TTL is extended before it ends.
    case leases
    /// Commands on one key each.
    case registers
    /// Transactions that keep the sum of three accounts.
    case transfers
    /// Keys that expire, and their fencing tokens.
    case locks
    /// Several clients that block on one list.
    case waiters
    /// Cluster-wide jobs beside writes.
    case jobs
    /// Keyspaces with a size bound, beside keys that must not be evicted.
    case caches
    /// Hashes of which one field expires, and another loses its TTL.
    case fieldTTLs = "field TTLs"
    /// Publishers and subscribers on different nodes.
    case channels
    /// One client that pushes to and pops from a long queue, through each node in turn.
    case backlogs
    /// Increments of one key.
    case counters
    /// Clients race for keys that are absent.
    case claims
    /// Queries of an index beside writes to its hashes or documents.
    case searches

    /// These take little time and few keys, so the full mix adds them to the workloads it draws.
    static let extras: [Feature] = [.fieldTTLs, .channels, .backlogs]
    static let mains = allCases.filter { !(extras + [.counters, .claims, .searches]).contains($0) }

    /// Commands between semicolons, after the name of a `Call.Form` unless it is plain.
    ///
    /// `A`, `B` and `C` are the group's keys in a random order, and `X`, `Y` and `Z` in order.
    /// `#` is a unique string, `%` a unique number, and `?` one of three numbers. `T` is a TTL
    /// that ends during the run if the key is linearizable.
    var requests: [String] {
        switch self {
        case .strings:
            [
                "SET A #", "SET X #", "GET A", "GET X", "SET X # NX", "SET A # XX", "DEL A",
                "GETDEL X", "GETSET X #",
                "SET A # EX 900000000", "PERSIST A", "MSET A # B #", "MGET A B C", "DEL A B",
                "MSETNX A # B #", "RENAME A B",
                "once MSETNX A # B #", "once RENAME A B", "watch GET X; SET X #",
                "watch GET X; INFO; SET X #",
                "script SET A #; LPOP A", "multi GET X; MGET X Y; GET X",
            ]
        case .bank:
            [
                "INCRBY A %", "GET A", "MGET A B C", "once INCRBY A %",
                "multi DECRBY A %; INCRBY B %", "multi GET A; INFO; INCRBY B %",
                "script GET A; GET B; SET A $0-3; SET B $1+3", "stored GET A; GET B; GET C",
            ]
        case .queues:
            [
                "RPUSH A #", "RPUSH X #", "RPUSH X #", "LPOP A", "LPOP X", "BLPOP X 0.1", "LLEN A",
                "LMOVE A B LEFT RIGHT",
                "BLMOVE X Y LEFT RIGHT 0.1", "script LMOVE A B LEFT RIGHT; LLEN C",
            ]
        case .sets:
            [
                "SADD A #", "SADD X #", "SADD A ?", "SREM A ?", "SCARD X", "SMEMBERS A",
                "SMOVE A B ?", "once SMOVE A B ?",
                "SUNIONSTORE X X", "SUNIONSTORE A A B", "DEL A",
            ]
        case .hashes:
            [
                "HSET A ? #", "HSET X # #", "HGET A ?", "HDEL A ?", "HLEN X",
                "HEXPIRE A 900000000 FIELDS 1 ?", "HPERSIST A FIELDS 1 ?",
                "multi HSET A ? #; HDEL B ?", "RENAME A B",
            ]
        case .streams:
            [
                "XADD A * f #", "XADD X * f #", "XLEN A", "XTRIM A MAXLEN ?",
                "multi XADD A * f #; XLEN B", "DEL A",
            ]
        case .sortedSets:
            [
                "ZADD A % #", "ZADD X % #", "ZPOPMIN A", "ZCARD X", "ZRANGESTORE X X 0 -1",
                "ZRANGESTORE A B 0 -1",
            ]
        case .pairs: ["script SADD X #; SADD Y #", "script SCARD X; SCARD Y"]
        case .registers:
            [
                "SET X #", "SET X #", "GET X", "GET X", "SET X # NX", "SET X # XX", "GETSET X #",
                "DEL X", "watch GET X; SET X #; DGET X",
            ]
        case .transfers:
            [
                "script GET A; GET B; SET A $0-3; SET B $1+3", "multi DECRBY A %; INCRBY B %",
                "MGET A B C", "multi GET A; GET B; GET C", "GET A", "GET A",
            ]
        case .counters: ["INCR X", "INCR X", "INCR X", "GET X"]
        case .claims: ["SET X # NX", "SET X # NX", "SET A # NX", "GET X"]
        case .locks: ["SET X # PX T NX", "GET X", "FENCE X", "FENCE X"]
        // Each of these is a `Routine`.
        case .leases, .waiters, .jobs, .caches, .fieldTTLs, .channels, .backlogs, .searches: []
        }
    }

    /// Reads everything that a key holds.
    func read(_ key: String) -> [String] {
        switch self {
        case .strings, .bank, .registers, .transfers, .locks, .jobs, .channels, .counters, .claims:
            ["GET", key]
        case .queues, .leases, .waiters, .backlogs: ["LRANGE", key, "0", "-1"]
        case .sets, .pairs: ["SMEMBERS", key]
        case .caches, .searches: ["DUMP", key]
        case .hashes: ["HVALS", key]
        case .fieldTTLs: ["HKEYS", key]
        case .streams: ["XLEN", key]
        case .sortedSets: ["ZRANGE", key, "0", "-1"]
        }
    }
}
