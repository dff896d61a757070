internal import MartletPlatform
internal import MartletRecords
internal import MartletStorage
internal import Synchronization

/// Writes the batches that RocksDB would have stalled, in their order, on a thread that may wait.
///
/// While one batch of a shard is here, its later ones must come here too; `isBusy` says so. The
/// shard stops reading from clients when too much waits.
final class LateWriter: Sendable {
    private let worker: WorkerPool
    private let storage: any StorageEngine
    private let failed: @Sendable (StorageError) -> Void
    private let waitingBytes = Atomic<Int>(0)
    private let waitingCount = Atomic<Int>(0)
    private let writingBytes = Atomic<Int>(0)
    private let written = Atomic<UInt64>(0)
    private let isStopping = Atomic<Bool>(false)

    /// A shard that has this much waiting behind the batch that is being written takes no more
    /// commands: two memtables' worth.
    static let waitingBytesMax = 32 << 20
    /// The same for many small batches. The queue has room for those of work already admitted.
    static let waitingCountMax = 16_384

    init(
        storage: any StorageEngine, name: String,
        failed: @escaping @Sendable (StorageError) -> Void
    ) {
        self.storage = storage
        self.failed = failed
        worker = WorkerPool(name: name, threads: 1, queueMax: 4 * Self.waitingCountMax)
    }

    /// Batches written so far.
    var count: UInt64 { written.load(ordering: .relaxed) }
    /// Bytes that wait now.
    var queuedBytes: Int { waitingBytes.load(ordering: .relaxed) }
    var isBusy: Bool { waitingBytes.load(ordering: .acquiring) > 0 }
    var isFull: Bool {
        queuedBytes - writingBytes.load(ordering: .relaxed) > Self.waitingBytesMax
            || waitingCount.load(ordering: .relaxed) > Self.waitingCountMax
    }

    /// Writes `batch` after all before it. `done` is called when it is written; never, when the
    /// node stops while the disk has no room: nobody has been told of the batch then.
    func write(_ batch: WriteBatch, done: @escaping @Sendable () -> Void) {
        let size = batch.byteCount
        waitingBytes.wrappingAdd(size, ordering: .acquiringAndReleasing)
        waitingCount.wrappingAdd(1, ordering: .relaxed)
        let isAccepted = worker.submit { [self] in
            writingBytes.store(size, ordering: .relaxed)
            do throws(StorageError) {
                while try storage.write(batch, mayStall: true) != .written {
                    // The disk is full to the last reserve; space may return.
                    if isStopping.load(ordering: .relaxed) { return }
                    Pause.milliseconds(50)
                }
            } catch {
                return failed(error)
            }
            writingBytes.store(0, ordering: .relaxed)
            waitingBytes.wrappingSubtract(size, ordering: .acquiringAndReleasing)
            waitingCount.wrappingSubtract(1, ordering: .relaxed)
            written.wrappingAdd(1, ordering: .relaxed)
            done()
        }
        if !isAccepted {
            failed(.full(reason: "too many write batches are waiting for the disk"))
        }
    }

    /// Writes what waits, if there is room for it, and ends.
    func shutdown() {
        isStopping.store(true, ordering: .relaxed)
        worker.shutdown()
    }
}
