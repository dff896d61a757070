internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletPlatform
internal import MartletRecords
internal import MartletSettings
internal import MartletStorage
internal import Synchronization

extension NodeServices: UpkeepServices {
    var isVerified: Bool { gaps.load(ordering: .relaxed) == 0 }

    /// How long upkeep waits for a loop.
    private static let patienceMs: UInt64 = 1000

    func run(at position: Position, _ work: @escaping @Sendable (any UpkeepHost) -> Void) {
        mailboxes[shard(of: position)].send(
            .call { host in if let shard = host.shard { work(shard) } })
    }

    /// A loop that does not answer at once is busy.
    func leaseBackgroundRate() -> Int {
        let rates = try? collect(timeoutMs: 50) { $0.leaseBackgroundRate() }
        return max(configuration.current.backgroundRateMin, (rates?.min() ?? 0) * shardCount)
    }

    func heal(_ arcs: [ClosedRange<Position>], keys: [ObjectKey]) -> UInt64? {
        let times = try? collect(timeoutMs: Self.patienceMs) { shard in
            let partitioning = shard.topology.partitioning
            let own = keys.filter { shard.owns(partitioning.partition(of: $0.position)) }
            let partitions = arcs.flatMap(partitioning.partitions(of:))
            shard.apply(.corruptionFound(partitions.filter(shard.owns), keys: own))
            return shard.now.monotonicNs
        }
        return times?.min()
    }

    func whole(
        among arcs: [ClosedRange<Position>], sinceNs: UInt64
    ) -> Set<ClosedRange<Position>> {
        let found = try? collect(timeoutMs: Self.patienceMs) { shard -> [ClosedRange<Position>] in
            // What was given back may still be on its way to the disk.
            guard shard.writeStores() else { return [] }
            let healing = shard.dataPlane.maintenanceStatus
            return arcs.filter { arc in
                shard.topology.partitioning.partitions(of: arc).allSatisfy {
                    shard.isOfThisShard($0) && healing.isWhole($0, sinceNs: sinceNs)
                }
            }
        }
        return Set((found ?? []).joined())
    }

    func writtenFlushStamp() -> UInt64? {
        let stamps = try? collect(timeoutMs: Self.patienceMs) { shard -> UInt64 in
            shard.writeStores() ? shard.topology.flushStamp : 0
        }
        return stamps?.min()
    }

    func renewActors() -> Bool {
        let done: [Void]? = try? collect(timeoutMs: Self.patienceMs) {
            $0.apply(.forgotten(upToMs: $0.dataPlane.epochReachedMs))
        }
        return done != nil
    }

    func noteReclaim() { reclaims.wrappingAdd(1, ordering: .relaxed) }

    func countValues(done: @escaping @Sendable (any UpkeepHost, [[Int]]) -> Void) {
        gather(origin: 0, { (shard: Shard) in shard.dataPlane.valueCounts }) { host, counts in
            if let shard = host.shard { done(shard, counts) }
        }
    }
}
