internal import MartletRESP

/// What one command may have written, and what its reply says of its keys before that.
///
/// Every key is a set of named elements. A string is one element with the empty name.
struct CommandMeaning {
    enum Change: Equatable {
        /// A nil name stands for any elements, and a nil value for any value.
        case add(String?, value: String?)
        case increment(String, by: Int)
        /// Nil stands for all elements if the write is certain, and otherwise for any.
        case remove(String?)
    }

    struct Write {
        let key: String
        let change: Change
        /// Whether the reply proves that it was made.
        let isCertain: Bool
        /// Whether it is skipped if the key changes after the command has read it.
        var isConditional = false
    }

    enum Claim {
        /// Nil stands for some element.
        case has(String?, Bool)
        case value(String, String)
        case count(Int)
        case lists([String])
    }

    private(set) var writes: [Write] = []
    private(set) var claims: [(key: String, claim: Claim)] = []

    private let words: [String]
    /// Nil if it is unknown.
    private let reply: Reply?

    private var key: String { words[1] }
    private var last: String { words[words.count - 1] }
    private var number: Int? { if case .integer(let number) = reply { Int(number) } else { nil } }

    init(_ words: [String], reply: Reply?) {
        (self.words, self.reply) = (words, reply)
        switch words[0] {
        case "GET", "MGET":
            let values = if case .array(let values) = reply { values } else { [reply] }
            for (key, value) in zip(words[1...], values) { show(value, of: "", in: key) }
        case "HGET": show(reply, of: last, in: key)
        case "LLEN", "SCARD", "HLEN", "XLEN", "ZCARD": if let number { claim(.count(number)) }
        case "HVALS": if let reply { claim(.count(reply.strings.count)) }
        case "LRANGE", "SMEMBERS", "ZRANGE", "HKEYS": if let reply { claim(.lists(reply.strings)) }
        case "EXISTS", "TOUCH", "STRLEN", "BITCOUNT": if let number { claim(.has(nil, number > 0)) }
        case "FENCE": if let reply { claim(.has(nil, reply != .null)) }
        case "INFO", "DGET", "PERSIST": break
        case "SET", "GETSET", "MSET", "MSETNX": assign()
        case "INCR": increment("", by: 1)
        case "INCRBY": increment("", by: Int(last))
        case "DECRBY": increment("", by: Int(last).map { -$0 })
        case "HINCRBY": increment(words[2], by: Int(last))
        case "ZINCRBY": increment(last, by: Int(words[2]))
        case "LPOP", "BLPOP", "SPOP", "ZPOPMIN", "LMOVE", "BLMOVE": pop()
        case "DEL", "GETDEL", "SREM", "HDEL", "ZREM", "LREM", "SMOVE", "XTRIM", "PEXPIRE": remove()
        case "RENAME", "SUNIONSTORE", "ZRANGESTORE":
            let destination = words[0] == "RENAME" ? last : key
            writes.append(
                Write(key: key, change: .remove(nil), isCertain: reply == .ok, isConditional: true))
            write(.remove(nil), to: destination, isCertain: false)
            write(.add(nil, value: nil), to: destination, isCertain: false)
        default: add()
        }
    }

    private mutating func claim(_ claim: Claim, of key: String? = nil) {
        claims.append((key ?? self.key, claim))
    }

    private mutating func write(_ change: Change, to key: String? = nil, isCertain: Bool = true) {
        let isCertain = isCertain && reply != nil
        writes.append(Write(key: key ?? self.key, change: change, isCertain: isCertain))
    }

    private mutating func show(_ value: Reply?, of name: String, in key: String) {
        guard let value else { return }
        claim(value == .null ? .has(name, false) : .value(name, value.summary), of: key)
    }

    private mutating func assign() {
        guard words[0] != "MSET", words[0] != "MSETNX" else {
            for index in stride(from: 1, to: words.count, by: 2) {
                if number == 1 { claim(.has("", false), of: words[index]) }
                write(.add("", value: words[index + 1]), to: words[index], isCertain: number != 0)
            }
            return
        }
        if words[0] == "GETSET" {
            show(reply, of: "", in: key)
        } else if let reply, last == "NX" || last == "XX" {
            claim(.has("", (reply == .ok) == (last == "XX")))
            guard reply == .ok else { return }
        }
        write(.add("", value: words[2].first == "$" ? nil : words[2]))
    }

    private mutating func increment(_ name: String, by amount: Int?) {
        guard let amount else { fatalError("\(words) has no amount") }
        if let number, number != amount { claim(.value(name, "\(number - amount)")) }
        write(.increment(name, by: amount))
    }

    private mutating func add() {
        switch words[0] {
        case "RPUSH", "LPUSH":
            if let number { claim(.count(number - words[2...].count)) }
            for name in words[2...] { write(.add(name, value: nil)) }
        case "SADD":
            let isNew = number == words[2...].count
            for name in words[2...] {
                if isNew || number == 0 { claim(.has(name, !isNew)) }
                write(.add(name, value: nil), isCertain: isNew)
            }
        case "HSET", "ZADD":
            let (name, value) = words[0] == "HSET" ? (words[2], last) : (last, words[2])
            if let number { claim(.has(name, number == 0)) }
            write(.add(name, value: value))
        // Concurrent entries with the same ID count as one.
        case "XADD": write(.add(reply?.summary ?? last, value: nil))
        case "JSON.MERGE", "SETRANGE": write(.add(last, value: nil))
        case "PFADD": write(.add(last, value: nil), isCertain: number == 1)
        case "HEXPIRE", "HPERSIST":
            if let reply { claim(.has(last, reply != .array([.integer(-2)]))) }
            write(.add(last, value: nil), isCertain: false)
        default: fatalError("the merge model does not know \(words[0])")
        }
    }

    private mutating func remove() {
        switch words[0] {
        case "DEL":
            let isEach = number == words[1...].count
            for key in words[1...] {
                if isEach || number == 0 { claim(.has(nil, isEach), of: key) }
                write(.remove(nil), to: key, isCertain: isEach)
            }
        case "GETDEL":
            show(reply, of: "", in: key)
            write(.remove(nil), isCertain: reply != .null)
        case "XTRIM", "PEXPIRE": write(.remove(nil), isCertain: false)
        default:
            if let number { claim(.has(last, number > 0)) }
            write(.remove(last), isCertain: number != 0)
            if words[0] == "SMOVE" { write(.add(last, value: nil), to: words[2], isCertain: false) }
        }
    }

    private mutating func pop() {
        let isMove = words[0].hasSuffix("MOVE")
        // Of `BLPOP`'s two keys, the first is always empty.
        let source = words[0] == "BLPOP" ? words[words.count - 2] : key
        guard let reply else {
            write(.remove(nil), to: source)
            // Its session may put the element back.
            if isMove || words[0] == "BLPOP" { write(.add(nil, value: nil), to: source) }
            if isMove { write(.add(nil, value: nil), to: words[2]) }
            return
        }
        guard let name = words[0] == "BLPOP" ? reply.strings.last : reply.strings.first else {
            return claim(.count(0), of: source)
        }
        claim(.has(name, true), of: source)
        write(.remove(name), to: source)
        if isMove { write(.add(name, value: nil), to: words[2]) }
    }
}
