internal import MartletEssentials
internal import MartletPlacement
internal import MartletRecords

/// One shard's delivery of one node's hints: passes over its partitions in ring order, a chunk at a
/// time, with as many chunks in flight as the receiver's window allows.
struct HintDelivery: Sendable {
    /// The read of the next chunk.
    struct Scan: Sendable {
        let token: ReadToken
        let partition: PartitionID
        /// Whether it begins where the partition does.
        let isFromStart: Bool
        /// The last change to a hint before it. The result may be older than what is stored.
        let since: UInt64
    }

    /// A chunk is one message. It is built in one pass of the holder's loop, and deleted in one.
    static let chunkMax = ScanLimits(entriesMax: 256, bytesMax: 64 << 10)
    /// The same beside clients. At 2 µs per hint it delays them by a quarter of a millisecond.
    static let busyChunkMax = ScanLimits(entriesMax: 128, bytesMax: chunkMax.bytesMax)
    /// The full chunks of release 0.2.0 have no more.
    private static let fullCountMin = 96

    /// Whether a chunk is so large that more hints are likely to follow. Stored hints are larger
    /// than those sent, so half the bytes suffice.
    static func isFull(count: Int, bytes: Int) -> Bool {
        count >= fullCountMin || count > 1 && bytes >= chunkMax.bytesMax / 2
    }

    /// What a receiver allows in flight, in the pacer's unit: what it merges between two fsyncs,
    /// with a margin.
    static func windowBytes(forRate rate: Int) -> Int {
        min(max(rate / 4, 2 * chunkMax.bytesMax), 64 * chunkMax.bytesMax)
    }

    /// Clients' writes queue behind hints on a slow WAN.
    static let remoteWindowBytesMax = 12 * chunkMax.bytesMax
    /// The pause doubles with each failure, so that a target that refuses everything is left alone.
    private static let pauseNsMin: UInt64 = 250_000_000
    private static let pauseNsMax: UInt64 = 8_000_000_000

    let target: NodeNumber
    var isRunning = false
    /// The pass's position: a partition, and the next key in it; nil for its first.
    var partition = 0
    var next: [UInt8]?
    var scan: Scan?
    /// One chunk, until the receiver has responded.
    var windowBytes = 1
    private(set) var restUntilNs: UInt64 = 0
    private var pauseNs = HintDelivery.pauseNsMin
    var deliveredInPass = 0
    /// Whether this pass has skipped hints that could not be read.
    var hasSkipped = false

    var delivered: UInt64 = 0
    private var deliveredBefore: UInt64 = 0
    /// Hints delivered in the last second.
    private(set) var rate = 0

    init(target: NodeNumber) { self.target = target }

    mutating func start() {
        invariant(!isRunning && scan == nil, "a pass over hints began during another")
        (isRunning, partition, next, deliveredInPass, hasSkipped) = (true, 0, nil, 0, false)
    }

    /// Delays the next pass.
    mutating func pause(hasFailed: Bool, _ nowNs: UInt64) {
        restUntilNs = nowNs + pauseNs
        pauseNs = hasFailed ? min(2 * pauseNs, Self.pauseNsMax) : Self.pauseNsMin
    }

    mutating func endPause() { (restUntilNs, pauseNs) = (0, Self.pauseNsMin) }

    mutating func secondPassed() {
        rate = Int(delivered - deliveredBefore)
        deliveredBefore = delivered
    }

    /// Where the hints go: to their target, or to the first other replica if the target is no
    /// longer one or is lost for good, or to this node if no other keeps the keys. Nil if that node
    /// is unreachable.
    func destination(_ replicas: ReplicaSet, _ routing: Routing) -> NodeNumber? {
        if replicas.holderPlace(of: target) != nil, !routing.isLost(target) {
            return routing.canReach(target) ? target : nil
        }
        let present = replicas.nodes[..<replicas.primaries].filter { !routing.isLost($0) }
        guard present != [routing.node] else { return routing.node }
        let region = routing.regions.region(of: target)
        return present.first { routing.canReach($0) && routing.regions.region(of: $0) == region }
            ?? present.first { routing.canReach($0) }
    }

    /// Groups a chunk by destination, since keys with another n have other replicas. Records whose
    /// destination is unreachable are left out.
    func groups(of records: [Record], in partition: PartitionID, _ routing: inout Routing)
        -> [(destination: NodeNumber, records: [Record])]
    {
        let whole = routing.replicas(of: partition)
        guard routing.isTiered else {
            return destination(whole, routing).map { [($0, records)] } ?? []
        }
        var groups: [(destination: NodeNumber, records: [Record])] = []
        for record in records {
            let key = try? HintRecord.parseKey(record.key)
            let replicas = key.map { routing.replicas(of: $0) } ?? whole
            guard let node = destination(replicas, routing) else { continue }
            if let index = groups.firstIndex(where: { $0.destination == node }) {
                groups[index].records.append(record)
            } else {
                groups.append((node, [record]))
            }
        }
        return groups
    }
}
