import Foundation
import MartletEssentials
import MartletRecords
import Testing

@testable import MartletStorage

/// Space comes back on a node that takes no more writes. Time is virtual.
@Suite struct SpaceReclaimerTests {
    private static let count = 40

    private func value(_ number: Int) -> [UInt8] {
        // Does not compress.
        var random = SeededRandom(seed: UInt64(number))
        return random.bytes(count: 100_000)
    }

    private func fill(_ storage: RocksDBStorage, _ family: Family = .objects) throws {
        try storage.put("pins the log", "1", in: .meta)
        var batch = WriteBatch()
        for number in 0..<Self.count { batch.put(Sample.key(number), value(number), in: family) }
        _ = try storage.write(batch, mayStall: true)
        _ = try storage.rewrite(family, from: [], to: [0xFF])
    }

    /// Runs for two minutes; returns the number of compactions.
    @discardableResult
    private func run(_ storage: RocksDBStorage, each: () throws -> Void = {}) throws -> Int {
        var reclaimer = SpaceReclaimer()
        var compactions = 0
        for second in 0..<120 as Range<UInt64> {
            try each()
            compactions += try reclaimer.step(
                storage, nowNs: { second * 1_000_000_000 }, bytesPerSecond: { 16 << 20 })
        }
        return compactions
    }

    /// Of SST files and the log, once RocksDB has deleted what is obsolete.
    private func bytes(_ storage: RocksDBStorage, _ scratch: Scratch) -> UInt64 {
        storage.close()
        return [".sst", ".log"].flatMap {
            DataDirectory.files(scratch.options.directory, suffix: $0)
        }.reduce(0) { $0 + $1.size }
    }

    enum Removal: CaseIterable {
        case range, keys, overwrite
    }

    @Test(arguments: Removal.allCases, [false, true])
    func `a few large values give their space back`(_ removal: Removal, restarts: Bool) throws {
        let scratch = try Scratch()
        var storage = try scratch.open()
        try fill(storage)
        switch removal {
        case .range: try storage.deleteRange(1..<Self.count)
        case .keys: try storage.delete(1..<Self.count)
        case .overwrite: try storage.put(1..<Self.count)
        }
        if restarts {
            storage.close()
            storage = try scratch.open()
        }
        try run(storage)
        #expect(try storage.read(Sample.key(0), from: .objects, mayBlock: true) == .found(value(0)))
        #expect(bytes(storage, scratch) < 200_000)
    }

    @Test func `delivered hints give their space back`() throws {
        let scratch = try Scratch()
        let storage = try scratch.open()
        try fill(storage, .hints)
        var batch = WriteBatch()
        for number in 0..<Self.count { batch.delete(Sample.key(number), in: .hints) }
        _ = try storage.write(batch, mayStall: true)
        try run(storage)
        #expect(bytes(storage, scratch) < 100_000)
    }

    @Test func `a log that only the meta family needs is trimmed, and live data left alone`() throws
    {
        let scratch = try Scratch()
        let storage = try scratch.open()
        try fill(storage)
        try #require(DataDirectory.walBytes(scratch.options.directory) > 4_000_000)
        #expect(try run(storage) == 0)
        #expect(bytes(storage, scratch) < 4_100_000)
    }

    @Test(arguments: [(5, false, true), (5, true, false), (2, true, true)])
    func `a busy node compacts only where much is gained`(
        oneIn: Int, isBusy: Bool, compacts: Bool
    ) throws {
        let scratch = try Scratch()
        let storage = try scratch.open()
        defer { storage.close() }
        try fill(storage)
        try storage.delete(0..<Self.count / oneIn)
        let compactions = try run(storage) { if isBusy { try storage.delete(1000..<1300) } }
        #expect((compactions > 0) == compacts)
    }

    @Test func `a small file of garbage is no reason to rewrite all below it`() {
        func table(_ name: String, _ size: UInt64, _ range: ClosedRange<UInt8>) -> LiveTable {
            LiveTable(
                name: name, family: .objects, size: size << 20, first: [range.lowerBound],
                last: [range.upperBound])
        }
        let tables = [
            table("top", 1, 0...200), table("a", 100, 0...99), table("b", 100, 100...200),
        ]
        var plan = GarbagePlan()
        plan.follow(tables)
        plan.note(1, of: tables[0])
        #expect(plan.next(isQuiet: true) == nil)
        plan.note(0.5, of: tables[2])
        #expect(plan.next(isQuiet: true)?.table == tables[2])
    }
}
