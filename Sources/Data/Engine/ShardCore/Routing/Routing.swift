internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords
internal import MartletReplication

/// This shard's view of placement, and of which nodes are reachable.
struct Routing: Sendable {
    let node: NodeNumber
    private(set) var epoch: UInt64
    private(set) var flushStamp: Timestamp
    /// Of the keys whose keyspace sets none.
    private(set) var atomicity: Keyspace.Atomicity
    /// False at feature level 5, where a replica merges a proposal as it accepts it.
    private(set) var usesBallots: Bool
    private(set) var level: FeatureLevel
    private(set) var keyspaces: Keyspaces
    private(set) var linearizable: Linearizable
    private(set) var regions: RegionMap
    private(set) var isFollowing: Bool
    /// Ascending.
    private(set) var members: [NodeNumber]
    /// See `Topology.departed`. Looked up and never iterated.
    private(set) var departed: Set<NodeNumber>
    private var table: PlacementTable
    /// The number of nodes in `table`.
    private var placedCount: Int
    /// Moving partitions, ascending.
    private(set) var transfers: [Transfer]
    private(set) var isPaused: Bool
    private var tiers: Tiers
    /// Whether some keys may be kept by fewer nodes than their partition has.
    private(set) var isTiered = false
    /// The share of keys stored at each place; empty if every replica stores all keys.
    private var sharesByPlace: [KeyShare?] = []
    /// See `Topology.fences`.
    private var fences: [UInt64]
    /// By place: see `depth(of:with:)`.
    private var depths: [Int] = []
    private var splitEpoch: UInt64
    /// By partition. Built lazily, since finding fallbacks takes microseconds.
    private var sets: [ReplicaSet?]
    /// The sets of keys with fewer replicas, or with a scope. Looked up and never iterated.
    private var narrowSets: [NarrowKeys: ReplicaSet] = [:]
    /// Whether keys of one partition may have different sets.
    private var dependsOnKey = false
    /// Changed directly only in ways that leave `UnverifiedPartitions.withholds` as it is.
    var unverified = UnverifiedPartitions()
    /// Members that were declared lost. Ascending.
    private var lost: [NodeNumber]
    /// By node number.
    private var states: [MemberState] = []
    /// Whether some member cannot be reached. Most requests need not look any closer.
    private(set) var hasUnreachable = false

    init(node: NodeNumber, _ topology: Topology) {
        self.node = node
        epoch = topology.epoch
        flushStamp = Timestamp(rawValue: topology.flushStamp)
        (atomicity, usesBallots) = (topology.atomicity, topology.featureLevel >= .sixth)
        (keyspaces, linearizable) = (topology.keyspaces, topology.linearizable)
        regions = RegionMap(node: node, topology)
        (isFollowing, level) = (topology.isFollowing, topology.featureLevel)
        members = topology.members.map(\.number)
        lost = topology.members.filter(\.isLost).map(\.number)
        departed = topology.departed
        table = topology.placement
        placedCount = table.members.count
        transfers = topology.transfers
        isPaused = topology.plan?.state == .paused
        fences = topology.fences
        splitEpoch = topology.splitEpoch
        sets = Array(repeating: nil, count: table.partitioning.count)
        tiers = topology.tiers
        findShares()
        findUnreachable()
    }

    private enum NarrowKeys: Hashable {
        /// The keys of a partition with this replication factor now, and next.
        case tier(PartitionID, count: Int, next: Int)
        case scope(PartitionID, RegionMap.Reach)
    }

    private mutating func findShares() {
        isTiered = tiers.divide(table.replicaCount)
        (dependsOnKey, narrowSets) = (isTiered || regions.areSeveral, [:])
        let stored = tiers.stored
        sharesByPlace =
            stored.least < table.replicaCount ? (0..<table.replicaCount).map(stored.share) : []
        depths = sharesByPlace.enumerated().map { [sharesByPlace] place, share in
            sharesByPlace.firstIndex(of: share) ?? place
        }
    }

