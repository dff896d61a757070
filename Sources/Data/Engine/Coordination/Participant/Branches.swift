internal import MartletCommands
internal import MartletEssentials
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// The keys that `Transaction`s hold through this shard, outside partition logs.
///
/// Invariant: a key has at most one branch, and a prepared branch takes no further command.
struct Branches: Sendable {
    /// Looked up, or iterated in sorted order.
    private var byKey: [ObjectKey: Branch] = [:]
    /// No lease ends earlier.
    private var firstExpiryNs = UInt64.max
    /// When each peer last became unreachable. Looked up and never iterated.
    var driversLostNs: [NodeNumber: UInt64] = [:]

    @inline(__always) var isEmpty: Bool { byKey.isEmpty }

    var all: [Branch] { byKey.sorted { $0.value.locks.round < $1.value.locks.round }.map(\.value) }

    /// The branches whose leases have ended. Scans the table only if one may have.
    mutating func expired(nowNs: UInt64) -> [Branch] {
        guard firstExpiryNs <= nowNs else { return [] }
        let all = all
        firstExpiryNs = all.map(\.expiresNs).filter { $0 > nowNs }.min() ?? .max
        return all.filter { $0.expiresNs <= nowNs }
    }

    subscript(key: ObjectKey) -> Branch? { byKey[key] }

    /// A driver that has restarted while its command waited would never end the branch.
    func isDriverPresent(_ driver: NodeNumber, since ns: UInt64, _ context: borrowing ShardContext)
        -> Bool
    {
        guard ns >= driversLostNs[driver] ?? 0 else { return false }
        if driver == context.routing.node { return true }
        return context.routing.canReach(driver)
    }

    mutating func add(_ branch: Branch) {
        let former = byKey.updateValue(branch, forKey: branch.key)
        invariant(former == nil, "a key has two branches")
        firstExpiryNs = min(firstExpiryNs, branch.expiresNs)
    }

    mutating func remove(_ key: ObjectKey) -> Branch {
        guard let branch = byKey.removeValue(forKey: key) else { fatalError("no branch is open") }
        return branch
    }

    /// Runs a step, unless the branch is prepared or its key has changed in the store.
    mutating func update(
        _ key: ObjectKey, _ store: inout ReplicaStore,
        _ body: (inout Branch, inout ReplicaStore) -> Reply
    ) -> Reply {
        var branch = remove(key)
        defer { add(branch) }
        guard !branch.isPrepared, store.isUndisturbed(branch.staged) else {
            return TransactionStep.lost
        }
        return body(&branch, &store)
    }

    mutating func beginRecovery(of key: ObjectKey, untilNs: UInt64) {
        invariant(byKey[key]?.isPrepared != false, "only a prepared branch needs recovery")
        byKey[key]?.isRecovering = true
        byKey[key]?.expiresNs = untilNs
        firstExpiryNs = min(firstExpiryNs, untilNs)
    }

    /// A node that has ceased to be a primary refuses the commit, so its branch may never end.
    mutating func shortenLeases(where isConcerned: (Position) -> Bool, _ now: Now) {
        for branch in all where isConcerned(branch.key.position) { shortenLease(of: branch, now) }
    }

    mutating func shortenLease(of branch: Branch, _ now: Now) {
        guard !branch.isRecovering else { return }
        byKey[branch.key]?.expiresNs = min(branch.expiresNs, now.monotonicNs + Branch.shortLeaseNs)
        firstExpiryNs = min(firstExpiryNs, now.monotonicNs + Branch.shortLeaseNs)
    }
}
