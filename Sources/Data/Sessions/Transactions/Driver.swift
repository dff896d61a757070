internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Runs a `TransactionGroup` by two-phase locking and two-phase commit, on the clients' node.
///
/// Its requests are `TransactionStep`s, and each method continues when their replies are in. Keys
/// are named by their index in `group.keys`. docs/internals/transactions.md has the protocol.
/// Confined to its loop.
final class Driver {
    private static let attemptsMax = 256
    private static let leaseMsMin = 3000
    /// The most bytes that its commands may store.
    private static let writtenSizeMax = 256 << 20
    /// A slow rate of storing, from which a large transaction's timeouts and lease follow.
    private static let (bytesPerMs, keysPerMs) = (4096, 16)

    let group: TransactionGroup
    let desk: ClientDesk
    /// Its place among the scheduler's drivers.
    var index = 0
    /// Of this attempt.
    var id: TransactionID
    /// Whether this attempt has asked for a lock, and has not fallen back to running without.
    var hasBegun = false
    /// Whether it may have stored some of its writes.
    var isCommitting = false
    var commitProtocol = CommitProtocol(.init())
    /// Of this attempt, and whether a branch has made use of it. Its commands may then have seen
    /// outdated values, so that nothing but its commit may come of them.
    private(set) var directness = TransactionStep.Directness.none
    var hasDirectBranch = false
    /// By key, the replies to the prepares that were sent with the last commands. Looked up and
    /// never iterated.
    var earlyPrepares: [Int: Reply]?
    /// Whether it has taken `id.decisionSlot` from the janitor's.
    var hasSlot = false
    private var hasReplied = false
    /// Set while it waits for a lock.
    var waitingSinceNs: UInt64?
    private let createdNs: UInt64
    /// How long a key stays locked if the driver never says anything again.
    let leaseMs: UInt32
    private(set) var sender: RequestBatches.Sender
    /// The keys that earlier attempts have used, which the next one locks at its start.
    private(set) var knownKeys: [ObjectKey] = []
    /// A linearizable key that it has met.
    var loggedKey: ObjectKey?
    /// Whether it has met only local keys. Otherwise its decision must survive this region, since
    /// replicas in the others wait for it.
    var isLocal: Bool
    /// The keys with writes, in the order of the first. They are committed in that order, which
    /// decides which of its keys a blocked client gets.
    private(set) var written: [Int] = []

    private var attempts = 0
    private var startedNs: UInt64 = 0
    /// The time that all commands see; 0 before the locks are held.
    private var nowMs: UInt64 = 0
    /// Whether an undeclared key has expired between `nowMs` and its lock. The attempt is then
    /// void, but continues, so that the next one can lock all its keys before it reads the clock.
    private var hasTwoClocks = false
    private var writtenSize = 0
    /// Nil until an attempt has met a full disk.
    private var balance: SpaceBalance?

    init(_ group: TransactionGroup, _ desk: ClientDesk) {
        let first = group.first
        (self.group, self.desk, id) = (group, desk, desk.janitor.nextID())
        sender = RequestBatches.Sender(session: first.sessionIndex, consistency: first.consistency)
        loggedKey = desk.planner.firstLinearizable(of: first.keys)
        (isLocal, createdNs) = (first.isLocal, desk.loop.now.monotonicNs)
        let timeoutMs = max(first.consistency.timeoutMs ?? 0, desk.configuration.requestTimeoutMs)
        leaseMs = UInt32(
            clamping: max(Self.leaseMsMin, 3 * timeoutMs) + (first.script?.limitMs ?? 0))
    }

    /// - Parameter key: a busy key to wait for first, on behalf of its line.
    func start(behind key: ObjectKey? = nil) {
        startedNs = desk.loop.now.monotonicNs
        id.isLinearizable = loggedKey != nil
        directness = key == nil && attempts == 0 ? group.directness(desk) : .none
        if injected(.proposesAfterReads) { directness = .none }
        guard let key else { return lockDeclared() }
        waitInLine(for: key)
    }

    func items(
        _ kind: TransactionStep.Kind, on keys: [Int], validates: Bool = false,
        direct: TransactionStep.Directness = .none
    )
        -> [RequestBatches.Item]
    {
        guard !keys.isEmpty else { return [] }
        let operation = Operation.step(
            TransactionStep(id, kind, validates: validates, direct: direct))
        return keys.map { .init(key: group.keys.keys[$0], operation: operation) }
    }

