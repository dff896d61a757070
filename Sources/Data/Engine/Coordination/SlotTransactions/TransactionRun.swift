internal import MartletCommands
internal import MartletEssentials
internal import MartletPlacement
internal import MartletRESP

/// The state machine of one transaction on keys of one slot. It takes the replies of its parts, and
/// says which parts start next and what the client is answered.
///
/// Operations on one key take effect in order, so single-key commands run concurrently. A multi-key
/// command may write late, so the next command waits for its end.
struct TransactionRun: Sendable {
    /// A single-key operation, and the number that its reply comes back with.
    struct Part: Sendable {
        let number: UInt32
        let request: KeyRequest
        let quorums: Quorums
        var kind = Request.Kind.plain
    }

    enum Step: Sendable {
        case begin([Part])
        /// Report with `noteBusy` on which of these keys earlier commands are still in flight.
        case findBusy([[UInt8]])
        case wait
        /// A long computation pauses, so that other clients get a turn.
        case yield
        case finished(Reply)
    }

    /// A small share of a shard's bound, so that a large transaction leaves room for other
    /// commands.
    private static let inFlightMax = 4096
    /// Parts that are started, or commands that are checked, in one step.
    private static let stepMax = 1024

    /// Where a reply goes.
    private enum Target { case command(Int), part(Int) }

    /// Operations whose replies are needed together.
    private struct Stage {
        var replies: [Reply]
        /// Their multi-key command; nil for the reads that precede the commands.
        var plan: MultiKeyPlan?
        /// The version that each of those reads must find, if its key is watched.
        var versions: [Int64?] = []
        var kind = Request.Kind.plain
        var command = 0
        var quorums = Quorums()
    }

    let database: Database
    private let isOrdered: Bool
    private let commands: [SlotTransaction.Command]
    private var next = 0
    private var replies: [Reply]
    private var repliesBytes = 0
    private var targets: [Target] = []
    private var inFlightCount = 0
    private var stage: Stage?
    /// The stage's requests that have not started yet.
    private var unstarted: ArraySlice<KeyRequest> = []
    /// Commands whose keys have been checked for earlier commands in flight.
    private var checkedCount = 0
    /// Other keys to check for that.
    private var keysToCheck: [[UInt8]] = []
    /// Keys that are read first: those with earlier commands in flight, and watched ones that need
    /// no lock.
    private var keysToRead: [WatchLocks.Key] = []
    private var watchLocks = WatchLocks()

    /// - Parameter isOrdered: whether its keys are in `ordered` mode.
    init(_ transaction: SlotTransaction, in database: Database = .zero, isOrdered: Bool = false) {
        self.database = database
        self.isOrdered = isOrdered
        commands = transaction.commands
        if isOrdered {
            keysToCheck = transaction.watches.map(\.key)
            watchLocks = WatchLocks(transaction)
        } else {
            keysToRead = transaction.watches.map { ($0.key, $0.version) }
        }
        replies = [Reply](repeating: .null, count: commands.count)
    }

    /// Earlier commands on these keys are still in flight.
    mutating func noteBusy(_ keys: [[UInt8]]) { keysToRead += keys.map { ($0, nil) } }

    mutating func note(_ number: UInt32, _ reply: Reply) {
        inFlightCount -= 1
        switch targets[Int(number)] {
        case .command(let index): keep(reply, index)
        case .part(let index): stage?.replies[index] = reply
        }
    }

    /// Whether `advance` can make progress.
    var isDue: Bool {
        if inFlightCount == 0 { return true }
        let hasMore = stage == nil ? next < commands.count : !unstarted.isEmpty
        return hasMore && inFlightCount == Self.inFlightMax / 2
    }

    /// Fails everything that has not started with `reply`.
    mutating func abandon(_ reply: Reply) {
        for index in next..<commands.count { replies[index] = reply }
        next = commands.count
        checkedCount = commands.count
        (keysToCheck, keysToRead, watchLocks) = ([], [], WatchLocks())
        for index in unstarted.indices { stage?.replies[index] = reply }
        unstarted = []
    }

