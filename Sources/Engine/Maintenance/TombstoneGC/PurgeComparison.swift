internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Makes this replica and one other hold everything that either held at the start, in a partition
/// that is written to without a pause.
///
/// Anti-entropy proves that only by finding each Merkle leaf equal at some moment, which never
/// happens to a hot leaf. This goes down the same tree and then compares the keys of the leaves
/// that still differ. Everything that differs is sent both ways and acknowledged, so one pass is
/// enough. Several ranges of keys are in flight at once.
///
/// Only for peers that tell a purge's requests from anti-entropy: see `PurgeParticipant`.
///
/// Confined to its shard.
struct PurgeComparison: Sendable {
    /// Keys that have yet to be compared. They end within, or with, `lastSegment`.
    private struct Part: Sendable {
        var keys: KeyRange
        var lastSegment: Int
        let scale: Int
    }

    private struct Request: Sendable {
        let poll: PurgePoll
        let part: Part
        /// Those whose digests were sent; nil while the peer takes in what it lacked.
        let records: [Record]?
    }

    private static let requestsMax = 6
    /// Until writes in flight have arrived, or a busy peer has room again.
    private static let pauseNs: UInt64 = 50_000_000

    let peer: NodeNumber
    private let replicas: ReplicaSet
    private let share: KeyShare?
    /// A record that cannot be read here is neither offered nor replaced.
    private let corruptRecords: UInt64
    private var exchange: Exchange
    private var sums: PurgePoll?
    /// The next one last.
    private var parts: [Part] = []
    private var reading: (scan: PurgeScan, part: Part)?
    private var requests: [Request] = []
    private var pausedUntilNs: UInt64 = 0
    private var progressNs: UInt64

    init(with peer: NodeNumber, _ replicas: ReplicaSet, _ context: ShardContext) {
        self.peer = peer
        self.replicas = replicas
        share = context.routing.share(of: replicas.partition, with: peer)
        corruptRecords = context.counters.corruptRecords
        exchange = Exchange(
            segmentCount: Segments.count(of: context.routing.partitioning), isRootUnequal: false)
        progressNs = context.now.monotonicNs
    }

    var isDone: Bool {
        guard case .end = exchange.step else { return false }
        return parts.isEmpty && reading == nil && requests.isEmpty
    }

    private var differs: PurgeHold { PurgeHold(node: peer, reason: .differs) }

    /// Sends and reads what may be sent and read now.
    mutating func goOn(
        _ trees: Forest, _ wakeNs: inout UInt64, _ shared: inout MaintenanceContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) throws(PurgeHold) {
        guard !isDone else { return }
        let nowNs = context.now.monotonicNs
        guard nowNs < progressNs + 3 * PurgePoll.timeoutNs else { throw differs }
        try sums?.checkTimeout(context)
        for request in requests { try request.poll.checkTimeout(context) }
        guard let tree = trees[replicas.partition, share],
            corruptRecords == context.counters.corruptRecords
        else { throw differs }
        guard pausedUntilNs <= nowNs else { return }
        if sums == nil, parts.isEmpty, reading == nil { descend(tree, &shared, &context) }
        guard reading == nil, requests.count < Self.requestsMax, let part = parts.last,
            let scan = shared.beginPurgeScan(part.keys, orWakeAt: &wakeNs, &store, &context)
        else { return }
        reading = (scan, parts.removeLast())
    }

    private mutating func descend(
        _ tree: SumTree, _ shared: inout MaintenanceContext, _ context: inout ShardContext
    ) {
        if exchange.step == .rest { exchange.noteRest() }
        let scale = exchange.scale
        switch exchange.step {
        case .compareSums(let runs):
            let position = replicas.firstPosition
            sums = PurgePoll([peer], about: replicas, &shared, &context) { id in
                let nodes = runs.map {
                    TreeNode(
                        first: UInt16($0.lowerBound),
                        mark: tree.mark(of: $0, scale: scale, salt: id))
                }
                let span = UInt16(runs[0].count)
                return .tree(
                    id: id, .sums(position: position, scale: UInt8(scale), span: span, nodes))
            }
        case .compareKeys(let run):
            let last = run[run.count - 1]
            let keys = KeyRange(
                from: start(of: run[0], scale, context), to: start(of: last + 1, scale, context))
            parts.append(Part(keys: keys, lastSegment: last, scale: scale))
            exchange.noteKeys(tree)
        case .rest, .end: break
        }
    }