    private var allowanceMs: Int {
        writtenSize / Self.bytesPerMs + group.keys.count / Self.keysPerMs
    }

    /// One step may move all of a large transaction's data, and hold its loops meanwhile.
    private func extendTimeouts() {
        guard allowanceMs > Int(sender.allowanceMs) + desk.configuration.requestTimeoutMs / 2
        else { return }
        sender.allowanceMs = UInt32(clamping: allowanceMs)
        renewLease()
    }

    private func renewLease() {
        LeaseRenewal(id: id, ms: UInt32(clamping: Int(leaseMs) + allowanceMs)).broadcast(from: desk)
    }

    var heldKeys: [Int] { (0..<group.keys.count).filter { group.keys.values[$0].isHeld } }

    /// Whether it fails rather than give up atomicity.
    var mustBeAtomic: Bool { id.isLinearizable || hasStrictKey }

    /// Whether it fails rather than go on without a majority.
    var needsMajority: Bool {
        mustBeAtomic || group.keys.keys.contains(where: desk.planner.needsMajority)
    }

    var hasStrictKey: Bool {
        desk.isFollowing || group.first.body is CheckpointedBatch
            || desk.hasKeyspaces && group.keys.keys.contains { desk.planner.isStrict($0.bytes) }
    }

    func secondPassed() {
        guard !hasReplied else { return }
        // A script that waits for something does not look at the clock by itself.
        for member in group.members {
            member.transaction.script?.checkLimits(nowNs: desk.loop.now.monotonicNs)
        }
        guard hasBegun,
            desk.loop.now.monotonicNs >= startedNs + LeaseRenewal.ageNsMin
        else { return }
        // After a lost message it may be waiting, through others, for a leftover lock of its own.
        let waitedMs = waitingSinceNs.map { (desk.loop.now.monotonicNs - $0) / 1_000_000 } ?? 0
        guard waitedMs < desk.configuration.scriptTimeLimitMs else { return }
        renewLease()
    }

    // MARK: Running

    func run(_ results: [Reply] = [], areDirty: [Bool] = []) {
        switch group.advance(results, areDirty: areDirty, desk) {
        case .calls(let calls):
            writtenSize += calls.reduce(0) { $0 + $1.operation.payloadSize }
            guard writtenSize <= Self.writtenSizeMax else {
                return exceed(
                    .error("ERR a transaction stores at most \(Self.writtenSizeMax) bytes"))
            }
            guard calls.contains(where: { !group.keys.values[$0.key].isHeld }) else {
                return send(calls)
            }
            for call in calls where nowMs != 0 && !group.keys.values[call.key].isHeld {
                group.keys.values[call.key].isLockedLate = true
            }
            lockUndeclared(calls.map(\.key)) { self.send(calls) }
        case .later where hasDirectBranch, .compute where hasDirectBranch,
            .separate where hasDirectBranch:
            lockFirst()
        case .later:
            let resume = { self.desk.scheduler.rest { self.run() } }
            if let script = group.first.script { script.whenAwake(resume) } else { resume() }
        case .compute(let work): desk.longCommands.compute(work, on: desk) { self.run() }
        case .outOfOrder: restart()
        case .separate(_, let reply?) where group.members.count == 1: end(reply)
        case .separate: dissolve()
        case .finished where hasTwoClocks && !desk.isFollowing: fail(.lost)
        case .finished where balance?.mayCommit == false:
            guard group.members.count == 1, group.first.isBestEffort else {
                return end(TransactionStep.diskFull)
            }
            fallBack(.noQuorum, or: TransactionStep.diskFull)
        case .finished:
            if group.startedCount < group.members.count { dismiss { _ in true } }
            confirmUnchanged(then: commit)
        }
    }

    /// The keys to prepare together with the current commands. That saves a round trip to other
    /// nodes.
    private var keysToPrepareEarly: [Int] {
        guard directness == .prepare, hasDirectBranch, group.isAtLastStep, !desk.planner.hasRegions,
            !desk.barrier.holdsCommits,
            group.keys.keys.contains(where: { !desk.host.locate($0).isHeldHere })
        else { return [] }
        return heldKeys.filter { group.keys.values[$0].user >= 0 }
    }

