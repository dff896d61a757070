import MartletCausality
import MartletEssentials
import MartletObjects
import Testing

/// The conflict rules of each type. `b`'s clock is ahead of `a`'s.
struct CollectionRuleTests {
    var a = Site(1)
    var b = Site(2, nowMs: 1_010)
    let f = Site.bytes("f")

    /// What both show once they have merged.
    mutating func merged() throws -> String? {
        try a.sync(&b)
        #expect(a.object == b.object)
        return a.text
    }

    @Test mutating func `concurrent creators both keep their elements`() throws {
        a.add("a", "b")
        b.add("a", "c")
        #expect(try merged() == "a b c")
    }

    @Test mutating func `a later record does not bring back what was dropped without an event`()
        throws
    {
        a.add("flushed")
        a.nowMs += 5
        a.add("kept")
        try b.take(a)
        b.object.dropEntries(upTo: Timestamp(wallMs: 1_002))
        a.add("new")
        try b.take(a)
        #expect(b.text == "kept new")
    }

    @Test mutating func `an add beats a concurrent remove and a concurrent DEL`() throws {
        a.add("x", "y")
        try b.take(a)
        a.add("x")
        b.remove("x")
        #expect(try merged() == "x y")
        a.add("z")
        b.write(.delete)
        #expect(try merged() == "z")
    }

    @Test mutating func `the value's fingerprint follows expiry, and not the sweep after it`() {
        a.set("kept", "1")
        a.set("f", "1", .set(2_000))
        let (before, after) = (
            a.object.valueFingerprint(nowMs: 1_999), a.object.valueFingerprint(nowMs: 2_000)
        )
        #expect(before != after)
        (a.nowMs, a.actor) = (2_000, Actor(node: a.actor.node, epochMs: 8))
        a.object.retireActors(of: a.actor.node, beforeEpochMs: 8)
        a.write(.edit(.hash([])))
        #expect(a.object.cellCount == 1 && a.object.context.hasRetiredActors)
        #expect(a.object.valueFingerprint(nowMs: 2_000) == after)
        a.set("g", "1")
        a.edit(.remove(Site.bytes("g")))
        #expect(a.object.valueFingerprint(nowMs: 2_000) != after)
    }

    @Test mutating func `retiring a former member keeps a string's value fingerprint`() throws {
        b.write(.increment(1))
        try a.take(b)
        a.write(.assign(f, deadline: .remove))
        let before = a.object.valueFingerprint(nowMs: a.nowMs)
        try #require(a.object.covered.count == 1)
        a.object.retire(a.object.idleActors(of: [b.actor.node]))
        #expect(a.object.covered.isEmpty && a.object.valueFingerprint(nowMs: a.nowMs) == before)
    }

    @Test mutating func `concurrent assignments resolve by timestamp`() throws {
        b.set("f", "late")
        a.set("f", "early")
        #expect(try merged() == "f=late")
        (a, b) = (Site(1, nowMs: 2_000), Site(2))
        a.score(.set(f, score: 1))
        b.score(.set(f, score: 100))
        #expect(try merged() == "f=1.0")
    }

    @Test mutating func `increments add up, and an assignment supersedes those it saw`() throws {
        a.increment("f", by: 5, to: "5")
        b.increment("f", by: 2, to: "2")
        #expect(try merged() == "f=7")
        b.set("f", "50")
        b.set("f", "100")
        a.increment("f", by: 3, to: "10")
        #expect(try merged() == "f=103")
        b.set("f", "text")
        a.increment("f", by: 1, to: "104")
        #expect(try merged() == "f=text")
    }

    @Test mutating func `an increment concurrent with a removal keeps its actor's run`() throws {
        b.set("f", "100")
        try a.take(b)
        a.increment("f", by: 5, to: "105")
        try b.take(a)
        b.edit(.remove(f))
        a.increment("f", by: 3, to: "108")
        #expect(try merged() == "f=8")
    }

