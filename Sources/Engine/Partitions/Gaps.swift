internal import MartletEssentials
internal import MartletPlacement
internal import MartletRecords

/// The partitions for which this node's data is unverified.
///
/// A restored, copied or salvaged directory may lack acknowledged writes, may hold deleted values,
/// and has an outdated topology. Its stored topology therefore says nothing about which partitions
/// are affected: every partition of the ring starts with a gap (`Rollback`), and a gap closes only
/// when the node has the cluster's current topology and has been found equal to the partition's
/// current replicas.
///
/// While a partition has a gap, the node stores the writes it is sent, and they count towards `w`.
/// It answers no reads, coordinates nothing, takes no part in tombstone GC and is not a source for
/// streaming. It also cannot report values that an overwrite has not seen; until it is verified,
/// timestamps order those as they order any concurrent values.
///
/// Confined to its shard.
struct Gaps: Sendable {
    /// What is known about the topology that the directory held.
    enum Currency: Sendable, Equatable {
        /// It is the cluster's, or the directory is not in doubt.
        case current
        /// Other members have yet to confirm it.
        case awaited
        /// It names no other member. Members that joined later get until then to connect.
        case listening(untilNs: UInt64)
        /// None has connected. The node serves, but purges nothing, since they may only be down.
        case assumedAlone
        /// It names no other member, and a newer one that does is about to be adopted.
        case superseded
    }

    private struct Gap: Sendable {
        /// The replicas that this one has been found equal to.
        var compared: [NodeNumber] = []
        /// If set, the directory is not in doubt and has only missed a purge: comparing with this
        /// replica is enough.
        var source: NodeNumber?
        /// The highest purge watermark that a verified replica has reported.
        var cutMs: UInt64 = 0
    }

    private var gaps: [PartitionID: Gap] = [:]
    var currency = Currency.current

    /// Ascending.
    var partitions: [PartitionID] { gaps.keys.sorted() }

    /// How many partitions the node does not serve because of a gap.
    var unservedCount: Int { currency == .assumedAlone ? 0 : gaps.count }

    func contains(_ partition: PartitionID) -> Bool { !gaps.isEmpty && gaps[partition] != nil }

    /// Whether a gap keeps the node from serving the partition.
    func withholds(_ partition: PartitionID) -> Bool {
        contains(partition) && currency != .assumedAlone
    }

    /// Whether the partition has a gap although the directory is not in doubt.
    func hasOnlyMissedPurge(_ partition: PartitionID) -> Bool { gaps[partition]?.source != nil }

    /// - Parameter source: the one replica to compare with; nil for all.
    mutating func open(_ partition: PartitionID, source: NodeNumber? = nil) {
        gaps[partition] = Gap(source: source)
    }

    mutating func split(_ split: Split) { gaps = split.handDown(gaps) }

    mutating func noteEqual(_ node: NodeNumber, _ partition: PartitionID) {
        guard gaps[partition]?.compared.contains(node) == false else { return }
        gaps[partition]?.compared.append(node)
    }

    /// An exchange has fetched the keys that only `node` had. That is enough after a missed purge,
    /// and it happens even where constant writes keep two replicas from ever looking equal.
    mutating func noteRepaired(by node: NodeNumber, _ partition: PartitionID) {
        if gaps[partition]?.source == node { noteEqual(node, partition) }
    }

    /// The partition has other replicas or other keys now: earlier comparisons prove nothing.
    mutating func forgetComparisons(of partition: PartitionID) { gaps[partition]?.compared = [] }

    mutating func noteCut(_ cutMs: UInt64, of partition: PartitionID) {
        guard let known = gaps[partition]?.cutMs else { return }
        gaps[partition]?.cutMs = max(known, cutMs)
    }

    /// The purge watermark that the partition is catching up with; 0 for none.
    func cutMs(of partition: PartitionID) -> UInt64 { gaps[partition]?.cutMs ?? 0 }

    /// Those of the other replicas that the partition has yet to be compared with.
    func awaited(_ partition: PartitionID, among others: [NodeNumber]) -> [NodeNumber] {
        guard let gap = gaps[partition] else { return [] }
        let required = gap.source.flatMap { others.contains($0) ? [$0] : nil } ?? others
        return required.filter { !gap.compared.contains($0) }
    }

    /// Closes the partition's gap if it is verified by now.
    ///
    /// - Parameter others: the partition's other replicas.
    mutating func close(_ partition: PartitionID, others: [NodeNumber]) -> Bool {
        guard currency == .current, contains(partition), awaited(partition, among: others).isEmpty
        else { return false }
        gaps[partition] = nil
        return true
    }
}

extension Scope {
    /// Marks partitions as unverified. Commands that wait here are forwarded before any that come
    /// later, so that a connection's order is kept.
    ///
    /// - Parameter source: the one replica to compare with; nil for all.
    mutating func openGaps(_ partitions: [PartitionID], source: NodeNumber? = nil) {
        routing.open(partitions, source: source)
        errands.append(.gapsOpened(partitions))
    }

    /// Records on disk that the partition has a gap, or that it has none any more.
    mutating func storeGap(of partition: PartitionID, isOpen: Bool) {
        let key = NodeFactKey.gap(routing.partitioning.name(of: partition))
        batches.noteStore()
        effects.append(
            .write(isOpen ? .put(.meta, key: key, value: []) : .delete(.meta, key: key)))
    }

    /// Stores gaps under the names that their partitions have now, where those are others.
    mutating func renameGaps(_ names: [PartitionName]) {
        let partitioning = routing.partitioning
        for name in names {
            let parts = partitioning.partitions(named: name)
            guard parts.map(partitioning.name) != [name] else { continue }
            batches.noteStore()
            effects.append(.write(.delete(.meta, key: NodeFactKey.gap(name))))
            for part in parts { storeGap(of: part, isOpen: true) }
        }
    }
}
