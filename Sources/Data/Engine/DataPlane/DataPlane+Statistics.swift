internal import MartletAntiEntropy
public import MartletEssentials
public import MartletMembership
package import MartletObjects
public import MartletPlacement
public import MartletRecords

/// What the server reads between events.
extension DataPlane {
    public var counters: ShardCounters { context.counters }

    /// The keys of these partitions. `KeyCount` extrapolates to those that are not counted yet.
    public func keyCount(of partitions: [PartitionID], nowMs: UInt64) -> KeyCount {
        var count = KeyCount(partitionsHeld: partitions.count)
        for census in partitions.compactMap({ store.trees.whole.estimate(of: $0).census }) {
            count.partitionsCounted += 1
            for (index, tally) in census.tallies.enumerated() {
                // The sweeper counts expired keys off one by one, unless all have expired.
                let leftMs = tally.remainingMs(nowMs: nowMs)
                count.add(
                    KeyCount.Tally(
                        counted: tally.keys, expired: leftMs == nil ? tally.expiring : 0,
                        expiring: leftMs == nil ? 0 : tally.expiring,
                        // Bounded, so that the sum over all partitions cannot overflow.
                        leftMs: min(max(leftMs ?? 0, -(1 << 48)), 1 << 48)), at: index)
            }
        }
        return count
    }

    /// Of this shard's partitions that the node speaks for: what `DBSIZE` adds up over the members.
    public func ledKeyCount(in topology: Topology, nowMs: UInt64) -> KeyCount {
        let (status, own) = (maintenanceStatus, context.settings.node)
        let led = topology.partitioning.all.filter {
            context.isOfThisShard($0) && topology.isLed($0, by: own, canReach: canReach)
                && !status.withholds($0)
        }
        return keyCount(of: led, nowMs: nowMs)
    }

    /// How many keys of each partition have a value.
    public var valueCounts: [Int] {
        context.routing.partitioning.all.map { store.trees.whole.estimate(of: $0).total.values }
    }

    /// The server reports foreground latencies to it; without them it allows full speed.
    public var pacer: Pacer {
        get { context.pacer }
        _modify { yield &context.pacer }
    }

    /// The highest actor epoch, which a clean stop stores as the next trust horizon's floor.
    public var epochReachedMs: UInt64 { store.dots.epochReachedMs }

    /// After a clean stop, the next run must not reuse actors below this epoch.
    public var horizonAtStopMs: UInt64 { store.dots.horizonAtStopMs }

    public var epoch: UInt64 { context.routing.epoch }

    public var isDiskStalled: Bool { context.disk.isStalled }

    public func canReach(_ node: NodeNumber) -> Bool { context.routing.canReach(node) }

    /// Whether some member is unreachable, and may still be back within `ms` of falling silent.
    public mutating func readHasSilentMember(forMs ms: UInt32) -> Bool {
        context.routing.members.contains { context.awaits($0, forMs: ms) }
    }

    /// This node's `catchingUp` is the one that it has announced, so that all members agree on it.
    public mutating func readFitness(of node: NodeNumber) -> Fitness {
        context.routing.fitness(of: node)
    }

    public mutating func readIsCatchingUp(_ node: NodeNumber) -> Bool {
        context.routing.state(of: node).isCatchingUp
    }

    public mutating func readCatchUp() -> CatchUpStatus {
        let (count, isSinceStart) = maintenance.antiEntropy.catchUp.progress
        return CatchUpStatus(
            uncomparedSinceStart: isSinceStart ? count : 0,
            isCatchingUp: count > 0 || store.copies.isFarBehind(context.now))
    }

    /// Whether the topology epoch is confirmed, so that commands may run.
    public func isEpochConfirmed(now: Now) -> Bool {
        context.confirmation.isFresh && now.monotonicNs < coordination.confirmedUntilNs
            || context.routing.isAlone
    }
    public mutating func readIsEpochConfirmed(now: Now) -> Bool { isEpochConfirmed(now: now) }

    /// Bytes of decoded objects held in memory.
    public var cacheBytes: Int { store.cache.bytes }

    public var parkedCount: Int { store.loads.count }