    @Test mutating func `scores add up and never become NaN`() throws {
        a.score(.set(f, score: 1))
        try b.take(a)
        a.score(.increment(f, by: 2))
        b.score(.increment(f, by: 4))
        #expect(try merged() == "f=7.0")
        a.score(.increment(f, by: .infinity))
        b.score(.increment(f, by: -.infinity))
        #expect(try merged() == "f=-inf")
    }

    @Test mutating func `the longest field TTL wins and spares a concurrent value`() throws {
        a.set("f", "1")
        try b.take(a)
        a.edit(.setDeadline(f, 3_000))
        b.edit(.setDeadline(f, 2_000))
        #expect(try merged() == "f=1")
        #expect(a.object.lifetime == .until(3_000) && a.object.deadlineMs == nil)
        #expect(a.object.view(nowMs: 3_000) == nil && a.object.wantsExpiry(nowMs: 3_000))
        a.set("f", "2")
        b.edit(.setDeadline(f, 2_000))
        #expect(try merged() == "f=2" && a.object.lifetime == .unlimited)
        a.edit(.remove(f))
        b.edit(.setDeadline(f, 2_000))
        #expect(try merged() == nil && !a.object.hasValue)
    }

    @Test mutating func `concurrent list writes commute`() throws {
        a.push("1", "2")
        try b.take(a)
        a.push("a", "a2")
        b.push("b")
        #expect(try merged() == "1 2 a a2 b")
        a.list(.insert([120], at: 1))
        b.list(.insert([121], at: 1))
        #expect(try merged() == "1 x y 2 a a2 b")
        a.list(.insert([45], at: 2))
        a.list(.remove(0..<1))
        b.list(.remove(0..<1))
        #expect(try merged() == "x - y 2 a a2 b")
        a.list(.set([122], at: 0))
        b.list(.remove(0..<4))
        #expect(try merged() == "z a a2 b")
    }

    @Test(arguments: 0..<3)
    func `repeated insertions keep positions short`(pattern: Int) throws {
        var site = Site(1)
        var expected: [[UInt8]] = [[0], [1]]
        site.list(.pushLast(expected))
        var sizes: [Int] = []
        for step in 0..<200 {
            if step % 50 == 0 { sizes.append(site.object.payloadSize) }
            let index = [1, expected.count - 1, expected.count / 2][pattern]
            expected.insert([UInt8(step)], at: index)
            site.list(.insert([UInt8(step)], at: index))
        }
        let record = site.object.encoded()
        #expect(try Object(decoding: record).view(nowMs: 0)?.value == .list(expected))
        // Bytes per position, from the second fifty insertions to the last. Only bisection grows.
        let growth = (site.object.payloadSize - sizes[3] - (sizes[2] - sizes[1])) / 50
        #expect(growth <= (pattern < 2 ? 0 : 32))
    }

    @Test mutating func `a queue and a set with churn stay flat`() throws {
        var set = Site(3)
        set.add("kept")
        a.push("job")
        for step in 0..<200 {
            a.push("job")
            try b.take(a)
            b.list(.remove(0..<1))
            try a.take(b)
            set.add("\(step)")
            set.remove("\(step)")
        }
        #expect(a.text == "job" && a.object.encoded().count < 130)
        #expect(set.text == "kept" && set.object.encoded().count < 100)
    }

    @Test mutating func `a HyperLogLog is a string that merges by register`() throws {
        var (left, right) = (HyperLogLog(), HyperLogLog())
        _ = left.raise(register: 1_000, to: 2)
        a.write(.assign(left.encoded(), deadline: .set(5_000)))
        #expect(left.encoded().dropFirst(16) == [0x43, 0xE7, 0x84, 0x7C, 0x16])
        try b.take(a)
        _ = left.raise(register: 1, to: 3)
        _ = right.raise(register: 16_383, to: 50)
        a.write(.edit(.hyperLogLog(left.encoded())))
        #expect(a.object.visible(nowMs: 0) == StringView(bytes: left.encoded(), deadlineMs: 5_000))
        b.write(.edit(.hyperLogLog(right.encoded())))
        try a.take(b)
        let bytes = try #require(a.object.visible(nowMs: 0)?.bytes)
        let union = try #require(HyperLogLog(bytes: bytes)).registers
        #expect(bytes.count == HyperLogLog.denseSize)
        #expect([union[0], union[1], union[1_000], union[16_383]] == [0, 3, 2, 50])
        #expect(HyperLogLog(bytes: left.encoded().dropLast()) == nil)
        #expect(HyperLogLog(bytes: left.encoded() + [0]) == nil)
    }

