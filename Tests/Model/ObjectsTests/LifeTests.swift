import MartletCausality
import MartletEssentials
import Testing

@testable import MartletObjects

/// Removals, TTLs and `SET NX` beside concurrent writes, at feature level 5.
@Suite struct LifeTests {
    private static let rules = WriteRules.level5(mayRace: true)
    private var (a, b, c) = (Site(1, rules: rules), Site(2, rules: rules), Site(3, rules: rules))

    private static func name(_ number: Int) -> [UInt8] { Site.bytes("m\(number)") }

    @Test(arguments: [Mutation.delete, .vacate, .edit(.sortedSet([.remove(Site.bytes("f"))]))])
    mutating func `a collector gets each increment once`(removal: Mutation) throws {
        var collected = 0.0
        for _ in 0..<50 {
            b.score(.increment(Site.bytes("f"), by: 1))
            try a.take(b)
            b.score(.increment(Site.bytes("f"), by: 1))
            if case .sortedSet(let members) = a.value { collected += members[0].score }
            a.write(removal)
            try b.take(a)
        }
        #expect(collected == 99 && b.text == "f=1.0")
        #expect(b.object.eventCount <= 4)
    }

    @Test mutating func `a counter keeps its TTL beside a DEL, and a new one does not`() throws {
        b.write(.increment(5))
        b.write(.setDeadline(.set(60_000)))
        try a.take(b)
        a.write(.delete)
        #expect(a.object.hasLeftoverTTL(nowMs: a.nowMs) && a.object.lifetime == .over)
        b.write(.increment(1))
        try b.take(a)
        #expect(b.text == "1" && b.object.deadlineMs == 60_000)
        a.write(.increment(2))
        #expect(a.text == "2" && a.object.deadlineMs == nil)
    }

    @Test mutating func `a dropped leftover TTL does not reach a key that is made after the purge`()
        throws
    {
        a.write(.assign(Site.bytes("5"), deadline: .set(60_000)))
        a.write(.delete)
        try b.take(a)
        a.object.dropLeftovers()
        try b.take(a)
        c.write(.increment(1))
        try c.take(b)
        #expect(c.text == "1" && c.object.deadlineMs == nil)
    }

    @Test mutating func `increments count into a SET NX, and two of those do not add up`() throws {
        a.write(.increment(5))
        (b.nowMs, c.nowMs) = (2_000, 3_000)
        b.write(.assign(Site.bytes("100"), deadline: .remove, ifAbsent: true))
        c.write(.assign(Site.bytes("100"), deadline: .remove, ifAbsent: true))
        try a.take(b)
        #expect(a.text == "105")
        try a.take(c)
        #expect(a.text == "105")
    }

    @Test mutating func `an expired counter, a PERSIST and a late INCR have one result`() throws {
        a.write(.increment(7))
        a.write(.setDeadline(.set(8_000)))
        try b.take(a)
        b.write(.setDeadline(.remove))
        (a.nowMs, b.nowMs, c.nowMs) = (12_000, 12_000, 12_000)
        a.object.expire(nowMs: a.nowMs)
        c.write(.increment(1))
        #expect(a.object.merging(c.object).visible(nowMs: 12_000)?.bytes == Site.bytes("1"))
        #expect(!a.object.merging(c.object).hasDroppedValue)
        for order in [[a, b, c], [a, c, b], [b, c, a], [c, a, b]] {
            var site = order[0]
            for other in order.dropFirst() { try site.take(other) }
            #expect(site.text == "8")
        }
    }

    @Test mutating func `a large collection hides an earlier life until the next write removes it`()
        throws
    {
        a.write(.edit(.set((0..<5_000).map { .add(Self.name($0)) })))
        a.write(.setDeadline(.set(8_000)))
        (a.nowMs, b.nowMs) = (12_000, 12_000)
        b.add("late")
        try a.take(b)
        #expect(a.text == "late" && a.object.cellCount == 5_001)
        #expect(a.object.collections?.lastLife?.table.count == 1)
        a.add("next")
        #expect(a.text == "late next" && a.object.cellCount == 2 && !a.object.mayHideCells)
    }

    @Test mutating func `writes reclaim marks once they are stable`() throws {
        a.score(.set(Site.bytes("kept"), score: 1))
        for round in 0..<200 {
            (a.nowMs, b.nowMs) = (a.nowMs + 10, a.nowMs + 10)
            a.rules = .level5(mayRace: true, stableMs: a.nowMs - 50)
            try b.take(a)
            b.score(.increment(Self.name(round), by: 1))
            try a.take(b)
            a.score(.remove(Self.name(round)))
        }
        #expect(a.text == "kept=1.0" && a.object.hasMarks && a.object.cellCount <= 7)
    }

    @Test(arguments: [50, 100_000] as [UInt64])
    mutating func `a DEL changes what the key holds, and earlier marks age`(stableAfterMs: UInt64)
        throws
    {
        for round in 0..<100 {
            (a.nowMs, b.nowMs) = (a.nowMs + 10, a.nowMs + 10)
            a.rules = .level5(mayRace: true, stableMs: a.nowMs - min(a.nowMs, stableAfterMs))
            try b.take(a)
            for id in 0..<10 { b.increment("\(round):\(id)", by: 1, to: "1") }
            try a.take(b)
            let before = a.object
            a.write(.delete)
            #expect(try #require(CellChanges(from: before, to: a.object)).count <= 20)
        }
        #expect(a.value == nil && a.object.cellCount == (stableAfterMs == 50 ? 50 : 1000))
        // The last round's marks still apply.
        b.increment("99:0", by: 1, to: "2")
        try a.take(b)
        #expect(a.text == "99:0=1")
    }

    @Test mutating func `queues and rate limiters stay flat`() throws {
        for round in 0..<200 {
            a.push("job")
            try b.take(a)
            b.list(.remove(0..<1))
            try a.take(b)
            c.nowMs += 1_000
            c.write(.increment(1))
            c.write(.setDeadline(.set(c.nowMs + 1_000)))
            #expect(a.object.eventCount == 0 && c.object.eventCount <= 3, "round \(round)")
        }
    }

    @Test mutating func `a write without a race leaves nothing`() throws {
        b.increment("f", by: 5, to: "5")
        b.write(.setDeadline(.set(60_000)))
        try a.take(b)
        a.rules = .level5(mayRace: false)
        a.write(.delete)
        #expect(a.object.eventCount == 0)
    }

    /// Its own increment has a timestamp after the deadline, like a late one.
    @Test mutating func `a record of level 4 keeps its meaning, and a late increment survives it`()
        throws
    {
        a.rules = nil
        a.write(.assign(Site.bytes("7"), deadline: .set(2_000)))
        a.object.write(.increment(1), dot: a.nextDot, stamp: Timestamp(wallMs: 3_000), nowMs: 1_500)
        try b.take(a)
        #expect(b.object.encoded() == a.object.encoded() && b.text == "8")
        b.nowMs = 5_000
        #expect(b.text == nil)
        c.nowMs = 5_000
        c.write(.increment(1))
        try b.take(c)
        #expect(b.text == "1" && b.object.deadlineMs == nil)
        // A node that has not heard of level 5 yet must not put the counter under the old TTL.
        a.nowMs = 5_000
        try a.take(b)
        a.write(.increment(1))
        #expect(a.text == "2")
    }
}
