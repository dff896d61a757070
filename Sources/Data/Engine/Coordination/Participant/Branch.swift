internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// One key of a `Transaction`, at the coordinator that has locked it.
struct Branch: InFlight {
    let id: TransactionID
    var round: KeyRound
    var staged: StagedObject
    /// The time that its commands see: as in Redis, no key expires during a transaction.
    var nowMs: UInt64
    /// Whether something expired between the transaction's time and this key's lock.
    var hasLaterClock = false
    let startedNs: UInt64
    var expiresNs: UInt64
    /// No earlier than the expiry that a write has recorded just before the lock; or 0.
    var loggedExpiryMs: UInt64 = 0
    /// Its writes, once it is prepared.
    var record: [UInt8]?
    /// The ID under which `Preparations` has sent that; 0 for none.
    var preparation: UInt64 = 0
    /// The digest of its base, if it is direct.
    var baseFingerprint: UInt64 = 0
    /// Those of its base and its own; nil unless it has recorded one.
    var receipts: Receipts?
    var isRecovering = false
    var isRenewable = true
    /// Whether every primary has shown its copy.
    var isComplete = false
    /// Whether it is direct and has left out a write as redundant, which every primary must
    /// confirm.
    var hasSkippedWrite = false
    var wantsDurability = false
    /// Of all its writes.
    var needs = WriteNeeds(.deletion, isPartial: true)
    /// The keyspace notifications of its writes, for its commit.
    var events: [KeyEvent] = []
    /// Whether one of its replies was more than the client can get.
    var hasDroppedReply = false
    /// The bytes that its writes have sent, or that `BranchBudget` has counted.
    var chargedBytes = 0

    /// A prepared branch may never hear from its driver once its key has moved or its node stops.
    static let shortLeaseNs: UInt64 = 300_000_000
    /// A script can write one key any number of times. Later events are dropped.
    static let eventsMax = 1 << 14
    /// Shorter replies are left to the driver, which may still have room for them.
    static let countedReplySizeMin = 1024

    /// Takes the transaction's clock, unless that would revive what had expired when the key was
    /// locked.
    mutating func setClock(_ ms: UInt64) {
        guard ms > 0 else { return }
        hasLaterClock =
            ms < loggedExpiryMs || ms < nowMs && staged.base.hasExpired(afterMs: ms, untilMs: nowMs)
        if !hasLaterClock { nowMs = ms }
    }

    /// Gives its writes their version, which closes every intent that its locks have not shown.
    mutating func stamp(_ context: borrowing ShardContext) {
        if injected(.commitsWithoutVersion) { return }
        guard hasWrites, !round.ballot.isZero else { return }
        let scope = context.scope(of: key)
        staged.stamp(
            receipts?.version(at: round.ballot, in: scope, context)
                ?? .init(
                    scope: scope, ballot: round.ballot,
                    receipts: staged.base.versions.receipts(in: scope)))
    }

    /// The result of a `run` step whose operation has replied with `output`.
    func runResult(_ output: Reply, space: StepResult.Run.Space? = nil) -> StepResult.Run {
        StepResult.Run(
            output: output, hasWrites: hasWrites, hasLaterClock: hasLaterClock, space: space)
    }

    var key: ObjectKey { staged.entry.key }
    /// Whether the driver has its record, and may commit that through any node.
    var isPrepared: Bool { record != nil }
    /// A receipt changes only its version.
    var hasWrites: Bool { staged.lastDot != nil || receipts != nil }

    /// Whether it has writes that no intent or decision protects from others.
    var commitsByProposal: Bool { round.plan.isProposing && hasWrites && !isPrepared }

    /// What is left of its lease.
    func leaseMs(_ now: Now) -> UInt32 {
        UInt32(clamping: (expiresNs - min(expiresNs, now.monotonicNs)) / 1_000_000)
    }

    /// The bytes that its writes add, for `SpaceBalance`; negative if they consume data.
    var growth: Int {
        func size(_ object: Object) -> Int {
            object.isLive(nowMs: nowMs) ? key.bytes.count + object.payloadSize : 0
        }
        let change = size(staged.entry.object) - size(staged.base)
        return needs.space == .growth ? change : min(change, needs.consumes ? -1 : 0)
    }
}