    @Test mutating func `the later type is shown, and a write supersedes the loser`() throws {
        a.write(.assign(f, deadline: .set(1_500)))
        b.add("x")
        #expect(try merged() == "x" && a.object.deadlineMs == nil)
        #expect(a.object.visible(nowMs: 0) == nil && a.object.siblings(nowMs: 0).isEmpty)
        a.remove("x")
        #expect(try merged() == nil && a.object.eventCount == 0)
        a.push("x")
        b.write(.increment(4))
        #expect(try merged() == "4")
        a.write(.increment(1))
        #expect(try merged() == "5" && a.object.eventCount == a.object.entries.count)
    }

    @Test mutating func `concurrent removals can empty a collection`() throws {
        a.add("x", "y")
        a.write(.setDeadline(.set(5_000)))
        try b.take(a)
        a.remove("x")
        b.remove("y")
        #expect(try merged() == nil && a.object.lifetime == .over)
        a.add("z")
        #expect(try merged() == "z" && a.object.deadlineMs == nil)
    }

    @Test mutating func `an expired collection is hidden until a longer TTL arrives`() throws {
        a.add("x")
        a.write(.setDeadline(.set(2_000)))
        a.add("y")
        try b.take(a)
        a.nowMs = 2_000
        a.object.expire(nowMs: 2_000)
        #expect(!a.object.hasValue && a.text == nil)
        #expect(a.object.lastingFingerprint == b.object.lastingFingerprint)
        #expect(a.object.fingerprint != b.object.fingerprint)
        var rewritten = a
        rewritten.add("z")
        #expect(rewritten.text == "z" && rewritten.object.lifetime == .unlimited)
        b.write(.setDeadline(.set(3_000)))
        #expect(try merged() == "x y" && a.object.lifetime == .until(3_000))
    }

    @Test(arguments: [false, true])
    func `an unseen expiry neither takes later elements nor is undone`(isShared: Bool) throws {
        var (a, b) = (a, b)
        a.add("old")
        if isShared { try b.take(a) }
        a.write(.setDeadline(.set(2_000)))
        (a.nowMs, b.nowMs) = (2_500, 2_500)
        b.add("new")
        var other = b
        try other.take(a)
        try a.sync(&b)
        #expect(a.text == "new" && b.text == "new" && other.text == "new")
    }

    @Test(arguments: [Mutation.delete, .assign([118], deadline: .remove)])
    func `an overwrite supersedes elements its coordinator missed`(mutation: Mutation) throws {
        var (a, b) = (a, b)
        for member in ["x", "y", "z"] { b.add(member) }
        a.write(mutation)
        let overwrite = try #require(Overwrite(leaving: a.object, by: a.actor.node))
        #expect(b.object.holdsMore(than: a.object.context))
        try b.take(a)
        let rest = overwrite.rest(in: b.object, wasKnown: false)
        var later = b
        try a.take(b)
        a.object.write(nil, seen: rest.sighting, dot: a.nextDot, stamp: .zero)
        try b.take(a)
        #expect(b.text == (mutation == .delete ? nil : "v") && b.object.eventCount <= 1)
        later.add("w")
        #expect(overwrite.rest(in: later.object, wasKnown: true).isEmpty)
        try later.take(a)
        #expect(later.text == "w")
    }

