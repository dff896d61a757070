import Foundation
import MartletEssentials
import MartletRecords
import Testing

@testable import MartletStorage

/// Tables with flipped bits under a database that goes on.
@Suite struct DamageTests {
    /// 5,000 keys in one table, with a flipped bit at each of these parts of it.
    private func damaged(_ scratch: Scratch, at parts: [Double] = [0.5]) throws {
        let storage = try scratch.open()
        for start in stride(from: 0, to: 5000, by: 100) {
            _ = try storage.write(Sample.batch(start..<start + 100), mayStall: true)
        }
        try storage.flush()
        storage.close()
        for part in parts { try Damage.flipBit(largestTable(scratch), at: part) }
    }

    private func largestTable(_ scratch: Scratch) throws -> String {
        try #require(try scratch.files(".sst").max { try Damage.size($0) < Damage.size($1) })
    }

    /// Opens the same, and lets a compaction meet the damage.
    private func openBesideDamage(_ scratch: Scratch) throws -> RocksDBStorage {
        try damaged(scratch)
        let storage = try scratch.open()
        _ = try storage.write(Sample.batch(0..<5000), mayStall: true)
        _ = try storage.reclaim(.objects, from: [], to: [0xFF])
        #expect(storage.statistics.damagedCompactions > 0)
        return storage
    }

