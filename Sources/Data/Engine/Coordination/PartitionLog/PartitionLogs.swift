internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// The logs of a shard's partitions. An idle one costs no time and no message.
///
/// Start reading at `route` in `PartitionLogs+Commands.swift`.
struct PartitionLogs: Sendable {
    /// What a leader's own disk will have once a batch is durable.
    struct Mark: Sendable {
        let batch: UInt64
        let partition: PartitionID
        let ack: LogMessage.Acknowledgement
    }

    /// The stored bound of the counter is this far ahead, so that it is seldom written.
    private static let counterSlack: UInt64 = 100_000

    /// By partition; empty until the first use.
    var all: [PartitionLog] = []
    /// The logs that need ticks, and those with entries to send once the batch is written.
    var active: [PartitionID] = []
    var unsent: [PartitionID] = []
    var marks = FIFO<Mark>()
    var lastSerial: UInt64 = 0
    /// Of all held replies, and all locks.
    var replyCount = 0 { didSet { invariant(replyCount >= 0, "a held reply was sent twice") } }
    var lockCount = 0 { didSet { invariant(lockCount >= 0, "a lock was released twice") } }
    /// The size of the active logs at the last tick, plus what this node has appended since.
    var bytes = 0
    /// Committed writes that could not be applied.
    var skippedCount = 0
    var nextTickNs: UInt64 = 0
    /// Whether leaders tell their followers of each commit at once.
    var announcesCommits = false
    var notices = Outbox<CoordinationNotice>()
    /// The highest write counter that this shard has issued or seen.
    private(set) var counter: UInt64 = 0
    private var storedCounter: UInt64 = 0

    mutating func prepare(_ partitioning: Partitioning) {
        guard all.isEmpty else { return }
        all = partitioning.all.map {
            PartitionLog(replica: LogReplica(partitioning.positions(of: $0)))
        }
    }

    /// Whether a transaction has locked the key at this leader.
    func isLocked(_ key: ObjectKey) -> Bool {
        lockCount > 0 && all[index(of: key)].state?.locks[key] != nil
    }

    /// Such a lock is worth waiting for: it ends, or is being recovered, once its lease has ended.
    func isLockedByRunningTransaction(_ key: ObjectKey) -> Bool {
        lockCount > 0 && all[index(of: key)].state?.locks[key]?.isRecovering == false
    }

    /// Whether it is locked, or has a write that is not applied yet.
    func isInUse(_ key: ObjectKey) -> Bool {
        isLocked(key) || !all.isEmpty && all[index(of: key)].state?.pending[key] != nil
            || hasUnappliedWrite(of: key, beforeMs: .max)
    }

    /// Whether this replica's log has a write from before that time which its store may lack.
    @inline(never)
    func hasUnappliedWrite(of key: ObjectKey, beforeMs: UInt64) -> Bool {
        guard !all.isEmpty, case let replica = all[index(of: key)].replica else { return false }
        return replica.entries(after: min(max(replica.base, replica.applied), replica.last))
            .contains { entry in
                guard case .write(let written, let record) = entry, ObjectKey(written) == key else {
                    return false
                }
                let head =
                    ObjectPatch.isPatch(record)
                    ? try? ObjectPatch(decoding: record).head : try? Object(decoding: record)
                return head?.latestStamp.wallMs ?? .max < beforeMs
            }
    }

    private func index(of key: ObjectKey) -> Int {
        Int(key.position.slot) * all.count / Partitioning.countMax
    }

    /// The keys with writes in a log, which a majority's stores may not show yet.
    func writtenKeys(in positions: ClosedRange<Position>) -> [ObjectKey] {
        active.filter { all[$0.index].replica.positions.overlaps(positions) }
            .flatMap { all[$0.index].replica.writtenKeys }.map { ObjectKey($0) }
            .filter { positions.contains($0.position) }
    }

    mutating func activate(_ partition: PartitionID) {
        if !exchange(&all[partition.index].isActive, with: true) { active.append(partition) }
    }

    /// Raises the counter. Its stored bound is in this batch or an earlier one.
    mutating func note(counter seen: UInt64, _ context: inout ShardContext) {
        counter = max(counter, seen)
        guard counter > storedCounter else { return }
        storedCounter = counter + Self.counterSlack
        context.write(LogRecords.put(counter: storedCounter, shard: context.settings.shard))
    }

