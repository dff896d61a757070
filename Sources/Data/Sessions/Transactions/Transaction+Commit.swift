internal import MartletCommands
internal import MartletEssentials
internal import MartletRESP

/// Committing. One written key needs no more than its own write. Several are prepared, their
/// records are stored as the decision, and only then is any of them written.
extension Transaction {
    struct Commit: Sendable {
        var reply = Reply.null
        /// Looked up and never iterated.
        var records: [TransactionKey: [UInt8]] = [:]
        var hasDecision = false
        /// Of the current phase.
        var retries = 0
    }

    private static let retriesMax = 3
    /// Without a decision nobody else can finish the commit, so the driver outlasts an overload.
    private static let overloadRetriesMax = 600
    private static let overloadPauseMs: UInt64 = 50

    /// How long to wait after a `.later`; nil until the next pass.
    var pauseMs: UInt64? { if case .backingOff = phase { Self.overloadPauseMs } else { nil } }

    mutating func beginCommit(_ reply: Reply) -> MultiKeyPlan.Step {
        commit.reply = reply
        guard !dirty.isEmpty else {
            return release(held.count > 1 ? .validated(reply) : .reply(reply))
        }
        guard held.count > 1 else { return write(written) }
        // The keys that were only read must still be locked too.
        let keys = held.sorted()
        phase = .preparing(keys)
        return .requests(requests(.prepare, on: keys))
    }

    mutating func notePrepared(_ keys: [TransactionKey], _ replies: [Reply]) -> MultiKeyPlan.Step {
        if let error = replies.first(where: \.isError) { return fail(error) }
        guard dirty.count > 1 else { return write(written) }
        var size = 0
        for case (let key, .bulk(let record)) in zip(keys, replies) {
            commit.records[key] = record
            size += record.count
        }
        guard commit.records.count == dirty.count, size <= TransactionStep.recordsSizeMax else {
            guard id.isLinearizable else {
                fallbackReason = "its writes are too large for a commit record"
                return write(written)
            }
            let text = "writes at most \(TransactionStep.recordsSizeMax) bytes"
            return release(.reply(.error("ERR a transaction on linearizable keys " + text)))
        }
        return propose()
    }

    private mutating func propose() -> MultiKeyPlan.Step {
        let writes = written.map {
            TransactionDecision.Write(key: $0, record: commit.records[$0] ?? [])
        }
        phase = .deciding(isProposed: true)
        return .requests([TransactionDecision.propose(writes, for: id)])
    }

    /// - Parameter isProposed: false once the proposal's outcome is unknown, and an abort is tried.
    mutating func noteDecision(_ reply: Reply, isProposed: Bool) -> MultiKeyPlan.Step {
        guard let error = reply.errorLine else {
            // Its record may have reached a replica, which does no harm beside the abort record.
            guard reply != .null else { return fail(TransactionStep.lost) }
            (commit.hasDecision, commit.retries) = (true, 0)
            return write(written)
        }
        commit.retries += 1
        if isProposed, error.outcome == .notDone {
            // Without a majority for the decision, only the driver's own failure can still leave a
            // part of the transaction. That is better than refusing every transaction of this node.
            if error.code == "NOQUORUM", !id.isLinearizable {
                commit.retries = 0
                fallbackReason = "its commit record has no majority"
                return write(written)
            }
            return commit.retries <= Self.retriesMax ? propose() : fail(reply)
        }
        guard commit.retries > Self.retriesMax else {
            phase = .deciding(isProposed: false)
            return .requests([TransactionDecision.propose(nil, for: id)])
        }
        // The keys stay locked until the transaction is recovered.
        aftermath = .recover(id)
        return .finished(.error(error.code, .unknown, error.message))
    }

    /// Commits these keys, and releases those that were only read.
    mutating func write(_ keys: [TransactionKey]) -> MultiKeyPlan.Step {
        let read = held.subtracting(dirty).sorted()
        held.subtract(read)
        phase = .committing(keys)
        return .requests(
            keys.map { request(.commit(record: commit.records[$0]), on: $0) }
                + requests(.release(mayCommit: false), on: read))
    }

    mutating func noteCommitted(_ keys: [TransactionKey], _ replies: [Reply]) -> MultiKeyPlan.Step {
        held.subtract(zip(keys, replies).filter { $1 == .integer(1) }.map(\.0))
        let failed = zip(keys, replies).filter { $1.isError }
        guard let (_, first) = failed.first, let error = first.errorLine else {
            if commit.hasDecision { aftermath = .forget(id) }
            return release(.reply(commit.reply), mayCommit: true)
        }
        guard dirty.count > 1 else {
            return error.outcome == .notDone ? fail(first) : release(.reply(first))
        }
        commit.retries = failed.count < keys.count ? 1 : commit.retries + 1
        if !commit.hasDecision, commit.retries <= Self.overloadRetriesMax,
            failed.contains(where: { $1.errorLine?.code == "OVERLOADED" })
        {
            phase = .backingOff(failed.map(\.0))
            return .later
        }
        // Storing a record again changes nothing.
        if commit.retries <= Self.retriesMax, failed.allSatisfy({ commit.records[$0.0] != nil }) {
            return write(failed.map(\.0))
        }
        let code = first == TransactionStep.lost ? "TRYAGAIN" : error.code
        guard commit.hasDecision else {
            return release(.reply(.error(code, .unknown, error.message)), mayCommit: true)
        }
        aftermath = .recover(id)
        let text = "the transaction is committed, and will be stored later: \(error.message)"
        return .finished(.error(code, .unknown, text))
    }
}
