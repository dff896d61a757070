public import MartletEssentials
public import MartletPlacement

// How trees are kept: records of a family of their own, written with the data that they are about.
// On disk. Never reorder or reuse.
//
//     key    u16 the loop that wrote it, u64 a number that grows (big endian); before both, for
//            trees of only some keys, u16 0xFFFE and u64 the id of their share
//     value  parts, each beginning with its kind:
//       1, 2      reserved
//       3 cut     u16 partition (little endian), varint its cut
//       4 leaves  varint count; each u16 partition and u16 leaf (both little endian), u64 marks
//                 (little endian), varint keys, varint tombstones among them: what they are from
//                 then on. The leaf is one of the scale that the partition's tree has had since it
//                 was last written
//       5 tree    u16 partition (little endian), u8 its scale, u8 whether it is known, varint its
//                 cut in ms since 1970 (see SumTree), varint count of leaves that are not zero;
//                 each varint segment of the partition, u64 marks (little endian), varint keys,
//                 varint tombstones. All others are zero
//
// From feature level 6 on, these replace 4 and 5:
//
//       6 leaves  as 4, with a u64 locator (little endian) after each leaf's marks
//       7 tree    as 5, likewise. Then varint the time of its last scrub, u8 whether a census
//                 follows, and that: see `KeyCensus`
//       8 census  u16 partition (little endian), and its census from then on
//
// Partitions stand there by their names (`PartitionName`): what was written before a split is read
// as what it says of the parts.
//
// Only what a loop wrote last counts, so its log is read in its order. A partition has one loop in
// a run of a node; a start sums up what it finds and begins the log anew.

/// Names and contents of the records that keep trees.
public enum TreeLog {
    /// What a feature level lets a record hold.
    public enum Format: Sendable {
        case level5, level6

        fileprivate var leavesKind: UInt8 { self == .level5 ? 4 : 6 }
        fileprivate var treeKind: UInt8 { self == .level5 ? 5 : 7 }
    }

    private static let cutKind: UInt8 = 3
    private static let censusKind: UInt8 = 8
    private static let shareMark: UInt16 = 0xFFFE

    /// - Parameter share: the id of the keys that the trees are of; nil for all.
    public static func key(loop: Int, _ number: UInt64, share: UInt64? = nil) -> [UInt8] {
        var key: [UInt8] = []
        key.reserveCapacity(20)
        if let share {
            key.appendBigEndian(shareMark)
            key.appendBigEndian(share)
        }
        key.appendBigEndian(UInt16(loop))
        key.appendBigEndian(number)
        return key
    }

    /// What `key` was made with.
    public static func share(in key: [UInt8]) -> UInt64? {
        var reader = ByteReader(key)
        guard (try? reader.readBigEndian(UInt16.self)) == shareMark else { return nil }
        return try? reader.readBigEndian()
    }

    public static let keysStart: [UInt8] = []
    public static let keysEnd = [UInt8](repeating: 0xFF, count: 11)

    /// Which leaf of all.
    public struct LeafName: Sendable, Hashable {
        public var partition: PartitionName
        public var leaf: UInt16

        public init(partition: PartitionName, leaf: Int) {
            self.partition = partition
            self.leaf = UInt16(leaf)
        }
    }

    /// A leaf as it is from now on.
    public struct Leaf: Sendable, Equatable {
        public var name: LeafName
        public var sum: KeySum

        public init(_ name: LeafName, sum: KeySum) {
            self.name = name
            self.sum = sum
        }
    }

    public static func append(_ leaves: [Leaf], _ format: Format, to value: inout [UInt8]) {
        let leafSizeMax = 4 + sumSizeMax
        value.append(addingCapacity: 1 + UInt64.varintSizeMax + leafSizeMax * leaves.count) {
            $0.append(format.leavesKind)
            $0.appendVarint(UInt64(leaves.count))
            for leaf in leaves {
                $0.appendLittleEndian(leaf.name.partition.rawValue)
                $0.appendLittleEndian(leaf.name.leaf)
                append(leaf.sum, format, to: &$0)
            }
        }
    }

    public static func append(
        _ tree: SumTree, of partition: PartitionName, _ format: Format, to value: inout [UInt8]
    ) {
        value.append(format.treeKind)
        value.appendLittleEndian(partition.rawValue)
        value.append(UInt8(tree.scale))
        value.append(tree.isKnown ? 1 : 0)
        value.appendVarint(tree.cutMs)
        let count = tree.leaves.count { $0 != .zero }
        value.appendVarint(UInt64(count))
        value.append(addingCapacity: count * (UInt64.varintSizeMax + sumSizeMax)) {
            for (segment, sum) in tree.leaves.enumerated() where sum != .zero {
                $0.appendVarint(UInt64(segment))
                append(sum, format, to: &$0)
            }
        }
        guard format == .level6 else { return }
        value.appendVarint(tree.scrubbedMs)
        value.append(tree.census == nil ? 0 : 1)
        tree.census?.encode(into: &value)
    }

