internal import MartletCommands
internal import MartletEssentials
internal import MartletPlacement
internal import MartletRESP

/// Finishes the transactions that their drivers have left, and removes the records of finished
/// ones.
///
/// Each event loop has one. It says which plans to run, as a client would, and takes their replies.
struct TransactionJanitor: Sendable {
    /// A plan in flight.
    enum Job: Sendable, Equatable {
        case recover(TransactionID)
        case forget([TransactionID])
        /// Finds the commit records of this node's earlier runs.
        case sweep
    }

    private struct Recovery: Sendable {
        let id: TransactionID
        /// Whether this node is its driver. Then it tries until it succeeds, and forgets it
        /// afterwards.
        var isOwn: Bool
        /// .max while its plan is in flight.
        var dueNs: UInt64 = 0
        var failures = 0
    }

    /// Beyond these, records stay until they expire, and locks until their recovery times out.
    private static let countMax = 1 << 16
    private static let runningMax = 64
    private static let forgottenAtOnceMax = 1024
    /// Of another node's transaction. Its locks here go after that, unless they are linearizable.
    private static let failuresMax = 8
    private static let forgetPauseNs: UInt64 = 100_000_000

    private var lastID: TransactionID
    private let usesLogs: Bool
    private var recoveries: [Recovery] = []
    private var finished: [TransactionID] = []
    private var forgetDueNs: UInt64 = 0
    /// .max while the sweep is in flight, and nil after it.
    private var sweepDueNs: UInt64?
    private var sweepFailures: UInt64 = 0
    private var random: SeededRandom
    /// Whether transactions of earlier runs may be stored only in part.
    private(set) var isSweeping: Bool

    /// - Parameter run: different for each run of the node.
    /// - Parameter sweeps: whether the last run may have stopped during a transaction.
    /// - Parameter usesLogs: whether such a transaction may have been linearizable.
    init(node: NodeNumber, run: UInt64, loop: Int, sweeps: Bool, usesLogs: Bool = false) {
        self.usesLogs = usesLogs
        random = SeededRandom(seed: run ^ UInt64(node.rawValue))
        lastID = TransactionID(driver: node, run: run << 8 | UInt64(loop & 0xFF), serial: 0)
        (isSweeping, sweepDueNs) = (sweeps, sweeps ? 0 : nil)
    }

    var isIdle: Bool { recoveries.isEmpty && finished.isEmpty && sweepDueNs == nil }

    /// The ID of a new transaction of this loop.
    mutating func nextID() -> TransactionID {
        lastID.serial += Transaction.attemptsMax
        return lastID
    }

    mutating func note(_ aftermath: Transaction.Aftermath) {
        switch aftermath {
        case .forget(let id): if finished.count < Self.countMax { finished.append(id) }
        case .recover(let id): recover(id, isOwn: true)
        }
    }

    /// This loop has locks of the transaction: see `ShardEffect.recoverTransaction`.
    mutating func recoverForLocks(_ id: TransactionID) { recover(id, isOwn: false) }

    private mutating func recover(_ id: TransactionID, isOwn: Bool) {
        if let index = recoveries.firstIndex(where: { $0.id == id }) {
            if isOwn { recoveries[index].isOwn = true }
        } else if recoveries.count < Self.countMax {
            recoveries.append(Recovery(id: id, isOwn: isOwn))
        }
    }

    /// The plans to start now. Call it regularly unless `isIdle`.
    mutating func due(nowNs: UInt64) -> [(job: Job, plan: MultiKeyPlan)] {
        var jobs: [(job: Job, plan: MultiKeyPlan)] = []
        if let dueNs = sweepDueNs, dueNs <= nowNs {
            sweepDueNs = .max
            let lists = TransactionDecision.list(of: lastID.driver, usesLogs: usesLogs)
            jobs.append((.sweep, MultiKeyPlan(Requests(lists))))
        }
        var room = Self.runningMax - recoveries.count { $0.dueNs == .max }
        for index in recoveries.indices where room > 0 && recoveries[index].dueNs <= nowNs {
            let id = recoveries[index].id
            (recoveries[index].dueNs, room) = (.max, room - 1)
            jobs.append((.recover(id), MultiKeyPlan(TransactionRecovery(id: id))))
        }
        if !finished.isEmpty, forgetDueNs <= nowNs {
            let ids = Array(finished.prefix(Self.forgottenAtOnceMax))
            finished.removeFirst(ids.count)
            forgetDueNs = .max
            jobs.append((.forget(ids), MultiKeyPlan(Requests(TransactionDecision.forget(ids)))))
        }
        return jobs
    }

