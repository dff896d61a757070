import MartletCausality
import MartletEssentials
import MartletObjects
import Testing

/// A deadline that has passed, and increments that had not seen it, below feature level 5.
@Suite struct ObjectExpiryTests {
    private static let nowMs: UInt64 = 1000

    /// `object` after node `node` has written to it at `ms`, with a timestamp `aheadMs` later.
    private func write(
        _ mutation: Mutation, _ object: Object = Object(), by node: UInt16, at ms: UInt64,
        aheadMs: UInt64 = 0
    ) -> Object {
        var object = object
        let actor = Actor(node: NodeNumber(rawValue: node), epochMs: 1)
        let dot = Dot(actor: actor, counter: object.context.highestCounter(of: actor) + 1)
        object.write(mutation, dot: dot, stamp: Timestamp(wallMs: ms + aheadMs), nowMs: ms)
        return object
    }

    private func merged(_ left: Object, _ right: Object, at ms: UInt64 = nowMs) -> Object {
        var (one, other) = (left, right)
        _ = one.mergeAtLevel4(right, nowMs: ms)
        _ = other.mergeAtLevel4(left, nowMs: ms)
        #expect(one == other)
        return one
    }

    private func plainlyMerged(_ left: Object, _ right: Object) -> Object {
        var result = left
        _ = result.mergeAtLevel4(right, nowMs: nil)
        result.expire(nowMs: Self.nowMs)
        return result
    }

    private func text(_ object: Object) -> String? {
        object.visible(nowMs: Self.nowMs).map { String(decoding: $0.bytes, as: UTF8.self) }
    }

    /// Keys whose deadline was at 200 ms, before and after they dropped their payloads.
    private func expired(aheadMs: UInt64 = 0) -> [Object] {
        let register = write(.assign([0x37], deadline: .set(200)), by: 1, at: 100, aheadMs: aheadMs)
        let counter = write(.increment(7), by: 1, at: 100, aheadMs: aheadMs)
        let all = [
            register, write(.increment(7), register, by: 1, at: 110, aheadMs: aheadMs),
            write(.setDeadline(.set(200)), counter, by: 1, at: 110, aheadMs: aheadMs),
        ]
        return all + all.map { plainlyMerged($0, Object()) }
    }

    @Test(arguments: [0, 500] as [UInt64])
    func `a counter that was created after the deadline survives it`(aheadMs: UInt64) {
        let counter = write(.increment(1), by: 2, at: 900)
        for old in expired(aheadMs: aheadMs) {
            let result = merged(old, counter)
            #expect(result.visible(nowMs: Self.nowMs) == StringView(bytes: [0x31]))
            // A replica of an earlier release comes to the same.
            #expect(plainlyMerged(old, result) == result)
            #expect(plainlyMerged(plainlyMerged(old, counter), result) == result)
        }
    }

    @Test func `it keeps its own deadline and no old increments`() {
        let counter = write(.increment(1), by: 2, at: 900)
        let limited = write(.setDeadline(.set(5000)), counter, by: 2, at: 910)
        for old in expired() {
            let shown = merged(old, limited).visible(nowMs: Self.nowMs)
            #expect(shown == StringView(bytes: [0x31], deadlineMs: 5000))
        }
    }

    @Test func `it survives a plain merge at another replica`() {
        let counter = write(.increment(1), by: 2, at: 900)
        for old in expired() { #expect(text(merged(plainlyMerged(old, counter), counter)) == "1") }
    }

    @Test(arguments: [DeadlineChange.keep, .remove])
    func `so does a register`(change: DeadlineChange) {
        let register = write(.assign([0x31], deadline: change), by: 2, at: 900)
        for old in expired() {
            #expect(merged(old, register).visible(nowMs: Self.nowMs) == StringView(bytes: [0x31]))
        }
    }

    @Test(arguments: [DeadlineChange.set(2000), .remove])
    func `a deadline that a deletion has left does not apply`(change: DeadlineChange) {
        let value = write(.assign([0x37], deadline: .remove), by: 1, at: 100)
        let left = merged(
            write(.delete, value, by: 1, at: 110),
            write(.setDeadline(change), value, by: 3, at: 110))
        let counter = write(.increment(1), by: 2, at: 900)
        let limited = write(.setDeadline(.set(1500)), counter, by: 2, at: 910)
        #expect(merged(left, counter).deadlineMs == nil)
        #expect(merged(left, limited).deadlineMs == 1500)
    }

    @Test func `a replica that missed the deadline keeps only what it added unseen`() {
        let counter = write(.increment(7), by: 2, at: 100)
        let limited = write(.setDeadline(.set(200)), counter, by: 1, at: 110)
        #expect(text(merged(limited, write(.increment(1), counter, by: 2, at: 900))) == "1")
        #expect(text(merged(limited, write(.increment(1), counter, by: 2, at: 150))) == nil)
    }

    /// After a flush every timestamp is later than a near deadline.
    @Test func `an increment that has seen the deadline expires, whatever its timestamp`() {
        let register = write(.assign([0x37], deadline: .set(200)), by: 1, at: 100)
        let added = write(.increment(1), register, by: 2, at: 150, aheadMs: 60_000)
        #expect(text(merged(register, added)) == nil)
    }

    @Test func `so does one that met the deadline in time`() {
        let counter = write(.increment(7), by: 2, at: 100, aheadMs: 60_000)
        let limited = write(.setDeadline(.set(200)), counter, by: 1, at: 110, aheadMs: 60_000)
        let added = write(.increment(1), counter, by: 2, at: 120, aheadMs: 60_000)
        #expect(text(merged(merged(limited, added, at: 130), added)) == nil)
    }

    @Test func `a value whose deadline was extended elsewhere stays`() {
        let value = write(.assign([0x37], deadline: .remove), by: 1, at: 100)
        let extended = write(.setDeadline(.set(5000)), value, by: 2, at: 110)
        let result = merged(
            write(.setDeadline(.set(200)), value, by: 1, at: 110),
            write(.increment(1), extended, by: 2, at: 900))
        #expect(text(result) == "8")
    }
}
