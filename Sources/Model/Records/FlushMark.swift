public import MartletEssentials
public import MartletPlacement

/// A shard's word that it has dropped all that a flush covers, stored in the same batch.
///
/// A node stores a topology with a new flush before its shards drop their data, and may end in
/// between. Its next start, which serves by that topology, drops the rest first: these marks tell
/// what is left. What was written since a shard has dropped its part must not go with it.
///
/// On disk. Never reorder or reuse:
///
///     key    "flush-mark", u16 the shard, u16 how many there were (big endian)
///     value  u64 the flush's stamp (big endian)
public struct FlushMark: Sendable, Equatable {
    public var shard: Int
    /// How many shards the node had: it may have others by now.
    public var shards: Int
    public var stamp: UInt64

    public init(shard: Int, shards: Int, stamp: UInt64) {
        self.shard = shard
        self.shards = shards
        self.stamp = stamp
    }

    /// The partitions that may hold what the flush `stamp` covers.
    public static func unfinished(
        _ stamp: UInt64, _ marks: [FlushMark], _ partitioning: Partitioning
    ) -> [PartitionID] {
        let done = marks.filter { $0.stamp >= stamp }
        return partitioning.all.filter { partition in
            !done.contains { partitioning.shard(of: partition, among: $0.shards) == $0.shard }
        }
    }

    // MARK: Records

    public static let keysStart = Array("flush-mark".utf8)
    public static let keysEnd = Array("flush-marl".utf8)

    public var key: [UInt8] {
        var bytes = Self.keysStart
        bytes.appendBigEndian(UInt16(shard))
        bytes.appendBigEndian(UInt16(shards))
        return bytes
    }

    public var value: [UInt8] {
        var bytes: [UInt8] = []
        bytes.appendBigEndian(stamp)
        return bytes
    }

    public init(key: [UInt8], value: [UInt8]) throws(DecodingError) {
        var reader = ByteReader(Array(key.dropFirst(Self.keysStart.count)))
        let shard: UInt16 = try reader.readBigEndian()
        let shards: UInt16 = try reader.readBigEndian()
        try reader.finish()
        guard shard < shards else { throw .invalid("shard of a flush") }
        reader = ByteReader(value)
        self.init(
            shard: Int(shard), shards: Int(shards), stamp: try reader.readBigEndian(UInt64.self))
        try reader.finish()
    }
}
