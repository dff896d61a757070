internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement

/// Finds where tables still have what this node has given up, so that its space comes back.
///
/// A partition is dropped by one range delete, and RocksDB merges no table for that: on a node that
/// is hardly written to the space would stay taken for ever. What there is to gain the tables tell,
/// so nothing is stored, and a start goes on where the last run was.
///
/// Blocks: used by one worker at a time.
struct Leftovers: Sendable {
    /// Partitions lie side by side in tables, so several are rewritten at once: this part of all.
    private static let sliceCount = 16
    /// Less is not worth a merge: in bytes, and as a part of what it would rewrite.
    private static let bytesMin: UInt64 = 256 << 10
    private static let partMin: UInt64 = 20

    /// By which the ring is gone through, and how far.
    private var epoch: UInt64 = 0
    private var nextSlice = 0

    /// What to rewrite next, and how much stays of that; nil for nothing. Not while partitions are
    /// being dropped one after the other: the same tables would be rewritten again and again.
    ///
    /// - Parameter bytes: what tables take at some positions.
    mutating func next(
        _ topology: Topology, of node: UniqueID, bytes: (ClosedRange<Position>) -> UInt64
    ) -> (positions: ClosedRange<Position>, keptBytes: UInt64)? {
        guard topology.plan?.state != .running, let own = topology.member(id: node)?.number else {
            return nil
        }
        if epoch != topology.epoch { (epoch, nextSlice) = (topology.epoch, 0) }
        let partitioning = topology.partitioning
        let width = partitioning.count / Self.sliceCount
        while nextSlice < Self.sliceCount {
            let others = partitioning.all.dropFirst(nextSlice * width).prefix(width)
                .filter { !topology.holders(of: $0).contains(own) }
                .map(partitioning.positions(of:))
            nextSlice += 1
            guard let first = others.first, let last = others.last else { continue }
            let positions = first.lowerBound...last.upperBound
            let (gain, all) = (others.reduce(0) { $0 + bytes($1) }, bytes(positions))
            guard gain >= max(Self.bytesMin, all / Self.partMin) else { continue }
            return (positions, all - min(gain, all))
        }
        return nil
    }
}
