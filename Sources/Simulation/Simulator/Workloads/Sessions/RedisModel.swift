internal import MartletRESP

/// What one Redis does with the requests of a `Feature`, written independently of the engine.
struct RedisModel: Hashable {
    private struct Element: Hashable {
        var name: String
        var value = ""
        var expires = false
        /// Whether it may expire at any moment.
        var isShortLived = false
    }

    /// The elements of each key that exists. A string is one element.
    private var keys: [String: [Element]] = [:]

    /// The latest fencing token that was shown, and whose it is.
    private var token: Int64 = 0
    private var tokenHolder: String?

    /// What blocking pops without a reply have taken. Their sessions may reinsert it.
    private var borrowed: [Element] = []

    private subscript(key: String) -> [Element] {
        get { keys[key] ?? [] }
        set { keys[key] = newValue.isEmpty ? nil : newValue }
    }

    private static let reads = [
        "GET", "MGET", "LLEN", "LRANGE", "SCARD", "SMEMBERS", "HGET", "HLEN", "HVALS", "XLEN",
        "ZCARD", "ZRANGE", "FENCE", "HKEYS", "STRLEN", "EXISTS", "TOUCH", "BITCOUNT",
    ]

    static func onlyReads(_ call: Call) -> Bool {
        call.commands.allSatisfy { reads.contains($0[0]) }
    }

    /// Runs a call. Returns whether it can have this reply; any will do for nil.
    mutating func run(_ call: Call, reply: Reply?) -> Bool {
        let (name, key) = (call.commands[0][0], call.commands[0][1])
        // A reply that shows a lock as free makes it so for good.
        if self[key].first?.isShortLived == true, (reply == .null) != (name == "SET") {
            self[key] = []
        }
        if name == "BLPOP", reply == nil { borrowed += self[Self.source(of: call)].prefix(1) }
        if name == "FENCE" { return fence(key, reply) }
        if name == "PFADD" || name == "STRLEN" { return estimate(call.commands[0], reply) }
        var expected: [Reply] = []
        // The script that fails does so in its last command, after its write.
        let fails = call.commands.map(\.first) == ["SET", "LPOP"]
        let replies = reply == nil ? [] : call.replies ?? []
        for (index, words) in call.commands.dropLast(fails ? 1 : 0).enumerated() {
            // `SPOP` takes the member that its reply shows.
            if words[0] == "SPOP", index < replies.count,
                let place = self[words[1]].firstIndex(where: { .bulk($0.name) == replies[index] })
            {
                expected.append(.bulk(self[words[1]].remove(at: place).name))
            } else {
                expected.append(run(words.map { CommandScripts.resolve($0, expected) }))
            }
        }
        guard let reply else { return true }
        guard !fails else { return reply.isError }
        return zip(replies, call.commands).map { Self.normalized($0, of: $1[0]) } == expected
    }

    /// Of `BLPOP`'s two keys, the first is always empty.
    private static func source(of pop: Call) -> String { pop.commands[0].dropLast().last ?? "" }

    func reinserting(after pop: Call) -> RedisModel? {
        var model = self
        guard let element = model.borrowed.popLast() else { return nil }
        model[Self.source(of: pop)].insert(element, at: 0)
        return model
    }

    /// Nil if the key does not exist.
    func evicting(_ key: String) -> RedisModel? {
        var model = self
        return model.keys.removeValue(forKey: key) == nil ? nil : model
    }

    /// Each holder of a lock has one token, which is greater than all earlier ones.
    private mutating func fence(_ key: String, _ reply: Reply?) -> Bool {
        guard case .integer(let shown) = reply, let holder = self[key].first?.name else {
            return reply == .null && self[key].isEmpty
        }
        defer { (token, tokenHolder) = (shown, holder) }
        return holder == tokenHolder ? shown == token : shown > token
    }

