internal import MartletEngine
internal import MartletLogging
internal import MartletMembership
internal import MartletPlacement
internal import MartletPlatform
internal import MartletRecords
internal import MartletStorage
internal import Synchronization

/// Getting space back: while the disk is nearly full, one partition after the other; where
/// partitions have moved away; and wherever SST files hold much garbage.
extension Housekeeping {
    /// Between two looks at the disk, and after a round that gained nothing.
    private static let reclaimPauseMs: UInt64 = 1000
    /// Between two partitions. Compaction has its own threads, but the disk is everybody's.
    private static let reclaimStepPauseMs: UInt64 = 50

    func reclaim(on host: any UpkeepHost, afterMs pauseMs: UInt64 = reclaimPauseMs) {
        host.loop.after(ms: pauseMs) { [self, unowned host] in
            guard services.storage.spaceState != .ample else {
                reclaimPlan.withLock { $0.end() }
                return reclaim(on: host)
            }
            services.countValues { [self] in reclaimNext($1, $0) }
        }
    }

    private func reclaimNext(_ counts: [[Int]], _ host: any UpkeepHost) {
        let partitioning = host.topology.partitioning
        var sums = [Int](repeating: 0, count: partitioning.count)
        // Not those of a shard that has split its partitions sooner or later than this one.
        for part in counts where part.count == sums.count {
            for index in sums.indices { sums[index] += part[index] }
        }
        guard let index = reclaimPlan.withLock({ $0.next(sums) }) else {
            return reclaim(on: host)
        }
        let positions = partitioning.positions(of: PartitionID(rawValue: UInt16(index)))
        let isAccepted = services.workers.submit { [self] in
            let isDone = reclaim(positions)
            services.run(at: Position(rawValue: 0)) { [self] host in
                let pauseMs = isDone ? Self.reclaimStepPauseMs : Self.reclaimPauseMs
                reclaim(on: host, afterMs: host.lengthened(pauseMs: pauseMs))
            }
        }
        if !isAccepted { reclaim(on: host) }
    }

    /// On a worker, about once a second: gives back the space of partitions that others hold now.
    func removeLeftovers() {
        guard SystemClock.monotonicNs() >= leftoversRestNs.load(ordering: .relaxed) else { return }
        let topology = services.reachability.current.topology
        let next = leftovers.withLock {
            $0.next(topology, of: services.nodeID, bytes: services.storage.tableBytes(at:))
        }
        guard let next, reclaim(next.positions) else { return }
        let restMs = next.keptBytes * 1000 / UInt64(services.leaseBackgroundRate())
        leftoversRestNs.store(SystemClock.monotonicNs() + restMs * 1_000_000, ordering: .relaxed)
    }

    /// On a worker, about once a second: see `SpaceReclaimer`.
    func removeGarbage() {
        guard let storage = services.storage as? RocksDBStorage else { return }
        do throws(StorageError) {
            let count = try reclaimer.withLock { reclaimer throws(StorageError) in
                try reclaimer.step(
                    storage, nowNs: { SystemClock.monotonicNs() },
                    bytesPerSecond: { services.leaseBackgroundRate() })
            }
            for _ in 0..<count { services.noteReclaim() }
        } catch {
            services.log.error("space cannot be reclaimed", ["reason": .describing(error)])
        }
    }

    /// On a worker. Returns whether there was room for it.
    private func reclaim(_ positions: ClosedRange<Position>) -> Bool {
        do throws(StorageError) {
            let isDone = try services.storage.reclaim(
                .objects, from: RecordKey.first(at: positions.lowerBound),
                to: RecordKey.end(of: positions.upperBound))
            if isDone { services.noteReclaim() }
            return isDone
        } catch {
            services.log.error("space cannot be reclaimed", ["reason": .describing(error)])
            return false
        }
    }
}

extension StorageEngine {
    /// Of the objects at these positions: see `tableBytes(_:from:to:)`.
    func tableBytes(at positions: ClosedRange<Position>) -> UInt64 {
        tableBytes(
            .objects, from: RecordKey.first(at: positions.lowerBound),
            to: RecordKey.end(of: positions.upperBound))
    }
}
