internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletRESP
internal import MartletRecords

/// Carrying out the effects of a `CommitProtocol`.
extension Driver {
    private static let overloadPauseMs: UInt64 = 50
    /// Of one RocksDB batch, which holds the loop.
    private static let batchKeysMax = 2048

    /// Returns false if a backup holds it back, and runs `retry` afterwards.
    func passBarrier(orLater retry: @escaping () -> Void) -> Bool {
        if !isCommitting, desk.barrier.holdsCommits {
            desk.barrier.whenOpen(retry)
        } else {
            isCommitting = true
        }
        return isCommitting
    }

    func commit() {
        guard written.isEmpty || passBarrier(orLater: commit) else { return }
        // Such as a blocking move that began before the cluster followed.
        if desk.isFollowing, !written.isEmpty, !(group.first.body is CheckpointedBatch) {
            return group.members.count == 1 ? end(FollowingSpecs.readOnly) : dissolve()
        }
        desk.statistics.transactionGroups += 1
        desk.statistics.transactions += UInt64(group.members.count)
        let unwritten = heldKeys.filter { !group.keys.values[$0].isDirty }
        guard desk.isSoleShard, !id.isLinearizable, group.keys.count <= Self.batchKeysMax,
            case let keys = written + unwritten, let first = keys.first
        else { return commitReplicated(unwritten) }
        // The only replica stores all keys in one batch.
        let step = items(.commitTogether(keys.map { group.keys.keys[$0] }), on: [first])
        desk.batches.send(step, for: sender) { [self] replies in
            switch StepResult.CommitTogether.decode(replies[0]) {
            case .success(.stored): finish(\.result)
            case .success(.declined): commitReplicated(unwritten)
            case .failure(let failure): failure.isNotDone ? fail(failure) : end(failure.reply)
            }
        }
    }

    private func commitReplicated(_ unwritten: [Int]) {
        var plan = CommitProtocol.Plan(
            keys: group.keys.keys, written: written, isDirect: hasDirectBranch,
            isPrepared: earlyPrepares != nil)
        for key in unwritten {
            if group.keys.values[key].user < 0 {
                plan.unused.append(key)
            } else {
                plan.read.append(key)
            }
        }
        // Such a branch need not be able to propose.
        plan.spansKeys = group.spansKeys || hasDirectBranch && directness == .prepare
        if plan.spansKeys {
            (plan.hasStrictKey, plan.needsMajority, plan.needsOtherRegions) = (
                hasStrictKey, needsMajority, needsOtherRegions
            )
            (plan.isLinearizable, plan.isBestEffort) = (id.isLinearizable, group.first.isBestEffort)
        }
        commitProtocol = CommitProtocol(plan)
        carryOut(commitProtocol.start())
    }

    private func carryOut(_ effect: CommitProtocol.Effect) {
        for key in commitProtocol.takeEndedKeys() { group.keys.values[key].isHeld = false }
        switch effect {
        case .send(let steps): send(steps)
        case .acknowledge(let steps):
            send(steps)
            // A tracking client must get its invalidations first.
            if group.first.session?.tracking == nil, desk.scheduler.mayReplyEarly {
                reply(\.result)
            }
        case .retry(let steps): desk.loop.after(ms: Self.overloadPauseMs) { self.send(steps) }
        case .giveUpAtomicity(let fallback, let steps):
            for member in group.members { member.transaction.noteNotAtomic(fallback) }
            send(steps)
        case .decide(let writes):
            desk.janitor.decide(writes, of: id, for: sender) { [self] in
                carryOut(commitProtocol.receive([$0]))
            }
        case .abort(let failure): fail(failure)
        case .exceedDecision where group.members.count > 1: dissolve()
        case .exceedDecision where mustBeAtomic:
            end(
                .error(
                    "ERR a transaction on linearizable keys writes at most "
                        + "\(TransactionStep.recordsSizeMax) bytes"
                ))
        case .exceedDecision:
            group.first.noteNotAtomic(.tooLarge)
            carryOut(commitProtocol.withoutTheirRecords())
        case .succeed(let hasDecision):
            if hasDecision { desk.janitor.forget(id) }
            releaseAll(mayCommit: true) { self.finish(\.result) }
        case .fail(let failed): releaseAll { self.finish { self.reply(to: $0, after: failed) } }
        case .leave(let error): releaseAll(mayCommit: true) { self.finish { _ in error } }
        }
    }

    private func send(_ steps: CommitProtocol.Steps) {
        let commits = steps.committed.map { key in
            RequestBatches.Item(
                key: group.keys.keys[key],
                operation: .step(
                    TransactionStep(id, .commit(record: commitProtocol.record(of: key)))))
        }
        let early = earlyPrepares.take().map { early in
            steps.prepared.map { early[$0] ?? TransactionStep.lost }
        }
        let all =
            items(
                .prepare, on: early == nil ? steps.prepared : [],
                direct: hasDirectBranch ? .prepare : .none)
            + commits
            + items(.release(mayCommit: false), on: steps.released, validates: steps.validates)
        if injected(.forgetsDecisionEarly), !commits.isEmpty { return forget(thenSend: all) }
        send(all, after: early ?? [])
    }

    private func send(_ items: [RequestBatches.Item], after known: [Reply] = []) {
        desk.batches.send(items, for: sender) { [self] replies in
            let (desk, wanted) = (desk, sender.consistency)
            carryOut(
                commitProtocol.receive(
                    known.isEmpty ? replies : known + replies, nowMs: desk.host.now.wallMs,
                    isStalled: desk.awaitsSilentMember(under: wanted)))
        }
    }

    /// Some separate writes have failed. Nil for a member that is to run again.
    private func reply(
        to member: TransactionGroup.Member, after failed: [(key: Int, failure: StepFailure)]
    ) -> Reply? {
        guard
            let (_, failure) = failed.first(where: { group.spansKeys || $0.key == member.firstKey })
        else { return member.result }
        guard failure.isNotDone else { return failure.reply }
        member.transaction.restart()
        member.transaction.locksFirst = true
        return nil
    }
}

// MARK: Injected bugs

extension Driver {
    private func forget(thenSend items: [RequestBatches.Item]) {
        desk.batches.send(TransactionDecision.forget([id])) { [self] _ in send(items) }
    }
}
