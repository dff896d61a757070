import MartletRecords
import Testing

@testable import MartletStorage

@Suite struct BlockCacheTests {
    @Test func `a large index stays in the cache`() throws {
        let scratch = try Scratch()
        let storage = try RocksDBStorage(
            StorageOptions(
                directory: scratch.path + "/db", blockCacheBytes: 32 << 20, memtableBytes: 64 << 20)
        )
        defer { storage.close() }
        // Each record is a block, so the index has every key.
        let keys = (0..<1200).map { [UInt8](repeating: 1, count: 1000) + Sample.key($0) }
        var batch = WriteBatch()
        for key in keys { batch.put(key, [UInt8](repeating: 2, count: 4096), in: .objects) }
        #expect(try storage.write(batch, mayStall: true) == .written)
        try storage.flush()
        // The indexes of level 0 are pinned.
        _ = try storage.rewrite(.objects, from: [], to: [0xFF])
        storage.forgetCachedBlocks()
        #expect(try storage.read(keys[7], from: .objects, mayBlock: true) != .absent)
        #expect(storage.statistics.blockCacheBytes > 1_000_000)
    }

    @Test(arguments: [(Family.objects, 1..<8000), (.trees, 20_000..<34_000)])
    func `only the trees' blocks grow for large records`(family: Family, size: Range<Int>) throws {
        let scratch = try Scratch()
        let storage = try RocksDBStorage(
            StorageOptions(
                directory: scratch.path + "/db", blockCacheBytes: 32 << 20, memtableBytes: 64 << 20)
        )
        defer { storage.close() }
        var batch = WriteBatch()
        for index in 0..<100 {
            batch.put(Sample.key(index), [UInt8](repeating: 2, count: 1500), in: family)
        }
        #expect(try storage.write(batch, mayStall: true) == .written)
        try storage.flush()
        let before = storage.statistics.blockCacheBytes
        let keys = (0..<100).map { Sample.key($0) }
        let first = try #require(keys.min { $0.lexicographicallyPrecedes($1) })
        #expect(try storage.read(first, from: family, mayBlock: true) != .absent)
        #expect(size.contains(Int(storage.statistics.blockCacheBytes - before)))
    }
}
