internal import MartletCommands
internal import MartletRESP

/// What a connection has said between `MULTI` and `EXEC`.
///
/// Invariant: every queued command is known, and has a right number of words.
struct QueuedTransaction {
    static let countMax = 1 << 18
    /// To free so many commands takes a millisecond.
    static let largeMin = 4096

    struct Command {
        let words: [[UInt8]]
        /// The slot of all its keys; nil where it has none, or several.
        let slot: UInt16?
        /// What it asks for itself.
        let consistency: ConsistencyOverride?
        let id: CommandID?

        /// Its memory, about: each word is an array of its own.
        var size: Int { words.reduce(64) { $0 + $1.count + 48 } }
    }

    private(set) var commands: [Command] = []
    private(set) var size = 0
    /// Bytes that the commands take.
    private(set) var memorySize = 0
    /// A command was refused: nothing is carried out.
    private(set) var isBroken = false
    private(set) var hasWrites = false

    /// - Parameter sizeMax: bytes of all words together.
    mutating func append(_ command: Command, isWrite: Bool, sizeMax: Int) -> Reply {
        let added = command.words.reduce(0) { $0 + $1.count }
        // Nothing of it will be carried out.
        guard !isBroken else { return .simple("QUEUED") }
        guard commands.count < Self.countMax, size + added <= sizeMax else {
            return refuse(
                .error(
                    "ERR a transaction has at most \(Self.countMax) commands of \(sizeMax) bytes"
                        + " together"))
        }
        size += added
        memorySize += command.size
        commands.append(command)
        hasWrites = hasWrites || isWrite
        return .simple("QUEUED")
    }

    var isLarge: Bool { commands.count >= Self.largeMin }

    mutating func refuse(_ reply: Reply) -> Reply {
        isBroken = true
        (commands, memorySize) = ([], 0)
        return reply
    }
}

/// How the commands of a transaction are carried out: those on keys of one slot together, by the
/// slot's coordinator, and side by side with those of other slots. What is about several slots, or
/// about no key, has its turn when all before it is done.
struct TransactionScript {
    enum Step {
        /// The places of commands on keys of one slot, for each slot.
        case slots([(slot: UInt16, commands: [Int])])
        case command(Int)
    }

    private(set) var steps: [Step] = []
    /// Whether all keys, watched ones too, are in one slot, and nothing else is to be done.
    private(set) var isOneSlot = false

    /// - Parameters:
    ///   - watched: the slots of the watched keys; nil for a key of another database.
    ///   - slotOf: the slot of all keys of a command; nil where it has none, or several.
    init(count: Int, watched: [UInt16?], slotOf: (Int) -> UInt16?) {
        var group: [(slot: UInt16, commands: [Int])] = []
        // Where a slot stands in `group`. Looked up and never iterated.
        var places: [UInt16: Int] = [:]
        for index in 0..<count {
            guard let slot = slotOf(index) else {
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
        guard steps.count == 1, case .slots(let slots) = steps[0], slots.count == 1 else { return }
        isOneSlot = watched.allSatisfy { $0 == slots[0].slot }
    }
}