    /// What a new topology changes, and so which requests it interrupts.
    struct Change: Sendable {
        /// Everything that was stored is dropped.
        let isFlush: Bool
        let isEmpty: Bool
        fileprivate let partitioning: Partitioning
        /// By partition: whether its replicas change or its data is dropped.
        fileprivate let partitions: [Bool]
        /// Whether partitions are moving, before or after the change.
        var isMove = false
        /// Partitions that this node stops storing, ascending.
        var given: [PartitionID] = []
        /// Partitions that this node starts storing, ascending.
        var taken: [PartitionID] = []
        /// Partitions that this node still stores, and of which it may have ceased to coordinate
        /// some keys. The change does not concern them otherwise.
        var demoted: [PartitionID] = []
        /// Whether this node stores more, or fewer, keys of a partition that it keeps.
        var widens = false
        var narrows = false
        var hasDepartures = false
        /// Concerned partitions whose replicas only change their order. Looked up, never iterated.
        fileprivate var reordered: Set<PartitionID> = []

        /// Whether the same nodes keep the same data.
        func onlyReorders(_ position: Position) -> Bool {
            !isFlush && reordered.contains(partitioning.partition(of: position))
        }

        func concerns(_ partition: PartitionID) -> Bool { partitions[partition.index] }

        func concerns(_ position: Position) -> Bool {
            concerns(partitioning.partition(of: position))
        }

        /// The set may predate a split.
        func concerns(_ replicas: ReplicaSet) -> Bool {
            partitioning.partitions(of: replicas.positions).contains(where: concerns)
        }

        func concerns(slot: UInt16) -> Bool { concerns(partitioning.partition(ofSlot: slot)) }
    }

    /// Adopts the topology's partitioning and nothing else of it; nil if that is unchanged. Call it
    /// before `adopt`.
    mutating func split(by topology: Topology) -> Split? {
        guard topology.partitioning != partitioning else { return nil }
        let split = Split(earlier: partitioning, finer: topology.partitioning)
        table = table.split(into: split.finer)
        transfers = transfers.flatMap {
            $0.split(into: split.finer, from: split.earlier, since: $0.since)
        }
        fences = fences.flatMap { repeatElement($0, count: split.partCount) }
        splitEpoch = topology.splitEpoch
        sets = Array(repeating: nil, count: fences.count)
        narrowSets = [:]
        unverified.split(split)
        return split
    }

