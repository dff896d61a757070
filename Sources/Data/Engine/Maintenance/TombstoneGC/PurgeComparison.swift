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
/// Only for peers that tell a purge's requests from anti-entropy: see `PurgeRound.reporters`.
struct PurgeComparison: Sendable {
    /// Keys that have yet to be compared. They end within, or with, `lastSegment`.
    struct Part: Sendable {
        let grid: SegmentGrid
        var keys: KeyRange
        var lastSegment: Int

        var segments: [Int] { Array(grid.segment(of: keys.from)...lastSegment) }

        /// Keeps the keys before `key`, and returns the others.
        mutating func split(at key: [UInt8]) -> Part {
            defer { keys = KeyRange(from: keys.from, to: key) }
            return Part(
                grid: grid, keys: KeyRange(from: key, to: keys.to), lastSegment: lastSegment)
        }
    }

    /// What a request to the peer is for.
    enum Step: Sendable {
        case sums
        /// With the records whose digests were sent.
        case keys(Part, [Record])
        /// The peer is sent what it lacks.
        case push(Part)
    }

    private static let partsInFlightMax = 6
    /// Until writes in flight have arrived, or a busy peer has room again.
    private static let pauseNs: UInt64 = 50_000_000

    let peer: NodeNumber
    private let partition: PartitionID
    private let share: KeyShare?
    /// The counter at the start. A record that cannot be read here is neither sent nor replaced, so
    /// the comparison fails if it changes.
    private let corruptRecords: UInt64
    private var exchange: Exchange
    private var isAwaitingSums = false
    /// The next one last.
    private var parts: [Part] = []
    private(set) var reading: (scan: BackgroundScan, part: Part)?
    private var partsInFlight = 0
    private var pausedUntilNs: UInt64 = 0
    private var progressNs: UInt64

    init(of partition: PartitionID, with peer: NodeNumber, _ context: ShardContext) {
        self.peer = peer
        self.partition = partition
        share = context.routing.share(of: partition, with: peer)
        corruptRecords = context.counters.corruptRecords
        exchange = Exchange(
            segmentCount: Segments.count(of: context.routing.partitioning), isRootUnequal: false,
            thresholds: context.exchangeThresholds(mayStream: false))
        progressNs = context.now.monotonicNs
    }

    var isDone: Bool {
        guard case .end = exchange.step else { return false }
        return parts.isEmpty && reading == nil && partsInFlight == 0
    }

    private var differs: PurgeBlocker { PurgeBlocker(node: peer, reason: .differs) }

    /// What may be sent and read now.
    mutating func proceed(_ trees: Forest, _ context: ShardContext) throws(PurgeBlocker)
        -> [PurgeAction]
    {
        if isDone { return [] }
        let nowNs = context.now.monotonicNs
        guard nowNs < progressNs + 3 * PurgeRound.timeoutNs, let tree = trees[partition, share],
            corruptRecords == context.counters.corruptRecords
        else { throw differs }
        guard pausedUntilNs <= nowNs, reading == nil else { return [] }
        if !isAwaitingSums, parts.isEmpty {
            exchange.noteRest()
            let grid = SegmentGrid(
                partition: partition, partitioning: context.routing.partitioning,
                scale: exchange.scale)
            switch exchange.step {
            case .compareSums, .fetchSums:
                isAwaitingSums = true
                return [.compareSums(with: peer, grid, exchange.step, tree)]
            case .compareKeys(let run):
                let last = run[run.count - 1]
                parts.append(
                    Part(
                        grid: grid, keys: grid.range(of: run, offset: exchange.offset),
                        lastSegment: last))
                exchange.noteKeys(tree)
            case .rest, .end: break
            }
        }
        guard partsInFlight < Self.partsInFlightMax, let part = parts.last else { return [] }
        return [.scan(part.keys, for: peer)]
    }

    mutating func noteScan(_ scan: BackgroundScan) { reading = (scan, parts.removeLast()) }

    mutating func finishScan(_ outcome: ScanOutcome) throws(PurgeBlocker) -> PurgeAction {
        guard var part = reading.take()?.part else { fatalError("a comparison was not reading") }
        guard case .chunk(let records, let next) = outcome else { throw differs }
        if let next {
            parts.append(part.split(at: next))
            part.lastSegment = part.grid.segment(of: next)
        }
        partsInFlight += 1
        return .compareKeys(with: peer, part, records.filter(by: share))
    }

    mutating func note(_ response: PeerResponse, to step: Step, _ trees: Forest, _ nowNs: UInt64)
        throws(PurgeBlocker) -> [PurgeAction]
    {
        switch (step, AntiEntropyResponse(response.message)) {
        case (.sums, .sums(let sums)):
            guard let tree = trees[partition, share], exchange.note(sums, tree) else {
                throw PurgeBlocker(response)
            }
            (isAwaitingSums, progressNs) = (false, nowNs)
            return []
        case (.sums, .differing(let indices)):
            guard let tree = trees[partition, share] else { throw PurgeBlocker(response) }
            (isAwaitingSums, progressNs) = (false, nowNs)
            exchange.noteSums(differing: indices, tree)
            if exchange.step == .rest { pausedUntilNs = nowNs + Self.pauseNs }
            return []
        case (.keys(var part, let records), .wanted(let indices, let until)):
            // The peer has sent what this replica lacks before it responded.
            if let until {
                guard part.keys.from.lexicographicallyPrecedes(until),
                    until.lexicographicallyPrecedes(part.keys.to), until.count >= 8
                else { throw differs }
                parts.append(part.split(at: until))
            }
            progressNs = nowNs
            let entries = records.wanted(indices, before: part.keys.to).entries
            if !entries.isEmpty { return [.push(to: peer, part, entries)] }
        case (.keys(let part, _), _) where response.message.refusal == .overloaded,
            (.push(let part), _) where response.message.refusal == .overloaded:
            parts.append(part)
            pausedUntilNs = nowNs + Self.pauseNs
        case (.push, _):
            guard case .handedOver(_, _, let refused) = response.message else {
                throw PurgeBlocker(response)
            }
            guard refused.isEmpty else { throw differs }
            progressNs = nowNs
        case (.sums, _), (.keys, _): throw PurgeBlocker(response)
        }
        partsInFlight -= 1
        invariant(partsInFlight >= 0, "more parts were answered than sent")
        return []
    }
}
