internal import MartletEssentials
internal import MartletRecords
internal import Synchronization

/// Gives back the disk space of deleted, flushed, expired and overwritten records.
///
/// RocksDB compacts when levels grow. A deletion is tiny whatever it deletes, so on a node that
/// takes few writes no compaction ever comes. This samples each SST file for records that are no
/// longer current, and compacts where that pays. It also flushes memtables now and then, so that
/// old write-ahead log files go. Nothing is stored: a restart finds the same garbage.
///
/// Blocks: used by one worker at a time.
public struct SpaceReclaimer: Sendable {
    /// Rounds over all files begin at least this far apart. A file is sampled from its second
    /// round on: younger ones are often about to be compacted anyway.
    static let roundNs: UInt64 = 10_000_000_000
    static let logPeriodNs: UInt64 = 45_000_000_000
    /// The least size of the log that is worth a flush: on a busy node, and on a quiet one.
    private static let logBytesMin: (busy: UInt64, quiet: UInt64) = (4 << 20, 256 << 10)
    /// Up to so many changes a second a node is quiet.
    private static let quietRateMax: UInt64 = 200
    /// A step ends after about this long, or after this much sampling that has found nothing.
    private static let stepNs: UInt64 = 900_000_000
    private static let vainNsMax: UInt64 = 50_000_000
    /// Such sampling takes a twentieth of the time at most.
    private static let restFactor: UInt64 = 19
    /// What it may read: a little each second and for each change, and how much can be saved up.
    private static let vainBytes = (perSecond: 256 << 10, perChange: 256, max: 4 << 20)
    /// A file that its compaction has left in place is not tried again for so long, or until
    /// corrupt blocks are given up.
    private static let retryNs: UInt64 = 600_000_000_000

    private var plan = GarbagePlan()
    /// Those that this round has yet to sample, the next one last.
    private var waiting: [LiveTable] = []
    /// The files and the sequence number at the start of this round.
    private var known: Set<String> = []
    private var sequence: UInt64 = 0
    /// The sequence number at the last step.
    private var stepSequence: UInt64?
    private var roundBeganNs: UInt64?
    private var isQuiet = false
    /// The bytes that sampling may still read in vain.
    private var allowance = Self.vainBytes.perSecond
    private var failedNs: [String: UInt64] = [:]
    private var repairCount = 0
    private var restUntilNs: UInt64 = 0
    private var logFlushedNs: UInt64?

    public init() {}

    /// Called about once a second. Returns the number of compactions that it has run.
    ///
    /// - Parameters:
    ///   - nowNs: a monotonic clock.
    ///   - bytesPerSecond: how fast live data may be rewritten.
    public mutating func step(
        _ storage: RocksDBStorage, nowNs: () -> UInt64, bytesPerSecond: () -> Int
    ) throws(StorageError) -> Int {
        storage.checkOpen()
        let beganNs = nowNs()
        try trimLog(storage, beganNs)
        let latest = storage.handles.latestSequence
        let changes = Int(clamping: latest - (exchange(&stepSequence, with: latest) ?? latest))
        allowance += Self.vainBytes.perSecond + changes * Self.vainBytes.perChange
        allowance = min(allowance, Self.vainBytes.max)
        if waiting.isEmpty { beginRound(storage, beganNs) }
        var compactions = 0
        var vainNs: UInt64 = 0
        while beganNs >= restUntilNs, nowNs() < beganNs + Self.stepNs, vainNs < Self.vainNsMax {
            if let choice = plan.next(isQuiet: isQuiet) {
                if try compact(choice, storage, beganNs) { compactions += 1 }
                let restMs = choice.keptBytes * 1000 / UInt64(max(1, bytesPerSecond()))
                if restMs > 0 { restUntilNs = nowNs() + restMs * 1_000_000 }
                continue
            }
            guard allowance > 0, let table = waiting.popLast() else { break }
            let startNs = nowNs()
            let share = storage.garbageShare(of: table)
            plan.note(share, of: table)
            guard share < GarbagePlan.quietShareMin else { continue }
            vainNs += nowNs() - startNs
            allowance -= RocksDBStorage.samplingBytes(of: table)
        }
        restUntilNs = max(restUntilNs, beganNs + vainNs * Self.restFactor)
        return compactions
    }

    private mutating func beginRound(_ storage: RocksDBStorage, _ nowNs: UInt64) {
        if let roundBeganNs, nowNs < roundBeganNs + Self.roundNs { return }
        let (tables, latest) = (storage.handles.tables(), storage.handles.latestSequence)
        if let roundBeganNs {
            isQuiet =
                latest - sequence <= (nowNs - roundBeganNs) / 1_000_000_000 * Self.quietRateMax
        }
        let repairs = storage.repairCount.load(ordering: .relaxed)
        failedNs = failedNs.filter { repairs == repairCount && nowNs < $0.value + Self.retryNs }
        repairCount = repairs
        waiting = tables.filter { known.contains($0.name) && failedNs[$0.name] == nil }
            .sorted { $1.first.lexicographicallyPrecedes($0.first) }
        (known, sequence, roundBeganNs) = (Set(tables.map(\.name)), latest, nowNs)
        plan.follow(tables)
    }

    /// Returns whether the file is gone.
    private mutating func compact(
        _ choice: GarbagePlan.Choice, _ storage: RocksDBStorage, _ nowNs: UInt64
    ) throws(StorageError) -> Bool {
        let table = choice.table
        plan.note(0, of: table)
        let isDue = storage.handles.tables().contains(table)
        let hasRoom =
            isDue ? try storage.rewrite(table.family, from: table.first, to: table.last) : false
        let tables = storage.handles.tables()
        let names = Set(tables.map(\.name))
        if hasRoom, names.contains(table.name) { failedNs[table.name] = nowNs }
        waiting.removeAll { !names.contains($0.name) }
        plan.follow(tables)
        return hasRoom && !names.contains(table.name)
    }

    /// A log file stays until every family has flushed what it has in it.
    private mutating func trimLog(_ storage: RocksDBStorage, _ nowNs: UInt64) throws(StorageError) {
        logFlushedNs = logFlushedNs ?? nowNs
        guard let logFlushedNs, nowNs >= logFlushedNs + Self.logPeriodNs else { return }
        self.logFlushedNs = nowNs
        let bytesMin = isQuiet ? Self.logBytesMin.quiet : Self.logBytesMin.busy
        guard DataDirectory.walBytes(storage.options.directory) >= bytesMin,
            storage.spaceState != .exhausted
        else { return }
        try storage.flush()
    }
}
