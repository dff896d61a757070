internal import MartletAntiEntropy
internal import MartletCommands
internal import MartletEssentials
internal import MartletPlacement
internal import MartletRecords

/// Positions at which a node holds no live key, so that a page of a scan need not read them.
///
/// After many keys were deleted or have expired, a read would otherwise walk over all their
/// tombstones, and after the purge over the storage engine's own deletion markers. The Merkle trees
/// count values and tombstones for each segment. Partitions without deletions are read as they are.
public struct ScanSkips: Sendable {
    /// Runs of segments that one shard skips for a page: each costs a seek.
    private static let runsMax = 128

    /// Disjoint, in no order.
    private var ranges: [ClosedRange<Position>] = []

    /// Combines the skips of all shards.
    public init(joining parts: [ScanSkips]) {
        ranges = parts.flatMap(\.ranges)
    }

    /// The skips of one shard, as far as the page can reach.
    init(_ scan: PageScan, _ trees: Trees, _ vnodes: Vnodes, _ context: ShardContext) {
        let partitioning = context.routing.partitioning
        var valuesLeft = min(scan.recordsMax, PageScan.pageRecordsMax)
        var runsLeft = Self.runsMax
        let first = partitioning.partition(of: scan.positions.lowerBound)
        for index in first.index...partitioning.partition(of: scan.positions.upperBound).index {
            let partition = PartitionID(rawValue: UInt16(index))
            guard valuesLeft >= 0 else { return }
            guard context.isOfThisShard(partition), let tree = trees[partition] else { continue }
            // Only a read reports the corruption, so that the page comes from another replica.
            guard !trees.lossy.contains(partition) else { continue }
            let hasDeletions = tree.total.tombstones > 0 || tree.cutMs > 0
            let isOver =
                tree.total.values == 0
                ? hasDeletions : vnodes.hasExpired(partition, nowMs: context.expiredMs)
            let positions = partitioning.positions(of: partition)
            // Most databases are empty or small, and would cost as much to scan as all together.
            let isUnused =
                scan.database != .zero && tree.census?.mayHaveKeys(in: scan.database) == false
            if isOver || isUnused {
                ranges.append(positions)
            } else if hasDeletions, runsLeft > 0 {
                let start = max(positions.lowerBound, scan.positions.lowerBound)
                skipLeaves(of: tree, from: start, partitioning, &valuesLeft, &runsLeft)
            } else if partition != first {
                valuesLeft -= tree.total.values
            }
        }
    }

    private mutating func skipLeaves(
        of tree: SumTree, from start: Position, _ partitioning: Partitioning,
        _ valuesLeft: inout Int, _ runsLeft: inout Int
    ) {
        let (partition, leaves) = (partitioning.partition(of: start), tree.leaves)
        func position(of leaf: Int) -> Position {
            Segments.start(of: leaf, partition, partitioning, scale: tree.scale)
        }
        let first = Segments.index(of: start, partitioning, scale: tree.scale)
        var leaf = first
        while leaf < leaves.count, valuesLeft >= 0, runsLeft > 0 {
            let next = leaves[leaf...].firstIndex { $0.values != 0 }
            if next != leaf {
                let last =
                    next.map { Position(rawValue: position(of: $0).rawValue - 1) }
                    ?? partitioning.positions(of: partition).upperBound
                ranges.append(position(of: leaf)...last)
                runsLeft -= 1
            }
            guard let next else { return }
            // The first leaf's values may lie before the start.
            if next != first { valuesLeft -= leaves[next].values }
            leaf = next + 1
        }
    }

    /// Makes one page of `scan` from pages of the runs of positions that are not skipped.
    public func readPage(of scan: PageScan, _ read: (PageScan) -> ScanAnswer) -> ScanAnswer {
        var page = PageScan.Page()
        for positions in remainder(of: scan.positions) {
            var part = scan
            part.positions = positions
            part.recordsMax = min(scan.recordsMax, PageScan.pageRecordsMax) - page.recordCount
            part.keysMax -= page.keys.count
            let isFull =
                part.recordsMax <= 0 || part.keysMax <= 0 || page.byteCount >= PageReader.bytesMax
            let answer = isFull ? nil : read(part)
            guard case .page(let more) = answer else {
                // What was read before an error is a page; the next one begins with the error.
                if let answer, page.recordCount == 0 { return answer }
                page.next = ScanCursor(before: positions.lowerBound)
                break
            }
            page.keys += more.keys
            page.recordCount += more.recordCount
            page.byteCount += more.byteCount
            page.next = more.next
            if more.next != nil { break }
        }
        return .page(page)
    }

    /// The ranges of `positions` that must be read, ascending.
    func remainder(of positions: ClosedRange<Position>) -> [ClosedRange<Position>] {
        var remainder: [ClosedRange<Position>] = []
        var start = positions.lowerBound
        for range in ranges.sorted(by: { $0.lowerBound < $1.lowerBound })
        where range.overlaps(start...positions.upperBound) {
            if start < range.lowerBound {
                remainder.append(start...Position(rawValue: range.lowerBound.rawValue - 1))
            }
            guard range.upperBound < positions.upperBound else { return remainder }
            start = Position(rawValue: range.upperBound.rawValue + 1)
        }
        return remainder + [start...positions.upperBound]
    }
}
