internal import MartletCommands
internal import MartletPlacement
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
        let id: CommandID?
        /// What it asks for itself.
        private(set) var consistency: ConsistencyOverride?
        /// The database of its last key, if it names one.
        private var namedDatabase: Database?

        init(_ words: [[UInt8]], _ id: CommandID?, _ invocation: Invocation) {
            (self.words, self.id) = (words, id)
            if case .key(let request) = invocation { consistency = request.consistency }
            if case .plan(let plan) = invocation { namedDatabase = plan.namedDatabase }
        }

        var mayWrite: Bool {
            guard let id else { return false }
            return CommandTable.spec(id).flags.contains(.write) || id.runsScript && !id.isReadOnly
        }

        func keys(in database: Database) -> [TransactionKey] {
            let keys = CommandTable.keys(in: words).map { TransactionKey($0, in: database) }
            guard let namedDatabase, let last = keys.last else { return keys }
            return [keys[0], TransactionKey(last.bytes, in: namedDatabase)]
        }

        /// Its memory, about: each word is an array of its own.
        var size: Int { words.reduce(64) { $0 + $1.count + 48 } }
    }

    private(set) var commands: [Command] = []
    /// The same as they were parsed, while they are few and each has a single key.
    private(set) var requests: [KeyRequest]? = []
    private(set) var size = 0
    /// Bytes that the commands take.
    private(set) var memorySize = 0
    /// A command was refused: nothing is carried out.
    private(set) var isBroken = false
    private(set) var hasWrites = false

    /// - Parameter sizeMax: bytes of all words together.
    mutating func append(_ command: Command, parsed invocation: Invocation? = nil, sizeMax: Int)
        -> Reply
    {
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
        if case .key(let request) = invocation, !isLarge, size <= TransactionGroup.bytesMax {
            requests?.append(request)
        } else {
            requests = nil
        }
        hasWrites = hasWrites || command.mayWrite
        return .simple("QUEUED")
    }

    var isLarge: Bool { commands.count >= Self.largeMin }

    mutating func refuse(_ reply: Reply) -> Reply {
        isBroken = true
        (commands, memorySize) = ([], 0)
        return reply
    }
}
