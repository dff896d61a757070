import Foundation
import MartletRecords
import Testing

@testable import MartletStorage

/// What is deleted gives its space back without being asked for it.
@Suite struct DeletionTests {
    @Test func `tables are rewritten once much of them is deleted`() throws {
        let scratch = try Scratch()
        let storage = try scratch.open()
        defer { storage.close() }
        for start in stride(from: 0, to: 20_000, by: 100) {
            _ = try storage.write(Sample.batch(start..<start + 100), mayStall: true)
        }
        try storage.flush()
        let full = storage.statistics.tableFilesBytes
        for start in stride(from: 0, to: 20_000, by: 100) {
            var batch = WriteBatch()
            for number in start..<start + 100 { batch.delete(Sample.key(number), in: .objects) }
            _ = try storage.write(batch, mayStall: true)
        }
        try storage.flush()
        // Compactions take their time.
        for _ in 0..<2000 where storage.statistics.tableFilesBytes > full / 10 { usleep(10_000) }
        #expect(storage.statistics.tableFilesBytes <= full / 10)
    }
}
