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
        var chunk = PackedRecords()
        for number in numbers(of: partition) {
            let (key, value) = (Sample.key(number), Sample.value(number))
            chunk.append(key: key.span, value: value.span)
        }
        try storage.prepareIngest([chunk], into: .objects)()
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
        var table = PackedRecords()
        for key in [0, 30 << 58].map(Sample.key) { table.append(key: key.span, value: key.span) }
        let ingests = try (0..<40).map { _ in try storage.prepareIngest([table], into: .objects) }
        for ingest in ingests {
            try ingest()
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
        #expect(try scratch.files(RocksDBStorage.draftSuffix) == [])
    }

    @Test func `a corrupt file from another node is refused and removed`() throws {
        let scratch = try Scratch()
        let storage = try scratch.open()
        defer { storage.close() }
        var records = PackedRecords()
        for number in 0..<200 {
            let (key, value) = (Sample.key(number), Sample.value(number))
            records.append(key: key.span, value: value.span)
        }
        let file = try storage.buildTable([records], for: .objects)
        func flipped(at offset: Int) -> [UInt8] {
            var bytes = file
            bytes[offset] ^= 0x10
            return bytes
        }
        let corrupt = [
            [], Array(file.dropLast()), Array(file.dropFirst()), flipped(at: 0),
            flipped(at: file.count / 2), flipped(at: file.count - 51), flipped(at: file.count - 1),
        ]
        for bytes in corrupt {
            let error = try failure {
                try storage.prepareIngest(table: bytes, within: ([], [0xFF]), into: .objects)()
            }
            #expect(error.name == "refused" && !error.isDamage)
        }
        #expect(try scratch.files(RocksDBStorage.draftSuffix) == [])
        #expect(try storage.countKeys() == 0)
    }
}