    mutating func advance() -> Step {
        while true {
            if !unstarted.isEmpty || stage == nil, inFlightCount >= Self.inFlightMax {
                return .wait
            }
            if !unstarted.isEmpty { return beginMore() }
            if checkedCount < commands.count {
                let first = checkedCount
                checkedCount = min(commands.count, first + Self.stepMax)
                return .findBusy(
                    commands[first..<checkedCount].flatMap { CommandTable.keys(in: $0.words) })
            }
            if stage == nil, let step = prepare() { return step }
            if var done = stage {
                guard inFlightCount == 0 else { return .wait }
                stage = nil
                guard done.plan != nil else {
                    if let end = Self.refusal(after: done) { return .finished(end) }
                    continue
                }
                let command = commands[done.command]
                switch done.plan?.advance(replies: done.replies) {
                case .requests(let requests): return begin(done, requests, command.quorums)
                case .finished(let reply): keep(reply, done.command)
                case .later:
                    done.replies = []
                    stage = done
                    return .yield
                case nil: break
                }
                continue
            }
            guard next < commands.count else {
                return inFlightCount == 0 ? .finished(.array(replies)) : .wait
            }
            if let step = beginNext() { return step }
        }
    }

    /// Waits for earlier commands by reading their keys, and checks the watched keys. Nil once the
    /// commands may start.
    private mutating func prepare() -> Step? {
        if !keysToCheck.isEmpty { return .findBusy(exchange(&keysToCheck, with: [])) }
        guard !keysToRead.isEmpty else { return watchLocks.next().map { read($0, .watch) } }
        // An earlier command may need more than one locking round, or open a branch.
        keysToCheck = keysToRead.filter { isOrdered || $0.version == nil }.map(\.key)
        return read(exchange(&keysToRead, with: []), isOrdered ? .stateDependent : .plain)
    }

    private mutating func read(_ keys: [WatchLocks.Key], _ kind: Request.Kind) -> Step {
        let stage = Stage(replies: [], plan: nil, versions: keys.map(\.version), kind: kind)
        return begin(stage, keys.map { KeyRequest(key: $0.key, operation: .version) }, Quorums())
    }

    /// The reply that aborts the transaction if a watched key has changed or a read has failed.
    private static func refusal(after reads: Stage) -> Reply? {
        if let failed = reads.replies.first(where: \.isError) { return failed }
        let areUnchanged = zip(reads.versions, reads.replies).allSatisfy { version, reply in
            version.map { WatchVersion.isUnchanged(since: $0, reply) } ?? true
        }
        return areUnchanged ? nil : .nullArray
    }

    private mutating func beginNext() -> Step? {
        let index = next
        let command = commands[index]
        next += 1
        switch Invocation.interpret(arguments: command.words) {
        case .key(let request):
            return .begin([part(request, command.quorums, .command(index))])
        case .plan(var plan):
            plan.select(database)
            switch plan.advance(replies: []) {
            case .requests(let requests):
                let stage = Stage(replies: [], plan: plan, command: index)
                return begin(stage, requests, command.quorums)
            case .finished(let reply): keep(reply, index)
            case .later:
                stage = Stage(replies: [], plan: plan, command: index)
                return .yield
            }
        case .failure(let reply): keep(reply, index)
        case .session:
            keep(.error("ERR a command without a key was forwarded in a transaction"), index)
        }
        return nil
    }

    private mutating func begin(
        _ stage: Stage, _ requests: [KeyRequest], _ quorums: Quorums
    ) -> Step {
        var stage = stage
        stage.replies = [Reply](repeating: .null, count: requests.count)
        stage.quorums = quorums
        self.stage = stage
        unstarted = requests[...]
        return beginMore()
    }

    private mutating func beginMore() -> Step {
        guard let quorums = stage?.quorums else { fatalError("no stage is in progress") }
        let some = unstarted.prefix(Self.stepMax)
        unstarted = unstarted.dropFirst(some.count)
        return .begin(zip(some.indices, some).map { part($1, quorums, .part($0)) })
    }

    private mutating func part(
        _ request: KeyRequest, _ quorums: Quorums, _ target: Target
    ) -> Part {
        targets.append(target)
        inFlightCount += 1
        return Part(
            number: UInt32(targets.count - 1), request: request, quorums: quorums,
            kind: stage?.kind ?? .plain)
    }

    private mutating func keep(_ reply: Reply, _ index: Int) {
        let size = reply.memorySize
        guard repliesBytes + size <= TransactionStep.repliesBytesMax else {
            replies[index] = TransactionStep.repliesTooLarge
            return
        }
        repliesBytes += size
        replies[index] = reply
    }
}
