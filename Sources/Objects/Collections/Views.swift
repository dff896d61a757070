internal import MartletEssentials

/// What a key of any type shows to a command at one moment.
public struct KeyView: Sendable {
    /// A HyperLogLog is a string. A collection is never empty.
    public enum Contents: Sendable {
        case string([UInt8])
        case hash(HashView)
        case set(SetView)
        case sortedSet(SortedSetView)
        case list(ListView)
    }

    public let contents: Contents
    /// Milliseconds since 1970; nil for a key that does not expire.
    public let deadlineMs: UInt64?

    /// Copies all elements.
    public var value: Value { contents.value }
}

extension KeyView.Contents {
    /// Copies all elements.
    public var value: Value {
        switch self {
        case .string(let bytes): .string(bytes)
        case .hash(let hash): .hash(hash.allFields())
        case .set(let set): .set(set.allMembers())
        case .sortedSet(let set): .sortedSet(set.members(in: 0..<set.count))
        case .list(let list): .list(list.elements(in: 0..<list.count))
        }
    }
}

extension Object {
    /// The type of the value that is shown, expired or not, as `TYPE` replies it.
    public var typeName: String {
        switch collectionType {
        case nil, .hyperLogLog: "string"
        case .hash: "hash"
        case .set: "set"
        case .sortedSet: "zset"
        case .list: "list"
        }
    }

    /// Whether a client sees a value that string commands reject.
    public func showsCollection(nowMs: UInt64) -> Bool {
        guard let type = collectionType else { return false }
        return type != .hyperLogLog && !isExpired(nowMs: nowMs)
    }

    /// What a command sees at `nowMs`, or nil when the key is absent, deleted or expired.
    public func view(nowMs: UInt64) -> KeyView? {
        guard let table = shownTable else {
            return visible(nowMs: nowMs).map {
                KeyView(contents: .string($0.bytes), deadlineMs: $0.deadlineMs)
            }
        }
        guard !isExpired(nowMs: nowMs) else { return nil }
        let contents: KeyView.Contents =
            switch table.type {
            case .hash: .hash(HashView(table: table.live(nowMs: nowMs)))
            case .set: .set(SetView(table: table))
            case .sortedSet: .sortedSet(SortedSetView(table: table))
            case .list: .list(ListView(table: table))
            case .hyperLogLog: .string(table.hyperLogLogBytes)
            }
        return KeyView(contents: contents, deadlineMs: deadlineMs)
    }
}

/// One page of `HSCAN`, `SSCAN` or `ZSCAN`. An element that is present throughout a scan is
/// returned exactly once, whichever replicas serve the pages.
public struct ElementPage<Element: Sendable>: Sendable {
    public let elements: [Element]
    /// Where the next page starts; 0 after the last.
    public let cursor: UInt64

    public init(elements: [Element], cursor: UInt64) {
        self.elements = elements
        self.cursor = cursor
    }
}

/// The fields of a hash that have not expired.
public struct HashView: Sendable {
    let table: CellTable

    /// Stands in for an absent key.
    public static let empty = HashView(table: CellTable(.hash))

    public var count: Int { table.cells.count }

    public func field(named name: [UInt8]) -> HashField? { table.cell(named: name).map(Self.field) }

    /// For random picks: `index` is in `0..<count`, in no meaningful order.
    public func field(at index: Int) -> HashField { Self.field(table.cells[index]) }

    public func scan(from cursor: UInt64, count: Int) -> ElementPage<HashField> {
        table.scan(from: cursor, count: count, Self.field)
    }

    /// In insertion order.
    public func allFields() -> [HashField] { table.inInsertionOrder(Self.field) }

    private static func field(_ cell: Cell) -> HashField {
        HashField(name: cell.name, value: cell.bytes, deadlineMs: cell.deadlineMs)
    }
}

/// The members of a set.
public struct SetView: Sendable {
    let table: CellTable

    /// Stands in for an absent key.
    public static let empty = SetView(table: CellTable(.set))

    public var count: Int { table.cells.count }

    public func contains(_ member: [UInt8]) -> Bool { table.cell(named: member) != nil }

    /// Changes whenever the member is added, also if it was present; nil if it is absent.
    public func version(of member: [UInt8]) -> UInt64? {
        table.cell(named: member)?.contentIdentity
    }

    /// For random picks: `index` is in `0..<count`, in no meaningful order.
    public func member(at index: Int) -> [UInt8] { table.cells[index].name }

