public import MartletObjects
internal import MartletRESP

/// A keyspace notification, under the name and class that Redis gives it.
public struct KeyEvent: Sendable, Equatable {
    public let name: String
    public let eventClass: KeyEventClasses

    public static let expired = KeyEvent("expired", .expired)
    public static let evicted = KeyEvent("evicted", .evicted)
    public static let fieldsExpired = KeyEvent("hexpired", .hash)
    private static let new = KeyEvent("new", .new)
    public static let deleted = KeyEvent("del", .generic)
    private static let expire = KeyEvent("expire", .generic)

    private init(_ name: String, _ eventClass: KeyEventClasses) {
        self.name = name
        self.eventClass = eventClass
    }

    /// The events of one write, in order.
    ///
    /// - Parameters:
    ///   - command: the client's command, if the operation is known to be a part of one.
    ///   - mutation: nil for a write with a causal context.
    ///   - existed: whether the key had a value before the write; `exists` is the same after it.
    public static func all(
        of operation: Operation, partOf command: String?, _ mutation: Mutation?, existed: Bool,
        exists: Bool
    ) -> [KeyEvent] {
        let isDeletion = mutation == .delete
        var events =
            command.flatMap { ofPart(of: $0, isDeletion: isDeletion) }.map { [$0] }
            ?? ofCollection(operation, mutation)
            ?? ofValue(operation.name, mutation, exists: exists)
        let collections: KeyEventClasses = [.list, .set, .hash, .sortedSet, .module]
        if existed, !exists, let last = events.last, collections.contains(last.eventClass) {
            events.append(deleted)
        }
        if !existed, exists { events.insert(new, at: 0) }
        return existed || exists ? events : []
    }

    // MARK: Multi-key commands

    /// Nil if the part has the event of its own operation, as those of `MSET` and `SMOVE` do.
    private static func ofPart(of command: String, isDeletion: Bool) -> KeyEvent? {
        switch command {
        case "rename", "renamenx": KeyEvent(isDeletion ? "rename_from" : "rename_to", .generic)
        case "move": KeyEvent(isDeletion ? "move_from" : "move_to", .generic)
        case _ where isDeletion: nil
        case "copy": KeyEvent("copy_to", .generic)
        case "bitop": KeyEvent("set", .string)
        case "sort": KeyEvent("sortstore", .list)
        case "sinterstore", "sunionstore", "sdiffstore": KeyEvent(command, .set)
        case "zinterstore", "zunionstore", "zdiffstore", "zrangestore", "geosearchstore":
            KeyEvent(command, .sortedSet)
        case "georadius", "georadiusbymember": KeyEvent("georadiusstore", .sortedSet)
        default: nil
        }
    }

    // MARK: Collections

    /// Nil for an operation that is not about elements.
    private static func ofCollection(_ operation: Operation, _ mutation: Mutation?) -> [KeyEvent]? {
        let name = operation.name
        return switch name {
        case "lpush", "rpush", "lpop", "rpop", "linsert", "lset", "lrem", "ltrim":
            [KeyEvent(name, .list)]
        case "lpushx", "rpushx": [KeyEvent(String(name.dropLast()), .list)]
        case "rpoplpush": [KeyEvent("lpush", .list), KeyEvent("rpop", .list)]
        case "lmove", "martlet.rotate":
            [atEnd("push", operation, argument: 4), atEnd("pop", operation, argument: 3)]
        case "martlet.borrow" where keywords(of: operation, 2..<3) == ["min"]:
            [KeyEvent("zpopmin", .sortedSet)]
        case "martlet.borrow" where keywords(of: operation, 2..<3) == ["max"]:
            [KeyEvent("zpopmax", .sortedSet)]
        case "martlet.reinsert"
        where keywords(of: operation, 2..<3).contains { $0 == "min" || $0 == "max" }:
            [KeyEvent("zadd", .sortedSet)]
        case "martlet.take", "martlet.borrow": [atEnd("pop", operation, argument: 2)]
        case "martlet.return", "martlet.reinsert": [atEnd("push", operation, argument: 2)]
        case "sadd", "srem", "spop": [KeyEvent(name, .set)]
        case "martlet.srem": [KeyEvent("srem", .set)]
        case "hset", "hmset", "hsetnx": [KeyEvent("hset", .hash)]
        case "hincrby", "hincrbyfloat": [KeyEvent(name, .hash)]
        case "hdel", "hgetdel": [KeyEvent("hdel", .hash)]
        case "hexpire", "hpexpire", "hexpireat", "hpexpireat", "hpersist", "hsetex", "hgetex":
            ofFieldExpiry(mutation).map { KeyEvent($0, .hash) }
        case "zadd": [KeyEvent(hasIncrementOption(operation) ? "zincr" : name, .sortedSet)]
        case "zincrby": [KeyEvent("zincr", .sortedSet)]
        case "geoadd": [KeyEvent("zadd", .sortedSet)]
        case "zrem", "zpopmin", "zpopmax", "zremrangebyrank", "zremrangebyscore", "zremrangebylex":
            [KeyEvent(name, .sortedSet)]
        case "xadd", "xtrim", "xdel", "xsetid": [KeyEvent(name, .stream)]
        case "martlet.deliver", "xack", "xclaim", "xautoclaim", "xdelex", "xackdel":
            ofGroup(mutation)
        case "martlet.json": [KeyEvent("json.mset", .module)]
        case "json.forget": [KeyEvent("json.del", .module)]
        case _ where name.hasPrefix("json."): [KeyEvent(name, .module)]
        case _ where name.hasPrefix("xgroup|"):
            [KeyEvent("xgroup-" + name.dropFirst("xgroup|".count), .stream)]
        default: nil
        }
    }

