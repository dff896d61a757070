internal import MartletEssentials

// On the wire. Never reorder or reuse. The bound's ID (varint), a kind, and:
//
//     1 usage  u64 basis, u16 shard, varint evictions, recency, varint count; each u16 partition,
//              u8 whether the sender is its home, varint bytes
//     2 total  u64 basis, varint bytes, recency
//     3 uses   varint count; each u64 position
//
//     recency  varints: generation, keys, used keys, unused keys

/// What shards send each other about a size bound. None is acknowledged, and any may be lost.
public struct BoundMessage: Sendable, Equatable {
    /// The live keys of the bound in one partition.
    public struct Part: Sendable, Equatable {
        public let partition: UInt16
        public let isHome: Bool
        public let bytes: Int

        public init(partition: UInt16, isHome: Bool, bytes: Int) {
            (self.partition, self.isHome, self.bytes) = (partition, isHome, bytes)
        }
    }

    /// How recently a cache's keys were used, at one shard or in the whole cluster.
    public struct Recency: Sendable, Equatable {
        public var generation = 0
        public var keys = 0
        /// In this generation.
        public var used = 0
        /// Neither in this generation nor in the one before.
        public var unused = 0

        public init() {}

        fileprivate func encode(into bytes: inout [UInt8]) {
            for number in [generation, keys, used, unused] { bytes.appendVarint(UInt64(number)) }
        }
    }

    /// A `basis` stands for the last flush and the number of partitions.
    public enum Body: Sendable, Equatable {
        /// From every shard to the first shard of every node.
        case usage(basis: UInt64, shard: UInt16, evictions: Int, Recency, [Part])
        /// The first shard's response to a shard of its own node.
        case total(basis: UInt64, bytes: Int, Recency)
        /// From a coordinator to a home: clients have used the keys at these positions.
        case uses([UInt64])
    }

    /// The most partitions that a ring has, and the most uses in a message.
    public static let countMax = 16_384

    public let bound: UInt64
    public let body: Body

    public init(bound: UInt64, _ body: Body) { (self.bound, self.body) = (bound, body) }

    /// The position by which it is routed to a shard.
    public var position: UInt64 { if case .uses(let all) = body { all.first ?? 0 } else { 0 } }

    func encode(into bytes: inout [UInt8]) {
        bytes.appendVarint(bound)
        switch body {
        case .usage(let basis, let shard, let evictions, let recency, let parts):
            bytes.append(1)
            bytes.appendLittleEndian(basis)
            bytes.appendLittleEndian(shard)
            bytes.appendVarint(UInt64(evictions))
            recency.encode(into: &bytes)
            bytes.appendVarint(UInt64(parts.count))
            for part in parts {
                bytes.appendLittleEndian(part.partition)
                bytes.append(part.isHome ? 1 : 0)
                bytes.appendVarint(UInt64(clamping: part.bytes))
            }
        case .total(let basis, let total, let recency):
            bytes.append(2)
            bytes.appendLittleEndian(basis)
            bytes.appendVarint(UInt64(clamping: total))
            recency.encode(into: &bytes)
        case .uses(let positions):
            bytes.append(3)
            bytes.appendVarint(UInt64(positions.count))
            for position in positions { bytes.appendLittleEndian(position) }
        }
    }

    init(bound: UInt64, from reader: inout ByteReader) throws(DecodingError) {
        // Bounded, so that a sum over all partitions cannot overflow.
        func readNumber() throws(DecodingError) -> Int {
            let number = try reader.readVarint()
            guard number < 1 << 48 else { throw .invalid("usage") }
            return Int(number)
        }
        func readRecency() throws(DecodingError) -> Recency {
            var recency = Recency()
            (recency.generation, recency.keys) = (try readNumber(), try readNumber())
            (recency.used, recency.unused) = (try readNumber(), try readNumber())
            return recency
        }
        self.bound = bound
        switch try reader.readByte() {
        case 1:
            let basis = try reader.readLittleEndian(UInt64.self)
            let (shard, evictions) = (try reader.readLittleEndian(UInt16.self), try readNumber())
            let recency = try readRecency()
            var parts: [Part] = []
            for _ in 0..<(try reader.readCount(max: Self.countMax)) {
                let partition = try reader.readLittleEndian(UInt16.self)
                let flag = try reader.readByte()
                guard flag <= 1 else { throw .invalid("flag") }
                parts.append(Part(partition: partition, isHome: flag == 1, bytes: try readNumber()))
            }
            body = .usage(basis: basis, shard: shard, evictions: evictions, recency, parts)
        case 2:
            body = .total(
                basis: try reader.readLittleEndian(), bytes: try readNumber(), try readRecency())
        case 3:
            var positions: [UInt64] = []
            for _ in 0..<(try reader.readCount(max: Self.countMax)) {
                positions.append(try reader.readLittleEndian())
            }
            body = .uses(positions)
        default: throw .invalid("message about a size bound")
        }
    }
}
