internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// This node's part in one partition's log.
///
/// Invariant: it is at most one of candidate and leader, and `state` exists with `leader`.
struct PartitionLog: Sendable {
    var replica: LogReplica
    var candidate: LogCandidate?
    var leader: LogLeader?
    var state: LeaderState?
    /// The last other candidate or leader that was heard, and when.
    var heard: (node: NodeNumber, atNs: UInt64)?
    /// Nodes that get no commands until then: they have refused one, or, for this node, failed.
    var avoided: [(node: NodeNumber, untilNs: UInt64)] = []
    /// Whether it is in `PartitionLogs.active`, and in `PartitionLogs.unsent`.
    var isActive = false
    var isUnsent = false

    /// How far the leader had applied the log at its last `PartitionLogs.Mark`.
    var marked: UInt64 = 0

    /// Since when it has held entries without dropping any, and its base meanwhile.
    private(set) var waiting: (sinceNs: UInt64, base: UInt64)?

    /// Call at each tick. An election resets the base to 0, and is no progress.
    mutating func trackProgress(nowNs: UInt64) {
        guard replica.contains(where: { _, _ in true }) else { return waiting = nil }
        let hasAdvanced = replica.base > 0 && replica.base != waiting?.base
        waiting = (hasAdvanced ? nowNs : waiting?.sinceNs ?? nowNs, replica.base)
    }

    /// Does nothing unless this node leads.
    @inline(__always)
    mutating func update(_ body: (inout LogLeader, inout LogReplica) -> Void) {
        guard var current = leader.take() else { return }
        invariant(candidate == nil, "a leader is also a candidate")
        body(&current, &replica)
        leader = current
    }

    /// Where commands wait for it.
    var line: Line { .log(slot: replica.positions.lowerBound.slot) }

    func avoids(_ node: NodeNumber, nowNs: UInt64) -> Bool {
        avoided.contains { $0.node == node && nowNs < $0.untilNs }
    }

    mutating func avoid(_ node: NodeNumber, untilNs: UInt64) {
        avoided.removeAll { $0.node == node }
        avoided.append((node, untilNs))
    }
}

/// The logs of a shard's partitions. An idle one costs no time and no message.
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
    /// The quorum reads that make keys current, with `LeaderState.serial`. Looked up and never
    /// iterated.
    var reads: [UInt64: (key: ObjectKey, serial: UInt64)] = [:]
    var lastSerial: UInt64 = 0
    /// Of all held replies, and all locks.
    var replyCount = 0 { didSet { invariant(replyCount >= 0, "a held reply was sent twice") } }
    var lockCount = 0 { didSet { invariant(lockCount >= 0, "a lock was released twice") } }
    /// The size of the active logs at the last tick, plus what this node has appended since.
    var bytes = 0
    /// Committed writes that could not be applied.
    var skippedCount = 0
    var nextTickNs: UInt64 = 0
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

    /// Whether it is locked, or this leader has a write of it that is not applied yet.
    func isInUse(_ key: ObjectKey) -> Bool {
        isLocked(key) || !all.isEmpty && all[index(of: key)].state?.pending[key] != nil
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