    private static func ofGroup(_ mutation: Mutation?) -> [KeyEvent] {
        guard case .edit(.stream(let edits)) = mutation else { return [] }
        if edits.createsConsumer { return [KeyEvent("xgroup-createconsumer", .stream)] }
        return edits.removesEntry ? [KeyEvent("xdel", .stream)] : []
    }

    private static func keywords(of operation: Operation, _ range: Range<Int>) -> [Keyword] {
        guard case .command(let command) = operation else { return [] }
        let arguments = command.arguments(key: [])
        return arguments[range.clamped(to: arguments.indices)].map { Keyword($0) }
    }

    private static func atEnd(_ verb: String, _ operation: Operation, argument: Int) -> KeyEvent {
        let isLeft = keywords(of: operation, argument..<argument + 1) == ["left"]
        return KeyEvent((isLeft ? "l" : "r") + verb, .list)
    }

    private static func hasIncrementOption(_ operation: Operation) -> Bool {
        let options: [Keyword] = ["nx", "xx", "gt", "lt", "ch", "incr"]
        return keywords(of: operation, 2..<2 + options.count).prefix(while: options.contains)
            .contains("incr")
    }

    private static func ofFieldExpiry(_ mutation: Mutation?) -> [String] {
        guard case .edit(.hash(let edits)) = mutation, let edit = edits.first else {
            return ["hdel"]
        }
        return switch edit {
        case .set(_, _, deadline: .set): ["hset", "hexpire"]
        case .set, .increment: ["hset"]
        case .setDeadline(_, let deadlineMs): [deadlineMs == nil ? "hpersist" : "hexpire"]
        case .remove: ["hdel"]
        }
    }

    // MARK: Whole values

    private static func ofValue(_ name: String, _ mutation: Mutation?, exists: Bool) -> [KeyEvent] {
        guard exists else { return [name == "martlet.evict" ? evicted : deleted] }
        switch name {
        case "append", "setrange", "setbit", "incrbyfloat", "pfadd":
            return [KeyEvent(name, .string)]
        case "incr", "incrby", "decr", "decrby": return [KeyEvent("incrby", .string)]
        case "bitfield": return [KeyEvent("setbit", .string)]
        case "pfmerge", "martlet.pfmerge": return [KeyEvent("pfadd", .string)]
        case "restore", "restore-asking", "dimport", "martlet.store":
            return [KeyEvent("restore", .generic)]
        case "dput", "ddel": return [KeyEvent("set", .string)]
        default: break
        }
        return switch mutation {
        case .assign(_, .set, _): [KeyEvent("set", .string), expire]
        case .assign: [KeyEvent("set", .string)]
        case .setDeadline(.set): [expire]
        case .setDeadline: [KeyEvent("persist", .generic)]
        case .increment, .incrementDecimal, .delete, .vacate, .edit, .replace, nil: []
        }
    }
}
