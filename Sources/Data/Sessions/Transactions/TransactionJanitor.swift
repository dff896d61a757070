internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Finishes the transactions that their drivers have left, and removes the decisions of finished
/// ones. Any node may recover a transaction, any number of times. Confined to its loop.
final class TransactionJanitor {
    private typealias FailedRequest = (request: KeyRequest, failure: StepFailure)

    private struct Recovery {
        let id: TransactionID
        /// Whether its driver has ended, and its commit record has all writes. The janitor then
        /// tries until it succeeds, and forgets it afterwards.
        var isOwn: Bool
        /// .max while its requests are in flight.
        var dueNs: UInt64 = 0
        var failures = 0
    }

    /// Beyond these, records stay until they expire, and locks until their recovery times out.
    private static let countMax = 1 << 16
    private static let runningMax = 64
    private static let forgottenAtOnceMax = 1024
    /// How many of the last finished transactions a decision looks at.
    private static let forgottenWithDecisionMax = 16
    /// Of another node's transaction. Its locks here go after that, unless they are linearizable.
    private static let failuresMax = 8
    private static let pauseNs: UInt64 = 100_000_000
    /// How long a single node holds its clients back while it finishes its last run's transactions.
    private static let sweepPauseMs: UInt64 = 3000

    private unowned let desk: ClientDesk
    private var lastID: TransactionID
    private var recoveries: [Recovery] = []
    private var finished: [TransactionID] = []
    private var slots = DecisionSlots()
    private var forgetDueNs: UInt64 = 0
    /// .max while the sweep is in flight, and nil after it.
    private var sweepDueNs: UInt64?
    private var sweepFailures: UInt64 = 0
    /// The requests that the sweep has to repeat; nil before its first attempt.
    private var sweepRest: [KeyRequest]?

    init(_ desk: ClientDesk, _ start: ClientDesk.ProcessStart) {
        self.desk = desk
        let run = start.at.wallMs &* 0x9E37_79B9_7F4A_7C15 ^ start.at.monotonicNs
        lastID = TransactionID(
            driver: desk.host.number, run: run << 8 | UInt64(desk.index & 0xFF), serial: 0)
        // In a larger cluster the other replicas have kept the locks, and one sweep is enough.
        let isAlone = desk.host.topology.activeMembers.count == 1
        guard start.wasUnclean, isAlone || desk.index == 0 else { return }
        sweepDueNs = 0
        guard isAlone else { return }
        desk.pause.holdsForRecovery = true
        desk.loop.after(ms: Self.sweepPauseMs) { [pause = desk.pause] in
            pause.holdsForRecovery = false
        }
    }

    var isIdle: Bool { recoveries.isEmpty && finished.isEmpty && sweepDueNs == nil }
    private var nowNs: UInt64 { desk.loop.now.monotonicNs }

    /// The ID of a new attempt of a transaction of this loop.
    func nextID() -> TransactionID {
        lastID.serial += 1
        return lastID
    }

    /// The slot for the decision of a transaction that has this key. Call `release` afterwards.
    func takeSlot(near key: ObjectKey, isReused: Bool) -> UInt16 {
        let partition = desk.partitioning.partition(of: key.position)
        let reused =
            isReused
            ? slots.take(replicas: replicas(of: partition), epoch: desk.host.topology.epoch) : nil
        return reused ?? desk.partitioning.slots(of: partition).lowerBound
    }

    func release(slot: UInt16) {
        let partition = desk.partitioning.partition(ofSlot: slot)
        slots.release(slot, replicas: replicas(of: partition), epoch: desk.host.topology.epoch)
    }

    /// A digest of the partition's replicas, and of its shard here.
    private func replicas(of partition: PartitionID) -> UInt64 {
        let shard = desk.partitioning.shard(of: partition, among: desk.node.shardCount)
        return desk.host.topology.placement.replicas(of: partition).reduce(UInt64(shard)) {
            sum, node in
            let mixed = UInt64(node.rawValue) &* 0x9E37_79B9_7F4A_7C15
            return sum &+ (mixed ^ mixed >> 29)
        }
    }

    /// Proposes a driver's decision. A commit also forgets the transactions that have finished in
    /// its hash.
    ///
    /// - Parameter writes: nil for an abort.
    func decide(
        _ writes: [TransactionDecision.Write]?, of id: TransactionID,
        for sender: RequestBatches.Sender, done: @escaping (Reply) -> Void
    ) {
        var forgotten: [TransactionID] = []
        for index in finished.indices.suffix(Self.forgottenWithDecisionMax).reversed()
        where writes != nil && !desk.planner.mayMeetPreviousRelease
            && finished[index].sharesHash(with: id)
        {
            forgotten.append(finished.remove(at: index))
        }
        desk.batches.send(
            [TransactionDecision.propose(writes, for: id, forgetting: forgotten)], for: sender
        ) { [self] replies in
            if StepResult.Decision.decode(replies[0]) != .success(.accepted) {
                for id in forgotten { forget(id) }
            }
            done(replies[0])
        }
    }
    /// A quorum has stored each of its writes.
    func forget(_ id: TransactionID) { if finished.count < Self.countMax { finished.append(id) } }

    func recover(_ id: TransactionID, isOwn: Bool = false) {
        if let index = recoveries.firstIndex(where: { $0.id == id }) {
            if isOwn { recoveries[index].isOwn = true }
        } else if recoveries.count < Self.countMax {
            recoveries.append(Recovery(id: id, isOwn: isOwn))
        }
    }

