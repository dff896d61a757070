internal import MartletCausality
internal import MartletCommands
internal import MartletEssentials
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// The locks that a `begin` has got.
protocol LockGrant {
    var heldLocks: HeldLocks { get }
    /// Whether every primary has shown its copy.
    var isComplete: Bool { get }
}

extension ReadRound.Result: LockGrant {}

/// The locks of all primaries, whose copies are the same.
struct FullGrant: LockGrant {
    let heldLocks: HeldLocks
    let isComplete = true
}

/// The steps of a `Transaction` at the coordinator of one of its keys.
///
/// `begin` is a locking round of its own, whose locks the branch keeps. `run`, `prepare` and
/// `release` work on the branch alone. `commit` is a write.
struct Participant: Sendable {
    var branches = Branches()
    var intentRounds = FlightTable<IntentRound>(.intent)

    /// A `begin` has its locks. Returns whether a branch has taken them over.
    @discardableResult
    mutating func beginBranch(
        for command: PendingCommand, _ handle: CacheHandle, _ grant: some LockGrant,
        _ replies: inout Replies, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        let (request, locks, isComplete) = (command.request, grant.heldLocks, grant.isComplete)
        guard let claim = request.claim else { fatalError("the command claims nothing") }
        guard !branches.contains(request.key),
            branches.isDriverPresent(claim.id.driver, since: command.arrivedNs, context)
        else {
            replies.respond(to: request.origin, TransactionStep.lost, &context)
            return false
        }
        context.counters.branches += 1
        let staged = store.beginStaging(handle)
        branches.add(
            Branch(
                id: claim.id, locks: locks, staged: staged,
                nowMs: context.now.wallMs, startedNs: context.now.monotonicNs,
                expiresNs: context.now.monotonicNs + UInt64(claim.leaseMs) * 1_000_000,
                isComplete: isComplete, wantsDurability: request.consistency.dw > 0))
        let hold = Hold(
            batch: store.batch(of: handle), isDurable: context.settings.acknowledgesDurable)
        replies.respond(
            to: request.origin, StepResult.Begin.locked.reply,
            after: context.batches.left(of: hold), &context)
        return true
    }

    /// Takes a `run` step of the branch at `index`.
    mutating func run(
        _ step: TransactionStep, _ request: Request, at index: Int, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Reply {
        guard case .run(let operation, let command) = step.kind else {
            fatalError("the step runs nothing")
        }
        var inner = request
        inner.operation = operation
        branches[at: index].setClock(step.nowMs)
        return branches[at: index].run(
            inner, partOf: command, usesReserve: step.usesReserve, &context
        ) { mutation, branch, context in
            switch mutation {
            case .plain(let plain):
                store.stage(
                    plain, in: &branch.staged, nowMs: branch.nowMs, mayRetire: branch.isComplete,
                    &context)
            case .dynamo(let value, let seen):
                store.stage(value, seen: seen, in: &branch.staged, &context)
            case .probe, .imported: fatalError("the operation may not run in a transaction")
            }
        }
    }
}
