internal import MartletEssentials

// What replicas of a partition say to find out whether they hold the same. On the wire. Never
// reorder or reuse. A question is its kind, a position of the partition (u64, little endian) by
// which it is routed, and:
//
//     4 roots  varint count; each u16 partition, u64 mark (little endian)
//    10 held   varint count; each a key (as in other messages) and u64 its mark (little endian)
//    11 purge  u64 the cut, in ms since 1970 (little endian), and the same
//    12 hints
//    13 cut    u64 ms since 1970 (little endian)
//    14 sums   u8 the scale of segments, u16 how many are in each run, varint count; each varint
//              segments between it and the end of the one before, and its mark: u32 for single
//              segments, else u64 (little endian; AntiEntropy makes them)
//    15 keys   first record key and end of the range (varint length first), u8 how they are
//              compared, u8 the scale of segments, digests (varint length first; AntiEntropy owns
//              their format)
//    16 records  first record key (varint length first). Only asked in a plan, so only of builds
//              that know it
//
// Others were those of builds that are asked nothing any more.
//
// and an answer its kind and:
//
//     1 differing  varint count; each u16 (little endian) the place of a sum in the question
//     2 wanted     record key up to which the range was looked at (varint length first; empty:
//                  all), varint count; each u16 (little endian) the place of a digest
//                  (in both, places ascend)
//     3 behind     u64 ms since 1970 (little endian)
//     4 records    record key to go on from (varint length first; empty: that was all), u8 the
//                  scale of the sender's tree, records (varint length first; see `PackedRecords`)

/// A run of segments of a partition, and a hash of what the sender holds in it.
public struct TreeNode: Sendable, Equatable {
    public var first: UInt16
    /// Of single segments only the lower half travels: there are many of them.
    public var mark: UInt64

    public init(first: UInt16, mark: UInt64) {
        self.first = first
        self.mark = mark
    }
}

/// A partition, and a hash of all that the sender holds in it.
public struct PartitionRoot: Sendable, Equatable {
    public var partition: UInt16
    public var mark: UInt64

    public init(partition: UInt16, mark: UInt64) {
        self.partition = partition
        self.mark = mark
    }
}

/// A tombstone that is to go, or what a living key still says of members that are gone.
public struct PeerTombstone: Sendable, Equatable {
    public var key: PeerKey
    /// What the sender's tree has for it, which is odd; one less for a key that lives on. So builds
    /// that know of tombstones only hold no such thing, and say so.
    public var mark: UInt64

    public init(key: PeerKey, mark: UInt64) {
        self.key = key
        self.mark = mark
    }

    public init(living key: PeerKey, mark: UInt64) { self.init(key: key, mark: mark & ~1) }

    /// Whether the key stays, and only its context loses actors.
    public var livesOn: Bool { mark & 1 == 0 }

    /// What trees have for the key.
    public var treeMark: UInt64 { mark | 1 }
}

/// How replicas tell who has missed something of a key.
public enum KeyComparison: UInt8, Sendable {
    /// By a guess, so that only what was missed travels.
    case usual = 0
    /// All that differs goes both ways: the guess was wrong.
    case insisting = 1
    /// The asker has missed a purge: it wants to know what differs, and is sent nothing.
    case behind = 2
}

/// What a replica asks another of a partition.
public enum TreeQuestion: Sendable, Equatable {
    /// Which of these sums differ from yours? They ascend, and each is of `span` segments.
    case sums(position: UInt64, scale: UInt8, span: UInt16, [TreeNode])
    /// Which of these partitions differ from yours? One loop of the other node has all of them.
    case roots(position: UInt64, [PartitionRoot])
    /// Which of these keys have you missed? They are all that the sender has in some segments of
    /// the range. What it has missed itself it is sent.
    case keys(
        position: UInt64, from: [UInt8], to: [UInt8], KeyComparison, scale: UInt8,
        digests: [UInt8])
    /// Which of these tombstones do you not hold, on your disk, just as they are?
    case tombstones(position: UInt64, [PeerTombstone])
    /// Delete them: all replicas hold them, and nobody keeps what they have deleted. Which did you
    /// not delete?
    ///
    /// - Parameter cutMs: whatever was written before is the same at all replicas.
    case purge(position: UInt64, cutMs: UInt64, [PeerTombstone])
    /// Do you keep hints of this partition, for anybody? Who does differs by the place 0.
    case hints(position: UInt64)
    /// Tombstones were purged here up to this cut. Were any since, at yours?
    case cut(position: UInt64, cutMs: UInt64)
    /// The partition is on its way to me: send its next records, from this record key on.
    case records(position: UInt64, from: [UInt8])