    /// The first record key of a segment; for the one after the last, the partition's end.
    private func start(of segment: Int, _ scale: Int, _ context: ShardContext) -> [UInt8] {
        let partitioning = context.routing.partitioning
        guard segment < Segments.count(of: partitioning, scale: scale) else {
            return RecordKey.end(of: replicas.positions.upperBound)
        }
        return RecordKey.first(
            at: Segments.start(of: segment, replicas.partition, partitioning, scale: scale))
    }

    // MARK: Own records

    func awaits(scan token: UInt64) -> Bool { reading?.scan.token == token }

    mutating func finishScan(
        _ outcome: ScanOutcome, _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) throws(PurgeHold) {
        guard let (scan, whole) = reading.take() else { return }
        var part = whole
        guard case .chunk(let records, let next) = outcome else { throw differs }
        shared.pay(for: records, payer: scan.payer, &store, &context)
        let (partitioning, scale) = (context.routing.partitioning, part.scale)
        func segment(of key: [UInt8]) -> Int {
            Segments.index(of: RecordKey.position(of: key), partitioning, scale: scale)
        }
        if let next {
            var rest = part
            rest.keys = KeyRange(from: next, to: part.keys.to)
            parts.append(rest)
            (part.keys, part.lastSegment) = (
                KeyRange(from: part.keys.from, to: next), segment(of: next)
            )
        }
        let segments = Array(segment(of: part.keys.from)...part.lastSegment)
        let (digests, offered) = shared.digest(
            records.filter(by: share), in: segments, scale: scale, salt: shared.nextPurgeRequestID,
            &context)
        let question = TreeQuestion.keys(
            position: RecordKey.position(of: part.keys.from).rawValue, from: part.keys.from,
            to: part.keys.to, .insisting, scale: UInt8(scale), digests: digests.encoded)
        let poll = PurgePoll([peer], question, about: replicas, &shared, &context)
        requests.append(Request(poll: poll, part: part, records: offered))
    }

    // MARK: The peer's answers

    func awaits(_ id: UInt64, from node: NodeNumber) -> Bool {
        node == peer && (sums?.id == id || requests.contains { $0.poll.id == id })
    }

    mutating func note(
        _ answer: PeerMessage, to id: UInt64, _ trees: Forest, _ shared: inout MaintenanceContext,
        _ context: inout ShardContext
    ) throws(PurgeHold) {
        let nowNs = context.now.monotonicNs
        guard let index = requests.firstIndex(where: { $0.poll.id == id }) else {
            guard case .treeTold(_, .differing(let places)) = answer,
                let tree = trees[replicas.partition, share]
            else { throw PurgeHold(answer, from: peer) }
            (sums, progressNs) = (nil, nowNs)
            exchange.noteSums(differing: places, tree)
            if exchange.step == .rest { pausedUntilNs = nowNs + Self.pauseNs }
            return
        }
        let request = requests.remove(at: index)
        if case .treeTold(_, .wanted(let places, let until)) = answer, let sent = request.records {
            try send(places, of: sent, request.part, until: until, &shared, &context)
            progressNs = nowNs
        } else if case .handedOver(_, _, let refused) = answer, request.records == nil {
            guard refused.isEmpty else { throw differs }
            progressNs = nowNs
        } else if case .refused(_, .overloaded) = answer {
            parts.append(request.part)
            pausedUntilNs = nowNs + Self.pauseNs
        } else {
            throw PurgeHold(answer, from: peer)
        }
    }

    /// Sends the records that the peer lacks. It has sent its own before it answered.
    ///
    /// - Parameter until: where the peer has stopped reading; empty for the end of the part.
    private mutating func send(
        _ places: [UInt16], of records: [Record], _ part: Part, until: [UInt8],
        _ shared: inout MaintenanceContext,
        _ context: inout ShardContext
    ) throws(PurgeHold) {
        var compared = part
        if !until.isEmpty {
            guard part.keys.from.lexicographicallyPrecedes(until),
                until.lexicographicallyPrecedes(part.keys.to), until.count >= 8
            else { throw differs }
            var rest = part
            rest.keys = KeyRange(from: until, to: part.keys.to)
            parts.append(rest)
            compared.keys = KeyRange(from: part.keys.from, to: until)
        }
        let entries = places.compactMap { Int($0) < records.count ? records[Int($0)] : nil }
            .filter { $0.key.lexicographicallyPrecedes(compared.keys.to) }.entries
        guard !entries.isEmpty else { return }
        let poll = PurgePoll([peer], about: replicas, &shared, &context) {
            .handoff(id: $0, entries: entries)
        }
        requests.append(Request(poll: poll, part: compared, records: nil))
    }
}