    func makePromise(_ partition: PartitionID, _ context: borrowing ShardContext)
        -> LogMessage.Promise
    {
        let replica = all[partition.index].replica
        var promise = LogMessage.Promise()
        (promise.ballot, promise.accepted) = (replica.promised, replica.accepted)
        (promise.base, promise.entries) = (replica.base, replica.entries(after: replica.base))
        (promise.counter, promise.isDoubtful) = (
            counter, context.routing.doubtsLog(of: partition)
        )
        return promise
    }

    /// The key's record is unreadable. Its repair may miss writes that are still in the log, since
    /// the other replicas may not have applied them yet.
    mutating func reapply(to key: ObjectKey, _ context: inout ShardContext) {
        let partition = context.routing.partition(of: key)
        guard !all.isEmpty,
            let last = all[partition.index].replica.reapply(PeerKey(key))
        else { return }
        activate(partition)
        if all[partition.index].state?.pending[key] == nil {
            all[partition.index].state?.pending[key] = (nil, last)
        }
    }

    /// Whether the partition is about to lose its former replicas, and this node does not know yet
    /// that the new ones have its log.
    func holdsUpMove(_ partition: PartitionID, _ routing: inout Routing) -> Bool {
        if injected(.movesWithoutLog) { return false }
        guard let transfer = routing.transfer(of: partition), transfer.stage == .serving,
            all[partition.index].replica.accepted != .none,
            all[partition.index].replica.settledEpoch < transfer.since
        else { return false }
        let replicas = routing.logReplicas(of: partition)
        return replicas.isStoredHere && replicas.nextPrimaries != nil
    }

    /// Whether a log may yet apply a write from before `startedNs`, which a purge must wait for.
    func isLogging(in positions: ClosedRange<Position>, startedNs: UInt64) -> Bool {
        active.contains { partition in
            let log = all[partition.index]
            guard log.replica.positions.overlaps(positions) else { return false }
            return log.replica.contains { $1 <= startedNs }
                || log.state?.locks.values.contains { $0.branch?.startedNs ?? 0 <= startedNs }
                    == true
        }
    }

    mutating func restore(_ found: LogRecords, _ context: inout ShardContext) {
        let partitioning = context.routing.partitioning
        prepare(partitioning)
        counter = max(counter, found.counter)
        var headers = [LogRecords.Header?](repeating: nil, count: all.count)
        func width(_ header: LogRecords.Header) -> UInt64 {
            header.positions.upperBound.rawValue - header.positions.lowerBound.rawValue
        }
        for header in found.headers.sorted(by: { width($0) > width($1) }) {
            for partition in partitioning.partitions(of: header.positions) {
                headers[partition.index] = header
            }
        }
        let entries = Dictionary(grouping: found.entries) {
            partitioning.partition(of: Position(rawValue: $0.entry.key?.position ?? 0))
        }
        for partition in partitioning.all where context.isOfThisShard(partition) {
            guard let header = headers[partition.index] else { continue }
            let own = (entries[partition] ?? []).sorted { $0.index < $1.index }
            all[partition.index].replica.restore(header, own, &context)
            // Its leader gets time to call.
            all[partition.index].heard = (header.promised.node, context.now.monotonicNs)
            activate(partition)
        }
    }

    /// Both halves of a partition inherit its log and its leader. Elections start again.
    mutating func split(_ split: Split) {
        guard !all.isEmpty else { return }
        all = split.earlier.all.flatMap { partition in
            split.parts(of: partition).map { part in
                var (log, positions) = (all[partition.index], split.finer.positions(of: part))
                log.replica.narrow(to: positions)
                log.state?.narrow(to: positions)
                log.candidate = nil
                return log
            }
        }
        (active, unsent) = (split.parts(of: active), split.parts(of: unsent))
        var earlier = exchange(&marks, with: FIFO())
        while let mark = earlier.popFirst() {
            for part in split.parts(of: mark.partition) {
                marks.append(Mark(batch: mark.batch, partition: part, ack: mark.ack))
            }
        }
    }
}
