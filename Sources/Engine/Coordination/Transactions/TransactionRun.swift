internal import MartletCommands
internal import MartletEssentials
internal import MartletPlacement
internal import MartletRESP

/// One transaction on keys of one slot, at its coordinator: which operations are due, and what the
/// client is answered.
///
/// Operations on one key take effect in the order in which they were asked for, so commands on one
/// key each run side by side. One on several keys may write late: the next waits for its end.
/// A value that is fed replies and says what is next; it does no I/O.
struct TransactionRun: Sendable {
    /// An operation to begin now, under its number.
    struct Part: Sendable {
        let number: UInt32
        let request: KeyRequest
        let quorums: Quorums
    }

    enum Step: Sendable {
        case begin([Part])
        /// Whether others' commands are under way on the keys of these: to be told by `noteBusy`.
        case look(ArraySlice<SlotTransaction.Command>)
        case wait
        /// It takes long: to be asked again once others have had their turn.
        case rest
        case finished(Reply)
    }

    /// Bytes of replies that one transaction gathers. What goes past them is answered by an error,
    /// though it was done: peers take frames of so much, and the client its share of memory.
    static let repliesBytesMax = 48 << 20
    private static let repliesTooLarge = Reply.error(
        "ERR", .done, "done, but the replies of the transaction exceed \(repliesBytesMax) bytes")

    /// Operations under way at once: a small part of what a shard takes on, so that others find
    /// room beside a transaction of any size.
    private static let underWayMax = 4096
    /// Those that are begun, and commands that are looked at, in one go.
    private static let atOnceMax = 1024

    /// Whom a reply is for.
    private enum Target { case command(Int), part(Int) }

    /// Operations whose replies are needed together.
    private struct Stage {
        var replies: [Reply]
        /// What they are a step of; nil for the look at the keys before all.
        var plan: MultiKeyPlan?
        var command = 0
        var quorums = Quorums()
    }

    private let watches: [SlotTransaction.Watch]
    private let commands: [SlotTransaction.Command]
    private var next = 0
    private var replies: [Reply]
    private var repliesBytes = 0
    private var targets: [Target] = []
    private var missing = 0
    private var stage: Stage?
    /// Of the stage, the requests that are not begun yet.
    private var unbegun: ArraySlice<KeyRequest> = []
    /// Commands whose keys have been looked at.
    private var lookedAt = 0
    /// Keys to be read before anything is done: those that are watched, in their order, and others
    /// on which commands are under way that came earlier.
    private var unsettled: [[UInt8]]

    init(_ transaction: SlotTransaction) {
        watches = transaction.watches
        commands = transaction.commands
        unsettled = watches.map(\.key)
        replies = [Reply](repeating: .null, count: commands.count)
    }

    /// Others' commands on these keys have not ended.
    mutating func noteBusy(_ keys: [[UInt8]]) { unsettled += keys }

    /// Takes the reply to the part with this number.
    mutating func note(_ number: UInt32, _ reply: Reply) {
        missing -= 1
        switch targets[Int(number)] {
        case .command(let index): keep(reply, index)
        case .part(let index): stage?.replies[index] = reply
        }
    }

    /// Whether `advance` has something to say.
    var isDue: Bool {
        if missing == 0 { return true }
        let hasMore = stage == nil ? next < commands.count : !unbegun.isEmpty
        return hasMore && missing == Self.underWayMax / 2
    }

    /// The rest is not carried out.
    mutating func abandon(_ reply: Reply) {
        for index in next..<commands.count { replies[index] = reply }
        next = commands.count
        lookedAt = commands.count
        unsettled = []
        for index in unbegun.indices { stage?.replies[index] = reply }
        unbegun = []
    }

    mutating func advance() -> Step {
        while true {
            if !unbegun.isEmpty || stage == nil, missing >= Self.underWayMax { return .wait }
            if !unbegun.isEmpty { return beginMore() }
            if lookedAt < commands.count {
                let first = lookedAt
                lookedAt = min(commands.count, first + Self.atOnceMax)
                return .look(commands[first..<lookedAt])
            }
            if !unsettled.isEmpty {
                let requests = unsettled.map { KeyRequest(key: $0, operation: .version) }
                unsettled = []
                return begin(Stage(replies: [], plan: nil), requests, Quorums())
            }
            if var done = stage {
                guard missing == 0 else { return .wait }
                stage = nil
                guard done.plan != nil else {
                    if let end = refusal(after: done.replies) { return .finished(end) }
                    continue
                }
                let command = commands[done.command]
                switch done.plan?.advance(replies: done.replies) {
                case .requests(let requests): return begin(done, requests, command.quorums)
                case .finished(let reply): keep(reply, done.command)
                case .later:
                    done.replies = []
                    stage = done
                    return .rest
                case nil: break
                }
                continue
            }
            guard next < commands.count else {
                return missing == 0 ? .finished(.array(replies)) : .wait
            }
            if let step = beginNext() { return step }
        }
    }

    /// Why nothing is done: a key that was watched has changed, or cannot be read.
    private func refusal(after versions: [Reply]) -> Reply? {
        if let failed = versions.first(where: \.isError) { return failed }
        let areUnchanged = zip(watches, versions).allSatisfy {
            WatchVersion.isUnchanged(since: $0.version, $1)
        }
        return areUnchanged ? nil : .nullArray
    }

    private mutating func beginNext() -> Step? {
        let index = next
        let command = commands[index]
        switch Invocation.interpret(arguments: command.words) {
        case .key(let request):
            next += 1
            return .begin([part(request, command.quorums, .command(index))])
        case .plan(var plan):
            next += 1
            switch plan.advance(replies: []) {
            case .requests(let requests):
                let stage = Stage(replies: [], plan: plan, command: index)
                return begin(stage, requests, command.quorums)
            case .finished(let reply): keep(reply, index)
            case .later:
                stage = Stage(replies: [], plan: plan, command: index)
                return .rest
            }
        case .failure(let reply):
            next += 1
            keep(reply, index)
        case .session:
            next += 1
            keep(.error("ERR a command without a key was handed over in a transaction"), index)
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
        unbegun = requests[...]
        return beginMore()
    }

    private mutating func beginMore() -> Step {
        guard let quorums = stage?.quorums else { return .wait }
        let some = unbegun.prefix(Self.atOnceMax)
        unbegun = unbegun.dropFirst(some.count)
        return .begin(zip(some.indices, some).map { part($1, quorums, .part($0)) })
    }

    private mutating func part(
        _ request: KeyRequest, _ quorums: Quorums, _ target: Target
    ) -> Part {
        targets.append(target)
        missing += 1
        return Part(number: UInt32(targets.count - 1), request: request, quorums: quorums)
    }

    private mutating func keep(_ reply: Reply, _ index: Int) {
        let size = reply.memorySize
        guard repliesBytes + size <= Self.repliesBytesMax else {
            replies[index] = Self.repliesTooLarge
            return
        }
        repliesBytes += size
        replies[index] = reply
    }
}