    private func send(_ calls: [TransactionGroup.Call]) {
        guard earlyPrepares == nil else { return lockFirst() }
        if allowanceMs > 0 { extendTimeouts() }
        if nowMs == 0 { nowMs = desk.host.now.wallMs }
        let items = calls.map { call in
            let step = TransactionStep(
                id, .run(call.operation, command: call.command), usesReserve: balance != nil,
                nowMs: nowMs)
            return RequestBatches.Item(key: group.keys.keys[call.key], operation: .step(step))
        }
        let prepared = keysToPrepareEarly
        if !prepared.isEmpty { isCommitting = true }
        desk.batches.send(items + self.items(.prepare, on: prepared, direct: .prepare), for: sender)
        { [self] replies in
            var results = replies
            if !prepared.isEmpty {
                earlyPrepares = Dictionary(
                    uniqueKeysWithValues: zip(prepared, replies[calls.count...]))
                results.removeLast(prepared.count)
            }
            var areDirty = [Bool](repeating: false, count: calls.count)
            for index in calls.indices {
                let result: StepResult.Run
                switch StepResult.Run.decode(replies[index]) {
                case .success(let success): result = success
                case .failure(let failure): return fail(failure)
                }
                // Another member's replies may have used up the room.
                if group.members.count > 1, result.output.isTooLarge {
                    return exceed(result.output)
                }
                let key = calls[index].key
                if let space = result.space { balance?.note(space, of: key) }
                if result.hasLaterClock, group.keys.values[key].isLockedLate { hasTwoClocks = true }
                if result.hasWrites {
                    areDirty[index] = true
                    if !exchange(&group.keys.values[key].isDirty, with: true) {
                        written.append(key)
                    }
                }
                results[index] = result.output
            }
            run(results, areDirty: areDirty)
        }
    }

    private func runUnprotected(_ replies: [Reply]) {
        guard !group.first.mayWrite || passBarrier(orLater: { self.runUnprotected(replies) }) else {
            return
        }
        switch group.first.body.advance(replies) {
        case .later: desk.scheduler.rest { self.runUnprotected([]) }
        case .compute(let work):
            desk.longCommands.compute(work, on: desk) { self.runUnprotected([]) }
        case .finished(let reply), .aborted(let reply): finish { _ in reply }
        case .requests(let requests, _): sendUnprotected(requests[...], after: [])
        }
    }

    /// Each request has its own quorums again, not the highest of its block.
    private func sendUnprotected(_ requests: ArraySlice<KeyRequest>, after replies: [Reply]) {
        guard let first = requests.first else { return runUnprotected(replies) }
        let alike = requests.prefix { $0.consistency == first.consistency }
        var sender = sender
        if let session = group.first.session, group.first.isBestEffort {
            sender.consistency = session.consistency
        }
        if let own = first.consistency {
            sender.consistency = sender.consistency.overridden(by: own)
        }
        let items = alike.map { RequestBatches.Item(key: $0.objectKey, operation: $0.operation) }
        desk.batches.send(items, for: sender, isPaced: true) {
            self.sendUnprotected(requests[alike.endIndex...], after: replies + $0)
        }
    }

    // MARK: Failing

    /// What a failure counts towards `Transaction.failuresMax`.
    static func weight(of failure: StepFailure) -> Int {
        // After a timeout the client has waited long enough for one more attempt at most.
        failure.cause == .lost ? 1 : failure.cause == .noQuorum ? 6 : 3
    }

    /// A step has failed before anything was committed.
    func fail(_ failure: StepFailure) {
        if hasDirectBranch { return lockFirst() }
        if failure.cause == .tooLarge { return exceed(failure.reply) }
        // Each attempt of a very large transaction holds its loops for seconds.
        let weight = Self.weight(of: failure) + writtenSize >> 22
        for member in group.members { member.transaction.failures += weight }
        guard group.members.count == 1 else { return dissolve() }
        switch failure.cause {
        case .unavailable: fallBack(.noQuorum, or: failure.clientError(.notDone))
        case .diskFull where balance == nil:
            balance = SpaceBalance()
            restart()
        case .permanent where failure.isUnknownStep:
            fallBack(.splitBlock, or: failure.clientError(.notDone))
        case .permanent where group.first.isBestEffort, .noQuorum where group.first.isBestEffort:
            fallBack(.noQuorum, or: failure.clientError(.notDone))
        case .permanent: end(failure.clientError(.notDone))
        case .busy, .lost, .needsLog, .needsGlobalDecision, .tooLarge, .noQuorum, .overloaded,
            .diskFull, .other:
            guard group.first.failures > Transaction.failuresMax else { return restart() }
            guard outlastsStall(after: failure) else { return end(failure.clientError(.notDone)) }
            releaseAll { self.desk.loop.after(ms: ClientDesk.stallPauseMs, self.restart) }
        }
    }

