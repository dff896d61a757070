public import MartletPlacement
public import MartletRESP

/// A command on several keys, as a state machine that issues single-key requests.
public protocol MultiKeyCommand: Sendable {
    /// Takes the replies to the previous step's requests (none at first) and returns the next step.
    mutating func advance(_ replies: [Reply]) -> MultiKeyPlan.Step

    /// An estimate, in constant time per reply, of how many elements `advance` processes before its
    /// next requests or its reply; 0 by default. If they are many, it may run on any thread. So the
    /// command must then not block, write blindly or outlive its client.
    func elementCount(given replies: [Reply]) -> Int

    /// Whether the client's later commands must wait for this one; true by default. They could
    /// otherwise overtake a write that follows a read, or start much expensive work at once.
    var runsAlone: Bool { get }

    /// Whether the remaining requests are writes that depend on no reply; false by default. They
    /// are completed even if the client disconnects.
    var writesBlindly: Bool { get }

    /// Whether the command is at a point where stopping would lose data; false by default. It then
    /// gets its replies even if the client disconnects. It may have only a few small steps left.
    var outlivesClient: Bool { get }

    /// Whether `advance` receives error replies. By default the first error ends the command.
    var handlesErrors: Bool { get }

    /// What a request's `WRONGTYPE` error is replaced with, such as null for `MGET`; nil by
    /// default.
    var wrongTypeReply: Reply? { get }

    /// The database among the command's arguments; nil by default.
    var namedDatabase: Database? { get }

    /// What a `BlockingCommand` waits for; nil for any other.
    var wait: BlockingWait? { get }

    /// Whether it can be a `TransactionBody`, or a part of one; true by default.
    var mayRunInTransaction: Bool { get }

    /// The keys of a blocking command whose attempts must each be atomic; none by default.
    var keysOfAttempt: [[UInt8]] { get }

    /// Whether it only wraps a single-key command; false by default.
    var isSingleOperation: Bool { get }

    /// Whether it is or wraps a transaction's driver; false by default.
    var isTransaction: Bool { get }

    /// Tells the command its connection's database, before the first step. Most need not know.
    mutating func select(_ database: Database)
}

extension MultiKeyCommand {
    public func elementCount(given _: [Reply]) -> Int { 0 }
    public var runsAlone: Bool { true }
    public var writesBlindly: Bool { false }
    public var outlivesClient: Bool { false }
    public var handlesErrors: Bool { false }
    public var wrongTypeReply: Reply? { nil }
    public var namedDatabase: Database? { nil }
    public var wait: BlockingWait? { nil }
    public var mayRunInTransaction: Bool { true }
    public var keysOfAttempt: [[UInt8]] { [] }
    public var isSingleOperation: Bool { false }
    public var isTransaction: Bool { false }
    public func select(_: Database) {}
}

private struct FixedReply: MultiKeyCommand {
    let reply: Reply

    func advance(_: [Reply]) -> MultiKeyPlan.Step { .finished(reply) }
}

/// Runs a multi-key command.
///
/// By itself nothing is atomic across its keys: another client can see some keys written and others
/// not yet, and a plan that fails halfway is not rolled back. The error reply says so if the
/// command was partly applied. `RequestPlanner` decides whether it runs in a `Transaction`.
public struct MultiKeyPlan: Sendable {
    public enum Step: Sendable, Equatable {
        /// Requests that may run concurrently, except that those on one key keep their order.
        /// `advance` takes the replies in the order of the requests.
        case requests([KeyRequest])
        case finished(Reply)
        /// The plan yields during a long computation: call `advance` again later, with no replies.
        /// Run such plans one at a time, because their intermediate state takes memory.
        case later

        /// The same operation on each of `keys`.
        static func each(_ keys: [[UInt8]], _ operation: Operation) -> Step {
            .requests(keys.map { KeyRequest(key: $0, operation: operation) })
        }
    }

    /// The options of `DCALL`, which apply to every request.
    public internal(set) var consistency: ConsistencyOverride?
    /// The quorums of `DCALL`, also if the command applies them itself.
    public internal(set) var namedQuorums: Quorums?
    private var command: any MultiKeyCommand
    private var repeated: RepeatedReads?
    /// Whether the requests in flight may write, and whether an earlier one has written.
    private var isWriting = false
    private var hasWritten = false

    public init(_ command: any MultiKeyCommand) { self.command = command }

    /// A plan that makes no request.
    public init(replying reply: Reply) { command = FixedReply(reply: reply) }

    /// Whether the client's later commands must wait until the plan has finished.
    public var runsAlone: Bool { command.runsAlone }

    /// Whether the plan is to be completed even if the client disconnects.
    public var writesBlindly: Bool { command.writesBlindly }

    /// Whether the plan must go on, with its replies, if the client disconnects now.
    public var outlivesClient: Bool { command.outlivesClient }

    /// The database among the command's arguments.
    public var namedDatabase: Database? { command.namedDatabase }

    /// What the command waits for if it finds nothing; nil if it does not block.
    public var wait: BlockingWait? { command.wait }

    /// Whether it can be a part of a `Transaction`.
    public var mayRunInTransaction: Bool { command.mayRunInTransaction }

