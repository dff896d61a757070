import Foundation
import MartletCausality
import MartletEngine
import MartletEssentials
import MartletRecords
import Testing

@testable import MartletStorage

/// What a recovery makes of SST files that the manifest no longer lists.
@Suite struct TableSalvageTests {
    private func removeManifest(_ scratch: Scratch) throws {
        for file in DataDirectory.numbered(scratch.options.directory, "MANIFEST-") {
            try FileManager.default.removeItem(atPath: scratch.options.directory + "/" + file.name)
        }
    }

    private func recovered(_ scratch: Scratch) throws -> [Int] {
        let storage = try scratch.recover()
        try storage.endRecovery()
        storage.close()
        let reopened = try scratch.open()
        defer { reopened.close() }
        try reopened.verifyTables()
        return try reopened.numbers()
    }

    private func newestTable(_ storage: RocksDBStorage) throws -> String {
        let names = storage.handles.tables().filter { $0.family == .objects }.map(\.name)
        return storage.options.directory + "/" + (try #require(names.max()))
    }

    /// A partition is cleared before it is ingested, and the log still has that deletion.
    @Test(arguments: [false, true])
    func `ingested records are salvaged`(isCompacted: Bool) throws {
        let scratch = try Scratch()
        let storage = try scratch.open()
        try storage.put(0..<100)
        try storage.deleteRange(0..<1000)
        try storage.ingest(500..<1000)
        if isCompacted { _ = try storage.rewrite(.objects, from: [], to: [0xFF]) }
        storage.close()
        try removeManifest(scratch)
        #expect(try recovered(scratch) == Array(500..<1000))
        #expect(scratch.lostFiles == [])
    }

    enum Place: CaseIterable {
        case flushed, compacted, ingested
    }

    @Test(arguments: Place.allCases, [false, true])
    func `deleted records stay deleted`(_ place: Place, isInLog: Bool) throws {
        let scratch = try Scratch()
        let storage = try scratch.open()
        if place == .ingested { try storage.ingest(0..<1000) } else { try storage.put(0..<1000) }
        try storage.flush()
        if place == .compacted { _ = try storage.rewrite(.objects, from: [], to: [0xFF]) }
        try storage.deleteRange(100..<200)
        try storage.flush()
        try storage.delete(0..<10)
        try storage.put(5..<6)
        try storage.put(150..<151)
        if !isInLog { try storage.flush() }
        storage.close()
        try removeManifest(scratch)
        #expect(try recovered(scratch) == [5] + Array(10..<100) + [150] + Array(200..<1000))
    }

    enum Defect: CaseIterable {
        case footer, index, tail
    }

    /// Its deletions count, and so do those of the files that stay.
    @Test(arguments: Defect.allCases, StorageOptions.Compression.allCases)
    func `a file without footer or index is salvaged and kept`(
        _ defect: Defect, compression: StorageOptions.Compression
    ) throws {
        let scratch = try Scratch()
        var options = scratch.options
        options.compression = compression
        let storage = try RocksDBStorage(options)
        try storage.put(0..<300, valueSize: 300)
        try storage.flush()
        _ = try storage.rewrite(.objects, from: [], to: [0xFF])
        let oldest = try newestTable(storage)
        try storage.delete(0..<10)
        try storage.deleteRange(20..<30)
        try storage.put(300..<600, valueSize: 300)
        try storage.flush()
        let paths = [oldest, try newestTable(storage)]
        try storage.delete(590..<600)
        try storage.flush()
        storage.close()
        for path in paths {
            switch defect {
            case .footer: try Damage.garbleFooter(path)
            case .index: try Damage.garbleIndex(path)
            case .tail: try Damage.truncate(path, by: 20)
            }
        }
        #expect(try recovered(scratch) == Array(10..<20) + Array(30..<590))
        #expect(scratch.lostFiles == paths.map { ($0 as NSString).lastPathComponent })
    }

    @Test func `a file that cannot be read at all is kept`() throws {
        let scratch = try Scratch()
        let storage = try scratch.open()
        try storage.put(0..<100)
        try storage.flush()
        let path = try newestTable(storage)
        try storage.put(100..<200)
        storage.close()
        try Damage.overwrite(path, at: 0, with: Array(repeating: 9, count: Damage.size(path)))
        #expect(try recovered(scratch) == Array(100..<200))
        #expect(scratch.lostFiles == [(path as NSString).lastPathComponent])
    }

    /// The file with the first keys' records is gone by then; the one with their deletions is not.
    @Test func `an interrupted salvage resumes`() throws {
        let scratch = try Scratch()
        var storage = try scratch.open()
        defer { storage.close() }
        for start in stride(from: 0, to: 900, by: 300) {
            try storage.put(start..<start + 300, valueSize: 5000)
            try storage.flush()
            _ = try storage.rewrite(.objects, from: Sample.key(start), to: [0xFF])
        }
        try storage.delete([0, 899])
        try storage.flush()
        storage.close()
        try removeManifest(scratch)
        (storage, _) = try RocksDBStorage.recover(scratch.options)
        let aside = DatabaseRecovery.asidePath(scratch.options.directory)
        let before = DataDirectory.files(aside, suffix: ".sst").count
        #expect(throws: StorageError.self) {
            try storage.salvage { history, current throws(StorageError) in
                if history.key == Sample.key(800) { throw .full(reason: "interrupted") }
                return Salvage.resolve(history, current: current, flushed: .zero)
            }
        }
        // One of the meta family, and at least one of objects.
        #expect(DataDirectory.files(aside, suffix: ".sst").count <= before - 2)
        storage.close()
        #expect(try recovered(scratch) == Array(1..<899))
    }

    @Test(arguments: 1...6 as ClosedRange<UInt64>)
    func `random histories come out as they were written`(seed: UInt64) throws {
        let scratch = try Scratch()
        let storage = try scratch.open()
        var random = SeededRandom(seed: seed)
        var (model, cleared) = (Set<Int>(), Set<Int>())
        for _ in 0..<30 {
            let start = Int.random(in: 0..<400, using: &random)
            let range = start..<start + Int.random(in: 1..<100, using: &random)
            switch Int.random(in: 0..<10, using: &random) {
            case 0..<4:
                try storage.put(range)
                model.formUnion(range)
            case 4, 5:
                try storage.delete(range)
                model.subtract(range)
            case 6:
                try storage.deleteRange(range)
                try storage.ingest(range)
                model.formUnion(range)
            case 7:
                try storage.deleteRange(range)
                model.subtract(range)
                cleared.formUnion(range)
            case 8: try storage.flush()
            default: _ = try storage.rewrite(.objects, from: Sample.key(start), to: [0xFF])
            }
        }
        storage.close()
        try removeManifest(scratch)
        let found = Set(try recovered(scratch))
        #expect(model.subtracting(found) == [])
        // Where a range deletion cannot be ordered, the record stays.
        #expect(found.subtracting(model).subtracting(cleared) == [])
    }
}
