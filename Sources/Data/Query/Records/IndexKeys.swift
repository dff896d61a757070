internal import MartletEssentials
public import MartletPlacement
public import MartletRecords

// The records of secondary indexes, in `Family.trees` after the journals. On disk, from feature
// level 5 on. Never reorder or reuse. Integers are big endian.
//
//     key      13 × 0xFF, 2, u32 the index's ID, then
//     state    0, u8 `PartitionMark`, u64 first position, u64 last position      → nothing
//     row      1, owner                                                         → see `Row`
//     vector   2, u8 field, owner                                               → its vectors
//     posting  3, u8 field, 0, owner: a merge may change the field              → nothing
//              3, u8 field, 1, u64 number in the order of numbers, owner        → nothing
//              3, u8 field, 2, term, 0, owner                                   → nothing
//     owner    u64 position, the key's bytes
//
// A term is cut to 128 bytes, and has 1 for each 0: postings only propose candidates.

/// What a state record says about a range of positions.
public enum PartitionMark: UInt8, Sendable {
    /// Every key has its records.
    case complete = 0
    /// Its rows were deleted, and their postings may be left.
    case unswept = 1
}

/// The names of one index's records.
public struct IndexKeys: Sendable {
    public typealias Range = (from: [UInt8], to: [UInt8])

    public static let family = Family.trees
    /// Of all indexes.
    public static let all: Range = (IndexKeys(id: 0).base, IndexKeys(id: .max).base)

    private static let termSizeMax = 128
    private enum Kind: UInt8 { case state, row, vector, posting }
    enum Section: UInt8 { case uncertain, number, term }

    private var base = [UInt8](repeating: 0xFF, count: 13) + [2]

    public init(id: UInt32) { base.appendBigEndian(id) }

    /// Deletes the indexes with these IDs.
    public static func deletion(of ids: ClosedRange<UInt32>) -> WriteBatch.Change {
        let (first, next) = (IndexKeys(id: ids.lowerBound), IndexKeys(id: ids.upperBound + 1))
        return .deleteRange(family, from: first.base, to: next.base)
    }

    private func prefix(_ kind: Kind, _ more: UInt8...) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(96)
        bytes += base
        bytes.append(kind.rawValue)
        bytes += more
        return bytes
    }

    // MARK: Rows and vectors

    /// An owner follows it.
    public var rows: [UInt8] { prefix(.row) }
    public func vectors(of field: Int) -> [UInt8] { prefix(.vector, UInt8(field)) }

    /// The records under such a prefix with these positions.
    public static func range(_ prefix: [UInt8], _ positions: ClosedRange<Position>) -> Range {
        let from = prefix + RecordKey.first(at: positions.lowerBound)
        guard positions.upperBound.rawValue == .max else {
            return (from, prefix + RecordKey.end(of: positions.upperBound))
        }
        return (from, prefix.successor)
    }

    // MARK: Postings

    public var postings: Range { (prefix(.posting), prefix(.posting).successor) }

    func postings(of field: Int, _ section: Section) -> [UInt8] {
        prefix(.posting, UInt8(field), section.rawValue)
    }

    /// What the postings of all terms begin with that begin with this one.
    func postings(of field: Int, termsFrom term: some Collection<UInt8>) -> [UInt8] {
        var bytes = postings(of: field, .term)
        for byte in term.prefix(Self.termSizeMax) { bytes.append(max(byte, 1)) }
        return bytes
    }

    /// Nil for a name that is too short.
    public func parse(posting name: Span<UInt8>) -> (
        field: Int, term: Swift.Range<Int>, owner: Int
    )? {
        let start = base.count + 3
        guard name.count >= start + 8, let section = Section(rawValue: name[start - 1]) else {
            return nil
        }
        var end = section == .number ? start + 8 : start
        while section == .term, end < name.count, name[end] != 0 { end += 1 }
        let owner = section == .term ? end + 1 : end
        return owner + 8 <= name.count ? (Int(name[start - 2]), start..<end, owner) : nil
    }

    /// Whether a posting's term may be only the beginning of the row's.
    static func mayBeCut(termOfSize size: Int) -> Bool { size >= termSizeMax }

    // MARK: States

    public var states: Range { (prefix(.state), prefix(.row)) }

    public func state(_ mark: PartitionMark, _ positions: ClosedRange<Position>) -> [UInt8] {
        var bytes = prefix(.state, mark.rawValue)
        bytes.appendBigEndian(positions.lowerBound.rawValue)
        bytes.appendBigEndian(positions.upperBound.rawValue)
        return bytes
    }

    /// Nil for any other name.
    public func parse(state name: [UInt8]) -> (PartitionMark, ClosedRange<Position>)? {
        guard name.starts(with: states.from) else { return nil }
        var reader = ByteReader(name, in: base.count + 1..<name.count)
        guard let mark = (try? reader.readByte()).flatMap(PartitionMark.init),
            let first: UInt64 = try? reader.readBigEndian(),
            let last: UInt64 = try? reader.readBigEndian(), first <= last
        else { return nil }
        return (mark, Position(rawValue: first)...Position(rawValue: last))
    }
}

extension [UInt8] {
    /// The least bytes after all that begin with these.
    var successor: [UInt8] {
        guard let last = lastIndex(where: { $0 < .max }) else { fatalError("nothing follows") }
        return self[..<last] + [self[last] + 1]
    }
}

extension ObjectKey {
    /// What the names of its index records end with.
    public var owner: [UInt8] {
        var owner: [UInt8] = []
        owner.reserveCapacity(8 + bytes.count)
        owner.appendBigEndian(position.rawValue)
        owner += bytes
        return owner
    }

    public init(owner: ArraySlice<UInt8>) {
        self.init(position: Position(ownerAt: 0, in: owner.span), bytes: Array(owner.dropFirst(8)))
    }
}

extension Position {
    /// Bytes beyond the end count as zeros.
    public init(ownerAt start: Int, in name: Span<UInt8>) {
        var value: UInt64 = 0
        for index in start..<start + 8 {
            value = value << 8 | UInt64(index < name.count ? name[index] : 0)
        }
        self.init(rawValue: value)
    }
}
