public import MartletEssentials

/// Retired actors: those of which every replica has every event, and that will make no more.
///
/// A context replaces their entries by one *floor* for each node, which contains every dot of the
/// node's actors up to its epoch. A floor is kept among the exceptions, as a dot whose counter no
/// event can have: `floorBase` plus the number of events that it stands for.
extension CausalContext {
    static let floorBase = counterDecodedMax

    public var hasRetiredActors: Bool { exceptions.contains(where: \.isFloor) }

    public func isRetired(_ actor: Actor) -> Bool { exceptions.contains { $0.retires(actor) } }

    /// The number of actors whose nodes have a later one.
    public var replacedActorCount: Int {
        entries.indices.dropFirst().count { entries[$0 - 1].actor.node == entries[$0].actor.node }
    }

    /// Retires the node's actors with a lower epoch.
    public mutating func retireActors(of node: NodeNumber, beforeEpochMs epochMs: UInt64) {
        guard
            let last = entries.last(where: { $0.actor.node == node && $0.actor.epochMs < epochMs })
        else { return }
        var rest = self
        rest.removeActors(upTo: last.actor)
        let events = min(max(eventCount &- rest.eventCount, 1), Self.floorBase - 1)
        insert(Dot(actor: last.actor, counter: Self.floorBase + events))
    }

    mutating func removeActors(upTo last: Actor) {
        remove(
            (entries.map(\.actor) + exceptions.map(\.actor)).filter {
                $0.node == last.node && $0 <= last
            })
    }
}

extension Dot {
    /// See `CausalContext.retireActors`.
    public var isFloor: Bool { counter > CausalContext.floorBase }

    func retires(_ other: Actor) -> Bool { isFloor && other.node == actor.node && other <= actor }

    /// Whether an exception stands for `other`.
    func includes(_ other: Dot) -> Bool { self == other || retires(other.actor) && other <= self }
}
