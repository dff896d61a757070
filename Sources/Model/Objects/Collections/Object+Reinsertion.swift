public import MartletCausality
internal import MartletEssentials

/// What tells a deleted list or sorted set from one that pops have emptied. A popped element that
/// could not be delivered goes back only into the latter.
///
/// Both traces are states that other writes can leave too, so they need no format of their own.
extension Object {
    /// Whether only the TTL entry of a collection is left. `DEL` must still write then.
    public var isVacated: Bool {
        collections?.tables.allSatisfy { $0.count > 0 && $0.elementCount == 0 } == true
            && entries.count > 0
            && !entries.contains(where: \.hasContent)
    }

    /// Whether the key was deleted, overwritten or flushed after it had the context `earlier`.
    public func isDiscarded(since earlier: CausalContext) -> Bool {
        let actors = earlier.entries.map(\.actor) + earlier.exceptions.map(\.actor)
        return actors.allSatisfy { context.highestCounter(of: $0) == 0 }
            || covered.contains { $0.counter > earlier.highestCounter(of: $0.actor) }
    }

    mutating func vacate(_ write: Write) {
        removeElements(except: nil, write)
        for entry in entries { cover(entry) }
        entries.removeAll(where: \.hasContent)
    }

    func discardsQueue(_ mutation: Mutation) -> Bool {
        let isQueue =
            collections?.tables.contains { $0.type == .list || $0.type == .sortedSet } == true
        // A reinsertion replaces a vacated collection.
        if case .replace = mutation { return isQueue }
        if case .assign = mutation { return isQueue || isVacated }
        return mutation.isOverwrite && (isQueue || isVacated)
    }

    /// Leaves the mark of an overwritten increment by zero, which outlasts later element writes.
    mutating func noteDiscard(at dot: Dot) {
        covered.note(CounterMark(actor: dot.actor, counter: dot.counter, total: .integer(0)))
    }
}