    /// - Parameter inFlight: the replica sets of the requests in flight.
    mutating func adopt(_ topology: Topology, inFlight: [ReplicaSet] = []) -> Change {
        let stamp = Timestamp(rawValue: topology.flushStamp)
        let after = topology.placement
        // Requests continue across the stages of a move that raise no fence.
        var isChanged = topology.fences.map { $0 > epoch }
        // A move waits for requests from before its last stage, unless their node seems dead.
        for replicas in inFlight where replicas.view.epoch < epoch {
            for partition in topology.partitioning.partitions(of: replicas.positions)
            where topology.fences[partition.index] > replicas.view.epoch {
                isChanged[partition.index] = true
            }
        }
        let given = transfers.map(\.partition).filter {
            var next = topology.holders(of: $0)
            if injected(.dropsWhileRead) { next = Array(after.replicas(of: $0)) }
            return holders(of: $0).contains(node) && !next.contains(node)
        }
        for partition in given { isChanged[partition.index] = true }
        let streamed = transfers.filter { $0.stage == .seeding && $0.newcomer == node }
        let taken = Set((topology.transfers + streamed).map(\.partition)).sorted().filter {
            !holds($0) && topology.holders(of: $0).contains(node)
        }
        let partial = topology.transfers.filter {
            $0.kind != .whole && $0 != transfer(of: $0.partition)
        }
        let demoted = topology.transfers.filter { next in
            guard !isChanged[next.partition.index], next != transfer(of: next.partition),
                let place = Array(table.replicas(of: next.partition)).firstIndex(of: node)
            else { return false }
            return next.leaver == node
                || !after.replicas(of: next.partition).prefix(place + 1).contains(node)
        }.map(\.partition)
        let reordered = partitioning.all.filter {
            isChanged[$0.index] && table.replicas(of: $0) != after.replicas(of: $0)
                && after.hasSameReplicas(of: $0, as: table)
        }
        let departedCount = departed.count
        departed = topology.departed
        let change = Change(
            isFlush: stamp > flushStamp, isEmpty: !isChanged.contains(true),
            partitioning: after.partitioning, partitions: isChanged,
            isMove: !transfers.isEmpty || !topology.transfers.isEmpty, given: given, taken: taken,
            demoted: demoted,
            widens: partial.contains { $0.stage == .announced && $0.newcomer == node },
            narrows: partial.contains { $0.stage == .dropping && $0.leaver == node },
            hasDepartures: departed.count > departedCount, reordered: Set(reordered))
        transfers = topology.transfers
        isPaused = topology.plan?.state == .paused
        fences = topology.fences
        // Fallbacks may change even where the primaries do not.
        sets = Array(repeating: nil, count: fences.count)
        epoch = topology.epoch
        flushStamp = stamp
        (atomicity, usesBallots) = (topology.atomicity, topology.featureLevel >= .sixth)
        (keyspaces, linearizable) = (topology.keyspaces, topology.linearizable)
        regions = RegionMap(node: node, topology)
        (isFollowing, level) = (topology.isFollowing, topology.featureLevel)
        (table, placedCount) = (after, after.members.count)
        members = topology.members.map(\.number)
        lost = topology.members.filter(\.isLost).map(\.number)
        tiers = topology.tiers
        findShares()
        findUnreachable()
        return change
    }

    /// A change that affects every partition.
    var wholeChange: Change {
        Change(
            isFlush: false, isEmpty: false, partitioning: partitioning,
            partitions: Array(repeating: true, count: partitioning.count))
    }

    func change(of partitions: [PartitionID]) -> Change {
        var concerned = Array(repeating: false, count: partitioning.count)
        for partition in partitions { concerned[partition.index] = true }
        return Change(
            isFlush: false, isEmpty: partitions.isEmpty, partitioning: partitioning,
            partitions: concerned)
    }

    // MARK: Who holds what

    var partitioning: Partitioning { table.partitioning }

    /// The most replicas that a partition has, or is to have.
    var replicaCount: Int { table.replicaCount }

    func partition(of key: ObjectKey) -> PartitionID {
        table.partitioning.partition(of: key.position)
    }

    mutating func replicas(of partition: PartitionID) -> ReplicaSet {
        if let known = sets[partition.index] { return known }
        let found = makeSet(partition, holding(of: partition).replicas)
        sets[partition.index] = found
        return found
    }

    /// The replicas that form the key's quorums when this node coordinates it.
    @inline(__always)
    mutating func replicas(of key: ObjectKey) -> ReplicaSet {
        dependsOnKey ? ownReplicas(of: key) : replicas(of: partition(of: key))
    }

    @inline(never)
    private mutating func ownReplicas(of key: ObjectKey) -> ReplicaSet {
        guard regions.areSeveral else { return allReplicas(of: key) }
        let (partition, reach) = (partition(of: key), regions.reach(of: key))
        if let known = narrowSets[.scope(partition, reach)] { return known }
        let found = makeSet(partition, within: reach)
        narrowSets[.scope(partition, reach)] = found
        return found
    }

    /// Those of all regions, for maintenance and for serving other coordinators.
    @inline(__always)
    mutating func allReplicas(of key: ObjectKey) -> ReplicaSet {
        isTiered
            ? narrowReplicas(of: key.bytes, in: partition(of: key))
            : replicas(of: partition(of: key))
    }

    /// The replicas of the partition's linearizable keys, which have the cluster's n.
    mutating func logReplicas(of partition: PartitionID) -> ReplicaSet {
        isTiered ? narrowReplicas(of: [], in: partition) : replicas(of: partition)
    }

