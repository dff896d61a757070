internal import MartletCommands
internal import MartletEssentials
public import MartletRDB
internal import MartletRESP

/// Turns the commands that Redis logs and propagates into ones that a cluster takes from a client.
extension AOFCommand {
    /// Above these a command is split, into parts of a sixteenth. Checkpoints count the parts, so a
    /// change would corrupt a migration that is resumed by another release.
    private static let (wholeCountMax, wholeSizeMax) = (100_000, 16 << 20)

    /// Whether it only changes what Martlet does not keep. `BITCONVERT` turns a string into Redis'
    /// bitmap type, and precedes the write that caused that.
    public var changesNoValue: Bool { name == "bitconvert" || onlyDeduplicates }

    /// The database to which a `MOVE` or a `COPY` writes, if it names one.
    public var destinationDatabase: UInt64? {
        guard name == "move" || name == "copy" else { return nil }
        let option = arguments.indices.dropFirst(3).first { keyword(at: $0) == "db" }
        let index = name == "move" ? 2 : option.map { $0 + 1 }
        return index.flatMap(integer(at:)).flatMap { UInt64(exactly: $0) }
    }

    /// Drops the options that only a replica takes, and puts the others in their usual order.
    public mutating func normalizeOptions() {
        arguments = CommandTable.canonical(arguments)
        removeDeduplicationOption()
        removeLimitOfExactTrim()
        removeIdleTime()
    }

    /// The cluster refuses to backdate a key's last use.
    private mutating func removeIdleTime() {
        guard name.hasPrefix("restore"),
            let index = arguments.indices.dropFirst(4).dropLast().first(where: {
                keyword(at: $0) == "idletime"
            })
        else { return }
        arguments.removeSubrange(index...index + 1)
    }

    /// Redis logs an approximate trim as an exact one, but keeps its `LIMIT`. It ignores that
    /// when it loads the log, and rejects it from a client.
    private mutating func removeLimitOfExactTrim() {
        guard name == "xadd" || name == "xtrim" else { return }
        var index = 2
        while let option = keyword(at: index), index + 1 < arguments.count {
            switch option {
            case "nomkstream", "keepref", "delref", "acked": index += 1
            case "maxlen", "minid":
                guard keyword(at: index + 1) != "~" else { return }
                index += keyword(at: index + 1) == "=" ? 3 : 2
            case "limit": arguments.removeSubrange(index...index + 1)
            default: return
            }
        }
    }

    /// Of a command that Martlet lacks. Those of modules nearly always begin with their key.
    var presumedKeys: [[UInt8]] {
        let keyless = ["swapdb", "cluster", "trimslots", "eval", "evalsha", "function"]
        guard !keyless.contains(name) else { return [] }
        return Array(arguments.dropFirst(name == "pfdebug" || name == "bless" ? 2 : 1).prefix(1))
    }

    /// The slots of Redis' `TRIMSLOTS RANGES count first last ...` or Valkey's `CLUSTER FLUSHSLOT`.
    var droppedSlots: KeySelection.Slots? {
        let bounds: [Int64?]
        if name == "cluster", keyword(at: 1) == "flushslot" {
            bounds = [integer(at: 2), integer(at: 2)]
        } else if name == "trimslots", keyword(at: 1) == "ranges" {
            bounds = arguments.indices.dropFirst(3).map(integer(at:))
        } else {
            return nil
        }
        let slots = bounds.compactMap { $0.map(Int.init) }.filter(KeySelection.allSlots[0].contains)
        guard slots.count == bounds.count, slots.count.isMultiple(of: 2) else { return nil }
        let pairs = stride(from: 0, to: slots.count, by: 2).map { (slots[$0], slots[$0 + 1]) }
        return pairs.allSatisfy { $0 <= $1 } ? pairs.map { $0...$1 } : nil
    }

    /// The keys that it reads or writes. Empty if its effect is not confined to the keys that it
    /// names, and nil if Martlet does not know which arguments are keys.
    public var knownKeys: [[UInt8]]? {
        guard !isTooLarge || splitting?.start == 2, !presumedKeys.isEmpty else { return [] }
        let list = ArgumentList(arguments)
        return CommandUse(in: list)?.keys(in: list).map { arguments[$0.index] }
    }

    /// Each of the names in every database that the command uses.
    public func locate(_ names: [[UInt8]]) -> [SourceKey] {
        let databases = [database] + (destinationDatabase.map { [$0] } ?? [])
        return databases.flatMap { database in names.map { SourceKey($0, in: database) } }
    }

    /// Whether it is a `JSON.SET` with an `FPHA` that Martlet refuses.
    var roundsNumbers: Bool {
        name == "json.set"
            && arguments.indices.dropFirst(4).contains {
                ["fp16", "bf16", "fp32"].contains(keyword(at: $0))
            }
    }

