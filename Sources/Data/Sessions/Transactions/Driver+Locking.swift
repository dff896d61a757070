internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Taking locks. A driver waits for a key only if that sorts after all that it holds, which rules
/// out deadlock. Other keys are tried, all at once.
extension Driver {
    private typealias BeginResult = Result<StepResult.Begin, StepFailure>

    /// After a conflict, keys are tried in ascending runs of this many, so that the next conflict
    /// undoes little.
    private static let runLength = 256
    /// What each undeclared key adds to a script's time limit, beyond the wait for its lock.
    private static let keyAllowanceNs: UInt64 = 250_000
    /// How many keys are considered for the place of the decision.
    private static let nearKeysMax = 32

    func waitInLine(for key: ObjectKey) {
        let keys = [group.index(of: key)]
        begin(keys, mayWait: true) { [self] results in
            desk.scheduler.endLine(
                for: key, group, failures: results[0].failure.map(Self.weight) ?? 0)
            if busyKeys(among: keys, results) != nil { lockDeclared() }
        }
    }

    /// Locks what is known before the members run. Those that need a busy key leave the group,
    /// unless they insist.
    func lockDeclared() {
        for member in group.members {
            for key in member.transaction.keys { _ = group.index(of: key) }
        }
        for key in knownKeys { _ = group.index(of: key) }
        tryLocks(Array(0..<group.keys.count)) { [self] busy in
            guard !busy.isEmpty else { return run() }
            let insisted = Set(
                (knownKeys + group.members.map(\.transaction).filter(\.insists).flatMap(\.keys))
                    .map(group.index))
            dismiss { transaction in
                transaction.busyKey = transaction.keys.filter {
                    let key = group.index(of: $0)
                    return !group.keys.values[key].isHeld && !insisted.contains(key)
                }.min { TransactionKey($0) < TransactionKey($1) }
                if transaction.busyKey != nil { transaction.deferrals += 1 }
                return transaction.busyKey != nil
            }
            guard !group.members.isEmpty else { return dissolve() }
            let awaited = busy.filter(insisted.contains)
            guard !awaited.isEmpty else { return run() }
            invariant(!hasDirectBranch, "a direct attempt waits for a key")
            let sorted = (heldKeys + awaited).map { (TransactionKey(group.keys.keys[$0]), $0) }
                .sorted { $0.0 < $1.0 }.map(\.1)
            lockInOrder(sorted[...], triedCount: sorted.count)
        }
    }

    /// - Parameter keys: ascending, and after all others that it holds.
    /// - Parameter triedCount: of these first keys, those that it does not hold are busy.
    private func lockInOrder(_ keys: ArraySlice<Int>, triedCount: Int) {
        let tried = keys.prefix(triedCount)
        guard let first = tried.firstIndex(where: { !group.keys.values[$0].isHeld }) else {
            let rest = keys.dropFirst(triedCount)
            guard !rest.isEmpty else { return run() }
            return tryLocks(Array(rest.prefix(Self.runLength))) { _ in
                self.lockInOrder(rest, triedCount: Self.runLength)
            }
        }
        release(tried[first...].filter { group.keys.values[$0].isHeld }) { [self] in
            begin([keys[first]], mayWait: true) { [self] results in
                if busyKeys(among: [keys[first]], results) != nil {
                    lockInOrder(keys[first...], triedCount: 1)
                }
            }
        }
    }

    /// Locks keys that a running member has met. If one is busy, the next attempt waits for it, so
    /// that the transaction's clock is read after all waits.
    func lockUndeclared(_ keys: [Int], then next: @escaping () -> Void) {
        // The other members must not wait for the WAN.
        if group.members.count > 1, !group.first.needsEachRegion,
            desk.planner.needEachRegion(keys.lazy.map { [group] in group.keys.keys[$0] })
        {
            return dissolve()
        }
        let startNs = desk.loop.readMonotonicNs()
        tryLocks(keys) { [self] busy in
            guard busy.isEmpty else { return restart() }
            group.first.script?.extendLimit(
                ns: desk.loop.readMonotonicNs() - startNs + UInt64(keys.count) * Self.keyAllowanceNs
            )
            next()
        }
    }