    /// The epoch since which the partition's log has had its replicas and its range.
    func logEpoch(of partition: PartitionID) -> UInt64 {
        max(fences[partition.index], splitEpoch, transfer(of: partition)?.since ?? 0)
    }

    private mutating func narrowReplicas(of key: [UInt8], in partition: PartitionID) -> ReplicaSet {
        let count = tiers.counts.count(of: key)
        let next = tiers.next?.count(of: key) ?? count
        let keys = NarrowKeys.tier(partition, count: count, next: next)
        if let known = narrowSets[keys] { return known }
        let found = makeSet(partition, holding(of: partition).replicas(count, next: next))
        narrowSets[keys] = found
        return found
    }

    private func makeSet(_ partition: PartitionID, _ replicas: Holding.Replicas) -> ReplicaSet {
        let layout = ReplicaSet.Layout(
            of: partition, in: table, over: placedCount, replicas.transfer,
            primaries: replicas.primaries.count)
        return ReplicaSet(
            of: partition, in: partitioning, layout, by: view(of: partition), for: node,
            isUnverified: unverified.withholds(partition))
    }

    private func makeSet(_ partition: PartitionID, within reach: RegionMap.Reach) -> ReplicaSet {
        let all = holding(of: partition).replicas
        var reach = reach
        if !all.primaries.contains(where: { regions.region(of: $0) == reach.region }) {
            reach.region = nil
        }
        func isInside(_ node: NodeNumber) -> Bool {
            reach.region.map { $0 == regions.region(of: node) } ?? true
        }
        let row = all.primaries.filter(isInside)
        let spare = members.count { isInside($0) && !regions.witnesses.contains($0) } - row.count
        let fallbacks = table.fallbacks(
            of: partition, count: min(ReplicaSet.fallbacksMax, spare), where: isInside)
        var transfer = all.transfer?.verifier.map(isInside) == true ? all.transfer : nil
        // A region that gives up its last replica has no second set to form a quorum in.
        if transfer?.companion == nil, row == [transfer?.counterpart] { transfer = nil }
        let layout = ReplicaSet.Layout(
            primaries: row, fallbacks: fallbacks, transfer: transfer,
            remote: RemoteReplicas(row: all.primaries, all.transfer, reach, regions))
        return ReplicaSet(
            of: partition, in: partitioning, layout, by: view(of: partition), for: node,
            isUnverified: unverified.withholds(partition))
    }

    private func view(of partition: PartitionID) -> PlacementView {
        PlacementView(epoch: epoch, fence: fences[partition.index])
    }

    private func holding(of partition: PartitionID) -> Holding {
        Holding(row: table.replicas(of: partition), transfer(of: partition), tiers)
    }

    /// The distinct partial shares that replicas store.
    var shares: [KeyShare] {
        sharesByPlace.compactMap(\.self).reduce(into: []) { if $0.last != $1 { $0.append($1) } }
    }

    /// The keys of the partition that both this node and `peer` store or receive; nil for all.
    func share(of partition: PartitionID, with peer: NodeNumber) -> KeyShare? {
        sharesByPlace.isEmpty ? nil : sharesByPlace[depth(of: partition, with: peer)]
    }

    /// The first place with the share that both nodes store. Lower means more keys in common.
    func depth(of partition: PartitionID, with peer: NodeNumber) -> Int {
        guard !sharesByPlace.isEmpty else { return 0 }
        let holding = holding(of: partition)
        let place = max(holding.place(of: node) ?? 0, holding.place(of: peer) ?? 0)
        return depths[place]
    }

    /// The partition's move, if it is moving.
    func transfer(of partition: PartitionID) -> Transfer? {
        transfers.find(partition)
    }

    /// Whether this node or `peer` is receiving the partition, and the move is paused. An
    /// unverified partition is compared all the same, since it is not served until then.
    func isHeldBack(_ partition: PartitionID, with peer: NodeNumber) -> Bool {
        guard isPaused, !unverified.contains(partition), let transfer = transfer(of: partition),
            transfer.isCopying
        else {
            return false
        }
        return transfer.newcomer == node || transfer.newcomer == peer
    }