    /// The keys of a blocking command whose attempts must each be atomic.
    public var keysOfAttempt: [[UInt8]] { command.keysOfAttempt }

    /// Whether it wraps a single-key command, as `DCALL` can.
    public var isSingleOperation: Bool { command.isSingleOperation }

    /// Whether it is or wraps a transaction's driver.
    public var isTransaction: Bool { command.isTransaction }

    /// The command without its `DCALL ONCE`.
    public var innerCommand: any MultiKeyCommand {
        (command as? IdempotentCall)?.plan.command ?? command
    }

    /// Replaces the plan, but keeps its `DCALL ONCE` around the result.
    public func mapInner(_ transform: (MultiKeyPlan) -> MultiKeyPlan) -> MultiKeyPlan {
        guard var call = command as? IdempotentCall else { return transform(self) }
        call.plan = transform(call.plan)
        return MultiKeyPlan(call)
    }

    /// Gives the token of `DCALL ONCE` to a user. Call before the first step.
    public mutating func scopeToken(toUser id: UInt64) {
        guard var call = command as? IdempotentCall else { return }
        call.scope(toUser: id)
        command = call
    }

    /// A copy of a blocking plan that has not begun, which tries only `keys`.
    ///
    /// - Parameter isRetry: whether the client has waited.
    public func attempt(on keys: [[UInt8]], isRetry: Bool) -> MultiKeyPlan {
        var plan = self
        plan.updateBlocking { $0.restrict(to: keys, isRetry: isRetry) }
        return plan
    }

    /// Lets a blocking pop use `Reinsertion`, which earlier releases do not know.
    public mutating func askForReceipts() {
        guard var pop = command as? BlockingPop else { return }
        pop.askForReceipts()
        command = pop
    }

    /// Notifies a blocking plan that its client has gone. Any other runs to its end, such as the
    /// transaction or the refusal that has replaced an attempt.
    public mutating func abandon() {
        if command is any BlockingCommand { updateBlocking { $0.abandon() } }
    }

    private mutating func updateBlocking(_ change: (inout any BlockingCommand) -> Void) {
        guard var blocking = command as? any BlockingCommand else {
            fatalError("the command does not block")
        }
        change(&blocking)
        command = blocking
    }

    /// Call before the first step of a command that a script has called.
    mutating func adaptToScript() {
        guard var sort = command as? SortPlan else { return }
        sort.isInScript = true
        command = sort
    }

    /// Call before the first step, unless the connection is in database 0.
    public mutating func select(_ database: Database) { command.select(database) }

    /// Whether the step that takes these replies should be a `PlanWork`.
    public func needsWorker(given replies: [Reply]) -> Bool {
        elementCount(given: replies) > PlanWork.loopElementsMax
    }

    func elementCount(given replies: [Reply]) -> Int {
        command.elementCount(given: repeated?.expand(replies) ?? replies)
    }

    /// Takes the replies to the previous step's requests (none at first) and returns the next step.
    /// Must not be called once the plan has finished.
    public mutating func advance(replies: [Reply]) -> Step {
        var replies = repeated.take()?.expand(replies) ?? replies
        if let substitute = command.wrongTypeReply, replies.contains(where: \.isError) {
            replies = replies.map { $0 == .error(CommandFailure.wrongType.text) ? substitute : $0 }
        }
        if !command.handlesErrors {
            hasWritten = hasWritten || isWriting && replies.contains(where: \.reportsChange)
            if let error = failure(among: replies) { return .finished(error) }
        }
        let step = command.advance(replies)
        guard case .requests(var requests) = step else { return step }
        isWriting = requests.contains { $0.operation.kind != .read }
        // A transaction's requests are those of other plans, or separate commands.
        if !isWriting, command.mayRunInTransaction { repeated = RepeatedReads(requests) }
        if let repeated { requests = repeated.distinct }
        guard let consistency else { return .requests(requests) }
        for index in requests.indices { requests[index].consistency = consistency }
        return .requests(requests)
    }

    /// The error that ends the plan, with the outcome of the whole command; nil if there is none.
    private func failure(among replies: [Reply]) -> Reply? {
        let errors = replies.filter(\.isError)
        if let open = errors.first(where: { $0.errorLine?.outcome != .notDone }) { return open }
        guard hasWritten, let cause = errors.first?.errorLine else { return errors.first }
        // MartletClient of release fe9185f looks for these words.
        let notice = "the command was carried out in part: "
        // Clients that go by the code alone would retry after most other codes.
        return cause.code == "NOQUORUM"
            ? .error(cause.code, .partlyDone, notice + cause.message)
            : .error("ERR", .partlyDone, notice + "\(cause.code) \(cause.message)")
    }
}

extension Reply {
    /// Whether a request that writes has changed something.
    fileprivate var reportsChange: Bool {
        switch self {
        case .simple, .bulk: true
        case .integer(let count): count > 0
        case .array(let elements): !elements.isEmpty
        case .error, .null, .nullArray, .map, .set, .push, .double, .boolean, .bigNumber,
            .verbatim, .pairs, .keyed, .decimal, .versioned:
            false
        }
    }
}
