internal import MartletCommands
internal import MartletRESP

/// An `EXEC` or a `WATCH` that is being carried out: gathers the replies to what the session has
/// begun for it, in the order in which that was begun, and makes one reply of them.
struct TransactionExecution {
    /// What the next reply is about.
    enum Expected {
        /// An array for the commands in these places.
        case commands([Int])
        /// The same for the step that checks the watched keys. Anything else ends the block.
        case guarded([Int])
        case command(Int)
        /// A key that is to be watched.
        case version(TransactionKey)
    }

    let commands: [QueuedTransaction.Command]
    /// How long each has taken, with those that were carried out beside it.
    private(set) var durationsNs: [UInt64]
    private let plan: ExecPlan
    private var stepsBegun = 0
    private var replies: [Reply]
    private var expected: [Expected] = []
    private var answered = 0
    /// What the commands and the replies so far take.
    private(set) var bytes: Int
    /// What the commands take.
    private let baseBytes: Int
    /// What the client gets; nil while that is not known.
    private(set) var result: Reply?
    /// The keys that a `WATCH` has looked at.
    private(set) var versions: [WatchedKey]?
    /// What the answer is counted for: its parts are no commands of the client.
    var command: CommandID?
    /// The `EXEC` as the client wrote it; empty for a `WATCH`.
    var words: [[UInt8]] = []
    /// Errors for queued commands that were left out, ascending by their index in the queue.
    var denials: [(index: Int, reply: Reply)] = []

    /// The result, with the denials in their places.
    var reply: Reply? {
        guard !denials.isEmpty, case .array(let replies) = result else { return result }
        var rest = replies[...]
        var all: [Reply] = []
        for denial in denials {
            let count = denial.index - all.count
            all += rest.prefix(count) + [denial.reply]
            rest = rest.dropFirst(count)
        }
        return .array(all + rest)
    }

    init(_ commands: [QueuedTransaction.Command], size: Int, _ plan: ExecPlan) {
        (self.commands, self.plan, bytes, baseBytes) = (commands, plan, size, size)
        replies = [Reply](repeating: .null, count: plan.listings.replyCount)
        durationsNs = [UInt64](repeating: 0, count: plan.listings.replyCount)
    }

    init(watching keys: [TransactionKey]) {
        self.init([], size: 0, ExecPlan(commandCount: 0))
        (versions, expected) = ([], keys.map { .version($0) })
    }

    var writesKeyByKey: Bool { commands.contains(where: \.mayWrite) && !plan.hasTransaction }

    mutating func expect(_ next: Expected) { expected.append(next) }

    /// The next step, once all replies are there; without any left there is a result.
    mutating func nextStep() -> ExecPlan.Step? {
        guard stepsBegun < plan.steps.count else {
            plan.listings.correct(&replies)
            replies.removeLast(replies.count - commands.count)
            result = versions == nil ? .array(replies) : .ok
            return nil
        }
        stepsBegun += 1
        return plan.steps[stepsBegun - 1]
    }

    /// - Parameter ns: how long it has taken.
    mutating func noteReply(_ reply: Reply, ns: UInt64) {
        defer { answered += 1 }
        var reply = reply
        let size = reply.memorySize

        let isTooMuch =
            bytes - baseBytes + size > TransactionStep.repliesBytesMax
        if isTooMuch, !replies.isEmpty, !reply.isError {
            reply = TransactionStep.repliesTooLarge
        } else {
            bytes += size
        }
        switch expected[answered] {
        case .commands(let places):
            if !distribute(reply, to: places, ns: ns) {
                for place in places { replies[place] = reply }
            }
        case .guarded(let places):
            if !distribute(reply, to: places, ns: ns) { result = reply }
        case .command(let place): (replies[place], durationsNs[place]) = (reply, ns)
        case .version(let key):
            guard case .integer(let version) = reply else {
                result = reply
                versions = nil
                return
            }
            versions?.append(WatchedKey(key: key, version: version))
        }
    }

    /// Returns false unless `reply` has an element for each place.
    private mutating func distribute(_ reply: Reply, to places: [Int], ns: UInt64) -> Bool {
        for place in places { durationsNs[place] = ns }
        guard case .array(let parts) = reply, parts.count == places.count else { return false }
        for (place, part) in zip(places, parts) { replies[place] = part }
        return true
    }
}