    /// A position of the partition.
    public var position: UInt64 {
        switch self {
        case .sums(let position, _, _, _), .roots(let position, _),
            .keys(let position, _, _, _, _, _), .tombstones(let position, _),
            .purge(let position, _, _), .hints(let position), .cut(let position, _),
            .records(let position, _):
            position
        }
    }

    func encode(into bytes: inout [UInt8]) {
        switch self {
        case .sums(let position, let scale, let span, let nodes):
            bytes.append(14)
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
                    bytes.appendLittleEndian(UInt32(truncatingIfNeeded: node.mark))
                } else {
                    bytes.appendLittleEndian(node.mark)
                }
            }
        case .roots(let position, let roots):
            bytes.append(4)
            bytes.appendLittleEndian(position)
            bytes.appendVarint(UInt64(roots.count))
            for root in roots {
                bytes.appendLittleEndian(root.partition)
                bytes.appendLittleEndian(root.mark)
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
        case .purge(let position, let cutMs, let tombstones):
            bytes.append(11)
            bytes.appendLittleEndian(position)
            bytes.appendLittleEndian(cutMs)
            tombstones.encode(into: &bytes)
        case .hints(let position):
            bytes.append(12)
            bytes.appendLittleEndian(position)
        case .cut(let position, let cutMs):
            bytes.append(13)
            bytes.appendLittleEndian(position)
            bytes.appendLittleEndian(cutMs)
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
        case 14:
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
                let mark =
                    span == 1
                    ? UInt64(try reader.readLittleEndian(UInt32.self))
                    : try reader.readLittleEndian(UInt64.self)
                nodes.append(TreeNode(first: first, mark: mark))
            }
            self = .sums(position: position, scale: scale, span: span, nodes)
        case 15:
            let from = try reader.readSized(max: TreeAnswer.keySizeMax)
            let to = try reader.readSized(max: TreeAnswer.keySizeMax)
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
                        partition: partition, mark: try reader.readLittleEndian(UInt64.self)))
            }
            self = .roots(position: position, roots)
        case 10: self = .tombstones(position: position, try [PeerTombstone](from: &reader))
        case 11:
            let cutMs = try reader.readLittleEndian(UInt64.self)
            self = .purge(
                position: position, cutMs: cutMs, try [PeerTombstone](from: &reader))
        case 12: self = .hints(position: position)
        case 13: self = .cut(position: position, cutMs: try reader.readLittleEndian())
        case 16:
            self = .records(
                position: position, from: try reader.readSized(max: TreeAnswer.keySizeMax))
        default: throw .invalid("question about a tree")
        }
    }
}

extension [PeerTombstone] {
    fileprivate func encode(into bytes: inout [UInt8]) {
        bytes.appendVarint(UInt64(count))
        for tombstone in self {
            tombstone.key.encode(into: &bytes)
            bytes.appendLittleEndian(tombstone.mark)
        }
    }

    fileprivate init(from reader: inout ByteReader) throws(DecodingError) {
        self = []
        for _ in 0..<(try reader.readCount(max: Int(UInt16.max))) {
            let key = try PeerKey(from: &reader)
            append(PeerTombstone(key: key, mark: try reader.readLittleEndian()))
        }
    }
}

/// What a replica answers.
public enum TreeAnswer: Sendable, Equatable {
    case differing([UInt16])
    /// - Parameter until: nothing was looked at from this record key on; empty: all was.
    case wanted([UInt16], until: [UInt8])
    /// Tombstones were purged since, up to this cut.
    case behind(cutMs: UInt64)
    /// - Parameter next: the record key to go on from; empty at the end of the partition.
    indirect case records([UInt8], next: [UInt8], scale: UInt8)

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
        case .behind(let cutMs):
            bytes.append(3)
            bytes.appendLittleEndian(cutMs)
        case .records(let records, let next, let scale):
            bytes.append(4)
            bytes.appendSized(next)
            bytes.append(scale)
            bytes.appendSized(records)
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        switch try reader.readByte() {
        case 1: self = .differing(try Self.readPlaces(&reader))
        case 2:
            let until = try reader.readSized(max: Self.keySizeMax)
            self = .wanted(try Self.readPlaces(&reader), until: until)
        case 3: self = .behind(cutMs: try reader.readLittleEndian())
        case 4:
            let next = try reader.readSized(max: Self.keySizeMax)
            let scale = try reader.readByte()
            self = .records(try reader.readSized(), next: next, scale: scale)
        default: throw .invalid("answer about a tree")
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
