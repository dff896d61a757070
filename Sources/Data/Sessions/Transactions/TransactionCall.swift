internal import MartletCommands
internal import MartletEssentials
internal import MartletRESP

/// A `Transaction` as a plan of its session: inside `DCALL ONCE`, as an attempt of a blocking
/// command, or after an `OptimisticRead`.
///
/// At its `.later` the session submits the transaction, and then advances it with the reply.
/// While it is optimistic, `.later` is that of its body.
struct TransactionCall: MultiKeyCommand {
    let transaction: @Sendable () -> Transaction
    /// Whether the body is running without locks.
    private(set) var isOptimistic: Bool
    /// What a worker must run before the next step, after a `.later`.
    private(set) var work: PlanWork?
    private var startedNs: UInt64?

    init(_ transaction: Transaction) {
        self.transaction = transaction.desk.loop.confine(transaction)
        isOptimistic = transaction.mayRunOptimistically
    }

    var outlivesClient: Bool { !isOptimistic }
    var handlesErrors: Bool { true }
    var mayRunInTransaction: Bool { false }
    var isTransaction: Bool { true }

    mutating func advance(_ replies: [Reply]) -> MultiKeyPlan.Step {
        guard isOptimistic else { return replies.first.map { .finished($0) } ?? .later }
        let transaction = transaction()
        work = nil
        // Under locks it would only read as much again, and then fail in the same way.
        if transaction.body is CommandRun, replies.contains(TransactionStep.busy),
            let error = replies.first(where: \.isTooLarge)
        {
            return .finished(error)
        }
        // In a block, the failure of one read must not pass for that command's own error.
        guard
            !replies.contains(where: {
                $0.isError && ($0 == TransactionStep.busy || transaction.body is CommandList)
            })
        else { return takeLocks() }
        switch transaction.body.advance(replies) {
        case .later: return .later
        case .compute(let next):
            work = next
            return .later
        case .finished(let reply), .aborted(let reply): return .finished(reply)
        case .requests(var requests, _):
            let sinceNs = startedNs ?? max(1, transaction.desk.loop.now.monotonicNs)
            startedNs = sinceNs
            let wanted =
                transaction.consistency == transaction.session?.consistency
                ? nil : transaction.consistency
            for index in requests.indices {
                guard OptimisticRead.accepts(requests[index].operation) else { return takeLocks() }
                requests[index].stableSinceNs = sinceNs
                requests[index].consistency = wanted
            }
            return .requests(requests)
        }
    }

    private mutating func takeLocks() -> MultiKeyPlan.Step {
        isOptimistic = false
        transaction().restart()
        return .later
    }
}

extension Transaction {
    var mayRunOptimistically: Bool { !mayWrite && !isLinearizable && script == nil }
}
