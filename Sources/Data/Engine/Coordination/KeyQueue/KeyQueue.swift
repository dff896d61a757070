internal import MartletCommands
internal import MartletEssentials
internal import MartletRecords
internal import MartletReplication

typealias QueueID = SlabID<KeyQueue>
typealias LaneID = SlabID<KeyLane>
typealias EntryID = SlabID<QueueEntry>

/// The commands on one key that have not run yet. Outside a transaction's branch it is the only
/// place where a command waits, and the only thing that keeps commands in order.
///
/// **The passing rule.** A command never passes one of its own connection, and never waits for one
/// of another connection. So the queue has a FIFO `KeyLane` for each connection, and only the head
/// of a lane runs. Lanes that need the same load, read or overwrite share it, and resume in order.
///
/// A command leaves the queue when it is evaluated, so pipelined writes do not wait for each
/// other's acknowledgements. A key on which nothing waits has no queue.
struct KeyQueue: Sendable {
    /// What the lanes in `waiting` wait for. Every transition is from or to `idle`.
    enum State: Equatable, Sendable {
        case idle
        /// The store is reading the object or its hints, or repairing its record.
        case loading(WaiterToken)
        /// A quorum read with this ID is in flight.
        case reading(UInt64)
        /// The outcome of a local write is not known yet: it is a proposal, or an overwrite during
        /// which another coordinator's write has arrived.
        case awaitingWrite
    }

    var key: ObjectKey
    var state = State.idle
    var waiting = SlabList<KeyLane>()
    var laneCount = 0
}

/// The commands of one connection in a `KeyQueue`, in order of arrival.
struct KeyLane: Sendable {
    /// What the head waits for.
    enum Wait: Equatable, Sendable {
        /// The lane is running.
        case nothing
        /// The end of the queue's `state`.
        case key
        /// The same, and the read in flight serves the commands up to this sequence number.
        case read(through: UInt64)
        /// The responses to `batch`.
        case forwardedBatch
        case line(Line)

        var isForKey: Bool {
            switch self {
            case .key, .read: true
            case .nothing, .forwardedBatch, .line: false
            }
        }
    }

    /// Commands that others wait for must not wait behind those.
    enum Purpose: Sendable {
        case commands
        /// Of transactions that have their lock.
        case steps
        case recoveries
        /// No round of the key serves them.
        case transactions
    }

    let queue: QueueID
    let source: RequestSource
    let purpose: Purpose
    var commands = SlabList<QueueEntry>()
    var wait = Wait.nothing
    /// Commands up to this sequence number are *cleared*: they have passed the epoch gate and
    /// held writes. Waiting in a `Line` revokes that.
    var clearedThrough: UInt64 = 0
    var batch = ForwardedBatch()
}

/// A condition outside the key that lanes wait for, first come first served.
enum Line: Hashable, Sendable {
    case epochGate
    /// The members are deciding whether an empty cluster's partitions are reassigned.
    case heldWrites

    /// A later pass of the event loop, or the disk's write backlog: see `HeavyWork`.
    case nextPass, disk
    /// The connection's last write, which this node made before it ceased to be a primary or ran
    /// out of disk space.
    case ownWrite
    /// The outcome of earlier commands: see `Doubts`.
    case doubt
    /// The end of the topology change that has interrupted the lane.
    case restart
    /// The election, a lock or room in the log of the partition that begins with this slot.
    case log(slot: UInt16)
    /// A leader, a probe, or the end of a change of the key's mode. It is polled.
    case retry
    /// The return of silent replicas that the head's quorum needs. It is polled.
    case quorum
}

struct QueueEntry: Sendable {
    var command: PendingCommand
    let lane: LaneID
    /// When `KeyQueues.takeDueTimers` reports it; .max once it has.
    var timerNs: UInt64
    /// The ID of its `ForwardRequest`; 0 if it was never forwarded.
    var forward: UInt64 = 0
}

/// A request that has no reply yet.
struct PendingCommand: Sendable {
    var request: Request
    /// The timeout counts from here.
    var arrivedNs: UInt64
    /// Its place in the shard's order of arrival, from 1.
    var sequence: UInt64
    var lock = LockState()

    var deadlineNs: UInt64 { arrivedNs + UInt64(request.consistency.waitMs) * 1_000_000 }

    /// When an attempt that starts now and ties up other nodes has to end. During the stall wait,
    /// each attempt may take as long as all earlier ones together.
    func attemptEndNs(_ now: Now) -> UInt64 {
        guard request.consistency.stallMs > 0 else { return deadlineNs }
        let waitedNs = now.monotonicNs - min(now.monotonicNs, arrivedNs)
        let ns = max(UInt64(request.consistency.timeoutMs) * 1_000_000, waitedNs)
        return min(deadlineNs, now.monotonicNs + ns)
    }

    /// The end of its locking round, which is also the lease of the locks.
    func leaseEndNs(of round: KeyRound, atLeastNs: UInt64, _ context: borrowing ShardContext)
        -> UInt64
    {
        let isGlobal = round.plan.isOfMajority && context.isGlobal(request.key)
        return max(
            request.consistency.stallMs > 0 ? attemptEndNs(context.now) : atLeastNs,
            context.deadlineNs(
                timeoutMs: isGlobal ? LockPlan.waitMsMax : context.settings.requestTimeoutMs))
    }

    /// When it stops waiting for held writes, so that a read can still succeed. A decision about
    /// those normally takes a few round trips.
    var holdLimitNs: UInt64 {
        arrivedNs + UInt64(min(request.consistency.timeoutMs / 2, 1000)) * 1_000_000
    }

    /// Whether its round leaves copies that differ to its write.
    @inline(__always) var mayWriteInsteadOfRepair: Bool {
        request.operation.kind != .read && !request.isTransactionStep && !request.isRecovery
            && !lock.hasSkippedRepair
    }

    /// Whether it makes another attempt after one that a stall has ended.
    func outlastsStall(_ now: Now) -> Bool {
        request.consistency.silenceMs > 0 && now.monotonicNs < deadlineNs
    }
}

/// What a command has learned about its key's lock while it waited.
struct LockState: Sendable {
    /// What it needs beyond its request's kind.
    enum Need: Sendable {
        case none
        /// A blind write has found the key locked, and waits for the lock.
        case behindLock
        /// It has found a transaction on the key, and waits for the lock.
        case behindTransaction
        /// A blind write whose majority has lost its copies: see `endWithoutMajority`.
        case waived
    }

    var need = Need.none
    /// Whether a replica has refused or delayed its round.
    var wasRefused = false
    /// Whether a round that held locks has given way to a transaction: see `LockPlan.isInOrder`.
    var locksInOrder = false
    /// Whether replicas have refused its proposal although it had locks.
    var wasOutvoted = false
    /// Whether it has shared a proposal that was too large.
    var isAlone = false
    /// Whether a round has left a repair to its write, which may not have come.
    var hasSkippedRepair = false
    /// The places that have failed its majority rounds.
    var avoided = PlaceSet()
    /// Those of them that are unverified, or cannot read the key.
    var lostCopies = PlaceSet()
    /// Until when a transaction at another replica counts as holding its key.
    var busyUntilNs: UInt64 = 0
    /// See `Branch.loggedExpiryMs`.
    var expiryMs: UInt64 = 0
}
