public import MartletEssentials
public import MartletMembership
package import MartletObjects
package import MartletRecords

/// What the server asks of a data plane between events, and admins to see of it.
extension DataPlane {
    public var counters: ShardCounters { scope.counters }

    public var vnodes: Vnodes { intake.coordinator.objects.vnodes }

    /// What background work of this shard goes by. The server tells it how long foreground work
    /// took; without that it gives full speed.
    public var pacer: Pacer {
        get { scope.pacer }
        _modify { yield &scope.pacer }
    }

    /// The most actor epochs reach to: what a clean stop writes down as the next horizon's floor.
    public var epochReachedMs: UInt64 { scope.dots.epochReachedMs }

    public var trustHorizonMs: UInt64 { scope.dots.trustHorizonMs }

    /// Actors from before are not to be continued by the next run, if this one ends in order.
    public var horizonAtStopMs: UInt64 { scope.dots.horizonAtStopMs }

    /// The epoch of the topology that this shard serves by.
    public var epoch: UInt64 { scope.routing.epoch }

    /// Whether requests are sent to the node.
    public func canReach(_ node: NodeNumber) -> Bool { scope.routing.canReach(node) }

    /// Whether commands may be carried out, as far as it is known how far others are.
    public func isStandingSure(now: Now) -> Bool {
        scope.isFresh && now.monotonicNs < intake.standing.sureUntilNs || scope.routing.isAlone
    }

    /// Bytes of decoded objects held in memory.
    public var cacheBytes: Int { intake.coordinator.objects.cache.bytes }

    public var parkedCount: Int { intake.coordinator.objects.parkedCount }

    /// Of the writes under way, and of what waits for them.
    public var writeBytes: Int { intake.coordinator.writes.bytes }

    /// Requests that wait for replicas, for the disk's sake, or for others.
    public var inFlightCount: Int { intake.waitingCount }

    /// Whether any command or transaction is being coordinated or forwarded here.
    public var isCoordinating: Bool { intake.waitingCount > 0 || !intake.transactions.isEmpty }

    /// Requests under way that write, or may. Looks at all of them.
    public var writesInFlightCount: Int { intake.writesCount }

    public var admission: Admission {
        get { intake.admission }
        _modify { yield &intake.admission }
    }

    /// Whether a command was taken that may yet become too old to be begun.
    public mutating func isAwaitingBegin(atNs nowNs: UInt64) -> Bool {
        intake.latestBeginNs > nowNs
    }

    /// Whether this node's own clock can be trusted with coordinating.
    public var clockJudgement: ClockJudgement { intake.clockJudgement }

    /// Whether clients' writes wait for a decision about the members.
    public var areWritesHeld: Bool { intake.areWritesHeld }

    /// How far replicas are known to be the same. Copies much: not for every pass.
    public var healing: HealingStatus {
        HealingStatus(
            healer: healer, keeper: keeper, deliverer: deliverer, mover: mover,
            coordinator: intake.coordinator, scope: scope)
    }

    /// Partitions that this node does not serve because they are unverified: see `Gaps`.
    public mutating func readGapCount() -> Int { scope.routing.gaps.unservedCount }

    /// Whether stores wait for `closeBatch`.
    public var hasOpenBatch: Bool { scope.batches.hasStores }
    public mutating func readHasOpenBatch() -> Bool { scope.batches.hasStores }

    /// When `ticked` is due for the sake of a request whose replicas may be late, or of background
    /// work that may then go on; .max for never. To be asked at the end of a pass: requests that
    /// are answered in time cost no timer.
    public var nextWakeNs: UInt64 {
        min(min(intake.wakeNs, healer.wakeNs), min(receiver.wakeNs, deliverer.wakeNs, mover.wakeNs))
    }

    /// The same. Mutating, as the one below, so that the data plane is read where it is: for one
    /// that only looks it would be copied, with each pass of the loop.
    public mutating func readNextWakeNs() -> UInt64 { nextWakeNs }

    /// When `ticked` may take long, since commands on large values wait for it; .max for never.
    public mutating func readHeavyWorkNs() -> UInt64 { intake.heavy.wakeNs }

    /// For the simulator: the object of a key if it is in memory. Counts as a use.
    package mutating func cached(_ key: ObjectKey) -> Object? {
        intake.coordinator.objects.look(for: key).map { intake.coordinator.objects.copy(slot: $0) }
    }
}
