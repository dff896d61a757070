internal import MartletEssentials
internal import MartletPlacement
internal import MartletRecords

/// The keys that `Transaction`s hold through this shard, outside partition logs.
///
/// Invariant: a key has at most one branch, and a prepared branch takes no further command.
struct Branches: Sendable {
    private var table = KeyTable<Branch>()
    /// No lease ends earlier.
    private var firstExpiryNs = UInt64.max

    @inline(__always) var isEmpty: Bool { table.isEmpty }
    var all: [Branch] { table.values }

    /// An index is valid until a branch is removed.
    subscript(at index: Int) -> Branch {
        @inline(__always) get { table.values[index] }
        @inline(__always) _modify { yield &table.values[index] }
    }

    func contains(_ key: ObjectKey) -> Bool { table.contains(key) }

    /// Nil unless this transaction has the key's branch.
    func index(of key: ObjectKey, _ id: TransactionID) -> Int? {
        table.index(of: key).flatMap { table.values[$0].id == id ? $0 : nil }
    }

    func hasLocks(ofRound round: UInt64, on key: ObjectKey) -> Bool {
        table.index(of: key).map { table.values[$0].round.id } == round
    }

    /// The branches whose leases have ended. Scans the table only if one may have.
    mutating func expired(nowNs: UInt64) -> [Branch] {
        guard firstExpiryNs <= nowNs else { return [] }
        firstExpiryNs = all.lazy.map(\.expiresNs).filter { $0 > nowNs }.min() ?? .max
        return all.filter { $0.expiresNs <= nowNs }
    }

    mutating func add(_ branch: consuming Branch) {
        let key = branch.key
        invariant(!table.contains(key), "a key has two branches")
        firstExpiryNs = min(isEmpty ? .max : firstExpiryNs, branch.expiresNs)
        table.insert(branch, for: key)
    }

    mutating func remove(_ key: ObjectKey) -> Branch {
        guard let index = table.index(of: key) else { fatalError("no branch is open") }
        return table.remove(at: index)
    }

    mutating func beginRecovery(of key: ObjectKey, untilNs: UInt64) {
        guard let index = table.index(of: key) else { return }
        invariant(table.values[index].isPrepared, "only a prepared branch needs recovery")
        table.values[index].isRecovering = true
        endLease(at: index, ns: untilNs)
    }

    /// A branch may never hear from its driver once its key has moved or its node stops.
    mutating func shortenLeases(where isConcerned: (Branch) -> Bool, _ now: Now) {
        for index in all.indices
        where !table.values[index].isRecovering && isConcerned(table.values[index]) {
            endLease(
                at: index,
                ns: min(table.values[index].expiresNs, now.monotonicNs + Branch.shortLeaseNs))
        }
    }

    private mutating func endLease(at index: Int, ns: UInt64) {
        table.values[index].expiresNs = ns
        table.values[index].isRenewable = false
        firstExpiryNs = min(firstExpiryNs, ns)
    }

    mutating func renewLeases(of id: TransactionID, untilNs: UInt64) {
        for index in all.indices
        where table.values[index].id == id && table.values[index].isRenewable {
            table.values[index].expiresNs = max(table.values[index].expiresNs, untilNs)
        }
    }
}
