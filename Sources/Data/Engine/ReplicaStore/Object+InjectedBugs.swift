internal import MartletAntiEntropy
internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPlacement

/// What the store's injected bugs do to an object. A server contains none of it.
extension Object {
    /// `ShardContext.merge`, unless a bug is injected.
    @inline(__always)
    mutating func mergeReplica(_ other: Object, _ context: borrowing ShardContext) -> Bool {
        if injected(.overwritesInsteadOfMerging) { return exchange(&self, with: other) != other }
        if injected(.mergeDropsConcurrentAdds) { return replaceElements(with: other, context) }
        if injected(.removalBeatsUnseenAdd), other.isUnseenRemoval(of: self) { dropAllEntries() }
        if injected(.lastWriterWins) { return keepLatest(with: other) }
        return context.merge(other, into: &self)
    }

    private mutating func replaceElements(with other: Object, _ context: ShardContext) -> Bool {
        guard other.needsCollections, other.hasValue,
            let result = replaced(by: other, nowMs: context.expiredMs)
        else { return context.merge(other, into: &self) }
        return exchange(&self, with: result) != result
    }

    private func isUnseenRemoval(of object: Object) -> Bool {
        needsCollections && !hasValue && !object.context.includes(context)
    }

    private mutating func keepLatest(with other: Object) -> Bool {
        guard merge(other) else { return false }
        dropEntries(upTo: Timestamp(rawValue: latestStamp.rawValue &- 1))
        return true
    }

    /// Adds an assigned value as a sibling. Returns false for other mutations.
    mutating func add(_ mutation: Mutation, _ dot: Dot, _ stamp: Timestamp) -> Bool {
        guard case .assign(let value, _, _) = mutation else { return false }
        write(value, seen: Sighting(), dot: dot, stamp: stamp)
        return true
    }

    mutating func forgetIfDeleted() { if !hasValue { self = Object() } }

    mutating func dropAllEntries() { dropEntries(upTo: latestStamp) }

    mutating func dropOldestEntry() {
        if let oldest = entries.map(\.stamp).min() { dropEntries(upTo: oldest) }
    }

    mutating func claimBase(of patch: ObjectPatch) {
        for entry in patch.base?.entries ?? InlineFirst() {
            for counter in 1...entry.counter { note(Dot(actor: entry.actor, counter: counter)) }
        }
    }

    func digestWithExpiry(at position: Position) -> KeyMark {
        digest(at: position, fingerprint: fingerprint)
    }

    func allActors(of nodes: Set<NodeNumber>) -> [Actor] {
        context.entries.map(\.actor).filter { nodes.contains($0.node) }
    }
}