    public func scan(from cursor: UInt64, count: Int) -> ElementPage<[UInt8]> {
        table.scan(from: cursor, count: count) { $0.name }
    }

    /// Whether Redis would encode it as an `intset`: at most 512 members, all of them integers.
    public var isSmallIntegerSet: Bool { integers != nil }

    /// Ascending for a small integer set, otherwise in insertion order.
    public func allMembers() -> [[UInt8]] {
        guard let integers else { return table.inInsertionOrder { $0.name } }
        return integers.indices.sorted { integers[$0] < integers[$1] }.map(member(at:))
    }

    private var integers: [Int64]? {
        guard count <= 512 else { return nil }
        var integers: [Int64] = []
        for cell in table.cells {
            guard cell.name.count <= 20,
                let integer = Int64(String(decoding: cell.name, as: UTF8.self)),
                String(integer).utf8.elementsEqual(cell.name)
            else { return nil }
            integers.append(integer)
        }
        return integers
    }
}

/// The members of a sorted set. Ranks count from 0, ascending by score and then by member.
public struct SortedSetView: Sendable {
    let table: CellTable

    /// Stands in for an absent key.
    public static let empty = SortedSetView(table: CellTable(.sortedSet))

    public var count: Int { table.cells.count }

    public func score(of member: [UInt8]) -> Double? { table.cell(named: member)?.score }

    public func rank(of member: [UInt8]) -> Int? {
        guard let score = score(of: member) else { return nil }
        let probe = ScoredMember(member: member, score: score)
        return table.byScore.partitionPoint { $0 < probe }
    }

    /// The number of members with a lower score, or also an equal one: a bound for a rank range.
    public func count(belowScore score: Double, orEqual: Bool) -> Int {
        table.byScore.partitionPoint { $0.score < score || orEqual && $0.score == score }
    }

    /// The same by member. As in Redis, it is meaningful only if all scores are equal.
    public func count(belowMember member: [UInt8], orEqual: Bool) -> Int {
        table.byScore.partitionPoint {
            $0.member.lexicographicallyPrecedes(member) || orEqual && $0.member == member
        }
    }

    /// `rank` is in `0..<count`.
    public func member(at rank: Int) -> ScoredMember { table.byScore[rank] }

    /// Ascending. Ranks outside the set are ignored.
    public func members(in ranks: Range<Int>) -> [ScoredMember] {
        Array(table.byScore[ranks.clamped(to: 0..<count)])
    }

    public func scan(from cursor: UInt64, count: Int) -> ElementPage<ScoredMember> {
        table.scan(from: cursor, count: count) { ScoredMember(member: $0.name, score: $0.score) }
    }
}

/// The elements of a list. Indices count from 0 at the head.
public struct ListView: Sendable {
    let table: CellTable

    /// Stands in for an absent key.
    public static let empty = ListView(table: CellTable(.list))

    public var count: Int { table.cells.count }

    /// `index` is in `0..<count`.
    public func element(at index: Int) -> [UInt8] { table.cells[index].bytes }

    /// Indices outside the list are ignored.
    public func elements(in indices: Range<Int>) -> [[UInt8]] {
        table.cells[indices.clamped(to: 0..<count)].map(\.bytes)
    }
}

extension CellTable {
    /// The string of a HyperLogLog: as it was written, or the union of concurrent ones.
    var hyperLogLogBytes: [UInt8] {
        guard let cell = cells.first else { return [] }
        guard cell.entries.count > 1 else { return cell.bytes }
        var union = HyperLogLog()
        for entry in cell.entries {
            if let sketch = HyperLogLog(bytes: entry.bytes) { union.merge(sketch) }
        }
        return union.encoded()
    }

    fileprivate func scan<Element>(
        from cursor: UInt64, count: Int, _ element: (Cell) -> Element
    ) -> ElementPage<Element> {
        let start = cells.partitionPoint { $0.key < cursor }
        var end = start + min(max(count, 1), cells.count - start)
        // A cursor cannot point between names with the same hash.
        while end < cells.count, cells[end].key == cells[end - 1].key { end += 1 }
        return ElementPage(
            elements: cells[start..<end].map(element),
            cursor: end < cells.count ? cells[end].key : 0)
    }

    fileprivate func inInsertionOrder<Element>(_ element: (Cell) -> Element) -> [Element] {
        let orders = cells.map(\.order)
        return cells.indices.sorted { orders[$0] < orders[$1] }.map { element(cells[$0]) }
    }
}
