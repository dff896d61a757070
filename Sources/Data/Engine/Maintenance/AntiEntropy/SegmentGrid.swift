internal import MartletAntiEntropy
internal import MartletEssentials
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

    /// Those segments of a run, which may have thousands, that overlap the range.
    func segments(of run: [Int], in range: KeyRange) -> [Int] {
        let first = segment(of: range.from)
        guard range.to.lexicographicallyPrecedes(end) else { return run.filter { $0 >= first } }
        let last = segment(of: range.to)
        let hasLast = start(of: last).lexicographicallyPrecedes(range.to)
        return run.filter { $0 >= first && ($0 < last || $0 == last && hasLast) }
    }

    /// The request that compares these runs of segments, which are of one length.
    func request(id: UInt64, comparing runs: [Range<Int>], of tree: SumTree) -> PeerMessage {
        let nodes = runs.map {
            TreeNode(
                first: UInt16($0.lowerBound), digest: tree.mark(of: $0, scale: scale, salt: id))
        }
        let sums = AntiEntropyRequest.sums(scale: UInt8(scale), span: UInt16(runs[0].count), nodes)
        let position = partitioning.positions(of: partition).lowerBound.rawValue
        return MaintenanceRequest.antiEntropy(sums).message(id: id, position: position)
    }
}
