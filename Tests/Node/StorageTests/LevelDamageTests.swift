import Foundation
import MartletRecords
import Testing

@testable import MartletStorage

/// Damage at which RocksDB's iterator goes on with a good status, or the process aborts.
@Suite struct LevelDamageTests {
    private static let (files, each) = (40, 200)

    /// Many files in the last level. Returns one near the end, and its keys.
    private func fill(_ scratch: Scratch) throws -> (path: String, numbers: Range<Int>) {
        let storage = try scratch.open()
        defer { storage.close() }
        for file in 0..<Self.files {
            try storage.ingest(file * Self.each..<(file + 1) * Self.each)
        }
        let numbers = 30 * Self.each..<31 * Self.each
        let table = try #require(
            storage.handles.tables().first { $0.first == Sample.key(numbers.lowerBound) })
        return (scratch.options.directory + "/" + table.name, numbers)
    }

    enum Defect: CaseIterable {
        case firstBlock, index, footer, removed
    }

    @Test(arguments: Defect.allCases)
    func `a scan that steps into a damaged file fails, and can go on behind it`(
        _ defect: Defect
    ) throws {
        let scratch = try Scratch()
        let (path, numbers) = try fill(scratch)
        var options = scratch.options
        // So that the file is not open yet.
        options.openFilesMax = 20
        let storage = try RocksDBStorage(options)
        defer { storage.close() }
        switch defect {
        case .firstBlock: try Damage.flipBit(path, at: 0)
        case .index: try Damage.garbleIndex(path)
        case .footer: try Damage.garbleFooter(path)
        case .removed: try FileManager.default.removeItem(atPath: path)
        }
        let error = try failure { _ = try storage.countKeys() }
        #expect(error.name == "corrupt")
        #expect(error.mentions((path as NSString).lastPathComponent))
        let missing = Set(0..<Self.files * Self.each).subtracting(try storage.numbers())
        #expect(missing.allSatisfy(numbers.contains))
        #expect(defect == .firstBlock ? 1..<50 ~= missing.count : missing.count == Self.each)
        // Nor does a compaction that meets it end all writes.
        _ = try storage.rewrite(.objects, from: [], to: [0xFF])
        #expect(storage.statistics.damagedCompactions > 0)
        try storage.put("more", "1")
    }

    @Test func `damage is reported where a scan skips a deleted range`() throws {
        let scratch = try Scratch()
        var storage = try scratch.open()
        defer { storage.close() }
        try storage.ingest(0..<3000)
        try storage.deleteRange(0..<3000)
        try storage.flush()
        // Every record of the newer file is followed by a deleted one of the older.
        var batch = WriteBatch()
        for number in stride(from: 0, to: 3000, by: 2) {
            batch.put(Sample.key(number), Sample.value(number), in: .objects)
        }
        _ = try storage.write(batch, mayStall: true)
        try storage.flush()
        let newest = try #require(
            storage.handles.tables().filter { $0.family == .objects }.map(\.name).max())
        storage.close()
        try Damage.flipBit(scratch.options.directory + "/" + newest, at: 0.5)
        storage = try scratch.open()
        #expect(try failure { _ = try storage.countKeys() }.name == "corrupt")
        #expect(1450..<1500 ~= (try storage.numbers().count))
    }

    @Test func `a file whose index is given up is empty, and is compacted away`() throws {
        let scratch = try Scratch()
        let (path, numbers) = try fill(scratch)
        try Damage.garbleIndex(path)
        let storage = try scratch.open()
        defer { storage.close() }
        _ = try failure { _ = try storage.countKeys() }
        let blocks = try #require(try storage.findDamagedBlocks(countMax: 10).first)
        #expect(blocks.start == Sample.key(numbers.lowerBound))
        #expect(blocks.end == Sample.key(numbers.upperBound - 1) + [0])
        try storage.put(numbers.lowerBound..<numbers.lowerBound + 1)
        #expect(try storage.giveUp(blocks) == 1)
        _ = try storage.rewrite(.objects, from: blocks.start, to: blocks.end)
        #expect(!storage.handles.tables().contains { path.hasSuffix($0.name) })
        #expect(try storage.countKeys() == (Self.files - 1) * Self.each + 1)
    }

    @Test func `point reads in a block that was given up find nothing`() throws {
        let scratch = try Scratch()
        let (path, numbers) = try fill(scratch)
        try Damage.flipBit(path, at: 0)
        let storage = try scratch.open()
        defer { storage.close() }
        _ = try failure { _ = try storage.countKeys() }
        let blocks = try #require(try storage.findDamagedBlocks(countMax: 10).first)
        #expect(try storage.giveUp(blocks) == 1)
        let kept = Set(try storage.numbers())
        try #require(!kept.contains(numbers.lowerBound))
        // In turn with reads of intact blocks, which leave other bytes on the stack.
        for number in numbers.flatMap({ [$0, numbers.upperBound - 1] }) {
            let outcome = try storage.read(Sample.key(number), from: .objects, mayBlock: true)
            let isFound = if case .found = outcome { true } else { false }
            #expect(isFound == kept.contains(number))
        }
    }

    /// Each remainder of a block's size by four, on both sides of the limit for a hash index.
    @Test(arguments: Array(65_500...65_520) + Array(200_000...200_003))
    func `a large block that was dropped reads as empty`(valueSize: Int) throws {
        let scratch = try Scratch()
        var options = scratch.options
        options.compression = .none
        let storage = try RocksDBStorage(options)
        defer { storage.close() }
        try storage.put(0..<1)
        try storage.flush()
        try storage.put(0..<3, valueSize: valueSize)
        try storage.delete([2])
        try storage.flush()
        try Damage.overwrite(try #require(scratch.files(".sst").last), at: 100, with: [1, 2, 3])
        _ = try failure { _ = try storage.countKeys() }
        let blocks = try #require(try storage.findDamagedBlocks(countMax: 10).first)
        #expect(try storage.giveUp(blocks) == 1)
        func read(_ key: [UInt8]) throws -> ReadResult {
            try storage.read(key, from: .objects, mayBlock: true)
        }
        for _ in 0..<2 {
            #expect(try read(Sample.key(0)) == .found(Sample.value(0)))
            #expect(try read(Sample.key(1)) == .found(Sample.value(1, size: valueSize)))
            #expect(try read(Sample.key(2)) == .absent)
            #expect(try storage.numbers() == [0, 1])
            _ = try storage.rewrite(.objects, from: Sample.key(0), to: Sample.key(3))
        }
    }

    @Test func `verifying finds damage that opening does not`() throws {
        let scratch = try Scratch()
        let (path, _) = try fill(scratch)
        let storage = try scratch.open()
        defer { storage.close() }
        try storage.verifyTables()
        try Damage.flipBit(path, at: 0.5)
        #expect(try failure { try storage.verifyTables() }.name == "corrupt")
    }
}
