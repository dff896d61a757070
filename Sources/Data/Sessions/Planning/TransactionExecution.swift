internal import MartletCommands
internal import MartletRESP

/// An `EXEC` or a `WATCH` that is being carried out: gathers the replies to what the session has
/// begun for it, in the order in which that was begun, and makes one reply of them.
struct TransactionExecution {
    /// What the next reply is about.
    enum Expected {
        /// The one reply of a transaction on one slot, which is the client's.
        case whole
        /// An array for the commands in these places.
        case slot([Int])
        /// The same for the step that checks the watched keys. Anything else ends the block.
        case guarded([Int])
        case command(Int)
        /// A watched key, which must still have this version.
        case unchanged(Int64)
        /// A key that is to be watched.
        case version(key: [UInt8])
    }

    let commands: [QueuedTransaction.Command]
    /// How long each has taken, with those that were carried out beside it.
    private(set) var durationsNs: [UInt64]
    private let script: TransactionScript
    private var stepsBegun = 0
    /// Of the step that is next.
    private var slotsBegun = 0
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
    private(set) var versions: [SlotTransaction.Watch]?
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

    init(_ commands: [QueuedTransaction.Command], size: Int, _ script: TransactionScript) {
        self.commands = commands
        self.script = script
        let count = script.listings?.replyCount ?? commands.count
        replies = [Reply](repeating: .null, count: count)
        durationsNs = [UInt64](repeating: 0, count: count)
        bytes = size
        baseBytes = size
        // It is begun as a whole.
        if script.isOneSlot { stepsBegun = 1 }
    }

    init(watching keys: [[UInt8]]) {
        commands = []
        script = TransactionScript([], watched: [])
        replies = []
        durationsNs = []
        (bytes, baseBytes) = (0, 0)
        versions = []
        expected = keys.map { .version(key: $0) }
    }

    var writesKeyByKey: Bool {
        commands.contains(where: \.mayWrite)
            && !script.steps.contains { if case .transaction = $0 { true } else { false } }
    }

    mutating func expect(_ next: Expected) { expected.append(next) }

    /// The next step, once all replies are there; without any left there is a result.
    mutating func nextStep() -> TransactionScript.Step? {
        guard stepsBegun < script.steps.count else {
            script.listings?.correct(&replies)
            replies.removeLast(replies.count - commands.count)
            result = versions == nil ? .array(replies) : .ok
            return nil
        }
        let step = script.steps[stepsBegun]
        if case .slots(let slots) = step {
            let rest = slots[slotsBegun...]
            if rest.count > Self.slotsMax {
                slotsBegun += Self.slotsMax
                return .slots(Array(rest.prefix(Self.slotsMax)))
            }
            slotsBegun = 0
            stepsBegun += 1
            return .slots(Array(rest))
        }
        stepsBegun += 1
        return step
    }

    /// Slots whose commands are under way side by side: half of what a pipeline may have.
    private static let slotsMax = 512

    /// - Parameter ns: how long it has taken.
    mutating func noteReply(_ reply: Reply, ns: UInt64) {
        defer { answered += 1 }
        var reply = reply
        let size = reply.memorySize
        // The coordinator of one slot has kept the same bound.
        let isTooMuch =
            !script.isOneSlot && bytes - baseBytes + size > TransactionStep.repliesBytesMax
        if isTooMuch, !replies.isEmpty, !reply.isError {
            reply = TransactionStep.repliesTooLarge
        } else {
            bytes += size
        }
        switch expected[answered] {
        case .whole: for place in durationsNs.indices { durationsNs[place] = ns }
        case .slot(let places), .guarded(let places):
            for place in places { durationsNs[place] = ns }
        case .command(let place): durationsNs[place] = ns
        case .unchanged, .version: break
        }
        switch expected[answered] {
        // A reply that has come from another node does not tell one kind of null from the other.
        case .whole: result = reply == .null ? .nullArray : reply
        case .slot(let places):
            guard case .array(let parts) = reply, parts.count == places.count else {
                for place in places { replies[place] = reply }
                return
            }
            for (place, part) in zip(places, parts) { replies[place] = part }
        case .guarded(let places):
            if case .array(let parts) = reply, parts.count == places.count {
                for (place, part) in zip(places, parts) { replies[place] = part }
            } else {
                result = reply == .null ? .nullArray : reply
            }
        case .command(let place): replies[place] = reply
        case .unchanged(let version):
            guard !WatchVersion.isUnchanged(since: version, reply) else { break }
            result = reply.isError ? reply : .nullArray
        case .version(let key):
            guard case .integer(let version) = reply else {
                result = reply
                versions = nil
                return
            }
            versions?.append(SlotTransaction.Watch(key: key, version: version))
        }
    }
}