    /// Whether the transfer is verifying that others may drop keys that then only this node has.
    func leavesLastCopyHere(_ transfer: Transfer) -> Bool {
        guard transfer.stage == .filling, transfer.newcomer == nil, transfer.leaver != node else {
            return false
        }
        let holders = holders(of: transfer.partition)
        return transfer.kind == .resize
            ? holders.first == node && tiers.next?.least == 1
            : holders.count == 2 && holders.contains(node)
    }

    /// The replicas, without looking for fallbacks.
    func primaries(of partition: PartitionID) -> ArraySlice<NodeNumber> {
        table.replicas(of: partition)
    }

    /// The primaries and the companion.
    func holders(of partition: PartitionID) -> [NodeNumber] {
        Array(table.replicas(of: partition))
            + [transfer(of: partition)?.companion].compactMap(\.self)
    }

    func holds(_ partition: PartitionID) -> Bool {
        table.place(of: node, in: partition) != nil || transfer(of: partition)?.companion == node
    }

    /// Whether this node stores the key's partition. The cache keeps keys of others for a while.
    func holds(_ key: ObjectKey) -> Bool { holds(partition(of: key)) }

    /// The view for anti-entropy. Its fence also rejects nodes that have not heard of a split, of a
    /// change of the compared keys, or of a move that is streaming or being verified.
    func repairView(of partition: PartitionID) -> PlacementView {
        var fence = max(fences[partition.index], splitEpoch)
        if let transfer = transfer(of: partition),
            transfer.stage == .filling || transfer.stage == .seeding || transfer.kind != .whole
        {
            fence = max(fence, transfer.since)
        }
        return PlacementView(epoch: epoch, fence: fence)
    }

    /// Every node that holds anything, ascending.
    var holders: [NodeNumber] { table.members }

    /// Whether there is no other member.
    var isAlone: Bool { members.count < 2 }

    /// Rejects a request made under an older placement of the partition, or under a newer one that
    /// this node has not adopted.
    func accepts(_ header: PeerFrameHeader, about partition: PartitionID) -> Bool {
        header.epoch >= fences[partition.index] && epoch >= header.fence
    }

    /// The same for anti-entropy requests.
    func acceptsRepair(_ header: PeerFrameHeader, of partition: PartitionID) -> Bool {
        header.epoch >= repairView(of: partition).fence && epoch >= header.fence
    }

    /// Whether partitions were split after the sender's epoch.
    func isSplit(since header: PeerFrameHeader) -> Bool { header.epoch < splitEpoch }

    // MARK: Unverified partitions

    /// See `UnverifiedPartitions.open`.
    mutating func open(_ found: [PartitionID], source: NodeNumber? = nil) {
        for partition in found {
            unverified.open(partition, source: source)
            sets[partition.index] = nil
        }
        narrowSets = [:]
    }

    mutating func set(_ topologyState: UnverifiedPartitions.TopologyState) {
        unverified.topologyState = topologyState
        (sets, narrowSets) = (Array(repeating: nil, count: sets.count), [:])
    }

    func isLost(_ node: NodeNumber) -> Bool { lost.contains(node) }

    var presentCount: Int { members.count - lost.count }

    /// The other complete replicas, except lost members. Empty if the partition has moved away.
    func others(of partition: PartitionID) -> [NodeNumber] {
        let holders = holders(of: partition)
        guard holders.contains(node) else { return [] }
        let transfer = transfer(of: partition)
        // A replica that is still receiving it has nothing to report.
        let newcomer = transfer?.stage == .serving ? nil : transfer?.companion
        return holders.filter { $0 != node && $0 != newcomer && !lost.contains($0) }
    }

