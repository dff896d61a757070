internal import MartletEssentials

// The wire format of `PeerMessage.tree` and `treeTold`. Never reorder or reuse. Several jobs share
// these messages, and only MaintenanceCodec.swift knows what they mean to each. Integers are little
// endian, and byte strings have their length first, as a varint.
//
// A request is its kind, a u64 position of the partition by which it is routed, and:
//
//     4 roots       varint count; each u16 partition, u64 digest
//    10 tombstones  varint count; each a key (as in other messages) and its u64 digest
//    11 purge       u64 watermark, in ms since 1970, and the same
//    12 hints
//    13 watermark   u64 ms since 1970
//    14 sums        u8 scale of segments, u16 segments in each run, varint count; each varint
//                   segments since the end of the run before, and its digest: u32 for single
//                   segments, else u64
//    15 keys        first record key and end of the range, u8 `KeyComparison`, u8 scale of
//                   segments, digests (AntiEntropy owns their format)
//    16 records     first record key. Below feature level 6 only from a node that is joining
//    17 file        the same from an earlier release, which would also accept an SST file
//    18 counts      as 14, with the sender's key counts in place of digests. Needs feature level 6
//
// The other kinds belonged to builds that are no longer sent any.
//
// A response is its kind and:
//
//     1 differing  varint count; each a u16 index into the request's list, ascending
//     2 wanted     record key up to which the range was read (empty: all of it), and the same
//     3 timestamp  u64 ms since 1970
//     4 records    record key to continue from (empty: that was all), u8 scale of the sender's
//                  tree, records (see `PackedRecords`)
//     5            reserved
//     6 sums       varint count; each u64 marks, u64 locator, varint keys. It answers 18

/// A run of segments of a partition, and a hash of what the sender holds in it.
public struct TreeNode: Sendable, Equatable {
    public var first: UInt16
    /// For single segments only the lower half is sent, since there are many of them.
    public var digest: UInt64

    public init(first: UInt16, digest: UInt64) {
        self.first = first
        self.digest = digest
    }
}

/// What the sender holds in a run of segments: see `KeySum` in AntiEntropy.
public struct RunSum: Sendable, Equatable {
    public var marks: UInt64
    public var locator: UInt64
    public var count: UInt32

    public init(marks: UInt64, locator: UInt64, count: UInt32) {
        self.marks = marks
        self.locator = locator
        self.count = count
    }
}

/// A partition, and a hash of all that the sender holds in it.
public struct PartitionRoot: Sendable, Equatable {
    public var partition: UInt16
    public var digest: UInt64

    public init(partition: UInt16, digest: UInt64) {
        self.partition = partition
        self.digest = digest
    }
}

/// A tombstone to purge, or a live key whose context names former members.
public struct PeerTombstone: Sendable, Equatable {
    public var key: PeerKey
    /// The key's digest in the sender's tree, which is odd; one less for a live key. Builds that
    /// only know tombstones therefore reject a live key.
    public var digest: UInt64

    public init(key: PeerKey, digest: UInt64) {
        self.key = key
        self.digest = digest
    }

    public init(living key: PeerKey, digest: UInt64) { self.init(key: key, digest: digest & ~1) }

    /// Whether the key stays, and only its context loses actors.
    public var livesOn: Bool { digest & 1 == 0 }

    public var treeDigest: UInt64 { digest | 1 }
}

/// How two replicas decide which of them has missed a write to a key.
public enum KeyComparison: UInt8, Sendable {
    /// By a guess, so that only what was missed is sent.
    case usual = 0
    /// The guess was wrong: everything that differs is sent both ways.
    case insisting = 1
    /// The requester has missed a purge. It learns what differs, and is sent nothing.
    case behind = 2
    /// Like `insisting`, but refused unless the requester has received all that it lacked. From
    /// feature level 4 on.
    case complete = 3
}

/// A request about a partition, as it is on the wire: see `MaintenanceRequest`.
public enum TreeRequest: Sendable, Equatable {
    case sums(position: UInt64, scale: UInt8, span: UInt16, [TreeNode])
    case counts(position: UInt64, scale: UInt8, span: UInt16, [TreeNode])
    case roots(position: UInt64, [PartitionRoot])
    case keys(
        position: UInt64, from: [UInt8], to: [UInt8], KeyComparison, scale: UInt8,
        digests: [UInt8])
    case tombstones(position: UInt64, [PeerTombstone])
    case purge(position: UInt64, watermarkMs: UInt64, [PeerTombstone])
    case hints(position: UInt64)
    case watermark(position: UInt64, ms: UInt64)
    case records(position: UInt64, from: [UInt8])

