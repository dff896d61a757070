internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Work that a job leaves until its own step is over.
enum MaintenanceNotice: Sendable {
    case healing(HealingErrand)
    /// This node delivers hints to itself, for keys that only it holds now.
    case takeOwnHints(UInt64, [HandoffEntry])
    case ownHintsAnswered(PeerMessage)
    /// The key's record is corrupt.
    case restore(ObjectKey)
    /// The key's record, or its hints, have timestamps that no clock can have issued.
    case settleStamps(ObjectKey)
    case settleHint(ObjectKey)
    /// This node's own hints, for an explanation of a key.
    case hintsTold(question: UInt64, [KeptHint])
    case partitionsUnverified([PartitionID])
}

/// What is left to the `Healer`.
enum HealingErrand: Sendable {
    /// The node has missed something of a partition, or may have; or holds all that this one does.
    case compareSoon(NodeNumber, PartitionID)
    case foundEqual(NodeNumber, PartitionID)
    /// An exchange with the node has sent each side what it seemed to lack.
    case repaired(NodeNumber, PartitionID)
    /// What others had purged of the partition is gone here, too.
    case caughtUp(PartitionID, cutMs: UInt64)
    /// An exchange has found keys that the lead does not hold so; they are as they should be, or
    /// some could not be looked at.
    case catchUpWithPurge([ObjectKey], Lead, exchange: UInt64)
    case pastSettled(exchange: UInt64, isWhole: Bool)
    /// This node's own part of a purge that it leads.
    case purgeAnswered(UInt64, PeerMessage)
    /// The partition's tree may not be what the disk holds.
    case suspectTree(PartitionID)
    /// The disk has less of the partition than its tree had.
    case noteRecordsLost(PartitionID)
    /// All records of the partition were read, since the disk has damaged some.
    case lookedOver(PartitionID)
    /// Contexts of the partition speak of members that are gone.
    case departedFound(PartitionID)
}

/// What a job does once a key is in memory.
enum KeyTask: InFlight {
    case describe(id: UInt64)
    case expiry
    /// The record is corrupt: loading it starts its repair.
    case restoration
    /// The key belongs to other replicas now.
    case shedding
    /// The next key of a chunk of hints, of a purge, or of catching up with one.
    case handoff(UInt64)
    case tombstone(UInt64)
    case past(UInt64)

    /// Whether it gives this replica what it lacks, and so is worth repairing the record for.
    var isRepair: Bool {
        switch self {
        case .restoration, .handoff: true
        case .describe, .expiry, .shedding, .tombstone, .past: false
        }
    }
}

/// What the jobs of Maintenance share.
struct MaintenanceContext: Sendable {
    var notices = Outbox<MaintenanceNotice>()
    var purgeCredit = PurgeCredit()
    var lastPurgeRequest: UInt32 = 0
    private var tasks = FlightTable<KeyTask>()

    /// The ID that the next `PurgePoll` gets.
    var nextPurgeRequestID: UInt64 { BackgroundRequestKind.purge.id(lastPurgeRequest &+ 1) }

    /// Lets a task wait until its key is in memory; false if the store has no room for it.
    mutating func park(
        _ task: KeyTask, for key: ObjectKey, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        let token = WaiterToken(owner: .maintenance, number: tasks.insert(task))
        let waiter = LoadWaiter(
            token: token, awaitsRepair: task.isRepair, sinceNs: context.now.monotonicNs)
        if store.load(key, cells: .headOnly, for: waiter, &context) != nil { return true }
        _ = take(token)
        return false
    }

    mutating func take(_ token: WaiterToken) -> KeyTask {
        guard token.owner == .maintenance, let task = tasks.remove(token.number) else {
            fatalError("the store has reported a waiter twice, or to the wrong owner")
        }
        return task
    }

    /// Returns the scan's token. Call it only when the payer allows background work.
    mutating func beginScan(
        from start: [UInt8], to end: [UInt8], _ limits: ScanLimits,
        payer: PurgeCredit.Payer = .pacer, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> UInt64 {
        spend(RangeScans.advanceCost, of: payer, &store, &context)
        return store.scans.begin(from: start, to: end, limits, &context)
    }

    /// Pays for the result of a scan.
    mutating func pay(
        for records: [Record], payer: PurgeCredit.Payer = .pacer, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        spend(RangeScans.remainingCost(of: records), of: payer, &store, &context)
    }

    /// Marks partitions as unverified. Commands that wait here are forwarded before later ones.
    ///
    /// - Parameter source: the one replica to compare with; nil for all.
    mutating func openGaps(
        _ partitions: [PartitionID], source: NodeNumber? = nil, _ context: inout ShardContext
    ) {
        context.routing.open(partitions, source: source)
        notices.post(.partitionsUnverified(partitions), &context)
    }
}
