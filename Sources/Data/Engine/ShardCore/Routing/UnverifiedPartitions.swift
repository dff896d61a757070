internal import MartletEssentials
internal import MartletPlacement
internal import MartletRecords

/// The partitions for which this node's data is unverified.
///
/// A restored, copied or salvaged directory may lack acknowledged writes, may hold deleted values,
/// and has an outdated topology. So every partition of the ring starts unverified. It is verified
/// once the node has the cluster's current topology and has been found equal to the partition's
/// current replicas.
///
/// Until then the node stores the writes that need it, and they count towards `w`. It answers no
/// reads, coordinates nothing, takes no part in tombstone GC and is not a source for streaming. It
/// also cannot report values that an overwrite has not seen; timestamps order those as they order
/// any concurrent values.
struct UnverifiedPartitions: Sendable {
    /// What is known about the topology that the directory held.
    enum TopologyState: Sendable, Equatable {
        /// It is the cluster's, or the directory is trusted.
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

    private struct State: Sendable {
        /// The replicas that this one has been found equal to.
        var compared: [NodeNumber] = []
        /// If set, the directory is trusted and has only missed a purge: comparing with this
        /// replica is enough.
        var source: NodeNumber?
        /// The highest purge watermark that a verified replica has reported.
        var watermarkMs: UInt64 = 0
        /// Whether its log has yet to be recovered from all other replicas.
        var awaitsLog: Bool
        var isUndecided = false
        /// Whether any comparison has ended.
        var wasExchanged = false
    }

    private var states: [PartitionID: State] = [:]
    var topologyState = TopologyState.current
    /// Set by `noteLogRecovered`, until the partitions have been looked at again.
    var hasRecoveredLogs = false

    /// Ascending.
    var partitions: [PartitionID] { states.keys.sorted() }

    /// How many partitions are not served.
    var unservedCount: Int { topologyState == .assumedAlone ? 0 : states.count }

    func contains(_ partition: PartitionID) -> Bool { !states.isEmpty && states[partition] != nil }

    /// Whether the partition is unverified and therefore not served.
    func withholds(_ partition: PartitionID) -> Bool {
        contains(partition) && topologyState != .assumedAlone
    }

    /// Whether the partition is unverified although the directory is trusted.
    func hasOnlyMissedPurge(_ partition: PartitionID) -> Bool { states[partition]?.source != nil }

    /// Whether the partition is unverified, and it is not known yet what it lacks.
    func awaitsFirstExchange(_ partition: PartitionID) -> Bool {
        states[partition]?.wasExchanged == false
    }

    /// - Parameter source: the one replica to compare with; nil for all.
    mutating func open(_ partition: PartitionID, source: NodeNumber? = nil) {
        states[partition] = State(source: source, awaitsLog: source == nil || awaitsLog(partition))
    }

    func awaitsLog(_ partition: PartitionID) -> Bool { states[partition]?.awaitsLog ?? false }

    /// Ascending.
    var awaitingLogs: [PartitionID] {
        states.sorted { $0.key < $1.key }.filter(\.value.awaitsLog).map(\.key)
    }

    mutating func noteLogRecovered(_ partition: PartitionID) {
        guard awaitsLog(partition) else { return }
        states[partition]?.awaitsLog = false
        hasRecoveredLogs = true
    }

    mutating func split(_ split: Split) { states = split.copyToParts(states) }

    mutating func noteEqual(_ node: NodeNumber, _ partition: PartitionID) {
        states[partition]?.wasExchanged = true
        guard states[partition]?.compared.contains(node) == false else { return }
        states[partition]?.compared.append(node)
    }

    /// An exchange has fetched the keys that only `node` had. That is enough after a missed purge,
    /// and it happens even where constant writes keep two replicas from ever looking equal.
    mutating func noteRepaired(by node: NodeNumber, _ partition: PartitionID) {
        states[partition]?.wasExchanged = true
        if states[partition]?.source == node { noteEqual(node, partition) }
    }

    /// The partition has other replicas or other keys now: earlier comparisons prove nothing.
    mutating func forgetComparisons(of partition: PartitionID) { states[partition]?.compared = [] }

    mutating func noteWatermark(_ watermarkMs: UInt64, of partition: PartitionID) {
        guard let known = states[partition]?.watermarkMs else { return }
        states[partition]?.watermarkMs = max(known, watermarkMs)
    }

    /// The purge watermark that the partition is catching up with; 0 for none.
    func watermarkMs(of partition: PartitionID) -> UInt64 { states[partition]?.watermarkMs ?? 0 }

    /// The partitions with a key that may have been purged, and that no verified replica can read.
    /// They wait for an operator. Ascending.
    var undecided: [PartitionID] { partitions.filter { states[$0]?.isUndecided == true } }

    mutating func setUndecided(_ isUndecided: Bool, _ partition: PartitionID) {
        states[partition]?.isUndecided = isUndecided
    }

    /// Those of the other replicas that the partition has yet to be compared with.
    func awaited(_ partition: PartitionID, among others: [NodeNumber]) -> [NodeNumber] {
        guard let state = states[partition] else { return [] }
        let required = state.source.flatMap { others.contains($0) ? [$0] : nil } ?? others
        return required.filter { !state.compared.contains($0) }
    }

    /// Marks the partition as verified if it is by now.
    ///
    /// - Parameter others: the partition's other replicas.
    mutating func close(_ partition: PartitionID, others: [NodeNumber]) -> Bool {
        guard topologyState == .current, contains(partition),
            awaited(partition, among: others).isEmpty
        else { return false }
        states[partition] = nil
        return true
    }
}
