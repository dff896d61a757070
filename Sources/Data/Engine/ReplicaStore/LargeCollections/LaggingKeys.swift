internal import MartletEssentials
internal import MartletRecords

/// The large collections of which this replica has lately failed to take another's changes.
///
/// An entry lasts only briefly, because the replica that had the changes may never return. While
/// it still has them, the next write or read fails the same way and renews the entry.
struct LaggingKeys: Sendable {
    private static let lifeNs: UInt64 = 250_000_000
    private static let countMax = 4096

    /// Looked up and never iterated.
    private var endsNs: [ObjectKey: UInt64] = [:]
    private var lastEndNs: UInt64 = 0

    @inline(__always) var isEmpty: Bool { endsNs.isEmpty }

    func contains(_ key: ObjectKey, _ now: Now) -> Bool { now.monotonicNs < endsNs[key] ?? 0 }

    mutating func insert(_ key: ObjectKey, _ now: Now) {
        if endsNs.count >= Self.countMax { endsNs = [:] }
        lastEndNs = now.monotonicNs + Self.lifeNs
        endsNs[key] = lastEndNs
    }

    mutating func tick(nowNs: UInt64) {
        if !endsNs.isEmpty, nowNs >= lastEndNs { endsNs = [:] }
    }
}

/// What this replica knows of its own fitness for one key.
extension ReplicaStore {
    /// False if none of the following can hold.
    @inline(__always) var hasLaggingKeys: Bool {
        !lagging.isEmpty || !copies.incoming.isEmpty || cellWaiters.isFetching
    }

    /// Whether it lacks changes of the key, and will not have them in time for a command.
    @inline(never)
    mutating func isCatchingUp(on key: ObjectKey, _ now: Now) -> Bool {
        lagging.contains(key, now) || copies.isFarBehind(key, now)
    }

    /// Whether it has been sent a write of the key that it has not stored.
    @inline(never)
    mutating func mayLackWrite(of key: ObjectKey, _ context: borrowing ShardContext) -> Bool {
        isCatchingUp(on: key, context.now) || cellWaiters.isFetching(key, context)
    }

    /// This replica could not take changes that the source has. Another region's changes to a local
    /// key do not count, since no quorum needs them.
    mutating func noteLag(behind source: CellSource, _ context: borrowing ShardContext) {
        guard context.routing.canReach(source.node), !source.isRemote(context) else { return }
        lagging.insert(source.key, context.now)
    }

    /// Whether a replica with this fingerprint has to compare or copy the collection before it can
    /// store a patch of it.
    mutating func isFarBehind(
        _ fingerprint: UInt64, _ handle: CacheHandle, _ context: borrowing ShardContext
    ) -> Bool {
        guard let spill = cache.look(handle, { $0.spill }) else { return false }
        return !spill.reachesBack(to: fingerprint) && !Self.isCheapToSend(spill.stored, context)
    }
}

extension ReplicaStore {
    /// Whether this replica cannot complete its copy of the key in time, and another may have one.
    mutating func leavesToPeers(
        _ key: ObjectKey, _ replicas: ReplicaSet, _ context: inout ShardContext
    ) -> Bool {
        replicas.isHeldHere && isCatchingUp(on: key, context.now)
            && context.routing.canReachPrimary(of: replicas)
    }
}
