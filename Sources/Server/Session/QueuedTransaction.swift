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
        /// The slot of all its keys; nil where it has none or several, or names a database.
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
