internal import MartletAntiEntropy
internal import MartletCausality
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Measures what it costs replicas to compare what they hold, and how soon a key that one of them
/// has missed is found and sent, in clusters of any size.
///
/// Shards alone, one a node, with a network that takes no time: what else nodes say to each other
/// is not counted.
public struct HealingStudy {
    let nodes: Int
    let partitions: Int

    private static let replicas = 3
    private static let periodMs: UInt64 = 300_000
    private static let stepMs: UInt64 = 100
    /// All nodes have just started, and compare everything once.
    private static let beginningMs: UInt64 = 60_000
    /// Of as many partitions, one replica gets a key that the others do not hear of.
    private static let keys = 16

    public init(nodes: Int, partitions: Int) {
        self.nodes = nodes
        self.partitions = partitions
    }

    /// - Throws: where there is no such cluster.
    public func run() throws -> HealingFigures {
        let topology = try makeTopology()
        var cluster = HealingCluster(topology)
        cluster.run(ms: Self.beginningMs, stepMs: Self.stepMs)
        let before = cluster.sent
        cluster.run(ms: Self.periodMs, stepMs: Self.stepMs)
        let sent = zip(cluster.sent, before).map {
            ($0.messages - $1.messages, $0.bytes - $1.bytes)
        }
        var figures = HealingFigures(nodes: nodes, partitions: partitions)
        let seconds = Double(Self.periodMs) / 1000
        figures.pairs = Double(partitions * Self.replicas * (Self.replicas - 1)) / Double(nodes)
        figures.messages = Double(sent.reduce(0) { $0 + $1.0 }) / Double(nodes) / seconds
        figures.messagesMax = Double(sent.map(\.0).max() ?? 0) / seconds
        figures.bytes = Double(sent.reduce(0) { $0 + $1.1 }) / Double(nodes) / seconds
        measureDifferences(&cluster, &figures)
        return figures
    }

    private func makeTopology() throws -> Topology {
        let first = Topology.founded(
            by: Cluster.description(1, zones: 0), clusterID: Cluster.clusterID, n: Self.replicas,
            partitions: partitions)
        return try first.joined(by: (2...nodes).map { Cluster.description($0, zones: 0) })
    }

    private func measureDifferences(
        _ cluster: inout HealingCluster, _ figures: inout HealingFigures
    ) {
        let keys = (0..<Self.keys).map { ObjectKey(Array("key \($0)".utf8)) }
        for (index, key) in keys.enumerated() { cluster.give(key, to: index % Self.replicas) }
        var times: [UInt64] = []
        var waitedMs: UInt64 = 0
        while times.count < keys.count, waitedMs < 2 * Self.periodMs {
            cluster.run(ms: Self.stepMs, stepMs: Self.stepMs)
            waitedMs += Self.stepMs
            let healed = keys.count { cluster.isEverywhere($0) }
            times += [UInt64](repeating: waitedMs, count: healed - times.count)
        }
        figures.healed = times.count
        figures.keys = keys.count
        figures.healedMs = times.reduce(0, +) / UInt64(max(1, times.count))
        figures.healedMsMax = times.last ?? 0
    }
}

/// Shards that hear each other at once.
struct HealingCluster {
    private struct Delivery {
        var to: Int
        var from: NodeNumber
        /// The number of the node that is answered on it.
        var link: LinkID
        var header: PeerFrameHeader
        var message: PeerMessage
    }

    private let topology: Topology
    private var planes: [DataPlane]
    /// The objects' records, by node.
    private var disks: [[[UInt8]: [UInt8]]]
    private var nowNs: UInt64 = 1_000_000_000
    private var deliveries: [Delivery] = []
    /// By node.
    private(set) var sent: [(messages: Int, bytes: Int)]

    init(_ topology: Topology) {
        self.topology = topology
        planes = topology.members.map { member in
            DataPlane(
                settings: ShardSettings(
                    node: member.number, acknowledgesDurable: false, cacheBytesMax: 1 << 16),
                topology: topology)
        }
        disks = Array(repeating: [:], count: planes.count)
        sent = Array(repeating: (0, 0), count: planes.count)
        let trees = Array(repeating: SumTree(isKnown: true), count: topology.partitioning.count)
        var partners = Array(repeating: Set<NodeNumber>(), count: planes.count)
        for partition in topology.partitioning.all {
            let replicas = topology.placement.replicas(of: partition)
            for node in replicas { partners[Self.index(of: node)].formUnion(replicas) }
        }
        for index in planes.indices {
            apply(.treesFound(FoundTrees(whole: trees)), at: index)
            for other in partners[index].sorted() where Self.index(of: other) != index {
                apply(.linkOpened(other), at: index)
                apply(.peerSupportsTrees(other, shards: 1), at: index)
            }
        }
    }

