internal import MartletEssentials
internal import MartletRecords

/// Other coordinators' reads that have met an open intent. It may be chosen and acknowledged, so
/// they wait until it closes or is overdue.
struct ParkedChecks: Sendable {
    struct Parked: Sendable {
        let check: StoreWaiters.PeerCheck
        /// Of that intent. A later one was accepted after the read began, and need not be awaited.
        let ballot: Ballot
        let scope: UInt8
    }

    private var byKey = KeyTable<[Parked]>()
    private(set) var count = 0

    mutating func add(_ parked: Parked, on key: ObjectKey) {
        byKey.values[byKey.index(of: key) ?? byKey.insert([], for: key)].append(parked)
        count += 1
    }

    mutating func take(_ key: ObjectKey) -> [Parked] {
        guard count > 0, let index = byKey.index(of: key) else { return [] }
        count -= byKey.values[index].count
        return byKey.remove(at: index)
    }
}
