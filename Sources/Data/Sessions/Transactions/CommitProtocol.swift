internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletRESP
internal import MartletRecords

/// How a transaction whose commands have run is committed.
///
///     validating ──► storingSeparately        no key's write depends on another key
///     preparing ──► (releasing) ──► deciding ──► storing
///
/// Keys that must change together are prepared, then the decision is stored, and only then is any
/// of them written. Each shorter way says why it is atomic too. It sends nothing itself: its
/// `Driver` carries out each effect, and returns the replies. Keys are indexes of `Plan.keys`.
struct CommitProtocol {
    /// What the attempt has done.
    struct Plan {
        var keys: [ObjectKey] = []
        /// In the order of their first writes.
        var written: [Int] = []
        var read: [Int] = []
        /// They are locked, but no member has used them.
        var unused: [Int] = []
        /// Whether the writes have to take effect together, and with the reads.
        var spansKeys = false
        /// Whether some branch has only its coordinator's lock.
        var isDirect = false
        /// Whether the keys that were used have been asked to prepare already.
        var isPrepared = false
        /// See the properties of `Driver`.
        var hasStrictKey = false
        var needsMajority = true
        var isLinearizable = false
        var needsOtherRegions = false
        var isBestEffort = false
    }

    enum State: Equatable {
        /// The keys that were only read are confirmed and released.
        case validating
        case preparing
        /// Strict keys that were only read go after their confirmation, which they could overtake.
        case releasing
        /// - Parameter mayCommit: false once a proposal's outcome is unknown, and an abort is
        ///   tried.
        case deciding(mayCommit: Bool)
        case storing(hasDecision: Bool)
        /// Each write is a proposal of its own.
        case storingSeparately
        case ended
    }

    /// Their replies come in this order.
    struct Steps: Equatable {
        var prepared: [Int] = []
        var committed: [Int] = []
        var released: [Int] = []
        /// Whether those are confirmed first.
        var validates = false
    }

    enum Effect {
        case send(Steps)
        /// The transaction is committed, and the clients may have their replies before these steps.
        case acknowledge(then: Steps)
        /// The same steps after a pause.
        case retry(Steps)
        /// The writes are stored without a decision.
        case giveUpAtomicity(AtomicityFallback, then: Steps)
        /// Nil to propose an abort.
        case decide([TransactionDecision.Write]?)
        /// Nothing is stored, and nothing will be.
        case abort(StepFailure)
        /// The records that have no intent do not fit into a decision. Continue with
        /// `withoutTheirRecords`, or end.
        case exceedDecision
        case succeed(hasDecision: Bool)
        /// These separate writes have failed, and the others are stored.
        case fail([(key: Int, failure: StepFailure)])
        /// The outcome is unknown to the clients, and intents block their keys until it is
        /// recovered.
        case leave(Reply)
    }

    private static let retriesMax = 3
    /// Recovery would only add to an overload, so the driver outlasts it.
    private static let overloadRetriesMax = 600

    private(set) var state = State.validating
    private let plan: Plan
    /// Those in flight.
    private var steps = Steps()
    private var retries = 0
    /// Looked up and never iterated.
    private var records: [Int: [UInt8]] = [:]
    /// The records that have no intent: those of linearizable keys, and of keys that were locked at
    /// their coordinator alone.
    private var unreplicated: [TransactionDecision.Write] = []
    private var prepared: [StepResult.Prepare] = []
    private var endedKeys: [Int] = []

    init(_ plan: Plan) { self.plan = plan }

    /// For its commit, should its branch be lost.
    func record(of key: Int) -> [UInt8]? { records[key] }

    /// The keys whose branches have ended since the last call, or are being released.
    mutating func takeEndedKeys() -> [Int] { exchange(&endedKeys, with: []) }

