internal import MartletEssentials
internal import MartletInjection
internal import MartletPlacement
internal import MartletRecords

/// Records whether a key may have changed since a given time, for `OptimisticRead`.
///
/// The loop reads its clock before it makes changes, and may stall in between. So a change is dated
/// by its batch, and a batch by the first reading of the clock after it.
struct RecentChanges: Sendable {
    private static let keyCount = 1 << 12
    private static let readingsMax = 4096

    /// The last batch that changed a key with this hash. Empty until the first such read.
    private var batches: [UInt64] = []
    /// Ascending. All batches before `batch` were closed by `ns`.
    private var readings: [(ns: UInt64, batch: UInt64)] = []
    private var lastNs: UInt64 = 0

    @inline(__always) var isOn: Bool { !batches.isEmpty }

    mutating func start(_ context: inout ShardContext) {
        batches = Array(repeating: context.batches.last, count: Self.keyCount)
        // Batches of this pass were closed after the current reading.
        lastNs = context.now.monotonicNs
    }

    /// - Parameter batch: the open one.
    @inline(__always)
    mutating func noteClock(_ now: Now, batch: UInt64) {
        guard now.monotonicNs > lastNs else { return }
        lastNs = now.monotonicNs
        guard batch != readings.last?.batch else { return }
        if readings.count == Self.readingsMax { readings.removeFirst(Self.readingsMax / 2) }
        readings.append((lastNs, batch))
    }

    @inline(__always)
    mutating func note(_ position: Position, batch: UInt64) {
        if isOn { batches[Self.index(of: position)] = batch }
    }

    /// Keys change past the store.
    mutating func noteAll(batch: UInt64) { batches = batches.map { _ in batch } }

    /// - Parameter batch: in which the key was last changed or loaded.
    func contains(_ position: Position, batch: UInt64, sinceNs: UInt64) -> Bool {
        let first = readings.last { $0.ns <= sinceNs }?.batch ?? 1
        return batch >= first && batches[Self.index(of: position)] >= first
    }

    private static func index(of position: Position) -> Int {
        Int(position.rawValue % UInt64(keyCount))
    }
}

extension ReplicaStore {
    /// Whether this replica's copy may have changed since that time, by its monotonic clock.
    @inline(never)
    mutating func mayHaveChanged(
        _ handle: CacheHandle, sinceNs: UInt64, _ context: inout ShardContext
    ) -> Bool {
        if injected(.readsYoungValues) { return false }
        let position = withEntry(handle) { $0.key.position }
        return mayHaveChanged(position, batch: batch(of: handle), sinceNs: sinceNs, &context)
    }

    /// - Parameter batch: of the key's cache entry; .max without one.
    mutating func mayHaveChanged(
        _ position: Position, batch: UInt64, sinceNs: UInt64, _ context: inout ShardContext
    ) -> Bool {
        if !recentChanges.isOn { recentChanges.start(&context) }
        return recentChanges.contains(position, batch: batch, sinceNs: sinceNs)
    }
}