    /// Whether this node is receiving the key's partition, and may be its replica in a newer epoch.
    func isTaking(_ key: [UInt8]) -> Bool {
        guard !transfers.isEmpty else { return false }
        let transfer = transfer(of: partitioning.partition(of: Position(of: key)))
        return transfer?.stage == .filling && transfer?.newcomer == node
    }

    /// Whether the key's partition is being streamed to this node, bypassing the cache.
    @inline(__always)
    func isStreaming(_ key: ObjectKey) -> Bool {
        guard !transfers.isEmpty, let transfer = transfer(of: partition(of: key)) else {
            return false
        }
        return transfer.stage == .seeding && transfer.newcomer == node
    }

    /// See `UnverifiedPartitions.close`.
    mutating func markVerified(of partition: PartitionID, others: [NodeNumber]) -> Bool {
        if linearizable.isUsed, !others.isEmpty, doubtsLog(of: partition) { return false }
        let isClosed = unverified.close(partition, others: others)
        if isClosed { (sets[partition.index], narrowSets) = (nil, [:]) }
        return isClosed
    }

    // MARK: Reachability

    @inline(__always)
    func state(of node: NodeNumber) -> MemberState {
        let index = Int(node.rawValue)
        return index < states.count ? states[index] : MemberState()
    }

    mutating func update(_ node: NodeNumber, _ change: (inout MemberState) -> Void) {
        let index = Int(node.rawValue)
        while states.count <= index { states.append(MemberState()) }
        change(&states[index])
        findUnreachable()
    }

    /// Makes a condition hold for exactly these nodes.
    mutating func set(_ condition: WritableKeyPath<MemberState, Bool>, for nodes: [NodeNumber]) {
        for index in states.indices { states[index][keyPath: condition] = false }
        for node in nodes { update(node) { $0[keyPath: condition] = true } }
    }

    private mutating func findUnreachable() {
        hasUnreachable = members.contains { $0 != node && !canReach($0) }
    }

    /// A connection to the node has opened or closed.
    mutating func setReachable(_ node: NodeNumber, _ isUp: Bool) {
        update(node) { state in
            state.isLinked = isUp
            if isUp { state.refusesConnections = false }
        }
    }

    /// The node is stopping, or has refused a connection.
    mutating func noteRefusal(by node: NodeNumber) {
        update(node) { ($0.isLinked, $0.refusesConnections) = (false, true) }
    }

    @inline(__always)
    func liveness(of node: NodeNumber) -> Liveness { state(of: node).verdict }

    /// Whether a message to the node may be answered: the connection is open, and it is not dead.
    @inline(__always)
    func canReach(_ node: NodeNumber) -> Bool { state(of: node).isReachable }

    func isGone(_ member: NodeNumber) -> Bool {
        member != node && (state(of: member).isGone || isLost(member) && !canReach(member))
    }

    /// Whether the node should be asked only when the others do not suffice.
    func isSuspect(_ node: NodeNumber) -> Bool { liveness(of: node) == .suspect }

    func canReachPrimary(of replicas: ReplicaSet) -> Bool {
        for place in 0..<replicas.primaries where canReach(replicas.nodes[place]) { return true }
        return false
    }

    /// The other holders that are unreachable; usually none.
    func unreachedPlaces(of replicas: ReplicaSet) -> PlaceSet {
        var unreached = PlaceSet()
        for place in 0..<replicas.holders
        where place != replicas.own && !canReach(replicas.nodes[place]) {
            unreached.insert(place)
        }
        return unreached
    }

    /// What the reachable replicas lack for the quorum, if there is one.
    func regionShortfall(of replicas: ReplicaSet, _ quorum: RegionQuorum?)
        -> RegionQuorum.Shortfall?
    {
        quorum.flatMap { replicas.remote?.shortfall(of: $0) { $0 == node || canReach($0) } }
    }

    /// The places of the fallbacks that a read can ask.
    func reachableFallbacks(of replicas: ReplicaSet) -> [Int] {
        replicas.readableFallbacks.filter { canReach(replicas.nodes[$0]) }
    }
}
