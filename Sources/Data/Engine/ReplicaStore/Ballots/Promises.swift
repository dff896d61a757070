internal import MartletEssentials
internal import MartletInjection
internal import MartletPlacement

/// The ballots below which this shard accepts no proposal, and the source of its own.
///
/// Promises stay in memory, in a table of fixed size. Forgetting one raises a floor to it, which
/// can only refuse more. A restart raises the floor to a ceiling that was stored ahead of use.
///
/// Invariant: no ballot that was promised, drawn or observed is above the ceiling.
struct Promises: Sendable {
    private struct Slot {
        var position = Position(rawValue: 0)
        var ballot = Ballot.zero
        /// For the other positions of this slot.
        var floor = Ballot.zero
    }

    /// How far a stored ceiling is ahead.
    private static let span: UInt64 = 1 << 22
    /// More than the rounds that wait for one key.
    private static let lead: UInt64 = 1024

    /// Empty until the first promise. Their number is a power of two.
    private var slots: [Slot] = []
    private var floor = Ballot.zero
    private var counter: UInt64 = 0
    /// The last two ceilings, each with the batch that has stored it.
    private var ceiling: (counter: UInt64, batch: UInt64) = (0, 0)
    private var previous: (counter: UInt64, batch: UInt64) = (0, 0)

    /// - Parameter stored: the ceiling of earlier runs.
    mutating func restore(ceiling stored: UInt64) {
        if injected(.forgetsPromises) { return }
        (counter, ceiling.counter) = (max(counter, stored), max(ceiling.counter, stored))
        forgetAll()
    }

    /// At least every ballot that was promised for a key at this position.
    @inline(__always)
    func highest(at position: Position) -> Ballot {
        guard !slots.isEmpty else { return floor }
        let slot = slots[index(of: position)]
        return max(floor, slot.position == position ? slot.ballot : slot.floor)
    }

    mutating func promise(_ ballot: Ballot, at position: Position, _ context: inout ShardContext) {
        observe(ballot, &context)
        if slots.isEmpty { slots = Array(repeating: Slot(), count: context.settings.promiseSlots) }
        var slot = slots[index(of: position)]
        if slot.position != position {
            slot = Slot(position: position, ballot: slot.floor, floor: max(slot.floor, slot.ballot))
        }
        slot.ballot = max(slot.ballot, ballot)
        slots[index(of: position)] = slot
    }

    /// A ballot of this node above `least` and all that the shard has observed.
    mutating func draw(above least: Ballot, _ context: inout ShardContext) -> Ballot {
        let ballot = Ballot(counter: max(counter, least.counter) + 1, node: context.settings.node)
        observe(ballot, &context)
        return ballot
    }

    @inline(__always)
    mutating func observe(_ ballot: Ballot, _ context: inout ShardContext) {
        counter = max(counter, ballot.counter)
        if counter > ceiling.counter { raiseCeiling(&context) }
    }
    /// Stores the next ceiling early, so that no round waits for it.
    mutating func tick(_ context: inout ShardContext) {
        guard counter + Self.span / 2 > ceiling.counter, context.routing.usesBallots,
            !context.space.isLow
        else { return }
        raiseCeiling(&context)
    }

    /// A round was raised to this ballot too late, and starts again. Each round in the key's queue
    /// will be raised further, so its next ballot needs a lead to be the highest at its turn.
    mutating func overtake(_ ballot: Ballot, _ context: inout ShardContext) {
        observe(Ballot(counter: ballot.counter + Self.lead, node: ballot.node), &context)
    }
    /// A record with this version is being deleted.
    mutating func forget(version: Ballot, _ context: inout ShardContext) {
        if injected(.purgeForgetsVersion) { return }
        observe(version, &context)
        floor = max(floor, version)
    }

    /// Refuses every ballot that was observed so far.
    mutating func forgetAll() {
        if counter > 0 { floor = Ballot(counter: counter, node: NodeNumber(rawValue: .max)) }
    }

    /// Extends the hold of a message that relies on a promise, until a restart would keep that.
    @inline(__always)
    func covering(_ hold: Hold, _ context: borrowing ShardContext) -> Hold {
        let own = Hold(
            batch: counter <= previous.counter ? previous.batch : ceiling.batch,
            isDurable: context.settings.acknowledgesDurable)
        return context.batches.hold(hold, and: own)
    }

    @inline(never)
    private mutating func raiseCeiling(_ context: inout ShardContext) {
        previous = exchange(&ceiling, with: (counter + Self.span, context.batches.open))
        context.write(
            BallotRecords.storing(ceiling: ceiling.counter, ofShard: context.settings.shard))
    }

    @inline(__always)
    private func index(of position: Position) -> Int {
        Int(truncatingIfNeeded: position.rawValue) & (slots.count - 1)
    }
}
