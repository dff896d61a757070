import MartletEngine
import MartletEssentials
import MartletRecords
import Testing

@testable import MartletServer

/// In which order a shard asks workers for records.
@Suite struct LoadTurnsTests {
    private typealias Source = RequestSource

    private func load(_ number: UInt64, bytes: Int = 0) -> LoadTurns.Load {
        LoadTurns.Load(
            keys: InlineFirst(), token: ReadToken(.objects, number), bytes: bytes)
    }

    private func numbers(_ job: [LoadTurns.Load]?) -> [UInt64]? { job?.map(\.token.number) }

    @Test func `who wants one record does not wait for another's ten thousand`() {
        var loads = LoadTurns()
        for number in UInt64(0)..<10_000 { loads.append(load(number), for: .client(1)) }
        var begun = 0
        while let job = loads.popJob({ _ in true }) { begun += job.count }
        #expect(begun < 200, "the rest waits here")
        #expect(!loads.canBegin)
        loads.append(load(20_000), for: .client(2))
        loads.append(load(30_000), for: nil)
        loads.noteEnd()
        let next = numbers(loads.popJob { _ in true }) ?? []
        #expect(next.contains(20_000))
        #expect(next.contains(30_000))
    }

    @Test func `few are shared out among the workers`() {
        var loads = LoadTurns()
        for number in UInt64(0)..<8 { loads.append(load(number), for: .client(1)) }
        #expect(loads.popJob { _ in true }?.count == 2)
        #expect(!loads.isPlenty)
    }

    @Test func `each source has its records in their order, and all come`() {
        var loads = LoadTurns()
        for number in UInt64(0)..<300 { loads.append(load(number), for: .client(number % 3)) }
        var seen: [UInt64] = []
        while let job = loads.popJob({ _ in true }) {
            seen += job.map(\.token.number)
            loads.noteEnd()
        }
        #expect(seen.count == 300)
        for source in UInt64(0)..<3 {
            #expect(seen.filter { $0 % 3 == source } == Array(stride(from: source, to: 300, by: 3)))
        }
    }

    @Test func `what a worker has not come to is next, unless nobody waits for it`() {
        var loads = LoadTurns()
        for number in UInt64(0)..<3 { loads.postpone(load(number)) }
        loads.append(load(9), for: .client(1))
        #expect(loads.canBegin)
        #expect(numbers(loads.popJob { $0.number != 0 }) == [1])
        #expect(numbers(loads.popJob { _ in true }) == [2])
        #expect(numbers(loads.popJob { _ in false }) == nil)
        #expect(!loads.canBegin)
    }

    @Test func `large ones wait for room, and small ones pass them`() {
        let size = 20 << 20
        var loads = LoadTurns()
        for number in UInt64(0)..<3 { loads.postpone(load(number, bytes: size)) }
        #expect(numbers(loads.popJob { _ in true }) == [0], "one finds room always")
        #expect(numbers(loads.popJob { _ in true }) == nil)
        loads.append(load(9), for: .client(2))
        #expect(numbers(loads.popJob { _ in true }) == [9])
        loads.room.release(size)
        #expect(numbers(loads.popJob { _ in true }) == [1])
        #expect(numbers(loads.popJob { _ in true }) == nil)
    }
}