    @Test func `a scan goes on past a block that cannot be read`() throws {
        let scratch = try Scratch()
        try damaged(scratch)
        let storage = try scratch.open()
        defer { storage.close() }
        var found = 0
        var gaps = 0
        let end = try storage.scanReadable(
            .objects, from: [], to: nil, limits: .unlimited,
            skipped: { last, next, error in
                gaps += 1
                #expect(error.isDamage)
                #expect(next.map { last.lexicographicallyPrecedes($0) } ?? false)
            }
        ) { _, _ in
            found += 1
            return true
        }
        #expect(end == .finished)
        #expect(gaps == 1)
        // A block of 4 KiB holds some tens of them.
        #expect(4900..<5000 ~= found)
        #expect(throws: StorageError.self) {
            _ = try storage.scan(.objects, from: [], to: nil, limits: .unlimited) { _, _ in true }
        }
    }

    @Test(arguments: [true, false])
    func `what was written anew beside damage is scanned`(isFlushed: Bool) throws {
        let scratch = try Scratch()
        try damaged(scratch)
        let storage = try scratch.open()
        defer { storage.close() }
        func scan(_ limits: ScanLimits) throws -> [[UInt8]] {
            var found: [[UInt8]] = []
            var from: [UInt8] = []
            while case .more(let next) = try storage.scanReadable(
                .objects, from: from, to: nil, limits: limits, skipped: { _, _, _ in },
                visit: { key, _ in
                    found.append(key.indices.map { key[$0] })
                    return true
                })
            {
                from = next
            }
            return found
        }
        let found = Set(try scan(.unlimited))
        let lost = (0..<5000).map(Sample.key).filter { !found.contains($0) }
        try #require(lost.count > 4)
        // As what others give back is: in any order, and not all at once.
        let healed = [lost[lost.count / 2], lost[0], lost[lost.count - 1]]
        for key in healed {
            var batch = WriteBatch()
            batch.put(key, [1], in: .objects)
            _ = try storage.write(batch, mayStall: true)
        }
        if isFlushed { try storage.flush() }
        let all = found.union(healed).sorted { $0.lexicographicallyPrecedes($1) }
        #expect(try scan(.unlimited) == all)
        for entriesMax in [1000, 7, 1] {
            #expect(try scan(ScanLimits(entriesMax: entriesMax, bytesMax: .max)) == all)
        }
    }

    @Test func `a long scan sees all that short ones see beside damage`() throws {
        let scratch = try Scratch()
        var storage = try scratch.open()
        defer { storage.close() }
        var random = SeededRandom(seed: 1)
        // An older table, whose keys lie between the blocks of a newer one.
        let keys = (0..<10_000).map { [UInt8($0 / 100 * 2), UInt8($0 % 100), 1] }
        for (keys, size) in [(keys, 1), ((0..<100).map { [UInt8(2 * $0), 0] }, 5000)] {
            var batch = WriteBatch()
            for key in keys {
                let value = random.bytes(count: size)
                batch.put(key, value, in: .objects)
            }
            _ = try storage.write(batch, mayStall: true)
            try storage.flush()
        }
        storage.close()
        for part in 1..<20 { try Damage.flipBit(largestTable(scratch), at: Double(part) / 21) }
        storage = try scratch.open()
        func scan(from start: [UInt8], to end: [UInt8]?) throws -> Set<[UInt8]> {
            var found: Set<[UInt8]> = []
            _ = try storage.scanReadable(
                .objects, from: start, to: end, limits: .unlimited, skipped: { _, _, _ in },
                visit: { key, _ in found.insert(key.indices.map { key[$0] }).inserted })
            return found
        }
        let seenAlone = try keys.filter {
            try (try? storage.read($0, from: .objects, mayBlock: true)) == nil
                && scan(from: $0, to: $0 + [0]) == [$0]
        }
        try #require(!seenAlone.isEmpty)
        #expect(try Set(seenAlone).subtracting(scan(from: [], to: nil)) == [])
    }

    @Test func `a compaction that meets damage ends neither writes nor reads`() throws {
        let scratch = try Scratch()
        let storage = try openBesideDamage(scratch)
        defer { storage.close() }
        #expect(try storage.write(Sample.batch(5000..<5100), mayStall: true) == .written)
        try storage.sync()
        #expect(
            try storage.read(Sample.key(5050), from: .objects, mayBlock: true) != .absent)
    }

    private func isUnreadable(_ number: Int, _ storage: RocksDBStorage) -> Bool {
        (try? storage.read(Sample.key(number), from: .objects, mayBlock: true)) == nil
    }

    /// One block, the first, some apart, and many in a row.
    @Test(arguments: [[0.5], [0], [0.2, 0.8], (0..<40).map { 0.3 + Double($0) / 400 }])
    func `blocks that are given up cost their records, and nothing else`(parts: [Double]) throws {
        let scratch = try Scratch()
        try damaged(scratch, at: parts)
        var storage = try scratch.open()
        defer { storage.close() }
        #expect(try storage.findDamagedBlocks(countMax: 100) == [])
        let lost = (0..<5000).filter { isUnreadable($0, storage) }
        try #require(!lost.isEmpty)
        let found = try storage.findDamagedBlocks(countMax: 100)
        for key in lost.map(Sample.key) {
            #expect(
                found.contains {
                    !key.lexicographicallyPrecedes($0.start)
                        && key.lexicographicallyPrecedes($0.end)
                })
        }
        for blocks in found { #expect(try storage.giveUp(blocks) > 0) }
        #expect(!lost.contains { isUnreadable($0, storage) })
        storage.close()
        storage = try scratch.open()
        _ = try storage.write(Sample.batch(lost[0]..<lost[0] + 1), mayStall: true)
        _ = try storage.reclaim(.objects, from: [], to: [0xFF])
        #expect(storage.statistics.damagedCompactions == 0)
        var count = 0
        _ = try storage.scan(.objects, from: [], to: nil, limits: .unlimited) { _, _ in
            count += 1
            return true
        }
        #expect(count == 5000 - lost.count + 1)
    }

    @Test func `damage that only a merge has met is found, and then merges go on`() throws {
        let scratch = try Scratch()
        let storage = try openBesideDamage(scratch)
        defer { storage.close() }
        try storage.goOnBesideDamage()
        let blocks = try #require(try storage.findDamagedBlocks(countMax: 100).first)
        #expect(try storage.hiddenKeys(behind: blocks) == [])
        #expect(try storage.giveUp(blocks) == 1)
        _ = try storage.reclaim(.objects, from: [], to: [0xFF])
        #expect(try !scratch.files(".sst").contains { $0.hasSuffix(blocks.table) })
        #expect(try storage.waitForMergesAgain())
    }

    /// Else its records would seem to be there until the block is given up.
    @Test func `a sound copy of a block in memory can be forgotten`() throws {
        let scratch = try Scratch()
        try damaged(scratch, at: [])
        let storage = try scratch.open()
        defer { storage.close() }
        #expect(!isUnreadable(0, storage))
        try Damage.flipBit(largestTable(scratch), at: 0)
        #expect(!isUnreadable(0, storage))
        storage.forgetCachedBlocks()
        #expect(isUnreadable(0, storage))
    }

    @Test func `blocks that go bad beside those that were found are not given up`() throws {
        let scratch = try Scratch()
        try damaged(scratch)
        let storage = try scratch.open()
        defer { storage.close() }
        let lost = (0..<5000).filter { isUnreadable($0, storage) }
        let blocks = try #require(try storage.findDamagedBlocks(countMax: 100).first)
        for step in 1...20 {
            try Damage.flipBit(largestTable(scratch), at: 0.4895 + Double(step) / 1000)
        }
        storage.forgetCachedBlocks()
        #expect(try storage.giveUp(blocks) <= 1)
        #expect(isUnreadable(lost[0] - 1, storage))
        #expect(isUnreadable(lost[lost.count - 1] + 1, storage))
    }

    /// They would come back with the block that has their deletions.
    @Test func `older records behind a damaged block are named`() throws {
        let scratch = try Scratch()
        var storage = try scratch.open()
        defer { storage.close() }
        _ = try storage.write(Sample.batch(0..<1000), mayStall: true)
        try storage.flush()
        var batch = Sample.batch(1000..<3000)
        batch.append(.delete(.objects, key: Sample.key(7)))
        _ = try storage.write(batch, mayStall: true)
        try storage.flush()
        storage.close()
        try Damage.flipBit(largestTable(scratch), at: 0)
        storage = try scratch.open()
        try #require(isUnreadable(7, storage))
        let blocks = try #require(try storage.findDamagedBlocks(countMax: 100).first)
        #expect(try storage.hiddenKeys(behind: blocks).contains(Sample.key(7)))
    }

    @Test func `writes do not wait for merges that damage prevents`() throws {
        let scratch = try Scratch()
        let storage = try openBesideDamage(scratch)
        defer { storage.close() }
        try storage.goOnBesideDamage()
        // Each batch fills a memtable. Of a slow disk's many become one table.
        let stopFiles = RocksDBOptions.level0StopFiles
        for round in 0..<2 * stopFiles * RocksDBOptions.memtablesPerFlush {
            if storage.statistics.level0Files > UInt64(stopFiles) { break }
            let batch = Sample.batch(round..<round + 50, valueSize: 13_000)
            var isWritten = false
            for _ in 0..<1000 where !isWritten {
                isWritten = try storage.write(batch, mayStall: false) == .written
                // Flushes take their time.
                if !isWritten { usleep(10_000) }
            }
            try #require(isWritten)
        }
        #expect(storage.statistics.level0Files > UInt64(stopFiles))
    }

    @Test(arguments: [0, 1, 5, 1000, 1 << 40] as [UInt128])
    func `the end of what cannot be read is found`(width: UInt128) {
        let start = KeyNumber(1 << 70)
        let found = start.next(upTo: KeyNumber(.max)) { $0.value > start.value + width }
        #expect(found?.value == start.value + width + 1)
        #expect(start.next(upTo: KeyNumber(.max)) { _ in false } == nil)
    }
}
