internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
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
        send(.commitTogether(keys.map { group.keys.keys[$0] }), to: [first]) { [self] replies in
            if case .null = replies[0] { return commitReplicated() }
            guard let error = replies[0].errorLine else { return finish(\.result) }
            if error.outcome == .notDone { fail(replies[0]) } else { end(replies[0]) }
        }
    }

    private func commitReplicated() {
        // Each member has used one key, and depends on nothing but that key's write.
        guard group.spansKeys else { return writeSeparately() }
        if injected(.commitsWithoutDecision) { return writeSeparately() }
        let read = unwritten
        guard id.usesIntents, hasStrictKey else {
            // One write is atomic.
            return prepare(written.count > 1 ? written : [], releasing: read) { [self] replies in
                if written.count > 1 { notePrepared(replies) } else { writeSeparately() }
            }
        }
        // A coordinator may not know that other replicas have dropped its locks. The release comes
        // second, since it could overtake their confirmation.
        prepare(written + read, releasing: []) { [self] replies in
            prepare([], releasing: read) { [self] _ in
                if written.isEmpty { writeSeparately() } else { notePrepared(replies) }
            }
        }
    }

    /// - Parameter read: keys that must still be locked and unchanged. No more locks are taken, so
    ///   they can go.
    private func prepare(
        _ prepared: [Int], releasing read: [Int], then next: @escaping ([Reply]) -> Void
    ) {
        guard !prepared.isEmpty || !read.isEmpty else { return next([]) }
        for key in read { group.keys.values[key].isHeld = false }
        let releases = items(.release(mayCommit: false), on: read, validates: id.usesIntents)
        desk.batches.send(items(.prepare, on: prepared) + releases, for: sender) {
            [self] replies in
            if let error = replies.prefix(prepared.count).first(where: \.isError) {
                return fail(error)
            }
            let areValid = zip(read, replies[prepared.count...]).allSatisfy {
                $1 == .integer(1) || group.keys.values[$0].user < 0
            }
            if areValid { next(replies) } else { fail(TransactionStep.lost) }
        }
    }

    private func writeSeparately() {
        let read = unwritten
        for key in read { group.keys.values[key].isHeld = false }
        desk.batches.send(
            items(.commit(record: nil), on: written) + items(.release(mayCommit: false), on: read),
            for: sender
        ) { [self] replies in
            let failed = noteCommitted(written, replies)
            guard let (_, first) = failed.first else { return finish(\.result) }
            if written.count == 1, first.errorLine?.outcome == .notDone { return fail(first) }
            releaseAll { [self] in
                finish { member in
                    guard
                        let (_, error) = failed.first(where: {
                            group.spansKeys || $0.key == member.firstKey
                        })
                    else { return member.result }
                    guard error.errorLine?.outcome == .notDone else { return error }
                    member.transaction.restart()
                    return nil
                }
            }
        }
    }

    /// Returns the keys that have failed.
    private func noteCommitted(_ keys: [Int], _ replies: [Reply]) -> [(key: Int, error: Reply)] {
        for case (let key, .integer(1)) in zip(keys, replies) {
            group.keys.values[key].isHeld = false
        }
        return zip(keys, replies).filter { $1.isError }
    }

    // MARK: Two phases

    /// Records without an intent go into the decision: those of linearizable keys, and all below
    /// feature level 4.
    private func notePrepared(_ replies: [Reply]) {
        var (writes, size) = ([TransactionDecision.Write](), 0)
        for (key, reply) in zip(written, replies) {
            if case .array(let inner) = reply {
                if case .bulk(let record) = inner.first { group.keys.values[key].record = record }
            } else if case .bulk(let record) = reply {
                group.keys.values[key].record = record
                writes.append(.init(key: group.keys.keys[key], record: record))
                size += record.count
            } else {
                size += TransactionStep.recordsSizeMax + 1
            }
        }
        guard size > TransactionStep.recordsSizeMax else { return decide(writes) }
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
            guard let error = replies[0].errorLine else {
                // Its record may have reached a replica, which does no harm beside the abort
                // record.
                guard replies[0] != .null else { return fail(TransactionStep.lost) }
                if injected(.forgetsDecisionEarly) { return forgetDecisionAndWrite() }
                return write(written, hasDecision: true)
            }
            let isRefused = writes != nil && error.outcome == .notDone
            // Only a failure during the commit can still leave a part of the transaction.
            if isRefused, error.code == "NOQUORUM", !mustBeAtomic, !needsOtherRegions {
                return writeUndecided(.noDecision)
            }
            guard retries >= Self.retriesMax else {
                return decide(isRefused ? writes : nil, retries: retries + 1)
            }
            if isRefused {
                fail(replies[0])
            } else {
                leaveToRecovery(.error(error.code, .unknown, error.message))
            }
        }
    }

    private func writeUndecided(_ fallback: AtomicityFallback) {
        for member in group.members { member.transaction.session.noteNotAtomic(fallback) }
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
            let failed = noteCommitted(keys, replies)
            // With a decision, its intents have held back the purge until it was stored.
            if !hasDecision, replies.contains(TransactionStep.outdated) {
                let error = Reply.error(
                    "TRYAGAIN", .unknown, "a write of the transaction came too late")
                return releaseAll(mayCommit: true) { self.finish { _ in error } }
            }
            guard let (_, first) = failed.first, let error = first.errorLine else {
                if hasDecision { desk.janitor.forget(id) }
                return releaseAll(mayCommit: true) { self.finish(\.result) }
            }
            let (rest, retries) = (failed.map(\.key), failed.count < keys.count ? 1 : retries + 1)
            if retries <= Self.overloadRetriesMax,
                failed.contains(where: { $1.errorLine?.code == "OVERLOADED" })
            {
                return desk.loop.after(ms: Self.overloadPauseMs) {
                    self.write(rest, hasDecision: hasDecision, retries: retries)
                }
            }
            // Storing a record again changes nothing.
            if retries <= Self.retriesMax,
                id.usesIntents || rest.allSatisfy({ group.keys.values[$0].record != nil })
            {
                return write(rest, hasDecision: hasDecision, retries: retries)
            }
            let code = first == TransactionStep.lost ? "TRYAGAIN" : error.code
            guard hasDecision else {
                return releaseAll(mayCommit: true) {
                    self.finish { _ in .error(code, .unknown, error.message) }
                }
            }
            leaveToRecovery(
                .error(
                    code, .unknown,
                    "the transaction is committed, and will be stored later: \(error.message)"))
        }
    }

    /// The keys stay blocked until the transaction is recovered: by their intents, or else by
    /// their locks.
    private func leaveToRecovery(_ error: Reply) {
        guard !id.usesIntents else {
            return releaseAll(mayCommit: true) { self.finish { _ in error } }
        }
        desk.janitor.recover(id, isOwn: true)
        finish { _ in error }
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
