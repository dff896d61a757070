internal import MartletEssentials
internal import MartletHashing
internal import MartletPlacement

/// At how many of its partition's replicas a key is kept, by its prefix: at the first so many.
///
/// Partitions have as many replicas as the keys with the greatest n need. So a key's replicas are
/// always among those of all keys of its partition that have more.
///
/// Invariant: no prefix has the count that its keys would have without it.
public struct ReplicaCounts: Hashable, Sendable {
    /// Stands for all that the partition has.
    public static let all = PlacementTable.replicasMax
    /// Every key is at all replicas of its partition.
    public static let uniform = ReplicaCounts(at: []) { _ in all }

    /// Keyspaces may be removed, and others made, while their keys are on their way.
    static let prefixesMax = 4 * Keyspaces.countMax

    private let finder: PrefixIndex
    /// By prefix.
    private let counts: [Int]
    /// Of keys with none of the prefixes.
    private let others: Int

    /// - Parameter count: of the keys whose longest prefix this is; of the others for none.
    init(at prefixes: [[UInt8]], _ count: ([UInt8]) -> Int) {
        let others = count([])
        var kept: [(prefix: [UInt8], count: Int)] = []
        var line = kept
        for prefix in prefixes.ascending {
            while let last = line.last, !prefix.starts(with: last.prefix) { line.removeLast() }
            let own = count(prefix)
            guard own != line.last?.count ?? others else { continue }
            kept.append((prefix, own))
            line.append((prefix, own))
        }
        self.others = others
        finder = PrefixIndex(ascending: kept.map(\.prefix))
        counts = kept.map(\.count)
    }

    /// Ascending.
    public var prefixes: [[UInt8]] { finder.prefixes }

    /// The counts that there are, ascending.
    public var levels: [Int] { Set(counts + [others]).sorted() }

    public var least: Int { counts.reduce(others, min) }

    public func count(of key: [UInt8]) -> Int { finder.index(of: key).map { counts[$0] } ?? others }

    /// For each key what `combine` makes of its counts here and there.
    func combined(with other: ReplicaCounts, _ combine: (Int, Int) -> Int) -> ReplicaCounts {
        ReplicaCounts(at: prefixes + other.prefixes) { combine(count(of: $0), other.count(of: $0)) }
    }

    /// The counts that some keys have here and there.
    func pairs(with other: ReplicaCounts) -> [(own: Int, other: Int)] {
        ([[]] + prefixes + other.prefixes).map { (count(of: $0), other.count(of: $0)) }
    }

    /// The keys that the replica at this place keeps; nil for all.
    public func share(at place: Int) -> KeyShare? {
        guard place >= least else { return nil }
        return KeyShare(ReplicaCounts(at: prefixes) { count(of: $0) > place ? Self.all : 1 })
    }

    /// Whether every key has the same replicas by both rows.
    func agree(_ one: ArraySlice<NodeNumber>, _ other: ArraySlice<NodeNumber>) -> Bool {
        guard one.count == other.count else { return false }
        func agree(upTo count: Int) -> Bool {
            one.prefix(count).allSatisfy(other.prefix(count).contains)
        }
        return agree(upTo: one.count) && agree(upTo: others) && counts.allSatisfy(agree)
    }
}

/// The keys of a partition that one of its later replicas keeps.
public struct KeyShare: Hashable, Sendable {
    /// The same for the same keys, on every node; never 0. On disk and on the wire.
    public let id: UInt64
    private let members: ReplicaCounts

    fileprivate init(_ members: ReplicaCounts) {
        var bytes: [UInt8] = []
        members.encode(into: &bytes)
        id = xxh3(bytes) | 1
        self.members = members
    }

    public func contains(_ key: [UInt8]) -> Bool { members.count(of: key) == ReplicaCounts.all }

    public static func == (left: KeyShare, right: KeyShare) -> Bool { left.id == right.id }

    public func hash(into hasher: inout Hasher) { hasher.combine(id) }
}

// The format of replica counts. On disk and on the wire, in a topology and in a step to the next
// one. Never reorder or reuse.
//
//     count of other keys (1), number of prefixes (varint)
//     for each, ascending: the prefix (varint size and bytes), its count (1)

extension ReplicaCounts {
    func encode(into bytes: inout [UInt8]) {
        bytes.append(UInt8(others))
        bytes.appendVarint(UInt64(counts.count))
        for (prefix, count) in zip(prefixes, counts) {
            bytes.appendSized(prefix)
            bytes.append(UInt8(count))
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        var counts: [[UInt8]: Int] = [[]: Int(try reader.readByte())]
        for _ in 0..<(try reader.readCount(max: Self.prefixesMax)) {
            let prefix = try reader.readSized(max: Keyspace.prefixSizeMax)
            counts[prefix] = Int(try reader.readByte())
        }
        guard counts.values.allSatisfy((1...Self.all).contains) else { throw .invalid("replicas") }
        self.init(at: Array(counts.keys)) { counts[$0] ?? Self.all }
    }
}

/// How many replicas keys have now, and what some are on their way to.
public struct Tiers: Hashable, Sendable {
    public internal(set) var counts = ReplicaCounts.uniform
    /// Differs from that by one replica, the same one, for some keys; nil while no partition has a
    /// transfer for that (`Transfer.Kind.resize`) which is written to.
    public internal(set) var next: ReplicaCounts?

    /// Whether a key may be kept by fewer than `replicas`, which its partition has.
    public func divide(_ replicas: Int) -> Bool { next != nil || counts.least < replicas }

    /// By who is written to.
    public var stored: ReplicaCounts { next.map { counts.combined(with: $0, max) } ?? counts }
}

// The format of tiers: the counts; 0 (1), or 1 (1) and the next ones.

extension Tiers {
    func encode(into bytes: inout [UInt8]) {
        counts.encode(into: &bytes)
        bytes.append(next == nil ? 0 : 1)
        next?.encode(into: &bytes)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        self.init(counts: try ReplicaCounts(from: &reader))
        if try reader.readByte() != 0 { next = try ReplicaCounts(from: &reader) }
    }
}