    /// A HyperLogLog: a new element may leave its registers as they are, and a known one must.
    private mutating func estimate(_ words: [String], _ reply: Reply?) -> Bool {
        let (key, isZero) = (words[1], reply == .integer(0))
        guard words[0] == "PFADD" else { return reply == nil || isZero == self[key].isEmpty }
        let wasEmpty = self[key].isEmpty
        let isNew = insert(Element(name: words[2]), into: key) == .integer(1)
        return reply == nil || (isZero ? !wasEmpty : isNew)
    }

    /// Removes what the server may choose: IDs, and the order of sets.
    private static func normalized(_ reply: Reply, of command: String) -> Reply {
        switch command {
        case "XADD", "DGET": .ok
        case "ZINCRBY": if case .double(let score) = reply { .bulk("\(Int(score))") } else { reply }
        case "SMEMBERS", "HVALS", "HKEYS": list(reply.strings.sorted())
        default: reply
        }
    }

    private static func list(_ names: [String]) -> Reply { .array(names.map { .bulk($0) }) }

    private static func count(_ count: Int) -> Reply { .integer(Int64(count)) }

    private func first(of key: String) -> Reply { self[key].first.map { .bulk($0.name) } ?? .null }

    private mutating func run(_ words: [String]) -> Reply {
        guard words[0] != "INFO", words[0] != "DGET" else { return .ok }
        // Of two keys, the first is always empty.
        if words[0] == "BLPOP", words.count == 4 { return run([words[0]] + words[2...]) }
        let (key, old) = (words[1], first(of: words[1]))
        switch words[0] {
        case "GET": return old
        case "MGET": return .array(words.dropFirst().map(first))
        case "SET" where words.last == (old == .null ? "XX" : "NX"): return .null
        case "SET", "GETSET":
            self[key] = [Element(name: words[2], expires: words.contains("EX"))]
            self[key][0].isShortLived = words.contains(KeyGroup.shortLifeMs)
            return words[0] == "SET" ? .ok : old
        case "MSETNX" where old != .null || !self[words[3]].isEmpty: return .integer(0)
        case "MSET", "MSETNX":
            for index in [1, 3] { self[words[index]] = [Element(name: words[index + 1])] }
            return words[0] == "MSET" ? .ok : .integer(1)
        case "INCR": return run(["INCRBY", key, "1"])
        case "INCRBY", "DECRBY":
            let amount = (Int64(words[2]) ?? 0) * (words[0] == "INCRBY" ? 1 : -1)
            let sum = (Int64(old.summary) ?? 0) + amount
            self[key] = [Element(name: "\(sum)")]
            return .integer(sum)
        case "GETDEL":
            self[key] = []
            return old
        case "DEL":
            return Self.count(words.dropFirst().count { !exchange(&self[$0], with: []).isEmpty })
        // Nothing follows a `PEXPIRE` on its key.
        case "EXISTS", "TOUCH", "PEXPIRE": return .integer(old == .null ? 0 : 1)
        case "PERSIST":
            return .integer(old != .null && exchange(&self[key][0].expires, with: false) ? 1 : 0)
        case "RENAME" where old == .null: return .error("ERR no such key")
        case "RENAME":
            self[words[2]] = exchange(&self[key], with: [])
            return .ok
        // Each element has a page of its own, and the string's length up to it as its value.
        case "SETRANGE":
            let end = (Int(words[2]) ?? 0) + words[3].utf8.count
            _ = insert(Element(name: words[3], value: "\(end)"), into: key)
            return Self.count(self[key].compactMap { Int($0.value) }.max() ?? 0)
        case "BITCOUNT":
            return Self.count(self[key].flatMap(\.name.utf8).reduce(0) { $0 + $1.nonzeroBitCount })
        case "LLEN", "SCARD", "HLEN", "XLEN", "ZCARD": return Self.count(self[key].count)
        case "LRANGE", "SMEMBERS", "ZRANGE", "HKEYS": return Self.list(self[key].map(\.name))
        default: return runOnSequence(words) ?? runOnMembers(words)
        }
    }