    /// A position of the partition.
    public var position: UInt64 {
        switch self {
        case .sums(let position, _, _, _), .roots(let position, _),
            .keys(let position, _, _, _, _, _), .tombstones(let position, _),
            .purge(let position, _, _), .hints(let position), .watermark(let position, _),
            .records(let position, _), .counts(let position, _, _, _):
            position
        }
    }

    func encode(into bytes: inout [UInt8]) {
        switch self {
        case .sums(let position, let scale, let span, let nodes),
            .counts(let position, let scale, let span, let nodes):
            if case .sums = self { bytes.append(14) } else { bytes.append(18) }
            bytes.appendLittleEndian(position)
            bytes.append(scale)
            bytes.appendLittleEndian(span)
            bytes.appendVarint(UInt64(nodes.count))
            var end = 0
            for node in nodes {
                invariant(Int(node.first) >= end, "sums of segments in another order")
                bytes.appendVarint(UInt64(Int(node.first) - end))
                end = Int(node.first) + Int(span)
                if span == 1 {
                    bytes.appendLittleEndian(UInt32(truncatingIfNeeded: node.digest))
                } else {
                    bytes.appendLittleEndian(node.digest)
                }
            }
        case .roots(let position, let roots):
            bytes.append(4)
            bytes.appendLittleEndian(position)
            bytes.appendVarint(UInt64(roots.count))
            for root in roots {
                bytes.appendLittleEndian(root.partition)
                bytes.appendLittleEndian(root.digest)
            }
        case .keys(let position, let from, let to, let comparison, let scale, let digests):
            bytes.append(15)
            bytes.appendLittleEndian(position)
            bytes.appendSized(from)
            bytes.appendSized(to)
            bytes.append(comparison.rawValue)
            bytes.append(scale)
            bytes.appendSized(digests)
        case .tombstones(let position, let tombstones):
            bytes.append(10)
            bytes.appendLittleEndian(position)
            tombstones.encode(into: &bytes)
        case .purge(let position, let watermarkMs, let tombstones):
            bytes.append(11)
            bytes.appendLittleEndian(position)
            bytes.appendLittleEndian(watermarkMs)
            tombstones.encode(into: &bytes)
        case .hints(let position):
            bytes.append(12)
            bytes.appendLittleEndian(position)
        case .watermark(let position, let watermarkMs):
            bytes.append(13)
            bytes.appendLittleEndian(position)
            bytes.appendLittleEndian(watermarkMs)
        case .records(let position, let from):
            bytes.append(16)
            bytes.appendLittleEndian(position)
            bytes.appendSized(from)
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        let kind = try reader.readByte()
        let position = try reader.readLittleEndian(UInt64.self)
        switch kind {
        case 14, 18:
            let scale = try reader.readByte()
            let span = try reader.readLittleEndian(UInt16.self)
            let count = try reader.readCount(max: Int(UInt16.max))
            var nodes: [TreeNode] = []
            var end = 0
            for _ in 0..<count {
                let gap = try reader.readVarint()
                guard span > 0, gap <= UInt16.max, let first = UInt16(exactly: end + Int(gap))
                else { throw .invalid("run of segments") }
                end = Int(first) + Int(span)
                let digest =
                    span == 1
                    ? UInt64(try reader.readLittleEndian(UInt32.self))
                    : try reader.readLittleEndian(UInt64.self)
                nodes.append(TreeNode(first: first, digest: digest))
            }
            self =
                kind == 14
                ? .sums(position: position, scale: scale, span: span, nodes)
                : .counts(position: position, scale: scale, span: span, nodes)
        case 15:
            let from = try reader.readSized(max: TreeResponse.keySizeMax)
            let to = try reader.readSized(max: TreeResponse.keySizeMax)
            guard let comparison = KeyComparison(rawValue: try reader.readByte()) else {
                throw .invalid("comparison of keys")
            }
            let scale = try reader.readByte()
            self = .keys(
                position: position, from: from, to: to, comparison, scale: scale,
                digests: try reader.readSized())
        case 4:
            let count = try reader.readCount(max: Int(UInt16.max))
            var roots: [PartitionRoot] = []
            for _ in 0..<count {
                let partition = try reader.readLittleEndian(UInt16.self)
                roots.append(
                    PartitionRoot(
                        partition: partition, digest: try reader.readLittleEndian(UInt64.self)))
            }
            self = .roots(position: position, roots)
        case 10: self = .tombstones(position: position, try [PeerTombstone](from: &reader))
        case 11:
            let watermarkMs = try reader.readLittleEndian(UInt64.self)
            self = .purge(
                position: position, watermarkMs: watermarkMs, try [PeerTombstone](from: &reader))
        case 12: self = .hints(position: position)
        case 13: self = .watermark(position: position, ms: try reader.readLittleEndian())
        case 16, 17:
            self = .records(
                position: position, from: try reader.readSized(max: TreeResponse.keySizeMax))
        default: throw .invalid("Merkle tree request")
        }
    }
}

extension [PeerTombstone] {
    fileprivate func encode(into bytes: inout [UInt8]) {
        bytes.appendVarint(UInt64(count))
        for tombstone in self {
            tombstone.key.encode(into: &bytes)
            bytes.appendLittleEndian(tombstone.digest)
        }
    }

