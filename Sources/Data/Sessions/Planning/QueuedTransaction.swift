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
        /// The slot of all its keys, if that slot's coordinator can run it.
        private(set) var slot: UInt16?
        /// What it asks for itself.
        private(set) var consistency: ConsistencyOverride?
        /// Whether it works with a causal context, and so cannot run in a transaction.
        private(set) var isCausal = false
        /// The database of its last key, if it names one.
        private var namedDatabase: Database?

        /// Finds out now what `EXEC` needs to know: by then there may be 100,000 commands.
        ///
        /// - Parameter isDirect: whether a multi-key command needs no transaction.
        init(
            _ words: [[UInt8]], _ id: CommandID?, _ invocation: Invocation,
            isDirect: (MultiKeyPlan) -> Bool
        ) {
            (self.words, self.id) = (words, id)
            switch invocation {
            case .key(let request):
                (slot, consistency) = (Position(of: request.key).slot, request.consistency)
                isCausal = !request.operation.mayRunInTransaction
            // A slot's coordinator orders its locks within one database, and could deadlock.
            case .plan(let plan) where plan.namedDatabase != nil: namedDatabase = plan.namedDatabase
            // In a block that runs in parts, these are transactions of their own.
            case .plan(let plan)
            where id.map(RequestPlanner.writesWhatItReads) == true && !isDirect(plan):
                break
            case .session(let id, _) where id.runsScript: break
            case .plan, .session, .failure:
                if CommandUse.readsUnnamedKeys(ArgumentList(words)) { break }
                let slots = CommandTable.keys(in: words).lazy.map { Position(of: $0).slot }
                if let first = slots.first, slots.allSatisfy({ $0 == first }) { slot = first }
            }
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
