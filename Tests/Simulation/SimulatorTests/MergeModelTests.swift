import MartletRESP
import Testing

@testable import MartletSimulator

/// Invented histories on the key `k`. Calls with the same time race.
@Suite struct MergeModelTests {
    private var calls: [Call] = []
    private var usesMajorities = true
    private var evictable: [String] = []

    /// A nil reply is an unknown outcome.
    private static func call(_ command: String, at time: UInt64, _ reply: Reply?) -> Call {
        let call = Call(.plain, [command.split(separator: " ").map(String.init)], startNs: time)
        call.end = reply.map { (time + 1, $0) }
        call.ticks = (time, time + 1)
        return call
    }

    private mutating func run(_ command: String, at time: UInt64, _ reply: Reply?) {
        calls.append(Self.call(command, at: time, reply))
    }

    /// Whether one more command may have this reply.
    private func allows(_ command: String, at time: UInt64 = 100, _ reply: Reply) -> Bool {
        let call = Self.call(command, at: time, reply)
        let model = MergeModel(calls + [call], evictable: evictable) { _ in usesMajorities }
        return model.defect(of: call) == nil
    }

    /// Those of the sets that `SMEMBERS` may return. Each letter is a member.
    private func allowed(_ sets: String..., at time: UInt64 = 100) -> [String] {
        sets.filter { allows("SMEMBERS k", at: time, .array($0.map { .bulk(String($0)) })) }
    }

    private func allowedCounts(_ range: ClosedRange<Int>) -> [Int] {
        range.filter { allows("GET k", .bulk("\($0)")) }
    }

    @Test mutating func `concurrent adds both stay, and nothing is invented`() {
        run("SADD k a", at: 10, .integer(1))
        run("SADD k b", at: 10, .integer(1))
        #expect(allowed("", "a", "b", "ab", "abc") == ["ab"])
        #expect(allowed("", "a", "b", "ab", "abc", at: 10) == ["", "a", "b", "ab"])
        #expect(allowed("", "a", at: 5) == [""])
    }

    @Test mutating func `a removal takes the adds before it, and may take a concurrent one`() {
        run("SADD k a", at: 10, .integer(1))
        run("SADD k b", at: 20, .integer(1))
        run("DEL k", at: 20, .integer(1))
        run("SADD k c", at: 30, .integer(1))
        #expect(allowed("", "b", "c", "bc", "ac", "abc") == ["c", "bc"])
    }

    @Test mutating func `a failed move hides an element only while it runs`() {
        run("RPUSH k a", at: 10, .integer(1))
        run("LMOVE k other LEFT RIGHT", at: 20, .error("DISKFULL full [outcome=not-done]"))
        #expect([15, 20, 25].filter { allows("LLEN k", at: $0, .integer(0)) } == [20])
    }

    @Test mutating func `a rename keeps its source only if another write interrupts it`() {
        run("SADD k a", at: 10, .integer(1))
        run("RENAME k other", at: 20, .ok)
        #expect(allowed("", "a") == [""])
        run("SADD k b", at: 20, .integer(1))
        #expect(allowed("", "ab") == ["", "ab"])
    }

    @Test mutating func `an unknown outcome may show, and a write that was not done may not`() {
        run("SADD k a", at: 10, nil)
        run("SADD k b", at: 20, .nullArray)
        #expect(allowed("", "a", "b", "ab") == ["", "a"])
    }

    @Test mutating func `increments count once`() {
        run("INCRBY k 2", at: 10, .integer(2))
        run("INCRBY k 3", at: 10, .integer(3))
        #expect(allowedCounts(0...10) == [5])
        run("INCR k", at: 20, nil)
        #expect(allowedCounts(0...10) == [5, 6])
    }

    @Test mutating func `one of the concurrent values wins, and no earlier one`() {
        run("SET k 1", at: 10, .ok)
        run("SET k 2", at: 20, .ok)
        run("SET k 3", at: 20, .ok)
        #expect(allowedCounts(0...4) == [2, 3])
        #expect(!allows("GET k", .null))
    }

    @Test mutating func `only concurrent pops may return the same element`() {
        run("RPUSH k a", at: 10, .integer(1))
        run("LPOP k", at: 20, .bulk("a"))
        #expect([20, 30].map { allows("LPOP k", at: $0, .bulk("a")) } == [true, false])
    }

    @Test mutating func `entries of a stream count once for each ID`() {
        for (value, id) in [("a", "1-0"), ("b", "1-0"), ("c", "1-1")] {
            run("XADD k * f \(value)", at: 10, .bulk(id))
        }
        #expect([1, 2].map { allows("XLEN k", .integer($0)) } == [false, true])
    }

    @Test mutating func `a sloppy quorum may miss a write`() {
        run("SADD k a", at: 10, .integer(1))
        usesMajorities = false
        #expect(allowed("", "a", "b") == ["", "a"])
    }

    @Test mutating func `a key of a cache may be gone`() {
        run("SET k 1", at: 10, .ok)
        evictable = ["k"]
        #expect(allows("GET k", .null))
        #expect(allowedCounts(0...2) == [1])
    }
}
