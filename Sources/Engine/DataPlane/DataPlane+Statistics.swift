public import MartletEssentials
public import MartletMembership
package import MartletObjects
package import MartletRecords

/// What the server asks of a data plane between events, and admins to see of it.
extension DataPlane {
    public var counters: ShardCounters { context.counters }

    public var vnodes: Vnodes { store.vnodes }

    /// What background work of this shard goes by. The server tells it how long foreground work
    /// took; without that it gives full speed.
    public var pacer: Pacer {
        get { context.pacer }
        _modify { yield &context.pacer }
    }

    /// The most actor epochs reach to: what a clean stop writes down as the next horizon's floor.
    public var epochReachedMs: UInt64 { store.dots.epochReachedMs }

    public var trustHorizonMs: UInt64 { store.dots.trustHorizonMs }

    /// Actors from before are not to be continued by the next run, if this one ends in order.
    public var horizonAtStopMs: UInt64 { store.dots.horizonAtStopMs }

    /// The epoch of the topology that this shard serves by.
    public var epoch: UInt64 { context.routing.epoch }

    /// Whether requests are sent to the node.
    public func canReach(_ node: NodeNumber) -> Bool { context.routing.canReach(node) }

    /// Whether commands may be carried out, as far as it is known how far others are.
    public func isEpochConfirmed(now: Now) -> Bool {
        context.confirmation.isFresh && now.monotonicNs < coordination.confirmedUntilNs
            || context.routing.isAlone
    }

    /// Bytes of decoded objects held in memory.
    public var cacheBytes: Int { store.cache.bytes }

    public var parkedCount: Int { store.loads.count }

    /// Of the writes under way, and of what waits for them.
    public var writeBytes: Int { coordination.writeBytes }

    /// Requests that wait for replicas, for the disk's sake, or for others.
    public var inFlightCount: Int { coordination.inFlightCount }

    /// Whether any command or transaction is being coordinated or forwarded here.
    public var isCoordinating: Bool { coordination.isBusy }

    /// Requests under way that write, or may. Looks at all of them.
    public var writesInFlightCount: Int { coordination.writesCount }

    public var admission: Admission {
        get { coordination.admission }
        _modify { yield &coordination.admission }
    }

    /// Whether a command was taken that may yet become too old to be begun.
    public mutating func isAwaitingBegin(atNs nowNs: UInt64) -> Bool {
        coordination.latestBeginNs > nowNs
    }

    /// Whether this node's own clock can be trusted with coordinating.
    public var clockJudgement: ClockJudgement { coordination.clockJudgement }

    /// Whether clients' writes wait for a decision about the members.
    public var areWritesHeld: Bool { coordination.areWritesHeld }

    /// How far replicas are known to be the same. Copies much: not for every pass.
    public var healing: HealingStatus {
        HealingStatus(
            maintenance: maintenance, inFlight: coordination, store: store, context: context)
    }

    /// What a page of `scan` need not read of this shard's partitions.
    public func skips(of scan: PageScan) -> ScanSkips {
        ScanSkips(scan, store.trees.whole, store.vnodes, context)
    }

    /// Partitions that this node does not serve because they are unverified: see `UnverifiedPartitions`.
    public mutating func readUnverifiedCount() -> Int { context.routing.unverified.unservedCount }

    /// Whether stores wait for `closeBatch`.
    public var hasOpenBatch: Bool { context.batches.hasStores }
    public mutating func readHasOpenBatch() -> Bool { context.batches.hasStores }

    /// When `ticked` is due for the sake of a request whose replicas may be late, or of background
    /// work that may then go on; .max for never. To be asked at the end of a pass: requests that
    /// are answered in time cost no timer.
    public var nextWakeNs: UInt64 {
        min(coordination.wakeNs, maintenance.wakeNs)
    }

    /// The same. Mutating, as the one below, so that the data plane is read where it is: for one
    /// that only looks it would be copied, with each pass of the loop.
    public mutating func readNextWakeNs() -> UInt64 { nextWakeNs }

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