    /// `next` gets the busy keys, unless the attempt fails.
    private func tryLocks(_ keys: [Int], then next: @escaping ([Int]) -> Void) {
        guard case let keysMax = desk.planner.bounds.keys, group.keys.count <= keysMax else {
            return exceed(.error("ERR a transaction uses at most \(desk.planner.bounds.keys) keys"))
        }
        let missing = keys.filter { !exchange(&group.keys.values[$0].isHeld, with: true) }
        guard !missing.isEmpty else { return next([]) }
        begin(missing, mayWait: false) { [self] results in
            busyKeys(among: missing, results).map(next)
        }
    }

    private func begin(_ keys: [Int], mayWait: Bool, done: @escaping ([BeginResult]) -> Void) {
        if isLocal, !desk.planner.areLocal(keys.lazy.map { [group] in group.keys.keys[$0] }) {
            isLocal = false
            guard !hasBegun else {
                return desk.loop.after(ms: 0) {
                    done(keys.map { _ in .failure(.needsGlobalDecision) })
                }
            }
        }
        // The ID cannot change once a lock has it.
        if !hasBegun {
            hasSlot =
                !id.isLinearizable && !desk.planner.hasRegions
                && !desk.planner.mayMeetPreviousRelease
            id.decisionSlot = desk.janitor.takeSlot(
                near: loggedKey ?? nearest(of: keys), isReused: hasSlot)
            if isLocal, !id.isLinearizable {
                id.decisionRegion = desk.host.topology.homeRegion(of: desk.host.number).number
            }
        }
        hasBegun = true
        if mayWait { waitingSinceNs = desk.loop.now.monotonicNs }
        for key in keys { group.keys.values[key].isHeld = true }
        // Writers may yet join a group that waits.
        let mayWrite =
            mayWait && !group.first.isAlone || group.members.contains(where: \.transaction.mayWrite)
        desk.batches.send(
            items(
                .begin(leaseMs: leaseMs, mayWrite: mayWrite, mayWait: mayWait), on: keys,
                direct: mayWait ? .none : directness),
            for: sender,
            isPaced: keys.count > LongCommands.ofCommandMax * group.members.count
        ) { done($0.map(StepResult.Begin.decode)) }
    }

    /// The key whose replicas get the decision: one of this loop if possible, or else of this node.
    private func nearest(of keys: [Int]) -> ObjectKey {
        var held: ObjectKey?
        for key in keys.prefix(Self.nearKeysMax).lazy.map({ [group] in group.keys.keys[$0] }) {
            let place = desk.host.locate(key)
            if place.isHeldHere, place.shard == desk.index { return key }
            if place.isHeldHere { held = held ?? key }
        }
        return held ?? group.keys.keys[keys[0]]
    }

    /// Returns nil after ending the attempt.
    private func busyKeys(among keys: [Int], _ results: [BeginResult]) -> [Int]? {
        waitingSinceNs = nil
        if results.contains(.success(.direct)) { hasDirectBranch = true }
        var (busy, first) = ([Int](), StepFailure?.none)
        for case (let key, .failure(let failure)) in zip(keys, results) {
            // After any other failure the key may have a branch.
            if [.busy, .needsLog, .tooLarge, .needsGlobalDecision].contains(failure.cause) {
                group.keys.values[key].isHeld = false
            }
            if failure.cause == .needsLog { loggedKey = group.keys.keys[key] }
            if failure.cause == .busy { busy.append(key) } else { first = first ?? failure }
        }
        guard let failure = first else { return busy }
        if failure.cause != .needsGlobalDecision, loggedKey == nil || id.isLinearizable {
            fail(failure)
        } else if group.members.count == 1 {
            restart()
        } else {
            dissolve()
        }
        return nil
    }
}