    /// From feature level 6 on.
    public static func append(
        _ census: KeyCensus, of partition: PartitionName, to value: inout [UInt8]
    ) {
        value.append(censusKind)
        value.appendLittleEndian(partition.rawValue)
        census.encode(into: &value)
    }

    public static func append(
        cutMs: UInt64, of partition: PartitionName, to value: inout [UInt8]
    ) {
        value.append(cutKind)
        value.appendLittleEndian(partition.rawValue)
        value.appendVarint(cutMs)
    }

    /// Two words, and two varints of 32 bits.
    private static let sumSizeMax = 2 * 8 + 2 * 5

    @inline(__always)
    private static func append(_ sum: KeySum, _ format: Format, to value: inout OutputSpan<UInt8>) {
        value.appendLittleEndian(sum.marks)
        if format == .level6 { value.appendLittleEndian(sum.locator) }
        value.appendVarint(UInt64(sum.count))
        value.appendVarint(UInt64(sum.tombstones))
    }

    /// Takes over what a record says; records of a loop come in their order.
    public static func apply(
        _ value: [UInt8], to trees: inout [SumTree], _ partitioning: Partitioning
    ) throws(DecodingError) {
        var reader = ByteReader(value)
        while reader.remaining > 0 {
            let kind = try reader.readByte()
            let format: Format = kind > Format.level5.treeKind ? .level6 : .level5
            switch kind {
            case format.leavesKind:
                for _ in 0..<(try reader.readCount()) {
                    let parts = try readParts(&reader, partitioning)
                    let leaf = Int(try reader.readLittleEndian(UInt16.self))
                    let sum = try readSum(&reader, format)
                    let count = Segments.count(of: partitioning, scale: trees[parts[0]].scale)
                    guard leaf < count * parts.count else { throw .invalid("leaf") }
                    trees[parts[leaf / count]].set(sum, of: leaf % count, of: count)
                }
            case format.treeKind:
                let parts = try readParts(&reader, partitioning)
                let scale = Int(try reader.readByte())
                let earlier = Partitioning(count: partitioning.count / parts.count)
                guard scale <= Segments.scaleMax(of: earlier) else { throw .invalid("scale") }
                let tree = try readTree(&reader, earlier, scale: scale, format)
                for (index, part) in zip(parts, tree.split(into: parts.count)) {
                    trees[index] = part
                }
            case cutKind:
                let parts = try readParts(&reader, partitioning)
                let cutMs = try reader.readVarint()
                for index in parts { trees[index].cutMs = cutMs }
            case censusKind:
                let parts = try readParts(&reader, partitioning)
                let census = try KeyCensus(from: &reader)
                for (place, index) in parts.enumerated() {
                    trees[index].census =
                        parts.count == 1 ? census : census.share(place, of: parts.count)
                }
            default: throw .invalid("kind of a tree's record")
            }
        }
    }

    /// Reads the name of a partition, and returns the indices of its parts.
    private static func readParts(
        _ reader: inout ByteReader, _ partitioning: Partitioning
    ) throws(DecodingError) -> [Int] {
        let name = PartitionName(rawValue: try reader.readLittleEndian(UInt16.self))
        guard let (partition, earlier) = partitioning.meaning(of: name),
            partitioning.refines(earlier)
        else { throw .invalid("partition") }
        return partitioning.parts(of: partition, in: earlier).map(\.index)
    }

    private static func readTree(
        _ reader: inout ByteReader, _ partitioning: Partitioning, scale: Int, _ format: Format
    ) throws(DecodingError) -> SumTree {
        let each = Segments.count(of: partitioning, scale: scale)
        var tree = SumTree(isKnown: try reader.readByte() == 1, scale: scale)
        tree.cutMs = try reader.readVarint()
        for _ in 0..<(try reader.readCount(max: each)) {
            let segment = Int(clamping: try reader.readVarint())
            let sum = try readSum(&reader, format)
            guard segment < each else { throw .invalid("segment") }
            tree.set(sum, of: segment, of: each)
        }
        guard format == .level6 else { return tree }
        tree.scrubbedMs = try reader.readVarint()
        if try reader.readByte() == 1 { tree.census = try KeyCensus(from: &reader) }
        return tree
    }

    private static func readSum(_ reader: inout ByteReader, _ format: Format) throws(DecodingError)
        -> KeySum
    {
        let marks = try reader.readLittleEndian(UInt64.self)
        let locator = format == .level6 ? try reader.readLittleEndian(UInt64.self) : 0
        // Where a tree is not known yet they may say anything.
        guard let count = UInt32(exactly: try reader.readVarint()),
            let tombstones = UInt32(exactly: try reader.readVarint())
        else { throw .invalid("keys of a segment") }
        return KeySum(marks: marks, count: count, tombstones: tombstones, locator: locator)
    }
}
