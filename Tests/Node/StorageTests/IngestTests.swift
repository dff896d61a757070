import MartletRecords
import Testing

@testable import MartletStorage

/// Tables from others must not make writes wait, nor have everything rewritten.
@Suite struct IngestTests {
    private static let keys = 1000

    /// Of one of 64 partitions, ascending.
    private func numbers(of partition: Int) -> [Int] {
        (0..<Self.keys).map { partition << 58 + $0 * ((1 << 58) / Self.keys) }
    }

    private func write(_ partitions: [Int], _ storage: RocksDBStorage) throws {
        for partition in partitions {
            var batch = WriteBatch()
            for number in numbers(of: partition) {
                batch.put(Sample.key(number), Sample.value(number), in: .objects)
            }
            _ = try storage.write(batch, mayStall: true)
        }
    }

    private func ingest(_ partition: Int, _ storage: RocksDBStorage) throws {
        try storage.ingest(numbers(of: partition))
    }

    private func level0(_ storage: RocksDBStorage) -> Int {
        Int(storage.handles.property(.level0Files, .objects))
    }

    @Test func `a partition between others goes to the last level`() throws {
        let scratch = try Scratch()
        let storage = try scratch.open()
        defer { storage.close() }
        for _ in 0..<2 {
            try write(Array(stride(from: 0, to: 16, by: 2)), storage)
            try storage.flush()
        }
        storage.handles.compact(.objects, from: [0], to: [0xFF], isForced: false)
        for partition in stride(from: 1, to: 15, by: 2) {
            try ingest(partition, storage)
            #expect(level0(storage) == 0)
        }
    }

    @Test func `tables that fit nowhere wait for merges, and writes do not`() throws {
        let scratch = try Scratch()
        let storage = try scratch.open()
        defer { storage.close() }
        try write(Array(0..<31), storage)
        try storage.flush()
        for file in try (0..<40).map({ _ in try storage.draft([0, 30 << 58]) }) {
            try file.ingest()
            #expect(level0(storage) <= RocksDBOptions.level0IngestFiles)
        }
    }

    @Test func `what memtables have of its range is replaced`() throws {
        let scratch = try Scratch()
        let storage = try scratch.open()
        defer { storage.close() }
        let number = numbers(of: 3)[7]
        var batch = WriteBatch()
        batch.put(Sample.key(number), [1], in: .objects)
        _ = try storage.write(batch, mayStall: true)
        try ingest(3, storage)
        let found = try storage.read(Sample.key(number), from: .objects, mayBlock: true)
        #expect(found == .found(Sample.value(number)))
        #expect(try scratch.files(TableDraft.suffix) == [])
    }

    @Test(arguments: [200, 20_000])
    func `a filtered file leaves the records that were there`(count: Int) throws {
        let scratch = try Scratch()
        let storage = try scratch.open()
        defer { storage.close() }
        try storage.put(7..<8, valueSize: 5)
        try storage.draft(0..<count).ingest { key, _ in Array(key) != Sample.key(7) }
        // A small one goes through the WAL.
        #expect(storage.handles.tables().isEmpty == (count == 200))
        try storage.draft(count..<2 * count).ingest { _, _ in false }
        _ = try storage.draft(count..<2 * count)
        let kept = try storage.read(Sample.key(7), from: .objects, mayBlock: true)
        #expect(kept == .found(Sample.value(7, size: 5)))
        #expect(try storage.numbers() == Array(0..<count))
        #expect(try scratch.files(TableDraft.suffix) == [])
    }
}
