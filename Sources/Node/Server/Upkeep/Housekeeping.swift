internal import MartletEngine
internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletPlatform
internal import MartletSettings
internal import MartletStorage
internal import Synchronization

/// What has to be done now and then for the whole node: watching free space and memory, laying the
/// epoch ceiling ahead, and getting space back.
///
/// Its timers run on the first shard's loop, its work on the workers.
final class Housekeeping: Sendable {
    /// Short against what a fast disk fills: 100 ms of 2 GB/s are 200 MB, less than the floor.
    private static let spacePeriodMs: UInt64 = 100
    private static let failuresPeriodMs: UInt64 = 1000
    /// A merge that has failed is tried again within seconds: after this none fails any more.
    private static let mergesWellNs: UInt64 = 60_000_000_000
    private static let leftoversPeriodMs: UInt64 = 1000
    private static let garbagePeriodMs: UInt64 = 1000
    private static let memoryPeriodMs: UInt64 = 100
    private static let corruptionPeriodMs: UInt64 = 5000
    /// By how much a process grows before it is worth looking for free memory again.
    private static let memoryGrowthBytes = 32 << 20

    let services: any UpkeepServices
    let reclaimPlan = Mutex(ReclaimPlan())
    let reclaimer = Mutex(SpaceReclaimer())
    let leftovers = Mutex(Leftovers())
    /// Until when none of them is rewritten, so that clients notice little.
    let leftoversRestNs = Atomic<UInt64>(0)
    private let facts: NodeFacts
    /// What was logged last. The storage also measures the space by itself.
    private let toldLow = Atomic<Bool>(false)
    /// How many failures of the storage's own work were logged.
    private let toldFailures = Atomic<UInt64>(0)
    private let toldDamaged = Atomic<UInt64>(0)
    /// When a merge has last met damage, as long as writes do not wait for merges; else 0.
    private let mergeFailedNs = Atomic<UInt64>(0)
    private let mender = Mutex(BlockMender())
    /// What the process held after free memory was given back last.
    private let heldBytes = Atomic<Int>(0)

    init(_ services: any UpkeepServices, _ facts: NodeFacts) {
        self.services = services
        self.facts = facts
    }

    func start(on host: any UpkeepHost) {
        every(Self.spacePeriodMs, host) { $0.checkSpace() }
        every(Self.failuresPeriodMs, host) { $0.checkFailures() }
        every(Self.failuresPeriodMs, host) { $0.mendBlocks() }
        every(Self.leftoversPeriodMs, host) { $0.removeLeftovers() }
        every(Self.memoryPeriodMs, host) { $0.checkMemory() }
        every(EpochCeiling.renewMs, host) { $0.renewCeiling() }
        every(Self.garbagePeriodMs, host) { $0.removeGarbage() }
        every(Self.corruptionPeriodMs, host) { $0.checkCorruption() }
        reclaim(on: host)

    }

    private func every(
        _ periodMs: UInt64, _ host: any UpkeepHost,
        _ work: @escaping @Sendable (Housekeeping) -> Void
    ) {
        let services = services
        let underWay = UnderWay()
        let timer = Timer(loop: host.loop) { [self] in
            // Behind a disk that lags, one is enough.
            guard underWay.begin() else { return }
            let isAccepted = services.workers.submit {
                work(self)
                underWay.end()
            }
            if !isAccepted { underWay.end() }
        }
        timer.set(afterMs: periodMs, repeatingEveryMs: periodMs)
    }

    private func checkSpace() {
        do throws(StorageError) {
            let after = try services.storage.checkSpace()
            let isLow = after != .ample
            guard toldLow.exchange(isLow, ordering: .relaxed) != isLow else { return }
            let space = services.storage.spaceBytes
            let free = LogValue.integer(Int(clamping: space.free))
            if isLow {
                services.log.error(
                    "the disk is nearly full: new values are refused",
                    ["free_bytes": free, "floor_bytes": .integer(Int(clamping: space.floor))])
            } else {
                services.log.info(
                    "disk space is available again: writes resume", ["free_bytes": free])
            }
        } catch {
            services.log.error(
                "cannot determine the free disk space", ["reason": .describing(error)])
        }
    }

    /// The allocator keeps what large values have left, between others that are in use. That makes
    /// the next ones faster, and goes back to the system before the node holds more than it may.
    private func checkMemory() {
        let settings = services.configuration.current
        let bound = settings.memoryBytes + settings.clientMemoryBytesMax
        let resident = ProcessFacts.residentBytes
        guard resident > bound / 4 * 3 else { return heldBytes.store(0, ordering: .relaxed) }
        let held = heldBytes.load(ordering: .relaxed)
        guard resident > held + Self.memoryGrowthBytes else { return }
        ProcessFacts.returnFreeMemory()
        heldBytes.store(ProcessFacts.residentBytes, ordering: .relaxed)
    }

    private func checkFailures() {
        checkMerges()
        let failures = services.storage.statistics.backgroundErrors
        let told = toldFailures.exchange(failures, ordering: .relaxed)
        guard failures > told else { return }
        services.log.error(
            "flushes or compactions failed and will be retried: check the disk",
            ["count": .integer(Int(clamping: failures - told))])
    }

    /// Writes do not wait for merges as long as these fail for damage.
    private func checkMerges() {
        let damaged = services.storage.statistics.damagedCompactions
        let (nowNs, failedNs) = (SystemClock.monotonicNs(), mergeFailedNs.load(ordering: .relaxed))
        do throws(StorageError) {
            if toldDamaged.exchange(damaged, ordering: .relaxed) < damaged {
                services.reachability.noteDamage(nowNs: nowNs)
                if failedNs == 0 {
                    services.log.error(
                        "a compaction cannot read an SST file; unless other replicas repair it, "
                            + "restart this node once with '--recover yes'", [:])
                    try services.storage.goOnBesideDamage()
                }
                mergeFailedNs.store(nowNs, ordering: .relaxed)
            } else if failedNs > 0, failedNs + Self.mergesWellNs < nowNs,
                try services.storage.waitForMergesAgain()
            {
                mergeFailedNs.store(0, ordering: .relaxed)
            }
        } catch {
            services.log.error(
                "failed to change RocksDB's write-stall options",
                ["reason": .describing(error)])
        }
    }

    private func mendBlocks() {
        do throws(StorageError) {
            try mender.withLock { mender throws(StorageError) in try mender.step(services) }
        } catch {
            services.log.error(
                "corrupt blocks cannot be replaced: check the disk", ["reason": .describing(error)])
        }
    }

    /// Corruption is over once no read has met any for a period, and its files are repaired or
    /// gone.
    private func checkCorruption() {
        guard let metNs = services.reachability.current.damageNs,
            SystemClock.monotonicNs() > metNs + Self.corruptionPeriodMs * 1_000_000,
            (try? services.storage.hasCorruptTables()) == false
        else { return }
        services.reachability.noteWhole(since: metNs + 1)
    }

    private func renewCeiling() {
        do throws(StorageError) {
            try services.epochCeiling.renew(facts, wallMs: services.clock.nowMs())
        } catch {
            // Without a higher ceiling epochs stand still, which is no harm until there is room.
            guard case .full = error else { services.fail(error.description) }
            services.log.error("no disk space for the node's metadata", [:])
        }
    }
}

/// Whether a piece of work has begun and not ended.
private final class UnderWay: Sendable {
    private let flag = Atomic<Bool>(false)

    /// False when it has begun already.
    func begin() -> Bool { !flag.exchange(true, ordering: .acquiringAndReleasing) }

    func end() { flag.store(false, ordering: .releasing) }
}
