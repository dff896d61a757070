internal import MartletEssentials
internal import MartletRecords

/// Which hints were stored lately: whoever has read some, and removes them when they are handed
/// over, must leave what came since.
///
/// Changes are numbered. What was read at one is what is stored as long as none of its key has come
/// after it.
struct HintChanges: Sendable {
    private struct Name: Hashable {
        let target: NodeNumber
        let key: ObjectKey
    }

    /// Keys remembered; past it all count as changed, and are offered once more.
    static let countMax = 65_536

    private(set) var last: UInt64 = 0
    /// Looked up and never iterated.
    private var numbers: [Name: UInt64] = [:]
    /// Whatever was read before this one counts as changed.
    private var forgotten: UInt64 = 0
    /// Whether anybody reads hints: nothing is remembered else.
    private var isWatched = false

    /// Somebody begins, or goes on, to read hints; or nobody does.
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

    /// Hints were dropped: nothing is as it was read.
    mutating func forgetAll() {
        last += 1
        forgotten = last
        numbers = [:]
    }

    func hasChanged(_ key: ObjectKey, of target: NodeNumber, since number: UInt64) -> Bool {
        number < forgotten || numbers[Name(target: target, key: key)] ?? 0 > number
    }
}
