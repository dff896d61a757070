internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletRESP
internal import MartletRecords

/// Committing. Keys that must change together are prepared, then the decision is stored, and only
/// then is any of them written. Each shorter way says why it is atomic too.
extension Driver {
    private static let retriesMax = 3
    /// Recovery would only add to an overload, so the driver outlasts it.
    private static let overloadRetriesMax = 600
    private static let overloadPauseMs: UInt64 = 50
    /// Of one RocksDB batch, which holds the loop.
    private static let batchKeysMax = 2048

    private var unwritten: [Int] { heldKeys.filter { !group.keys.values[$0].isDirty } }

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
        guard desk.isSoleShard, !id.isLinearizable, group.keys.count <= Self.batchKeysMax,
            case let keys = written + unwritten, let first = keys.first
        else { return commitReplicated() }
        // The only replica stores all keys in one batch.
        let step = items(.commitTogether(keys.map { group.keys.keys[$0] }), on: [first])
        desk.batches.send(step, for: sender) { [self] replies in
            switch StepResult.CommitTogether.decode(replies[0]) {
            case .success(.stored): finish(\.result)
            case .success(.declined): commitReplicated()
            case .failure(let failure): failure.isNotDone ? fail(failure) : end(failure.reply)
            }
        }
    }

    private func commitReplicated() {
        // Each member has used one key, and depends on nothing but that key's write.
        guard group.spansKeys else { return writeSeparately() }
        if injected(.commitsWithoutDecision) { return writeSeparately() }
        let read = unwritten
        guard hasStrictKey else {
            // One write is atomic, but its proposal could be chosen after the keys that it has read
            // have changed.
            var decides = written.count == 1 && !read.isEmpty && !group.first.isBestEffort
            if injected(.proposesAfterReads) { decides = false }
            if written.count > 1 { decides = true }
            return prepare(decides ? written : [], releasing: read) { [self] results in
                if decides { notePrepared(results) } else { writeSeparately() }
            }
        }
        // A coordinator may not know that other replicas have dropped its locks. The release comes
        // second, since it could overtake their confirmation.
        prepare(written + read, releasing: []) { [self] results in
            prepare([], releasing: read) { [self] _ in
                if written.isEmpty { writeSeparately() } else { notePrepared(results) }
            }
        }
    }

    /// - Parameter read: keys that must still be locked and unchanged. No more locks are taken, so
    ///   they can go.
    private func prepare(
        _ prepared: [Int], releasing read: [Int],
        then next: @escaping ([StepResult.Prepare]) -> Void
    ) {
        guard !prepared.isEmpty || !read.isEmpty else { return next([]) }
        for key in read { group.keys.values[key].isHeld = false }
        let releases = items(.release(mayCommit: false), on: read, validates: true)
        desk.batches.send(items(.prepare, on: prepared) + releases, for: sender) {
            [self] replies in
            var results: [StepResult.Prepare] = []
            for reply in replies.prefix(prepared.count) {
                switch StepResult.Prepare.decode(reply) {
                case .success(let result): results.append(result)
                case .failure(let failure): return fail(failure)
                }
            }
            let areValid = zip(read, replies[prepared.count...]).allSatisfy {
                StepResult.Release.decode($1) == .success(.released)
                    || group.keys.values[$0].user < 0
            }
            if areValid { next(results) } else { fail(.lost) }
        }
    }

    private func writeSeparately() {
        let read = unwritten
        for key in read { group.keys.values[key].isHeld = false }
        desk.batches.send(
            items(.commit(record: nil), on: written) + items(.release(mayCommit: false), on: read),
            for: sender
        ) { [self] replies in
            let failed = noteCommitted(written, replies).failed
            guard let (_, first) = failed.first else { return finish(\.result) }
            if written.count == 1, first.isNotDone { return fail(first) }
            releaseAll { [self] in
                finish { member in
                    guard
                        let (_, failure) = failed.first(where: {
                            group.spansKeys || $0.key == member.firstKey
                        })
                    else { return member.result }
                    guard failure.isNotDone else { return failure.reply }
                    member.transaction.restart()
                    return nil
                }
            }
        }
    }

    /// Takes the replies to the `commit` steps of these keys.
    private func noteCommitted(_ keys: [Int], _ replies: [Reply])
        -> (failed: [(key: Int, failure: StepFailure)], hasOutdated: Bool)
    {
        var (failed, hasOutdated) = ([(key: Int, failure: StepFailure)](), false)
        for (key, reply) in zip(keys, replies) {
            switch StepResult.Commit.decode(reply) {
            case .success(.branchStored): group.keys.values[key].isHeld = false
            case .success(.recordStored): break
            case .success(.outdated): hasOutdated = true
            case .failure(let failure): failed.append((key, failure))
            }
        }
        return (failed, hasOutdated)
    }

    // MARK: Two phases

    /// Records without an intent go into the decision: those of linearizable keys, and of keys
    /// that were locked at their coordinator alone.
    private func notePrepared(_ results: [StepResult.Prepare]) {
        var (writes, hasAllRecords) = ([TransactionDecision.Write](), true)
        for (key, result) in zip(written, results) {
            if case .record(let record) = result.writes {
                group.keys.values[key].record = record
                if !result.isReplicated {
                    writes.append(.init(key: group.keys.keys[key], record: record))
                }
            } else if !result.isReplicated {
                hasAllRecords = false
            }
        }
        if needsMajority, !id.isLinearizable,
            !results.prefix(written.count).allSatisfy(\.isReplicated)
        {
            return fail(StepFailure(TransactionStep.unavailable))
        }
        // No replica waits for a decision, and its majority is likely to be missing too.
        if !results.contains(where: \.isReplicated), !needsMajority, !needsOtherRegions {
            return writeUndecided(.noDecision)
        }
        let size = writes.reduce(0) { $0 + $1.record.count }
        if hasAllRecords, size <= TransactionStep.recordsSizeMax { return decide(writes) }
        guard group.members.count == 1 else { return dissolve() }
        guard mustBeAtomic else { return writeUndecided(.tooLarge) }
        end(
            .error(
                "ERR a transaction on linearizable keys writes at most \(TransactionStep.recordsSizeMax) bytes"
            ))
    }

    /// - Parameter writes: nil once the proposal's outcome is unknown, and an abort is tried.
    private func decide(_ writes: [TransactionDecision.Write]?, retries: Int = 0) {
        desk.batches.send([TransactionDecision.propose(writes, for: id)], for: sender) {
            [self] replies in
            switch StepResult.Decision.decode(replies[0]) {
            // Its record may have reached a replica, which does no harm beside the abort record.
            case .success(.aborted): fail(.lost)
            case .success(.accepted), .success(.committed):
                if injected(.forgetsDecisionEarly) { return forgetDecisionAndWrite() }
                write(written, hasDecision: true)
            case .failure(let failure): noteUndecided(writes, failure, retries: retries)
            }
        }
    }

    private func noteUndecided(
        _ writes: [TransactionDecision.Write]?, _ failure: StepFailure, retries: Int
    ) {
        let isRefused = writes != nil && failure.isNotDone

        if retries < Self.retriesMax {
            decide(isRefused ? writes : nil, retries: retries + 1)
        } else if isRefused {
            fail(failure)
        } else {
            leaveToRecovery(failure.clientError(.unknown))
        }
    }

    private func writeUndecided(_ fallback: AtomicityFallback) {
        for member in group.members { member.transaction.noteNotAtomic(fallback) }
        write(written, hasDecision: false)
    }

    private func write(_ keys: [Int], hasDecision: Bool, retries: Int = 0) {
        let items = keys.map { key in
            RequestBatches.Item(
                key: group.keys.keys[key],
                operation: .step(
                    TransactionStep(id, .commit(record: group.keys.values[key].record))))
        }
        desk.batches.send(items, for: sender) { [self] replies in
            let (failed, hasOutdated) = noteCommitted(keys, replies)
            // With a decision, its intents have held back the purge until it was stored.
            if !hasDecision, hasOutdated {
                let error = Reply.error(
                    "TRYAGAIN", .unknown, "a transaction write is older than the purge watermark")
                return releaseAll(mayCommit: true) { self.finish { _ in error } }
            }
            guard let (_, first) = failed.first else {
                if hasDecision { desk.janitor.forget(id) }
                return releaseAll(mayCommit: true) { self.finish(\.result) }
            }
            let (rest, retries) = (failed.map(\.key), failed.count < keys.count ? 1 : retries + 1)
            if retries <= Self.overloadRetriesMax,
                failed.contains(where: { $1.cause == .overloaded })
                    || first.cause == .noQuorum && first.isNotDone
                        && desk.awaitsSilentMember(under: sender.consistency)
            {
                return desk.loop.after(ms: Self.overloadPauseMs) {
                    self.write(rest, hasDecision: hasDecision, retries: retries)
                }
            }
            // Storing a record again changes nothing.
            if retries <= Self.retriesMax {
                return write(rest, hasDecision: hasDecision, retries: retries)
            }
            guard hasDecision else {
                return releaseAll(mayCommit: true) {
                    self.finish { _ in first.clientError(.unknown) }
                }
            }
            leaveToRecovery(
                first.clientError(
                    .unknown, prefix: "the transaction is committed, and will be stored later: "))
        }
    }

    /// Their intents keep the keys blocked until the transaction is recovered.
    private func leaveToRecovery(_ error: Reply) {
        releaseAll(mayCommit: true) { self.finish { _ in error } }
    }
}

// MARK: Injected bugs

extension Driver {
    private func forgetDecisionAndWrite() {
        desk.batches.send(TransactionDecision.forget([id])) { [self] _ in
            write(written, hasDecision: true)
        }
    }
}