    /// Whether a stall may have caused the failure, and the client still waits for its end.
    private func outlastsStall(after failure: StepFailure) -> Bool {
        let wanted = group.first.consistency
        let silenceNs = UInt64(desk.rules.resolve(wanted).silenceMs) * 1_000_000
        return desk.loop.now.monotonicNs < createdNs + silenceNs
            && (failure.cause == .lost
                || failure.cause == .noQuorum && desk.awaitsSilentMember(under: wanted))
    }

    func exceed(_ error: Reply) {
        if hasDirectBranch { return lockFirst() }
        if group.members.count == 1 { fallBack(.tooLarge, or: error) } else { dissolve() }
    }

    private func fallBack(_ fallback: AtomicityFallback, or error: Reply) {
        guard group.first.mayRunUnprotected, fallback == .noQuorum ? !needsMajority : !mustBeAtomic
        else { return end(error) }
        if group.first.mayWrite {
            if fallback == .noQuorum, needsOtherRegions { return end(error) }
            if hasKey(where: \.isCutOff) { return end(RequestPlanner.cutOff) }
        }
        group.first.noteNotAtomic(fallback)
        group.restart()
        // A lock whose release is lost must expire, since the commands would wait for it.
        hasBegun = false
        releaseAll { self.runUnprotected([]) }
    }

    /// Repeats an attempt that had direct branches. Nothing is wrong with its members.
    private func lockFirst() {
        for member in group.members { member.transaction.locksFirst = true }
        restart()
    }

    func restart() {
        attempts += 1
        guard attempts < Self.attemptsMax else {
            return end(
                .error("TRYAGAIN", .notDone, "the transaction conflicted \(attempts) times"))
        }
        // Keys that differ from one attempt to the next must not pile up.
        if group.startedCount > 0 {
            knownKeys = Array(group.keys.keys.prefix(desk.planner.bounds.keys / 2))
        }
        group.restart()
        releaseAll { [self] in
            releaseSlot()
            (id, group.keys, hasDirectBranch) = (desk.janitor.nextID(), KeyTable(), false)
            (written, writtenSize, nowMs, hasBegun, hasTwoClocks) = ([], 0, 0, false, false)
            (sender.consistency, sender.allowanceMs) = (group.first.consistency, 0)
            (isCommitting, earlyPrepares) = (false, nil)
            if balance != nil { balance = SpaceBalance() }
            start()
        }
    }

    // MARK: Ending

    /// Returns members that have not started to the scheduler.
    func dismiss(where isDismissed: (Transaction) -> Bool) {
        for transaction in group.remove(where: isDismissed) {
            desk.scheduler.release(transaction, nil)
        }
        if !group.members.isEmpty { sender.session = group.first.sessionIndex }
    }

    /// Discards all writes. Each member runs again alone, so that only the one at fault suffers.
    func dissolve() {
        group.restart()
        releaseAll { self.finish { _ in nil } }
    }

    /// Discards all writes.
    func end(_ reply: Reply) { releaseAll { self.finish { _ in reply } } }

    /// - Parameter mayCommit: whether the decision may be a commit.
    func releaseAll(mayCommit: Bool = false, then next: @escaping () -> Void) {
        release(heldKeys, mayCommit: mayCommit, then: next)
    }

    func release(_ keys: [Int], mayCommit: Bool = false, then next: @escaping () -> Void) {
        guard !keys.isEmpty else { return next() }
        for key in keys { group.keys.values[key].isHeld = false }
        desk.batches.send(items(.release(mayCommit: mayCommit), on: keys), for: sender) { _ in
            next()
        }
    }

    /// - Parameter result: nil for a member that is to run again.
    func finish(_ result: (TransactionGroup.Member) -> Reply?) {
        desk.scheduler.remove(self)
        reply(result)
    }

    private func releaseSlot() {
        if exchange(&hasSlot, with: false), let slot = id.decisionSlot {
            desk.janitor.release(slot: slot)
        }
    }

    /// Returns the members to the scheduler, unless they have had their replies.
    func reply(_ result: (TransactionGroup.Member) -> Reply?) {
        guard !exchange(&hasReplied, with: true) else { return }
        releaseSlot()
        for member in group.members {
            member.transaction.isAlone = true
            desk.scheduler.release(member.transaction, result(member))
        }
    }
}