    @Test mutating func `actors are never pruned or retired, also after DEL`() throws {
        b.add("x")
        try a.take(b)
        a.write(.delete)
        let pruned = a.object.pruneContext(to: 1)
        #expect(pruned == 0 && a.object.idleActors(of: [b.actor.node]).isEmpty)
        a.object.retire([b.actor])
        #expect(try merged() == nil)
    }

    @Test mutating func `a flush and a purge watermark apply to elements`() throws {
        a.add("old")
        try b.take(a)
        b.add("new")
        try a.take(b)
        var flushed = a
        flushed.object.dropEntries(upTo: Timestamp(wallMs: 1_005))
        #expect(flushed.text == "new")
        let isKnownForgotten = a.object.forgetEntries(untilMs: 1_005, notIn: b.object.context)
        let isForgotten = a.object.forgetEntries(untilMs: 1_005)
        #expect(!isKnownForgotten && isForgotten && a.text == "new")
        // What was forgotten does not count as removed.
        #expect(try merged() == "new old")
    }

    @Test mutating func `increments with a settled timestamp still count`() throws {
        a.write(.assign(Site.bytes("10"), deadline: .remove))
        try b.take(a)
        b.nowMs = 9_000_000
        b.write(.increment(5))
        try a.take(b)
        let least = Timestamp(rawValue: 1)
        let isSettled = a.object.settleStamps(past: Timestamp(wallMs: 2_000), to: least)
        #expect(isSettled && a.text == "15")
        #expect(try merged() == "15" && b.object.latestStamp.wallMs == 1_000)
    }

    @Test mutating func `timestamps can be settled and renewed without moving elements`() throws {
        b.nowMs = 9_000_000
        b.push("1", "2")
        try a.take(b)
        let least = Timestamp(rawValue: 1)
        let isSettled = a.object.settleStamps(past: Timestamp(wallMs: 2_000), to: least)
        a.push("3")
        #expect(try merged() == "1 2 3" && isSettled && b.object.latestStamp.wallMs == 1_000)
        var imported = try #require(
            try Object(importing: a.object.encoded(), actorsMax: 9, entriesMax: 9))
        var clock = HybridClock(driftMsMax: 10)
        imported.restamp { clock.tick(wallMs: 5_000) }
        #expect(imported.events.allSatisfy { $0.stamp.wallMs == 5_000 })
        var present = Site(3)
        present.push("other")
        present.object = try #require(present.object.replaced(by: imported, nowMs: 0))
        #expect(present.text == "1 2 3")
        present.list(.remove(0..<1))
        #expect(present.object.replaced(by: imported, nowMs: 0) == nil)
    }

    @Test mutating func `views serve ranks, windows and scans`() throws {
        let members = (0..<50).map { ScoredMember(member: [UInt8($0)], score: Double($0 / 2)) }
        a.write(.replace(.sortedSet(members.reversed()), deadline: .set(9_000)))
        #expect(a.value == .sortedSet(members) && a.object.deadlineMs == 9_000)
        guard case .sortedSet(let view) = a.object.view(nowMs: 0)?.contents else {
            Issue.record("not a sorted set")
            return
        }
        #expect(view.rank(of: [7]) == 7 && view.rank(of: [99]) == nil)
        #expect([false, true].map { view.count(belowScore: 3, orEqual: $0) } == [6, 8])
        #expect([false, true].map { view.count(belowMember: [9], orEqual: $0) } == [9, 10])
        #expect(view.members(in: 48..<60) == Array(members[48...]))
        var page = view.scan(from: 0, count: 7)
        var scanned = page.elements
        while page.cursor != 0 {
            page = view.scan(from: page.cursor, count: 7)
            scanned += page.elements
        }
        #expect(scanned.sorted() == members)
        b.add("10", "-3", "9")
        #expect(b.value == .set(["-3", "9", "10"].map(Site.bytes)))
        b.add("+1")
        #expect(b.value == .set(["10", "-3", "9", "+1"].map(Site.bytes)))
    }
}
