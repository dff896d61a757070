import MartletRecords
import MartletStorage
import MartletTestStorage
import MartletTestSupport
import Synchronization
import Testing

@testable import MartletServer

/// Batches that wait for the disk.
@Suite struct LateWriterTests {
    private func batch(bytes: Int) -> WriteBatch {
        var batch = WriteBatch()
        batch.put([1], [UInt8](repeating: 7, count: bytes), in: .objects)
        return batch
    }

    @Test func `clients wait for what is behind the batch that is being written`() throws {
        let storage = MemoryStorage()
        let writer = LateWriter(storage: storage, name: "late") { error in
            Issue.record("\(error)")
        }
        let written = Atomic(0)
        let most = LateWriter.waitingBytesMax
        storage.faults.space = .exhausted
        #expect(try storage.checkSpace() == .exhausted)
        writer.write(batch(bytes: most + 1)) { written.add(1, ordering: .relaxed) }
        #expect(eventually { !writer.isFull })
        #expect(writer.isBusy)
        writer.write(batch(bytes: most + 1)) { written.add(1, ordering: .relaxed) }
        #expect(writer.isFull)
        storage.faults.space = .ample
        #expect(try storage.checkSpace() == .ample)
        #expect(eventually { written.load(ordering: .relaxed) == 2 })
        #expect(!writer.isFull && !writer.isBusy)
        writer.shutdown()
    }

    @Test func `many small batches hold clients back before the queue overflows`() throws {
        let storage = MemoryStorage()
        let writer = LateWriter(storage: storage, name: "late") { error in
            Issue.record("\(error)")
        }
        storage.faults.space = .exhausted
        #expect(try storage.checkSpace() == .exhausted)
        for _ in 0..<LateWriter.waitingCountMax { writer.write(batch(bytes: 1)) {} }
        #expect(!writer.isFull)
        writer.write(batch(bytes: 1)) {}
        #expect(writer.isFull)
        storage.faults.space = .ample
        #expect(try storage.checkSpace() == .ample)
        #expect(eventually { !writer.isBusy })
        #expect(!writer.isFull)
        writer.shutdown()
    }
}
