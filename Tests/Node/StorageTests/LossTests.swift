import Foundation
import MartletRecords
import Testing

@testable import MartletStorage

/// What a corrupt block still holds or hides.
@Suite struct LossTests {
    /// Flushes the memtables and returns the new file.
    private func flush(_ storage: RocksDBStorage) throws -> String {
        try storage.flush()
        let names = storage.handles.tables().filter { $0.family == .objects }.map(\.name)
        return storage.options.directory + "/" + (try #require(names.max()))
    }

    private func corrupt(_ file: String, _ storage: RocksDBStorage) throws -> [DamagedBlocks] {
        try Damage.overwrite(file, at: Damage.size(file) / 2, with: [1, 2, 3, 4])
        _ = try failure { _ = try storage.countKeys() }
        return try storage.findDamagedBlocks(countMax: 10)
    }

    private func salvageable(
        _ storage: RocksDBStorage, _ numbers: Range<Int> = 0..<2000
    ) throws -> [UInt8]? {
        try storage.salvageableKey(
            from: Sample.key(numbers.lowerBound), to: Sample.key(numbers.upperBound)
        ) { _ in true }
    }

    @Test(arguments: [false, true])
    func `a key is salvageable if an older file has it`(hasOlder: Bool) throws {
        let scratch = try Scratch()
        let storage = try scratch.open()
        defer { storage.close() }
        if hasOlder { try storage.ingest(0..<2000) }
        try storage.put(0..<2000)
        let file = try flush(storage)
        #expect(try salvageable(storage) == nil)
        _ = try corrupt(file, storage)
        #expect(try (salvageable(storage) != nil) == hasOlder)
        #expect(try salvageable(storage, 0..<500) == nil)
        #expect(try storage.salvageableKey(from: [], to: [0xFF]) { _ in false } == nil)
    }

    @Test func `the keys of a file with a corrupt index are salvageable`() throws {
        let scratch = try Scratch()
        var storage = try scratch.open()
        defer { storage.close() }
        try storage.ingest(0..<2000)
        storage.close()
        try Damage.garbleIndex(try #require(try scratch.files(".sst").last))
        storage = try scratch.open()
        #expect(try salvageable(storage, 700..<800) == Sample.key(700))
    }

    @Test func `a block is deleted once range deletions cover all of it`() throws {
        let scratch = try Scratch()
        let storage = try scratch.open()
        defer { storage.close() }
        try storage.put(0..<2000)
        let all = try corrupt(flush(storage), storage)
        let middle = try #require(all.first).start.reduce(0) { $0 << 8 | Int($1) } + 5
        for (range, isDeleted) in [
            (0..<middle, false), (middle + 1..<2000, false), (middle..<middle + 1, true),
        ] {
            try storage.deleteRange(range)
            try storage.flush()
            #expect(try storage.deletedBlocks(among: all) == (isDeleted ? all : []))
        }
    }

    @Test(arguments: [false, true])
    func `a block that is newer than a range deletion is not deleted`(isSameFile: Bool) throws {
        let scratch = try Scratch()
        let storage = try scratch.open()
        defer { storage.close() }
        try storage.ingest(0..<2000)
        try storage.deleteRange(0..<3000)
        if !isSameFile { try storage.flush() }
        try storage.put(0..<2000)
        let all = try corrupt(flush(storage), storage)
        try #require(!all.isEmpty)
        #expect(try storage.deletedBlocks(among: all) == [])
    }
}
