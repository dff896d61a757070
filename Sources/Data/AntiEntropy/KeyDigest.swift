public import MartletEssentials

/// What one replica tells another of a key, to find out who has missed something: four bytes, or
/// five where a segment has many keys.
public struct KeyDigest: Sendable, Hashable {
    /// Of the key as it is held, mixed with the exchange's salt: two that are the same by chance
    /// are not so in the next exchange. 12 bits.
    let mark: UInt32
    /// How many events its context has: see `weight(of:)`. Whoever knows all that another knows,
    /// and more, has more, unless its context was cut. So it is a guess. 12 bits.
    let weight: UInt32
    /// Of the key: the same for all states of it. 16 bits, of which the lower 8 always travel.
    let tag: UInt16

    /// - Parameters:
    ///   - position: of the key.
    ///   - mark: of what is held.
    ///   - events: how many the context has.
    public init(position: UInt64, mark: UInt64, events: UInt64, salt: UInt64) {
        self.mark = UInt32(((mark ^ salt) &* 0x9E37_79B9_7F4A_7C15) >> 52)
        tag = UInt16(((position ^ salt) &* 0xD6E8_FEB8_6659_FD93) >> 48)
        weight = Self.weight(of: events)
    }

    fileprivate init(packed: UInt32, tag: UInt16) {
        mark = packed >> 20
        weight = packed >> 8 & 0xFFF
        self.tag = tag
    }

    fileprivate var packed: UInt32 { mark << 20 | weight << 8 | UInt32(tag & 0xFF) }

    /// Exact below 512, then to eight bits after the first, up to 2^23: never less for more events.
    static func weight(of events: UInt64) -> UInt32 {
        guard events >= 512 else { return UInt32(events) }
        let exponent = 63 - events.leadingZeroBitCount
        let fraction = events >> (exponent - 8) & 0xFF
        return min(UInt32(512 + (exponent - 9) * 256) + UInt32(fraction), 0xFFF)
    }
}

/// The digests of all keys that a replica holds in some segments of a partition.
///
/// On the wire. Never reorder or reuse: for each segment varint how many lie between it and the one
/// before, varint count of its keys, and for each key u32 (little endian) 12 bits of its mark, 12
/// of its weight, 8 of its tag; with more than 16 keys, u8 the upper half of the tag.
public struct SegmentDigests: Sendable, Equatable {
    /// With more, eight bits of a tag would seldom be a key's own.
    private static let fewMax = 16
    /// Of all digests that are compared at once.
    public static let countMax = 1024

    private struct Segment: Sendable, Equatable {
        let index: Int
        var keys: Range<Int>
    }

    /// Ascending.
    private var segments: [Segment] = []
    private var keys: [KeyDigest] = []

    public init() {}

    public var count: Int { keys.count }

    /// The segment is compared, whether anything follows in it or not.
    ///
    /// - Precondition: segments come in their order.
    public mutating func begin(_ segment: Int) {
        invariant(segments.last.map { $0.index < segment } ?? true, "segment \(segment)")
        segments.append(Segment(index: segment, keys: keys.count..<keys.count))
    }

    /// Adds a key of the last segment.
    ///
    /// - Precondition: there is one.
    public mutating func append(_ digest: KeyDigest) {
        invariant(!segments.isEmpty, "a key of no segment")
        keys.append(digest)
        segments[segments.count - 1].keys = segments[segments.count - 1].keys.lowerBound..<count
    }

    public var encoded: [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(4 * keys.count + 2 * segments.count)
        var end = 0
        for segment in segments {
            bytes.appendVarint(UInt64(segment.index - end))
            end = segment.index + 1
            bytes.appendVarint(UInt64(segment.keys.count))
            for key in keys[segment.keys] {
                bytes.appendLittleEndian(key.packed)
                if segment.keys.count > Self.fewMax { bytes.append(UInt8(key.tag >> 8)) }
            }
        }
        return bytes
    }

