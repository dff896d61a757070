internal import MartletCommands
internal import MartletEssentials
internal import MartletPlacement
internal import MartletRESP

/// What a `Transaction` runs: a multi-key command, the commands of `MULTI`, or a script.
///
/// Its requests see its own writes, and nobody else does until it has finished. It may be restarted
/// at any step, so it must have no other effect before the transaction's reply.
protocol TransactionBody {
    /// Takes the replies to the previous step's requests (none at first) and returns the next step.
    mutating func advance(_ replies: [Reply]) -> TransactionBodyStep

    /// Returns to the state before the first step.
    mutating func restart()

    /// Whether it is expected to make no requests after its latest ones. Only speed depends on it.
    var isAtLastStep: Bool { get }
}

extension TransactionBody {
    var isAtLastStep: Bool { false }
}

/// The next step of a `TransactionBody`.
enum TransactionBodyStep: Sendable {
    /// Those on one key run in order. Each needs `mayRunInTransaction`, and names its database.
    ///
    /// - Parameter command: the name of the client's command that they are parts of.
    case requests([KeyRequest], command: String)
    /// Call `advance` again in a later pass, with no replies.
    case later
    /// The same, but only after a worker has run this.
    case compute(PlanWork)
    /// Commit, and reply with this.
    case finished(Reply)
    /// Discard all writes, and reply with this.
    case aborted(Reply)
}

/// Runs one command on keys as a part of a body.
struct CommandRun: TransactionBody, Sendable {
    private enum Form {
        case key(KeyRequest)
        case plan(MultiKeyPlan)
    }

    private let original: Form
    private var current: Form
    /// It has the plan while a worker takes a step.
    private var work: PlanWork?
    private let name: String
    private let database: Database

    /// Nil unless it is a command on keys that may run in a transaction. A blocking command tries
    /// its keys once.
    ///
    /// - Parameter allowsCausal: see `Operation.mayRunInBlock`.
    init?(
        _ invocation: Invocation, named name: String, in database: Database,
        allowsCausal: Bool = false
    ) {
        switch invocation {
        case .key(let request)
        where allowsCausal
            ? request.operation.mayRunInBlock : request.operation.mayRunInTransaction:
            original = .key(request)
        case .plan(var plan) where plan.mayRunInTransaction:
            plan.select(database)
            original = .plan(plan)
        case .key, .plan, .session, .failure: return nil
        }
        (current, self.name, self.database) = (original, name, database)
    }

    /// Its only request, if it is a single-key command.
    var request: KeyRequest? {
        guard case .key(var request) = original else { return nil }
        request.database = request.database ?? database
        return request
    }

    var isSingleKey: Bool { if case .key = original { true } else { false } }

    var isAtLastStep: Bool { name == "mset" || name == "del" || name == "mget" }

    mutating func restart() { (current, work) = (original, nil) }

    mutating func advance(_ replies: [Reply]) -> TransactionBodyStep {
        if let (plan, step) = work.take()?.result() {
            current = .plan(plan)
            return bodyStep(step)
        }
        guard case .plan(var plan) = current else {
            if let reply = replies.first { return .finished(reply) }
            return .requests(request.map { [$0] } ?? [], command: name)
        }
        // Keeps the plan's buffers unique while it runs.
        current = original
        guard !plan.needsWorker(given: replies) else {
            let next = PlanWork(plan, replies: replies)
            work = next
            return .compute(next)
        }
        defer { current = .plan(plan) }
        return bodyStep(plan.advance(replies: replies))
    }

    private func bodyStep(_ step: consuming MultiKeyPlan.Step) -> TransactionBodyStep {
        switch consume step {
        case .finished(let reply): return .finished(reply)
        case .later: return .later
        case .requests(var requests):
            for index in requests.indices {
                requests[index].database = requests[index].database ?? database
            }
            return .requests(requests, command: name)
        }
    }
}

/// The commands between `MULTI` and `EXEC`. It replies with their replies, or with a null array if
/// a watched key has changed.
struct CommandList: TransactionBody {
    /// A command or script, or the reply of one whose arguments are invalid.
    enum Item: Sendable {
        case command(CommandRun)
        case script(ScriptCall)
        case failure(Reply)
    }

    /// Single-key commands that are started together.
    private static let batchMax = 512

    private let items: [Item]
    private let watches: [WatchedKey]
    private let scripts: ScriptTransaction?
    private(set) var isAtLastStep = false
    private var hasChecked = false
    private var replies: [Reply] = []
    private var repliesBytes = 0
    /// The multi-key command or script in progress.
    private var running: (any TransactionBody)?

    init(
        _ items: [Item], watches: [WatchedKey],
        scripts: ScriptTransaction?
    ) {
        self.scripts = scripts
        self.items = items
        self.watches = watches
    }

    mutating func restart() { self = CommandList(items, watches: watches, scripts: scripts) }

    mutating func advance(_ new: [Reply]) -> TransactionBodyStep {
        var new = new
        if !hasChecked, !watches.isEmpty {
            guard !new.isEmpty else {
                let version = Operation.version
                return .requests(
                    watches.map {
                        KeyRequest(key: $0.key.bytes, operation: version, database: $0.key.database)
                    }, command: "watch")
            }
            guard zip(watches, new).allSatisfy({ WatchVersion.isUnchanged(since: $0.version, $1) })
            else { return .aborted(.nullArray) }
            (hasChecked, new) = (true, [])
        }
        if running == nil { for reply in new { keep(reply) } }
        while replies.count < items.count {
            guard let step = running?.advance(new) else {
                if let step = beginNext() { return step }
                new = []
                continue
            }
            guard case .finished(let reply) = step else { return step }
            running = nil
            keep(reply)
        }
        return .finished(.array(replies))
    }

    /// Returns the requests of the next single-key commands, if the next command is one.
    private mutating func beginNext() -> TransactionBodyStep? {
        var requests: [KeyRequest] = []
        for item in items[replies.count...].prefix(Self.batchMax) {
            guard case .command(let run) = item, let request = run.request else { break }
            requests.append(request)
        }
        isAtLastStep = replies.count + requests.count == items.count
        guard requests.isEmpty else { return .requests(requests, command: "exec") }
        switch items[replies.count] {
        case .command(let run): running = run
        case .script(let call):
            guard let scripts else { fatalError("the block was not known to have scripts") }
            running = scripts.body(for: call)
        case .failure(let reply): keep(reply)
        }
        return nil
    }

    private mutating func keep(_ reply: Reply) {
        let size = reply.memorySize
        guard repliesBytes + size <= TransactionStep.repliesBytesMax else {
            return replies.append(TransactionStep.repliesTooLarge)
        }
        repliesBytes += size
        replies.append(reply)
    }
}

extension CommandList.Item {
    /// Nil for a command that cannot be a part of a transaction, and for a script.
    init?(_ words: [[UInt8]], in database: Database) {
        let invocation = Invocation.interpret(arguments: words)
        if case .failure(let reply) = invocation {
            self = .failure(reply)
        } else if let run = CommandRun(
            invocation, named: CommandTable.find(words[0])?.name ?? "", in: database,
            allowsCausal: true)
        {
            self = .command(run)
        } else {
            return nil
        }
    }
}
