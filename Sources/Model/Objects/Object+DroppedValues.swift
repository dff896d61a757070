public import MartletCausality
internal import MartletEssentials

// `expire(nowMs:)` drops a string's values and keeps their dots. A concurrent write can still
// extend the key's life, and the values then have to come from a replica that has not dropped them.

extension Object {
    /// Values of earlier lives do not count.
    public var hasDroppedValue: Bool {
        for index in entries.indices
        where entries[index].content.hasExpired && life.shows(entries[index].stamp) {
            return true
        }
        return false
    }

    public var droppedDots: [Dot] {
        entries.filter { $0.content.hasExpired && life.shows($0.stamp) }.map(\.dot)
    }

    /// Takes the dropped values that `other` has, and nothing else. Returns whether it had any.
    public mutating func restoreValues(from other: Object) -> Bool {
        var isChanged = false
        for index in entries.indices where entries[index].content.hasExpired {
            let dot = entries[index].dot
            guard let kept = other.entries.first(where: { $0.dot == dot && $0.content.isLive })
            else { continue }
            entries[index].adopt(contentOf: kept)
            isChanged = true
        }
        return isChanged
    }
}