    public init(_ bytes: [UInt8]) throws(DecodingError) {
        var reader = ByteReader(bytes)
        var end = 0
        while !reader.isAtEnd {
            let gap = Int(clamping: try reader.readVarint())
            let size = try reader.readCount(max: Self.countMax - count)
            guard gap <= Int(UInt16.max) - end else { throw .invalid("segment") }
            begin(end + gap)
            end += gap + 1
            for _ in 0..<size {
                let packed = try reader.readLittleEndian(UInt32.self)
                let high = size > Self.fewMax ? try reader.readByte() : 0
                append(KeyDigest(packed: packed, tag: UInt16(high) << 8 | UInt16(packed & 0xFF)))
            }
        }
    }

    /// The segments, ascending.
    public var indices: [Int] { segments.map(\.index) }

    /// Which keys differ, by their places in each.
    public struct Difference: Sendable, Equatable {
        /// Of the other's: those of which this one has nothing, or seems to know less, or as much.
        public var wanted: [Int] = []
        /// Of its own: those that the other one seems to have missed so.
        public var missed: [Int] = []
    }

    /// Compares what another replica has in some segments with what this one has in the same.
    ///
    /// Where neither knows all of a key, both have as many events as a rule, and each is sent the
    /// other's. A guess that was wrong leaves a difference.
    ///
    /// - Parameter insists: all that differs goes both ways, whoever seems to know more.
    public func compare(with own: SegmentDigests, insists: Bool) -> Difference {
        var difference = Difference()
        var next = 0
        for segment in segments {
            while next < own.segments.count, own.segments[next].index < segment.index { next += 1 }
            let isThere = next < own.segments.count && own.segments[next].index == segment.index
            guard !segment.keys.isEmpty else {
                // As for all of a partition that moves: there is nothing to hold them against.
                if isThere { difference.missed += own.segments[next].keys }
                continue
            }
            let tagMask: UInt16 = segment.keys.count > Self.fewMax ? 0xFFFF : 0xFF
            Self.compare(
                self[segment.keys, tagMask],
                own[isThere ? own.segments[next].keys : 0..<0, tagMask],
                insists: insists, into: &difference)
        }
        difference.wanted.sort()
        difference.missed.sort()
        return difference
    }

    private typealias Tagged = (tag: UInt16, place: Int, digest: KeyDigest)

    /// Some keys, by their tags.
    private subscript(places: Range<Int>, tagMask: UInt16) -> [Tagged] {
        places.map { (keys[$0].tag & tagMask, $0, keys[$0]) }.sorted { $0.tag < $1.tag }
    }

    private static func compare(
        _ theirs: [Tagged], _ own: [Tagged], insists: Bool, into difference: inout Difference
    ) {
        var (theirs, own) = (theirs[...], own[...])
        while let tag = [theirs.first?.tag, own.first?.tag].compactMap({ $0 }).min() {
            let (one, other) = (theirs.prefix { $0.tag == tag }, own.prefix { $0.tag == tag })
            theirs = theirs.dropFirst(one.count)
            own = own.dropFirst(other.count)
            let wanted = one.filter { key in !other.contains { $0.digest.isSame(as: key.digest) } }
            let missed = other.filter { key in !one.contains { $0.digest.isSame(as: key.digest) } }
            // With several keys of one tag nobody can tell which is which: too much does no harm.
            if !insists, wanted.count == 1, missed.count == 1 {
                let (weight, ownWeight) = (wanted[0].digest.weight, missed[0].digest.weight)
                if weight >= ownWeight { difference.wanted.append(wanted[0].place) }
                if ownWeight >= weight { difference.missed.append(missed[0].place) }
            } else {
                difference.wanted += wanted.map(\.place)
                difference.missed += missed.map(\.place)
            }
        }
    }
}

extension KeyDigest {
    fileprivate func isSame(as other: KeyDigest) -> Bool {
        mark == other.mark && weight == other.weight
    }
}