    /// Bytes of the writes in flight and of their waiters.
    public var writeBytes: Int { coordination.writeBytes }

    /// Requests that wait for replicas, the disk or other requests.
    public var inFlightCount: Int { coordination.inFlightCount }

    /// Whether any command or transaction is being coordinated, forwarded or streamed here.
    public var isCoordinating: Bool { coordination.isBusy || !context.replySources.isEmpty }

    /// Takes linear time.
    public var occupancy: Occupancy {
        coordination.hasLockedKeys || !store.acceptor.isEmpty
            ? .locked : coordination.writesCount > 0 ? .writing : .idle
    }

    public var admission: Admission {
        get { coordination.admission }
        _modify { yield &coordination.admission }
    }

    /// Whether an admitted command may still time out before it starts.
    public mutating func isAwaitingBegin(atNs nowNs: UInt64) -> Bool {
        coordination.latestBeginNs > nowNs
    }

    /// Whether reads without locks need to know when each batch was closed.
    public var datesChanges: Bool { mutating get { store.recentChanges.isOn } }

    /// Whether this node's own clock can be trusted with coordinating.
    public var clockJudgement: ClockJudgement { coordination.clockJudgement }

    /// Whether client writes are paused for a membership decision.
    public var areWritesHeld: Bool { coordination.areWritesHeld }

    /// Too expensive for every pass.
    public var maintenanceStatus: MaintenanceStatus {
        MaintenanceStatus(
            maintenance: maintenance, inFlight: coordination, store: store, context: context)
    }

    /// Takes time linear in the number of partitions.
    public var logStatistics: LogStatistics {
        LogStatistics(coordination.logs, nowNs: context.now.monotonicNs)
    }

    /// What this node knows of the log of the key's partition.
    package func logView(of key: ObjectKey) -> LogView {
        LogView(coordination.logs, context.routing.partition(of: key))
    }

    /// The keys with writes in this shard's partition logs or intents, which its store may lack.
    public func pendingKeys(in positions: ClosedRange<Position>) -> [ObjectKey] {
        coordination.logs.writtenKeys(in: positions)
            + (store.acceptor.keys + coordination.locks.intents.keys).filter {
                positions.contains($0.position)
            }
    }

    /// What a page of `scan` need not read of this shard's partitions.
    public func skips(of scan: PageScan) -> ScanSkips {
        ScanSkips(scan, store.trees.whole, store.vnodes, context)
    }

    /// Partitions that are not served because they are unverified.
    public mutating func readUnverifiedCount() -> Int { context.routing.unverified.unservedCount }

    /// Whether stores wait for `closeBatch`.
    public var hasOpenBatch: Bool { context.batches.hasStores }
    public mutating func readHasOpenBatch() -> Bool { context.batches.hasStores }

    /// Whether background work has asked for this read.
    public mutating func readIsInBackground(_ token: ReadToken) -> Bool {
        token.family == .objects && store.isReadingAhead(token.number)
    }

    /// When a request or background work next needs `ticked`; .max for never. Read it at the end of
    /// a pass, so that requests answered in time cost no timer.
    @inline(__always) public var nextWakeNs: UInt64 {
        min(coordination.wakeNs, maintenance.wakeNs)
    }

    /// The `read…` accessors are mutating so that calling them does not copy the data plane. If
    /// this one were inlined into another module, it would.
    @inline(never) public mutating func readNextWakeNs() -> UInt64 { nextWakeNs }

    @inline(never) public mutating func readCanReach(_ node: NodeNumber) -> Bool { canReach(node) }

    /// When `ticked` may take long, since commands on large values wait for it; .max for never.
    public mutating func readHeavyWorkNs() -> UInt64 { coordination.heavyWorkWakeNs }

    /// For the simulator: what still holds something although every command has been answered.
    package var leftovers: [String] {
        coordination.leftovers + (store.cache.hasPins ? ["pinned cache entries"] : [])
    }

    /// For the simulator: the object of a key if it is in memory. Counts as a use.
    package mutating func cached(_ key: ObjectKey) -> Object? {
        store.peek(key).map { store.copy(of: $0) }
    }
}
