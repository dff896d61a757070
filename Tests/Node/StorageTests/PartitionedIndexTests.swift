import MartletRecords
import Synchronization
import Testing

@testable import MartletStorage

/// SST files whose index and filter are cut into blocks.
@Suite struct PartitionedIndexTests {
    private static let count = 60_000

    /// One file of objects, in level 0 or in the last level.
    private func fill(_ scratch: Scratch, isFlushed: Bool = false, version: UInt32 = 6) throws
        -> String
    {
        let storage = try scratch.open()
        defer { storage.close() }
        var batch = WriteBatch()
        try FormatVersion.raise(storage, to: version, in: &batch)
        try storage.writeOrThrow(batch)
        // A file that overlaps another goes above it.
        if isFlushed { try storage.put(0..<1) }
        try storage.ingest(0..<Self.count)
        let table = storage.handles.tables().filter { $0.family == .objects }.max {
            $0.size < $1.size
        }
        return scratch.options.directory + "/" + (try #require(table).name)
    }

    private func indexPartitions(of path: String) throws -> [BlockHandle] {
        let file = try #require(BlockFile(path))
        return try #require(file.footer.flatMap { file.block($0.index)?.handles })
    }

    private func read(_ number: Int, _ storage: RocksDBStorage) throws -> ReadResult {
        try storage.read(Sample.key(number), from: .objects, mayBlock: true)
    }

    @Test(arguments: [(UInt32(5), 80_000..<200_000), (6, 1..<20_000)])
    func `a read loads little once the upgrade is finalized`(version: UInt32, bytes: Range<Int>)
        throws
    {
        let scratch = try Scratch()
        _ = try fill(scratch, version: version)
        let storage = try scratch.open()
        defer { storage.close() }
        storage.forgetCachedBlocks()
        let before = storage.statistics.blockCacheBytes
        #expect(try read(7, storage) == .found(Sample.value(7)))
        #expect(bytes.contains(Int(storage.statistics.blockCacheBytes - before)))
    }

    @Test(arguments: [false, true])
    func `an intact file is scanned and sampled`(isFlushed: Bool) throws {
        let scratch = try Scratch()
        let path = try fill(scratch, isFlushed: isFlushed)
        let storage = try scratch.open()
        defer { storage.close() }
        #expect(try storage.countKeys() == Self.count)
        try storage.verifyTables()
        try storage.deleteRange(0..<Self.count / 2)
        let table = try #require(storage.handles.tables().first { path.hasSuffix($0.name) })
        #expect(storage.garbageShare(of: table) == 0.5)
    }

    @Test func `a corrupt partition of the index costs only its keys`() throws {
        let scratch = try Scratch()
        let path = try fill(scratch)
        let partitions = try indexPartitions(of: path)
        try #require(partitions.count > 4)
        try Damage.overwrite(path, at: Int(partitions[2].offset), with: [0xFF, 0xFE, 0xFD])
        let storage = try scratch.open()
        defer { storage.close() }
        #expect(try failure { _ = try storage.countKeys() }.name == "corrupt")
        #expect(try storage.hasCorruptTables())
        let readable = try storage.numbers()
        let lost = Set(0..<Self.count).subtracting(readable).sorted()
        try #require(!lost.isEmpty && lost.count < Self.count / 4)
        #expect(try failure { _ = try read(lost[5], storage) }.name == "corrupt")
        let found = try storage.findDamagedBlocks(countMax: 10)
        try #require(found.count == 1)
        #expect(!Sample.key(lost[0]).lexicographicallyPrecedes(found[0].start))
        #expect(Sample.key(lost[lost.count - 1]).lexicographicallyPrecedes(found[0].end))
        #expect(try storage.giveUp(found[0]) == 1)
        #expect(try read(lost[5], storage) == .absent)
        #expect(try storage.rewrite(.objects, from: [], to: [0xFF]))
        #expect(try storage.countKeys() == readable.count)
        #expect(try !storage.hasCorruptTables())
    }

    @Test(arguments: [false, true])
    func `a corrupt partition of the filter costs no key`(isFlushed: Bool) throws {
        let scratch = try Scratch()
        let path = try fill(scratch, isFlushed: isFlushed)
        let dataEnd = try #require(BlockFile(path)?.dataBlocks?.last).end
        try Damage.overwrite(path, at: Int(dataEnd) + 100, with: [UInt8](repeating: 0, count: 2000))
        #expect(BlockFile(path)?.corruptFilters.count == 1)
        let storage = try (try? scratch.open()) ?? scratch.recover()
        defer { storage.close() }
        storage.suspectedTables.withLock { $0 = [String(path.split(separator: "/").last ?? "")] }
        #expect(try storage.findDamagedBlocks(countMax: 10) == [])
        #expect(BlockFile(path)?.corruptFilters ?? [] == [])
        storage.forgetCachedBlocks()
        #expect(try (0..<Self.count).allSatisfy { try read($0, storage) != .absent })
    }

    @Test(arguments: ["footer", "index", "partition"])
    func `a salvage finds all records`(without part: String) throws {
        let scratch = try Scratch()
        let path = try fill(scratch)
        switch part {
        case "footer": try Damage.garbleFooter(path)
        case "index": try Damage.garbleIndex(path)
        default:
            try Damage.overwrite(path, at: Int(indexPartitions(of: path)[1].offset), with: [0xFF])
        }
        let storage = try scratch.recover()
        defer { storage.close() }
        #expect(try storage.countKeys() == Self.count)
    }
}
