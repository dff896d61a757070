internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// This node's part in one partition's log.
///
/// Invariant: it is at most one of candidate and leader, and `state` exists with `leader`.
struct PartitionLog: Sendable {
    /// Beyond these, writes wait until a partition's log is shorter.
    private static let countMax = 4096
    private static let bytesMax = 8 << 20

    var replica: LogReplica
    var candidate: LogCandidate?
    var leader: LogLeader?
    var state: LeaderState?
    /// The last other candidate or leader that was heard, and when.
    var heard: (node: NodeNumber, atNs: UInt64)?
    var choice = LeaderChoice()
    /// Until then this node leads if it gets a command, whoever else could: see `LogAdvice`.
    var petitionedUntilNs: UInt64 = 0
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

    /// Reads in place. Optional chaining on an element of `PartitionLogs.all` copies the whole log.
    @inline(__always)
    mutating func look<Result>(_ body: (inout PartitionLog) -> Result) -> Result { body(&self) }

    /// Where commands wait for it.
    var line: Line { .log(slot: replica.positions.lowerBound.slot) }

    var hasRole: Bool { leader != nil || candidate != nil }

    var isFull: Bool { replica.count >= Self.countMax || replica.bytes >= Self.bytesMax }

    /// Sends the current phase's request to those that have not responded.
    mutating func solicit(_ context: inout ShardContext) {
        guard let candidate else { fatalError("no election") }
        self.candidate?.sentNs = context.now.monotonicNs
        // A ballot must not be used again after a restart.
        let hold = candidate.ballot == nil ? Hold.none : context.holdForSync()
        for node in candidate.awaited where context.routing.canReach(node) {
            context.send(
                candidate.ballot.map { .prepare($0) } ?? .canvass,
                about: replica.positions, to: node, after: hold)
        }
    }

    /// This replica lacks entries that have left the log. Anti-entropy brings their writes.
    func noteMissedEntries(
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let leader = replica.accepted.node
        let position = replica.positions.lowerBound
        store.hints.noteMissedWrite(
            of: ObjectKey(position: position, bytes: []), by: leader, &context)
    }
}
