internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// The segments of one partition at one scale, as ranges of record keys.
struct SegmentGrid: Sendable {
    let partition: PartitionID
    let partitioning: Partitioning
    let scale: Int

    var end: [UInt8] { RecordKey.end(of: partitioning.positions(of: partition).upperBound) }

    /// The segment's first record key; `end` for the one after the last.
    func start(of segment: Int) -> [UInt8] {
        guard segment < Segments.count(of: partitioning, scale: scale) else { return end }
        return RecordKey.first(
            at: Segments.start(of: segment, partition, partitioning, scale: scale))
    }

    func segment(of key: [UInt8]) -> Int {
        Segments.index(of: RecordKey.position(of: key), partitioning, scale: scale)
    }

    /// From the first of these ascending segments to the end of the last.
    func range(of run: [Int]) -> KeyRange {
        KeyRange(from: start(of: run[0]), to: start(of: run[run.count - 1] + 1))
    }

    /// The same, or only one `Segments.offset` of a single segment.
    func range(of run: [Int], offset: Int?) -> KeyRange {
        guard let offset else { return range(of: run) }
        return finer(by: Segments.offsetBits - scale)
            .range(of: [(run[0] >> scale) << Segments.offsetBits | offset])
    }

    func finer(by bits: Int) -> SegmentGrid {
        SegmentGrid(partition: partition, partitioning: partitioning, scale: scale + bits)
    }

    /// Whether a peer's runs of `span` segments are in the partition.
    func contains(_ nodes: [TreeNode], span: Int) -> Bool {
        guard scale <= Segments.scaleMax(of: partitioning), nodes.count <= Int(UInt16.max) + 1
        else { return false }
        let count = Segments.count(of: partitioning, scale: scale)
        return nodes.allSatisfy { span > 0 && Int($0.first) + span <= count }
    }

    /// Those segments of a run, which may have thousands, that overlap the range.
    func segments(of run: [Int], in range: KeyRange) -> [Int] {
        let first = segment(of: range.from)
        guard range.to.lexicographicallyPrecedes(end) else { return run.filter { $0 >= first } }
        let last = segment(of: range.to)
        let hasLast = start(of: last).lexicographicallyPrecedes(range.to)
        return run.filter { $0 >= first && ($0 < last || $0 == last && hasLast) }
    }

    /// The request for a step that compares or fetches sums.
    func request(id: UInt64, for step: Exchange.Step, of tree: SumTree) -> PeerMessage {
        let request: AntiEntropyRequest
        switch step {
        case .compareSums(let runs):
            let nodes = runs.map {
                TreeNode(
                    first: UInt16($0.lowerBound), digest: tree.mark(of: $0, scale: scale, salt: id))
            }
            request = .sums(scale: UInt8(scale), span: UInt16(runs[0].count), nodes)
        case .fetchSums(let runs):
            let nodes = runs.map {
                TreeNode(
                    first: UInt16($0.lowerBound),
                    digest: UInt64(tree.sum(of: $0, scale: scale).count))
            }
            request = .counts(scale: UInt8(scale), span: UInt16(runs[0].count), nodes)
        case .rest, .compareKeys, .end: fatalError("the step is not about sums")
        }
        let position = partitioning.positions(of: partition).lowerBound.rawValue
        return MaintenanceRequest.antiEntropy(request).message(id: id, position: position)
    }
}

extension Exchange {
    /// Returns false unless the response answers a step that fetches sums.
    mutating func note(_ sums: [RunSum], _ tree: SumTree) -> Bool {
        guard case .fetchSums(let runs) = step, runs.count == sums.count else { return false }
        noteFetched(
            sums.map { KeySum(marks: $0.marks, count: $0.count, locator: $0.locator) }, tree)
        return true
    }
}
