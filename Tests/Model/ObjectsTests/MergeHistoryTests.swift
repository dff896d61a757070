import MartletObjects
import Testing

/// Every short history of three replicas: see `History+Checks.swift` for what must hold.
@Suite struct MergeHistoryTests {
    struct Family: CustomTestStringConvertible {
        let testDescription: String
        /// All replicas have seen these, and they do not count towards the depth.
        var shared: [Command] = []
        let commands: [Command]
        var leadMs: UInt64 = 0

        init(
            _ name: String, after shared: [Command] = [], _ commands: Command..., leadMs: UInt64 = 0
        ) {
            (testDescription, self.shared, self.commands, self.leadMs) = (
                name, shared, commands, leadMs
            )
        }
    }

    private static let (short, long, persist) = (
        Command.expire(1), Command.expire(2), Command.expire(nil)
    )
    private static let (incr, hincr) = (Command.increment(nil), Command.increment(.hash))

    static let families = [
        Family("counter", incr, .delete, short, long, persist),
        Family("timed counter", after: [incr, short], incr, .delete, long, persist),
        Family("string", incr, .set, .setIfAbsent(ttl: nil), .setIfAbsent(ttl: 1), .delete, short),
        Family("string ahead", incr, .setIfAbsent(ttl: 1), .delete, short, persist, leadMs: 5),
        Family("hash", hincr, .add(.hash), .add(.hash, "g"), .remove(.hash), .delete, short),
        Family(
            "timed hash", after: [.add(.hash, "g"), hincr, short], hincr, .delete, short, persist),
        Family("hash ahead", hincr, .remove(.hash), short, .expireField(1), leadMs: 5),
        Family("field", hincr, .add(.hash), .remove(.hash), .expireField(1), .expireField(nil)),
        Family(
            "timed field", after: [.add(.hash, "g"), hincr, .expireField(1)], hincr, .add(.hash),
            .expireField(2), short),
        Family("set", .add(.set), .add(.set, "g"), .remove(.set), .delete, short, persist),
        Family(
            "sorted set", .increment(.sortedSet), .add(.sortedSet), .add(.sortedSet, "g"),
            .remove(.sortedSet), .delete, short),
        Family("list", .add(.list), .remove(.list), .delete, short, persist),
        Family("stream", .add(.stream), .delete, short, persist),
        Family("HyperLogLog", .add(.hyperLogLog), .delete, short),
        Family("paged string", .add(.string), .delete, short, persist),
        Family("replaced pages", after: [.add(.string)], .add(.string), .set, .delete, short),
        Family("types", incr, .set, hincr, .add(.list), .delete, short),
        Family("timed types", after: [hincr, short], incr, hincr, .add(.set), persist),
    ]

    private func check(_ family: Family, depth: Int) throws {
        var (start, count) = (History(), 0)
        start.leadMs = family.leadMs
        for command in family.shared { start.run(command, at: 0) }
        start.synchronize()
        let used = family.shared.isEmpty ? 0 : 1
        try start.forEachContinuation(by: family.commands, depth: depth, used: used) { history in
            count += 1
            if let rule = try history.brokenRule() {
                try #require(Bool(false), "\(rule):\n\(history)")
            }
        }
        #expect(count > 1 << depth)
    }

    @Test func `an ended TTL does not hide an increment when the longer one is deleted`() throws {
        var history = History()
        history.run(.setIfAbsent(ttl: nil), at: 0)
        history.run(.setIfAbsent(ttl: 1), at: 1)
        history.merge(0, into: 2)
        history.run(.delete, at: 2)
        history.merge(1, into: 0)
        history.nowMs += 1
        history.run(Self.incr, at: 0)
        #expect(Shown(history.merged, nowMs: history.nowMs)?.values == ["": 8])
    }

    @Test func `the ended TTL of a removed field does not hide an increment`() throws {
        var history = History()
        history.run(Self.hincr, at: 0)
        history.synchronize()
        history.run(.remove(.hash), at: 1)
        history.run(.expireField(1), at: 0)
        history.synchronize()
        history.nowMs += 1
        history.run(Self.hincr, at: 0)
        #expect(Shown(history.merged, nowMs: history.nowMs)?.values == ["f": 8])
    }

    @Test(arguments: families) func `three commands on three replicas`(family: Family) throws {
        try check(family, depth: 3)
    }

    @Test(arguments: families) func `four commands on three replicas`(family: Family) throws {
        try check(family, depth: 4)
    }
}