    func ticked() {
        if desk.pause.holdsForRecovery, sweepDueNs == nil, !recoveries.contains(where: \.isOwn) {
            desk.pause.holdsForRecovery = false
        }
        guard !isIdle else { return }
        if sweepDueNs ?? .max <= nowNs { sweep() }
        let room = Self.runningMax - recoveries.count { $0.dueNs == .max }
        let due = recoveries.indices.filter { recoveries[$0].dueNs <= nowNs }.prefix(room)
        for index in due { recoveries[index].dueNs = .max }
        for recovery in due.map({ recoveries[$0] }) {
            decide(recovery.id, hasFailed: recovery.failures > 0)
        }
        if !finished.isEmpty, forgetDueNs <= nowNs || desk.isDraining && forgetDueNs < .max {
            forgetSome()
        }
    }

    private func forgetSome() {
        let ids = Array(finished.prefix(Self.forgottenAtOnceMax))
        finished.removeFirst(ids.count)
        forgetDueNs = .max
        sendAll(TransactionDecision.forget(ids)) { [self] _, failed in
            if !failed.isEmpty { for id in ids { forget(id) } }
            let isBehind = finished.count >= Self.forgottenAtOnceMax && failed.isEmpty
            forgetDueNs = isBehind ? nowNs : nowNs + Self.pauseNs * (failed.isEmpty ? 5 : 10)
        }
    }

    /// Finds the commit records of transactions below feature level 4, which have no intents. Their
    /// driver may be a member that is away.
    private func sweep() {
        sweepDueNs = .max
        let topology = desk.host.topology
        let requests =
            sweepRest
            ?? topology.members.flatMap {
                TransactionDecision.list(of: $0.number, usesLogs: topology.linearizable.isUsed)
            }
        sendAll(requests) { [self] lists, failed in
            sweepRest = failed.map(\.request)
            // Nodes that have restarted together must not keep overloading each other in step.
            sweepFailures += 1
            sweepDueNs =
                failed.isEmpty
                ? nil : nowNs + (1 + desk.random.next() % min(sweepFailures, 16)) * Self.pauseNs
            for id in lists.flatMap(TransactionDecision.committed) { recover(id, isOwn: true) }
        }
    }

    // MARK: Recovery

    private func decide(_ id: TransactionID, hasFailed: Bool) {
        var proposal = TransactionDecision.propose(nil, for: id)
        // A configured dw may need a lost member, whose removal waits for the intents.
        if hasFailed { proposal.consistency?.quorums.dw = .quorum }
        desk.batches.send([proposal]) { [self] replies in
            let decision = StepResult.Decision.decode(replies[0])
            guard case .success(.committed(let record)) = decision,
                let writes = try? TransactionDecision.writes(in: record)
            else {
                return endRecovery(of: id, hasFailed: decision.failure != nil)
            }
            let commits = (writes + desk.host.intents(of: id)).map {
                KeyRequest(
                    key: $0.key.bytes,
                    operation: .step(TransactionStep(id, .commit(record: $0.record))),
                    database: $0.key.database)
            }
            store(commits, of: id, hasReadAll: false)
        }
    }

    private func store(_ commits: [KeyRequest], of id: TransactionID, hasReadAll: Bool) {
        sendAll(commits) { [self] _, failed in
            guard !failed.isEmpty else { return endRecovery(of: id, hasFailed: false) }
            guard failed.allSatisfy({ $0.failure.cause == .lost }) else {
                return endRecovery(of: id, hasFailed: true)
            }
            // These records are patches whose coordinators lack what they build on. If that is
            // still so after a read of all replicas, it was flushed, purged or lost, and no retry
            // can store them.
            guard !hasReadAll else { return endRecovery(of: id, hasFailed: false) }
            var all = ConsistencyOverride()
            (all.quorums.r, all.quorums.pr) = (.all, .all)
            let rest = failed.map(\.request)
            sendAll(
                rest.map {
                    KeyRequest(
                        key: $0.key, operation: .version, consistency: all, database: $0.database)
                }
            ) { [self] _, unread in
                if unread.isEmpty {
                    store(rest, of: id, hasReadAll: true)
                } else {
                    endRecovery(of: id, hasFailed: true)
                }
            }
        }
    }

    private func endRecovery(of id: TransactionID, hasFailed: Bool) {
        guard let index = recoveries.firstIndex(where: { $0.id == id }) else {
            fatalError("a recovery has ended twice")
        }
        recoveries[index].failures += 1
        let recovery = recoveries[index]
        let mayGiveUp = !recovery.isOwn && !id.isLinearizable
        guard !hasFailed || mayGiveUp && recovery.failures > Self.failuresMax else {
            recoveries[index].dueNs = nowNs + 10_000_000 << min(recovery.failures, 7)
            return
        }
        recoveries.remove(at: index)
        if recovery.isOwn { forget(id) }
        desk.host.instruct(.transactionRecovered(id, hasFailed ? .failed : .resolved))
    }

    /// A shard that has no room for all requests refuses the same ones each time, so those are sent
    /// again for as long as some succeed. `done` gets the results in no particular order.
    private func sendAll(
        _ requests: [KeyRequest], after results: [Reply] = [],
        done: @escaping (_ results: [Reply], _ failed: [FailedRequest]) -> Void
    ) {
        desk.batches.send(requests) { [self] replies in
            let (failed, results) = (
                zip(requests, replies).filter { $1.isError }.map { ($0, StepFailure($1)) },
                results + replies.filter { !$0.isError }
            )
            guard !failed.isEmpty, failed.count < requests.count else {
                return done(results, failed)
            }
            sendAll(failed.map(\.0), after: results, done: done)
        }
    }
}

extension TransactionID {
    fileprivate func sharesHash(with other: TransactionID) -> Bool {
        (driver, run, decisionSlot, decisionRegion, isLinearizable) == (
            other.driver, other.run, other.decisionSlot, other.decisionRegion, other.isLinearizable
        )
    }
}
