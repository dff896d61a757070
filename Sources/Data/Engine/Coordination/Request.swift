public import MartletCommands
internal import MartletEssentials
internal import MartletMembership
public import MartletPeerProtocol
internal import MartletPlacement
public import MartletRecords

/// A client's command on one key, as a session submits it.
public struct Request: Sendable {
    /// Whom to answer. Client numbers are the server's and come back in `reply`.
    public enum Origin: Sendable, Hashable {
        case client(UInt64)
        case peer(LinkID, id: UInt64)
        /// A part of the transaction that this shard runs on keys of the slot.
        case transaction(slot: UInt16, number: UInt32)
        /// The shard itself: see `FailedWrites`.
        case probe(subject: UInt64)
        /// The shard itself, to keep a size bound; or with 0, to remove expired fields.
        case eviction(UInt64)

        var source: RequestSource {
            switch self {
            case .client(let number): .client(number >> 32)
            case .peer(let link, _): .peer(link)
            case .transaction(let slot, _): .transaction(slot: slot)
            case .probe, .eviction: .transaction(slot: .max)
            }
        }
    }

    /// What the command needs of its key's lock: see `Coordination+Locks.swift`.
    enum Locking: Sendable {
        case none
        case wanted
        /// Its transaction keeps the lock afterwards.
        case kept
        /// A `SET` that runs under the lock, after every primary has shown its copy.
        case granted
        /// A `SET` that has waited for too long.
        case waived
        /// The first step of a `Transaction` on the key, which keeps the lock.
        case claims
        /// A later step, which has the lock or does without it.
        case exempt
        /// Any command that has found a transaction on its key.
        case queued
    }

    public var origin: Origin
    public var key: ObjectKey
    public var operation: Operation
    public var consistency: Consistency
    var locking = Locking.none
    /// See `TransactionStep.usesReserve`.
    var usesReserve = false
    /// Whether the key's last write has seen the same time as this command.
    var hasOwnClock = false
    /// Whether it runs on a transaction's private copy of the key.
    var isInBranch = false
    /// Whether a replica has refused its lock for that of a round with another arbiter.
    var wasRefused = false
    /// Whether an arbiter has failed to show its copy: see `RoundLocks.reliesOnArbiter`.
    var locksArbiterFirst = false
    /// Whether a `ReplyHandle` may take the place of a large reply.
    public var mayStream = false
    /// See `KeyRequest.stableSinceNs`.
    public var stableSinceNs: UInt64 = 0
    /// A write must not start from this time on, by this node's monotonic clock: the node that
    /// forwarded it has stopped waiting.
    public var beginByNs: UInt64 = .max

    public init(origin: Origin, key: ObjectKey, operation: Operation, consistency: Consistency) {
        self.origin = origin
        self.key = key
        self.operation = operation
        self.consistency = consistency
    }

    @inline(__always) var isTransactionStep: Bool { locking == .claims || locking == .exempt }

    /// Whether it resets the key's idle time and protects it from eviction. As in Redis, `TOUCH`
    /// does so even after `CLIENT NO-TOUCH`.
    @inline(__always) var countsAsUse: Bool {
        operation.countsAsAccess && (!consistency.leavesUseUnchanged || operation.name == "touch")
    }

    /// Rejecting it would waste the transaction's work, and keep its keys locked.
    var endsTransaction: Bool {
        operation.isDecision || operation.transactionStep != nil && claim == nil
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
    mutating func unwrap(_ now: Now) {
        mayStream = StreamedRead.isWrapped(operation)
        if case .step(let step) = operation.engineOperation { operation = .step(step) }
        if case .optimisticRead(let inner, let start) = operation.engineOperation {
            (operation, stableSinceNs) = (inner, start.monotonicNs(now))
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
        case .client: true
        case .peer, .transaction, .probe, .eviction: false
        }
    }
}
