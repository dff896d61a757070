internal import MartletEssentials
internal import MartletRecords

/// Tracks recently stored hints, so that delivery deletes only those unchanged since it read them.
/// Changes are numbered.
struct HintChanges: Sendable {
    private struct Name: Hashable {
        let target: NodeNumber
        let key: ObjectKey
    }

    /// Beyond this, all keys count as changed and are sent again.
    static let countMax = 65_536

    private(set) var last: UInt64 = 0
    /// Looked up and never iterated.
    private var numbers: [Name: UInt64] = [:]
    /// Hints read before this number count as changed.
    private(set) var forgotten: UInt64 = 0
    /// Changes are tracked only during a delivery.
    private var isWatched = false

    mutating func watch(_ isWatched: Bool) {
        guard isWatched != self.isWatched else { return }
        self.isWatched = isWatched
        forgetAll()
    }

    mutating func note(_ key: ObjectKey, of target: NodeNumber) {
        guard isWatched else { return }
        if numbers.count >= Self.countMax { forgetAll() }
        last += 1
        numbers[Name(target: target, key: key)] = last
    }

    /// Marks every hint as changed.
    mutating func forgetAll() {
        last += 1
        forgotten = last
        numbers = [:]
    }

    func hasChanged(_ key: ObjectKey, of target: NodeNumber, since number: UInt64) -> Bool {
        number < forgotten || numbers[Name(target: target, key: key)] ?? 0 > number
    }
}