    mutating func start() -> Effect {
        var spansKeys = plan.spansKeys
        if injected(.commitsWithoutDecision) { spansKeys = false }
        // One write is atomic, but its proposal could be chosen after the keys that it has read
        // have changed.
        var decides =
            plan.written.count == 1
            && (!plan.read.isEmpty && !plan.isBestEffort || plan.hasStrictKey || plan.isDirect)
        if injected(.proposesAfterReads) { decides = false }
        guard spansKeys, decides || plan.written.count > 1 || plan.isPrepared else {
            guard (spansKeys || plan.isDirect) && !plan.read.isEmpty else {
                return storeSeparately(releasing: plan.read + plan.unused)
            }
            return send(Steps(released: plan.read + plan.unused, validates: true), in: .validating)
        }
        // A direct attempt has no moment at which it holds all its locks, until every key has an
        // intent. And a strict key's coordinator may not know that others have dropped its locks.
        guard plan.isDirect || plan.hasStrictKey else {
            return send(
                Steps(prepared: plan.written, released: plan.read + plan.unused, validates: true),
                in: .preparing)
        }
        return send(
            Steps(prepared: plan.written + plan.read, released: plan.unused), in: .preparing)
    }

    /// Takes the replies to the last effect.
    ///
    /// - Parameter isStalled: whether the clients wait for a silent member.
    mutating func receive(
        _ replies: [Reply], nowMs: UInt64 = 0, isStalled: @autoclosure () -> Bool = false
    ) -> Effect {
        switch state {
        case .validating:
            return areValid(replies[...]) ? storeSeparately(releasing: []) : end(.abort(.lost))
        case .preparing: return notePrepared(replies, nowMs: nowMs)
        case .releasing: return decide()
        case .deciding(let mayCommit): return noteDecision(replies[0], mayCommit: mayCommit)
        case .storing(let hasDecision):
            return noteStored(replies, hasDecision: hasDecision, isStalled: isStalled)
        case .storingSeparately:
            let failed = noteCommitted(replies).failed
            guard let (_, first) = failed.first else { return end(.succeed(hasDecision: false)) }
            return end(plan.written.count == 1 && first.isNotDone ? .abort(first) : .fail(failed))
        case .ended: fatalError("a commit has ended twice")
        }
    }

    private mutating func send(_ next: Steps, in state: State) -> Effect {
        (self.state, steps) = (state, next)
        endedKeys += next.released
        return .send(next)
    }

    private mutating func end(_ effect: Effect) -> Effect {
        state = .ended
        return effect
    }

    /// Whether the keys that were read still had their locks, or for a direct branch its base.
    private func areValid(_ replies: ArraySlice<Reply>) -> Bool {
        !steps.validates
            || replies.prefix(plan.read.count).allSatisfy {
                StepResult.Release.decode($0) == .success(.released)
            }
    }

    private mutating func storeSeparately(releasing keys: [Int]) -> Effect {
        guard !plan.written.isEmpty || !keys.isEmpty else {
            return end(.succeed(hasDecision: false))
        }
        return send(Steps(committed: plan.written, released: keys), in: .storingSeparately)
    }

    // MARK: Two phases

    private mutating func notePrepared(_ replies: [Reply], nowMs: UInt64) -> Effect {
        for reply in replies.prefix(steps.prepared.count) {
            switch StepResult.Prepare.decode(reply) {
            case .success(let result): prepared.append(result)
            case .failure(let failure): return end(.abort(failure))
            }
        }
        guard areValid(replies[steps.prepared.count...]) else { return end(.abort(.lost)) }
        // A direct attempt takes effect now, so what it has seen must still be there.
        var hasExpired = prepared.contains { $0.expiryMs ?? .max <= nowMs }
        if injected(.preparesPastExpiry) { hasExpired = false }
        guard !hasExpired else { return end(.abort(.lost)) }
        guard !plan.written.isEmpty else { return storeSeparately(releasing: plan.read) }
        guard plan.hasStrictKey, !plan.isDirect, !plan.read.isEmpty else { return decide() }
        return send(Steps(released: plan.read), in: .releasing)
    }