    private static func index(of node: NodeNumber) -> Int { Int(node.rawValue) - 1 }

    private var now: Now {
        Now(monotonicNs: nowNs, wallMs: Cluster.wallStartMs + nowNs / 1_000_000)
    }

    mutating func run(ms: UInt64, stepMs: UInt64) {
        for _ in 0..<ms / stepMs {
            nowNs += stepMs * 1_000_000
            for index in planes.indices { apply(.ticked, at: index) }
            deliver()
        }
    }

    private mutating func deliver() {
        while !deliveries.isEmpty {
            let all = deliveries
            deliveries = []
            for one in all {
                apply(
                    .received(one.message, from: one.from, link: one.link, one.header), at: one.to)
            }
        }
    }

    /// One replica is told of a write, and no other.
    mutating func give(_ key: ObjectKey, to place: Int) {
        let replicas = Array(
            topology.placement.replicas(
                of: topology.partitioning.partition(of: key.position)))
        let (holder, writer) = (replicas[place], replicas[(place + 1) % replicas.count])
        var object = Object()
        object.write(
            .assign([1], deadline: .remove),
            dot: Dot(actor: Actor(node: writer, epochMs: 1), counter: 1),
            stamp: Timestamp(wallMs: now.wallMs), nowMs: now.wallMs)
        let write = PeerMessage.write(
            id: 1, key: PeerKey(position: key.position.rawValue, bytes: key.bytes),
            wantsDurability: false, record: object.encoded())
        let header = PeerFrameHeader(epoch: topology.epoch)
        apply(
            .received(write, from: writer, link: Self.link(to: writer), header),
            at: Self.index(of: holder))
        deliveries = []
    }

    func isEverywhere(_ key: ObjectKey) -> Bool {
        topology.placement.replicas(of: topology.partitioning.partition(of: key.position))
            .allSatisfy { disks[Self.index(of: $0)][RecordKey.head(of: key)] != nil }
    }

    private static func link(to node: NodeNumber) -> LinkID {
        LinkID(rawValue: UInt64(node.rawValue))
    }

    // MARK: One shard

    private mutating func apply(_ event: ShardEvent, at index: Int) {
        var events = [event]
        while let event = events.popLast() {
            var effects: [ShardEffect] = []
            planes[index].apply(event, now: now, into: &effects)
            for effect in effects { carryOut(effect, at: index, &events) }
            // Disks take no time either, so nothing that waits for one has to.
            if let batch = planes[index].closeBatch(adding: { _ in }) {
                events += [.durable(batch), .written(batch)]
            }
        }
    }

    private mutating func carryOut(
        _ effect: ShardEffect, at index: Int, _ events: inout [ShardEvent]
    ) {
        switch effect {
        case .write(.put(.objects, let key, let value)): disks[index][key] = value
        case .write(.delete(.objects, let key)): disks[index][key] = nil
        case .read(let keys, let token, _, _):
            var values = InlineFirst<[UInt8]?>()
            for place in 0..<keys.count { values.append(disks[index][keys[place]]) }
            events.append(.read(token, .values(values)))
        case .scan(let from, let to, _, let token, _):
            let keys = disks[index].keys.filter {
                !$0.lexicographicallyPrecedes(from) && $0.lexicographicallyPrecedes(to)
            }
            let records = keys.sorted { $0.lexicographicallyPrecedes($1) }
                .map { Record(key: $0, value: disks[index][$0] ?? []) }
            events.append(.scanned(token, .chunk(records, next: nil)))
        case .send(let node, let message, let view, _, _):
            send(message, to: node, by: view, from: index)
        case .answer(let link, let message, _):
            send(message, to: NodeNumber(rawValue: UInt16(link.rawValue)), by: nil, from: index)
        case .bulk, .write, .reply, .heldBack, .waitNotice, .recoverTransaction, .runTransaction,
            .runForwardedBlock,
            .sendToShard,
            .requestSync,
            .hintNotice, .describe, .keyChanged,
            .horizonMoved,
            .peerTimedOut:
            break
        }
    }

    private mutating func send(
        _ message: PeerMessage, to node: NodeNumber, by view: PlacementView?, from index: Int
    ) {
        var writer = PeerFrameWriter()
        writer.append(message, by: view)
        let header = PeerFrameHeader(
            epoch: view?.epoch ?? topology.epoch, fence: view?.fence ?? 0)
        sent[index].messages += 1
        sent[index].bytes += writer.take(header: header).count
        let sender = topology.members[index].number
        deliveries.append(
            Delivery(
                to: Self.index(of: node), from: sender, link: Self.link(to: sender), header: header,
                message: message))
    }
}