    fileprivate init(from reader: inout ByteReader) throws(DecodingError) {
        self = []
        for _ in 0..<(try reader.readCount(max: Int(UInt16.max))) {
            let key = try PeerKey(from: &reader)
            append(PeerTombstone(key: key, digest: try reader.readLittleEndian()))
        }
    }
}

/// A response to a `TreeRequest`, as it is on the wire.
public enum TreeResponse: Sendable, Equatable {
    case differing([UInt16])
    case wanted([UInt16], until: [UInt8])
    case timestamp(ms: UInt64)
    indirect case records([UInt8], next: [UInt8], scale: UInt8)
    case sums([RunSum])

    /// A record key has a position, a length and a kind beside the client's key.
    static let keySizeMax = PeerMessage.keySizeMax + 64

    func encode(into bytes: inout [UInt8]) {
        switch self {
        case .differing(let places):
            bytes.append(1)
            Self.encode(places, into: &bytes)
        case .wanted(let places, let until):
            bytes.append(2)
            bytes.appendSized(until)
            Self.encode(places, into: &bytes)
        case .timestamp(let watermarkMs):
            bytes.append(3)
            bytes.appendLittleEndian(watermarkMs)
        case .records(let records, let next, let scale):
            bytes.append(4)
            bytes.appendSized(next)
            bytes.append(scale)
            bytes.appendSized(records)
        case .sums(let sums):
            bytes.append(6)
            bytes.appendVarint(UInt64(sums.count))
            for sum in sums {
                bytes.appendLittleEndian(sum.marks)
                bytes.appendLittleEndian(sum.locator)
                bytes.appendVarint(UInt64(sum.count))
            }
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        switch try reader.readByte() {
        case 1: self = .differing(try Self.readPlaces(&reader))
        case 2:
            let until = try reader.readSized(max: Self.keySizeMax)
            self = .wanted(try Self.readPlaces(&reader), until: until)
        case 3: self = .timestamp(ms: try reader.readLittleEndian())
        case 4:
            let next = try reader.readSized(max: Self.keySizeMax)
            let scale = try reader.readByte()
            self = .records(try reader.readSized(), next: next, scale: scale)
        case 6:
            var sums: [RunSum] = []
            for _ in 0..<(try reader.readCount(max: Int(UInt16.max))) {
                sums.append(
                    RunSum(
                        marks: try reader.readLittleEndian(),
                        locator: try reader.readLittleEndian(),
                        count: UInt32(clamping: try reader.readVarint())))
            }
            self = .sums(sums)
        default: throw .invalid("Merkle tree response")
        }
    }

    private static func encode(_ places: [UInt16], into bytes: inout [UInt8]) {
        bytes.appendVarint(UInt64(places.count))
        for place in places { bytes.appendLittleEndian(place) }
    }

    private static func readPlaces(_ reader: inout ByteReader) throws(DecodingError) -> [UInt16] {
        let count = try reader.readCount(max: Int(UInt16.max))
        var places: [UInt16] = []
        for _ in 0..<count {
            let place = try reader.readLittleEndian(UInt16.self)
            guard places.last.map({ $0 < place }) ?? true else { throw .invalid("order of places") }
            places.append(place)
        }
        return places
    }
}