    /// Lists, streams and sorted sets.
    private mutating func runOnSequence(_ words: [String]) -> Reply? {
        let (key, old) = (words[1], first(of: words[1]))
        switch words[0] {
        case "RPUSH":
            self[key] += words[2...].map { Element(name: $0) }
            return Self.count(self[key].count)
        case "LPUSH":
            self[key].insert(Element(name: words[2]), at: 0)
            return Self.count(self[key].count)
        case "LPOP", "BLPOP", "SPOP", "LMOVE", "BLMOVE":
            guard old != .null else { return .null }
            let element = self[key].removeFirst()
            if words[0].hasSuffix("MOVE") { self[words[2]].append(element) }
            return words[0] == "BLPOP" ? .array([.bulk(key), old]) : old
        case "XADD":
            self[key].append(Element(name: ""))
            return .ok
        case "XTRIM":
            let excess = max(0, self[key].count - (Int(words[3]) ?? 0))
            self[key].removeFirst(excess)
            return Self.count(excess)
        case "ZADD", "ZINCRBY":
            let score = words[0] == "ZADD" ? words[2] : "\(sum(words[2], and: words[3], in: key))"
            let added = insert(Element(name: words[3], value: score), into: key)
            self[key].sort { (Int($0.value) ?? 0, $0.name) < (Int($1.value) ?? 0, $1.name) }
            return words[0] == "ZADD" ? added : .bulk(score)
        case "ZPOPMIN":
            guard old != .null else { return .array([]) }
            return .array([old, .bulk(self[key].removeFirst().value)])
        case "ZRANGESTORE":
            self[key] = self[words[2]]
            return Self.count(self[key].count)
        default: return nil
        }
    }

    /// Sets and hashes.
    private mutating func runOnMembers(_ words: [String]) -> Reply {
        let key = words[1]
        let place = self[key].firstIndex { $0.name == words.last }
        switch words[0] {
        case "SADD":
            return Self.count(
                words[2...].count { insert(Element(name: $0), into: key) != .integer(0) })
        case "JSON.MERGE":
            self[key] = [Element(name: "")]
            return .ok
        case "HSET": return insert(Element(name: words[2], value: words[3]), into: key)
        case "HINCRBY":
            let sum = sum(words[3], and: words[2], in: key)
            _ = insert(Element(name: words[2], value: "\(sum)"), into: key)
            return Self.count(sum)
        case "SREM", "HDEL", "SMOVE", "ZREM", "LREM":
            guard let place else { return .integer(0) }
            let element = self[key].remove(at: place)
            if words[0] == "SMOVE" { _ = insert(element, into: words[2]) }
            return .integer(1)
        case "SUNIONSTORE":
            let members = words[2...].flatMap { self[$0] }
            self[key] = []
            for member in members { _ = insert(member, into: key) }
            return Self.count(self[key].count)
        case "HGET": return place.map { .bulk(self[key][$0].value) } ?? .null
        case "HVALS": return Self.list(self[key].map(\.value).sorted())
        case "HEXPIRE", "HPERSIST":
            guard let place else { return .array([.integer(-2)]) }
            let expired = exchange(&self[key][place].expires, with: words[0] == "HEXPIRE")
            return .array([.integer(expired || words[0] == "HEXPIRE" ? 1 : -1)])
        default: fatalError("the model does not know \(words[0])")
        }
    }

    private func sum(_ amount: String, and member: String, in key: String) -> Int {
        (Int(amount) ?? 0) + (self[key].first { $0.name == member }.flatMap { Int($0.value) } ?? 0)
    }

    private mutating func insert(_ element: Element, into key: String) -> Reply {
        let (count, others) = (self[key].count, self[key].filter { $0.name != element.name })
        self[key] = (others + [element]).sorted { $0.name < $1.name }
        return Self.count(self[key].count - count)
    }
}
