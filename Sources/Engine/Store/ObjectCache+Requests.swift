internal import MartletAntiEntropy
internal import MartletCausality
internal import MartletEssentials
internal import MartletObjects
internal import MartletRecords

/// What requests that are under way leave on the slot of their key: they have to know of each
/// other.
extension ObjectCache.Slot {
    /// The object is about to change by something else than the answers to the read under way.
    mutating func keepForReader() {
        if reader != 0, compared == nil { compared = ReadObject(object) }
    }

    /// See `ObjectStore.endRead`.
    mutating func endRead() -> (compared: ReadObject?, isOverruled: Bool) {
        reader = 0
        defer { (compared, isOverruled) = (nil, false) }
        return (compared, isOverruled)
    }

    /// See `ObjectStore.noteWrite`.
    mutating func noteWrite(_ id: UInt64, isAwaited: Bool) {
        writer = id
        guard isAwaited else { return }
        overwriter = id
        pins += 1
    }

    /// See `ObjectStore.letGo`.
    mutating func letGo(_ id: UInt64) -> Bool {
        pins -= 1
        guard overwriter == id else { return false }
        let wasContested = isContested
        overwriter = 0
        isContested = false
        return wasContested
    }

    /// The object is counted as it is now: returns what it was counted as so far, and that.
    mutating func noteLifetime() -> (before: Lifetime, after: Lifetime) {
        let before = exchange(&counted, with: object.lifetime)
        return (before, counted)
    }

    /// Whether no request works on what is held of the key.
    var isIdle: Bool { reader == 0 && overwriter == 0 && !isContested && !isStandIn }

    /// Forgets the object, whose record is deleted in this batch. Returns what it was, and the
    /// latest epoch of `node` that it had.
    mutating func purge(
        in batch: UInt64, by node: NodeNumber
    ) -> (ObjectKey, KeyMark, ownEpochMs: UInt64) {
        defer {
            object = Object()
            mark = .none
            writer = 0
            self.batch = batch
        }
        return (key, mark, object.context.newestEpochMs(of: node))
    }

    /// See `ObjectStore.lift`.
    mutating func lift(above rest: inout Overwrite.Rest, leavesValue: Bool) {
        if leavesValue, object.lift(above: rest.registers) {
            rest.registers = []
        } else {
            rest.spareLosers(in: object)
        }
    }
}
