internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

extension Request {

    /// When an optimistic read's command began; nil for any other request.
    @inline(__always) var stableSinceNs: UInt64? {
        if case .optimisticRead(let sinceNs) = kind { sinceNs } else { nil }
    }

    /// Whether it resets the key's idle time and protects it from eviction. As in Redis, `TOUCH`
    /// does so even after `CLIENT NO-TOUCH`.
    @inline(__always) var countsAsUse: Bool {
        operation.countsAsAccess && (!consistency.leavesUseUnchanged || operation.name == "touch")
    }

    /// How many replicas it reads; nil if a majority of the primaries is enough.
    func readQuorum(beyondMajorityOf replicas: ReplicaSet) -> Int? {
        let bounded = consistency.bounded(by: replicas.primaries)
        let required = max(bounded.r, bounded.pr)
        return required > replicas.primaries / 2 + 1 ? required : nil
    }

    /// Whether it settles the proposals of a key that may have become linearizable since.
    var bypassesLog: Bool { isRecovery && ticket == nil }

    /// Rejecting it would waste the transaction's work, and keep its keys locked.
    var endsTransaction: Bool {
        operation.isDecision || isRecovery || operation.transactionStep != nil && claim == nil
    }

    /// Every replica unpacks a large `RESTORE` in one step, which gets a second for each MiB.
    @inline(__always)
    mutating func allowForPayload() {
        guard operation.payloadSize >= 1 << 20, mayBeForwarded,
            operation.name.utf8.starts(with: "restore".utf8)
        else { return }
        consistency.timeoutMs = max(
            consistency.timeoutMs,
            UInt32(min(1000 + operation.payloadSize >> 10, ConsistencyOverride.timeoutMsMax)))
    }

    /// Replaces an operation that was parsed from its forwarded form by the original.
    mutating func unwrap() {
        if StreamedRead.isWrapped(operation) { kind = .streamedRead }
        if case .step(let step) = operation.engineOperation { operation = .step(step) }
        if case .optimisticRead(let inner, let sinceNs) = operation.engineOperation {
            (operation, kind) = (inner, .optimisticRead(sinceNs: max(1, sinceNs)))
        }
    }

    /// What the first step of a transaction asks for.
    var claim: TransactionClaim? {
        guard let step = operation.transactionStep,
            case .begin(let leaseMs, let mayWrite, let mayWait) = step.kind
        else { return nil }
        return TransactionClaim(id: step.id, leaseMs: leaseMs, mayWrite: mayWrite, mayWait: mayWait)
    }

    /// Whether it decides a transaction, or stores one of its writes.
    var isRecoveryStep: Bool {
        if case .commit = operation.transactionStep?.kind { return true }
        return operation.alwaysLocks
    }

    /// Whether the node that has forwarded it may try another replica.
    var canRunElsewhere: Bool {
        guard case .peer = origin else { return false }
        return operation.transactionStep == nil || claim != nil
    }

    /// Only a client's own node forwards its commands, so that none travels in circles.
    var mayBeForwarded: Bool {
        switch origin {
        case .client, .recovery: true
        case .peer, .probe, .eviction: false
        }
    }
}

/// The shard's own requests, whose replies nobody awaits.
extension Request {
    static func settlement(of key: ObjectKey, _ context: borrowing ShardContext) -> Request {
        Request(of: key, Settlement.operation, majorities: [.r, .w], context)
    }

    /// A read that gives this replica every write which a majority has stored.
    static func repair(of key: ObjectKey, _ context: borrowing ShardContext) -> Request {
        Request(of: key, .version, majorities: [.r, .pr], context)
    }

    private init(
        of key: ObjectKey, _ operation: Operation, majorities: [Quorums.Name],
        _ context: borrowing ShardContext
    ) {
        var quorums = Quorums()
        for name in majorities { quorums[name] = .quorum }
        self.init(
            origin: .recovery(0), key: key, operation: operation,
            consistency: context.settings.usualWait.replaced(by: quorums))
    }
}