    /// Takes a plan's reply. Returns the transaction whose locks can go now, if any.
    mutating func finish(_ job: Job, _ reply: Reply, nowNs: UInt64) -> TransactionID? {
        defer {
            isSweeping = isSweeping && (sweepDueNs != nil || recoveries.contains(where: \.isOwn))
        }
        switch job {
        case .sweep:
            // Nodes that have restarted together must not keep overloading each other in step.
            sweepFailures += 1
            let spread = random.next() % min(sweepFailures, 16)
            sweepDueNs = reply.isError ? nowNs + (1 + spread) * Self.forgetPauseNs : nil
            guard case .array(let lists) = reply else { return nil }
            for case .array(let fields) in lists {
                for id in TransactionDecision.committed(in: fields)
                where id.run >> 8 != lastID.run >> 8 {
                    recover(id, isOwn: true)
                }
            }
            return nil
        case .forget(let ids):
            if reply.isError { for id in ids { note(.forget(id)) } }
            let isBehind = finished.count >= Self.forgottenAtOnceMax && !reply.isError
            forgetDueNs = isBehind ? nowNs : nowNs + Self.forgetPauseNs * (reply.isError ? 10 : 1)
            return nil
        case .recover(let id): return finishRecovery(of: id, hasFailed: reply.isError, nowNs: nowNs)
        }
    }

    private mutating func finishRecovery(of id: TransactionID, hasFailed: Bool, nowNs: UInt64)
        -> TransactionID?
    {
        guard let index = recoveries.firstIndex(where: { $0.id == id }) else {
            fatalError("a recovery has ended twice")
        }
        recoveries[index].failures += 1
        let recovery = recoveries[index]
        let mayGiveUp = !recovery.isOwn && !id.isLinearizable
        guard !hasFailed || mayGiveUp && recovery.failures > Self.failuresMax else {
            recoveries[index].dueNs = nowNs + 10_000_000 << min(recovery.failures, 7)
            return nil
        }
        recoveries.remove(at: index)
        if recovery.isOwn { note(.forget(id)) }
        return id
    }
}

/// Replies with the replies to its requests, or with the first error.
///
/// A shard that has no room for all of them refuses the same ones each time, so those are sent
/// again for as long as some succeed.
private struct Requests: MultiKeyCommand {
    private(set) var pending: [KeyRequest]
    /// In no particular order.
    private var results: [Reply] = []

    init(_ requests: [KeyRequest]) { pending = requests }

    var handlesErrors: Bool { true }

    mutating func advance(_ replies: [Reply]) -> MultiKeyPlan.Step {
        if let first = replies.first {
            guard !replies.allSatisfy(\.isError) else { return .finished(first) }
            results += replies.filter { !$0.isError }
            pending = zip(pending, replies).filter { $1.isError }.map(\.0)
        }
        return pending.isEmpty ? .finished(.array(results)) : .requests(pending)
    }
}

/// Decides a transaction that its driver may have left, and stores its writes if it has committed.
///
/// Any node may run this, any number of times. It replies with an error if it must be run again.
private struct TransactionRecovery: MultiKeyCommand {
    let id: TransactionID
    var commits: Requests?
    /// Whether the reads of `gatherBases` are in flight, and whether they have been made.
    var isGathering = false
    var hasGathered = false

    var handlesErrors: Bool { true }

    mutating func advance(_ replies: [Reply]) -> MultiKeyPlan.Step {
        if exchange(&isGathering, with: false) {
            return replies.first(where: \.isError).map { .finished($0) } ?? advance([])
        }
        if let commits, !replies.isEmpty, replies.allSatisfy({ $0 == TransactionStep.lost }) {
            return hasGathered ? .finished(.ok) : gatherBases(of: commits.pending)
        }
        if let step = commits?.advance(replies) { return step }
        guard let decision = replies.first else {
            return .requests([TransactionDecision.propose(nil, for: id)])
        }
        guard case .bulk(let record) = decision,
            let writes = try? TransactionDecision.writes(in: record)
        else { return .finished(decision) }
        commits = Requests(
            writes.map { $0.key.request(TransactionStep(id, .commit(record: $0.record))) })
        return advance([])
    }

    /// These records are patches whose coordinators lack what they build on. If that is still so
    /// after a read of all replicas, it was flushed, purged or lost, and no retry can store them.
    private mutating func gatherBases(of commits: [KeyRequest]) -> MultiKeyPlan.Step {
        (isGathering, hasGathered) = (true, true)
        var all = ConsistencyOverride()
        (all.quorums.r, all.quorums.pr) = (.all, .all)
        return .requests(
            commits.map {
                KeyRequest(
                    key: $0.key, operation: .version, consistency: all, database: $0.database)
            })
    }
}