    /// How the keys begin that a `SORT` reads through `BY` and `GET`.
    var lookupPrefixes: [ArraySlice<UInt8>] {
        guard name == "sort" else { return [] }
        return arguments.indices.dropFirst(3).compactMap { index in
            guard ["by", "get"].contains(keyword(at: index - 1)) else { return nil }
            return arguments[index].firstIndex(of: UInt8(ascii: "*")).map {
                arguments[index][..<$0]
            }
        }
    }

    /// The arguments after `FUNCTION`. The command has succeeded on the source, so replacing a
    /// library gives the same result, also if it is repeated.
    var idempotentFunction: [[UInt8]] {
        let (rest, replace) = (Array(arguments.dropFirst()), Array("REPLACE".utf8))
        if keyword(at: 1) == "load", rest.count == 2 { return [rest[0], replace, rest[1]] }
        if keyword(at: 1) == "restore", rest.count >= 2, keyword(at: 3) != "flush" {
            return [rest[0], rest[1], replace]
        }
        return rest
    }

    // MARK: Expiry

    /// Otherwise a TTL would begin when the command is applied, which may be hours later.
    mutating func makeExpiryAbsolute(nowMs: Int64) {
        func time(at index: Int, inSeconds: Bool) -> [UInt8]? {
            // A longer TTL is left to the cluster, which checks for an overflow.
            guard let amount = integer(at: index), amount.magnitude < 1 << 50 else { return nil }
            return [UInt8](decimal: min(nowMs, 1 << 50) + amount * (inSeconds ? 1000 : 1))
        }
        let name = name
        switch name {
        case "expire", "pexpire":
            guard let time = time(at: 2, inSeconds: name == "expire") else { return }
            (arguments[0], arguments[2]) = (Array("PEXPIREAT".utf8), time)
        case "setex", "psetex":
            guard arguments.count == 4, let time = time(at: 2, inSeconds: name == "setex") else {
                return
            }
            arguments = [Array("SET".utf8), arguments[1], arguments[3], Array("PXAT".utf8), time]
        case "set":
            let options = arguments.indices.dropFirst(3)
            guard let index = options.first(where: { ["ex", "px"].contains(keyword(at: $0)) }),
                !["ifeq", "ifne"].contains(keyword(at: index - 1)) || index == 3,
                let time = time(at: index + 1, inSeconds: keyword(at: index) == "ex")
            else { return }
            (arguments[index], arguments[index + 1]) = (Array("PXAT".utf8), time)
        case "restore", "restore-asking":
            guard !arguments.indices.dropFirst(4).contains(where: { keyword(at: $0) == "absttl" }),
                integer(at: 2) != 0, let time = time(at: 2, inSeconds: false)
            else { return }
            arguments[2] = time
            arguments.append(Array("ABSTTL".utf8))
        default: break
        }
    }

    // MARK: Splitting

    /// For a command that treats each element by itself: where those begin, and their arguments.
    /// Elements that begin at 1 are keys.
    var splitting: (start: Int, stride: Int)? {
        switch name {
        case "del", "unlink": return (1, 1)
        case "mset", "msetnx": return (1, 2)
        case "sadd", "srem", "lpush", "rpush", "lpushx", "rpushx", "hdel", "zrem", "pfadd", "xdel":
            return (2, 1)
        case "hset", "hmset": return (2, 2)
        case "xack": return (3, 1)
        case "zadd":
            let options: [String?] = ["nx", "xx", "gt", "lt", "ch", "incr"]
            let start = arguments.indices.dropFirst(2).first { !options.contains(keyword(at: $0)) }
            return start.map { ($0, 2) }
        default: return nil
        }
    }

    /// The command, or its parts if it is large. Where they end is independent of `isOmitted`.
    func parts(omitting isOmitted: ([UInt8]) -> Bool) -> [[[UInt8]]] {
        let isLarge =
            arguments.count > Self.wholeCountMax
            || arguments.reduce(0) { $0 + $1.count } > Self.wholeSizeMax
        guard let (start, stride) = splitting, isLarge || start == 1, start < arguments.count else {
            return [arguments]
        }
        // MSETNX is propagated only if it has set all keys, and it may name one twice.
        let head = name == "msetnx" ? [Array("MSET".utf8)] : Array(arguments[..<start])
        var (parts, count, size) = ([head], 0, 0)
        for index in Swift.stride(from: start, to: arguments.count, by: stride) {
            if isLarge, count >= Self.wholeCountMax / 16 || size >= Self.wholeSizeMax / 16 {
                parts.append(head)
                (count, size) = (0, 0)
            }
            let element = arguments[index...].prefix(stride)
            (count, size) = (count + stride, element.reduce(size) { $0 + $1.count })
            if start > 1 || !isOmitted(arguments[index]) { parts[parts.count - 1] += element }
        }
        return parts.map { $0.count > start ? $0 : [] }
    }
}