    private mutating func decide() -> Effect {
        var hasAllRecords = true
        for (key, result) in zip(plan.written, prepared) {
            if case .record(let record) = result.writes {
                records[key] = record
                if !result.isReplicated {
                    unreplicated.append(.init(key: plan.keys[key], record: record))
                }
            } else if !result.isReplicated {
                hasAllRecords = false
            }
        }
        if plan.needsMajority, !plan.isLinearizable,
            !prepared.prefix(plan.written.count).allSatisfy(\.isReplicated)
        {
            return end(.abort(StepFailure(TransactionStep.unavailable)))
        }
        // No replica waits for a decision, and its majority is likely to be missing too.
        if !prepared.contains(where: \.isReplicated), !plan.needsMajority, !plan.needsOtherRegions {
            return .giveUpAtomicity(.noDecision, then: store(hasDecision: false))
        }
        state = .deciding(mayCommit: true)
        let size = unreplicated.reduce(0) { $0 + $1.record.count }
        return hasAllRecords && size <= TransactionStep.recordsSizeMax
            ? .decide(unreplicated) : .exceedDecision
    }

    /// After `exceedDecision`: the keys without intents are not written atomically. An intent is
    /// never merged without a decision.
    mutating func withoutTheirRecords() -> Effect {
        invariant(state == .deciding(mayCommit: true), "the decision has room for all records")
        unreplicated = []
        return prepared.contains(where: \.isReplicated)
            ? .decide([]) : .send(store(hasDecision: false))
    }

    private mutating func noteDecision(_ reply: Reply, mayCommit: Bool) -> Effect {
        switch StepResult.Decision.decode(reply) {
        // Its record may have reached a replica, which does no harm beside the abort record.
        case .success(.aborted): return end(.abort(.lost))
        case .success(.accepted), .success(.committed):
            let next = store(hasDecision: true)
            return prepared.prefix(plan.written.count).allSatisfy(\.isQuorum)
                ? .acknowledge(then: next) : .send(next)
        case .failure(let failure):
            let isRefused = mayCommit && failure.isNotDone
            guard retries < Self.retriesMax else {
                return end(isRefused ? .abort(failure) : .leave(failure.clientError(.unknown)))
            }
            (retries, state) = (retries + 1, .deciding(mayCommit: isRefused))
            return .decide(isRefused ? unreplicated : nil)
        }
    }

    private mutating func store(hasDecision: Bool) -> Steps {
        retries = 0
        _ = send(
            Steps(committed: plan.written, released: plan.isDirect ? plan.read : []),
            in: .storing(hasDecision: hasDecision))
        return steps
    }

    private mutating func noteStored(_ replies: [Reply], hasDecision: Bool, isStalled: () -> Bool)
        -> Effect
    {
        let (failed, hasOutdated) = noteCommitted(replies)
        // With a decision, its intents have held back the purge until it was stored.
        if !hasDecision, hasOutdated {
            return end(
                .leave(
                    .error(
                        "TRYAGAIN", .unknown,
                        "a transaction write is older than the purge watermark")))
        }
        guard let (_, first) = failed.first else { return end(.succeed(hasDecision: hasDecision)) }
        retries = failed.count < steps.committed.count ? 1 : retries + 1
        // Storing a record again changes nothing.
        steps = Steps(committed: failed.map(\.key))
        if retries <= Self.overloadRetriesMax,
            failed.contains(where: { $1.cause == .overloaded })
                || first.cause == .noQuorum && first.isNotDone && isStalled()
        {
            return .retry(steps)
        }
        guard retries > Self.retriesMax else { return .send(steps) }
        return end(
            .leave(
                first.clientError(
                    .unknown,
                    prefix: hasDecision
                        ? "the transaction is committed, and will be stored later: " : "")))
    }

    private mutating func noteCommitted(_ replies: [Reply]) -> (
        failed: [(key: Int, failure: StepFailure)], hasOutdated: Bool
    ) {
        var (failed, hasOutdated) = ([(key: Int, failure: StepFailure)](), false)
        for (key, reply) in zip(steps.committed, replies) {
            switch StepResult.Commit.decode(reply) {
            case .success(.branchStored): endedKeys.append(key)
            case .success(.recordStored): break
            case .success(.outdated): hasOutdated = true
            case .failure(let failure): failed.append((key, failure))
            }
        }
        return (failed, hasOutdated)
    }
}
