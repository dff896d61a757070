internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletRESP

/// One loop's part in a `BackupCut`. It holds writes under a lease, so a coordinator that fails
/// cannot keep them waiting. Confined to its loop.
final class WriteBarrier {
    enum Progress: Sendable, Equatable {
        case done
        case waiting(String)
        case failed(String)
    }

    private unowned let desk: ClientDesk
    private var cut: UInt64?
    /// A late request must not close the barrier again.
    private var lastCut: UInt64?
    /// The shard when the barrier closed.
    private var initial = CutState()
    /// The shard's last batch when it was first found without an obstacle.
    private var settledBatch: UInt64?
    /// At most one for each driver, and one for each turn of a blocked client.
    private var held: [() -> Void] = []
    private(set) var holdsCommits = false
    /// Sessions whose flush waits for a cut, which therefore must not wait for their `MULTI`
    /// blocks.
    private var flushing: Set<ObjectIdentifier> = []

    init(_ desk: ClientDesk) { self.desk = desk }

    var isClosed: Bool { cut != nil }

    func whenOpen(_ work: @escaping () -> Void) { held.append(work) }

    /// Runs `flush` once a snapshot is taken, or at once if snapshots are off. A failure is the
    /// reply.
    func afterSnapshot(
        for session: ClientSession, answering number: UInt64, flush: @escaping () -> Void
    ) {
        flushing.insert(ObjectIdentifier(session))
        func finish(_ reply: Reply) {
            flushing.remove(ObjectIdentifier(session))
            if reply == .ok { flush() } else { desk.sessions.complete(number, reply) }
        }
        if !desk.host.takeSnapshot(done: finish) { finish(.ok) }
    }

    /// Repeated for as long as the result is `waiting`.
    func take(_ request: CutRequest) -> Progress {
        guard request.step != .probe else { return .done }
        if request.step == .holdCommands, cut == nil, request.cut != lastCut { close(request) }
        if request.step == .abort { giveUp(request.cut) }
        guard cut == request.cut else {
            lastCut = request.cut
            return .failed(cut == nil ? "the write pause timed out" : "another backup is starting")
        }
        defer { if request.step == .release { open() } }
        guard desk.host.topology.epoch == request.epoch else {
            return .failed("the topology has changed")
        }
        if injected(.cutsDuringCommits) { return .done }
        switch request.step {
        case .holdCommands:
            let isBusy = (desk.sessions.all + desk.sessions.lingering).contains {
                $0.isWritingKeyByKey && !flushing.contains(ObjectIdentifier($0))
            }
            return isBusy ? .waiting("a command is writing several keys") : .done
        case .holdCommits:
            holdsCommits = true
            return desk.scheduler.isCommitting ? .waiting("a transaction is committing") : .done
        case .pin:
            let state = desk.host.cutState
            if settledBatch == nil, let obstacle = state.obstacle { return .waiting(obstacle) }
            settledBatch = settledBatch ?? state.lastBatch
            return state.writtenBatch < settledBatch ?? 0 ? .waiting("the disk is behind") : .done
        case .release: return check(request).map(Progress.failed) ?? .done
        case .probe, .abort: return .done
        }
    }

    /// Why a member that is running outside the cut may have spoiled it.
    ///
    /// A paused node's prepared writes prove nothing. They are late copies of finished
    /// transactions, or belong to new ones, because members are released in any order.
    private func check(_ request: CutRequest) -> String? {
        let state = desk.host.cutState
        func hasChanged(_ counts: (CutState) -> [NodeNumber: Int], except: [NodeNumber]) -> Bool {
            counts(state).contains { !except.contains($0) && counts(initial)[$0] != $1 }
        }
        if hasChanged(\.preparedWrites, except: request.paused) {
            return "a member that was not paused has prepared a transaction"
        }
        return hasChanged(\.logSkips, except: request.members)
            ? "it has missed log entries of a member that is not in the backup" : nil
    }

    private func close(_ request: CutRequest) {
        (cut, initial) = (request.cut, desk.host.cutState)
        desk.pause.holdsForBackup = true
        desk.host.instruct(.pausedForBackup(true))
        desk.loop.after(ms: request.leaseMs) { [weak self] in
            if self?.cut == request.cut { self?.giveUp(request.cut) }
        }
    }

    /// Pinned files stop all file deletion, so they must not outlive a failed attempt.
    private func giveUp(_ id: UInt64) {
        if cut == id { open() }
        desk.host.unpinFiles(for: id)
    }

    private func open() {
        (lastCut, cut, settledBatch, holdsCommits) = (cut, nil, nil, false)
        desk.host.instruct(.pausedForBackup(false))
        for work in exchange(&held, with: []) { work() }
        desk.pause.holdsForBackup = false
    }
}

extension ClientSession {
    /// Whether a command or a block that is no transaction has begun its writes.
    fileprivate var isWritingKeyByKey: Bool {
        transaction.execution?.writesKeyByKey == true
            || (pending.writingPlans + orphanedPlans).contains { progress in
                let plan = progress.plan
                guard !plan.isTransaction, !plan.isSingleOperation else { return false }
                guard blocked?.progress !== progress else {
                    return progress.missing > 0 && !plan.keysOfAttempt.isEmpty
                }
                return plan.runsAlone || progress.replies.count > 1
            }
    }
}
