internal import MartletCommands

/// How the commands of a `MULTI` block are carried out: as an `AtomicBlock` if possible. Otherwise
/// those on keys of one slot together, by the
/// slot's coordinator, and side by side with those of other slots. What is about several slots, or
/// about no key, has its turn when all before it is done.
struct TransactionScript {
    enum Step {
        /// The places of commands on keys of one slot, for each slot.
        case slots([(slot: UInt16, commands: [Int])])
        case command(Int)
        case transaction(AtomicBlock.Part)
    }

    private(set) var steps: [Step] = []
    /// Whether all keys, watched ones too, are in one slot, and nothing else is to be done.
    private(set) var isOneSlot = false
    /// Otherwise, if all watched keys are in one slot: the commands on that slot that run before
    /// all steps, together with the check of those keys and under their locks.
    private(set) var guarded: [Int] = []

    /// Set for an `AtomicBlock`, whose first transaction checks the watched keys.
    private(set) var listings: DeferredListings?

    init(_ block: AtomicBlock) { (steps, listings) = (block.steps, block.listings) }

    /// Whether commands on keys may pass this one.
    private static func isIndependent(_ id: CommandID) -> Bool {
        let spec = CommandTable.spec(id)
        return id.publishes
            || spec.keys.isEmpty && !spec.categories.contains(.keyspace) && id != .select
                && id != .consistency
    }

    /// - Parameter watched: the slots of the watched keys; nil for a key of another database.
    init(_ commands: [QueuedTransaction.Command], watched: [UInt16?]) {
        if let slot = commands.first?.slot {
            isOneSlot = (commands.map(\.slot) + watched).allSatisfy { $0 == slot }
        }
        if !isOneSlot, case let slot?? = watched.first, watched.allSatisfy({ $0 == slot }) {
            guarded = commands.indices.prefix { index in
                commands[index].slot != nil
                    || commands[index].id.map(Self.isIndependent) == true
            }.filter { commands[$0].slot == slot }
        }
        var skipped = guarded[...]
        var group: [(slot: UInt16, commands: [Int])] = []
        // Where a slot stands in `group`. Looked up and never iterated.
        var places: [UInt16: Int] = [:]
        for index in commands.indices {
            guard skipped.first != index else {
                skipped.removeFirst()
                continue
            }
            guard let slot = commands[index].slot else {
                if !group.isEmpty { steps.append(.slots(group)) }
                steps.append(.command(index))
                (group, places) = ([], [:])
                continue
            }
            if let place = places[slot] {
                group[place].commands.append(index)
            } else {
                places[slot] = group.count
                group.append((slot, [index]))
            }
        }
        if !group.isEmpty { steps.append(.slots(group)) }
    }
}
