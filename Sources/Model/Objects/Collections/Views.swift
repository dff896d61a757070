internal import MartletEssentials

/// What a key of any type shows to a command at one moment.
public struct KeyView: Sendable {
    /// A HyperLogLog is a string. Only a stream can be empty.
    public enum Contents: Sendable {
        case string([UInt8])
        case pagedString(PagedStringView)
        case hash(HashView)
        case set(SetView)
        case sortedSet(SortedSetView)
        case list(ListView)
        case stream(StreamView)
        case document(DocumentView)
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
        case .pagedString(let string): Value(string.sparse)
        case .hash(let hash): .hash(hash.allFields())
        case .set(let set): .set(set.allMembers())
        case .sortedSet(let set): .sortedSet(set.members(in: 0..<set.count))
        case .list(let list): .list(list.elements(in: 0..<list.count))
        case .stream(let stream): .stream(stream.value)
        case .document(let document): .document(document.value)
        }
    }
}

extension Object {
    /// The type of the value that is shown, expired or not, as `TYPE` replies it.
    public var typeName: String {
        switch collectionType {
        case nil, .hyperLogLog, .string: "string"
        case .hash: "hash"
        case .set: "set"
        case .sortedSet: "zset"
        case .list: "list"
        case .stream: "stream"
        case .document: DocumentValue.typeName
        }
    }

    /// The `typeName` that a client means, whatever the case of its letters.
    public static func typeName(matching text: [UInt8]) -> String {
        let name = String(decoding: text, as: UTF8.self).lowercased()
        return name == DocumentValue.typeName.lowercased() ? DocumentValue.typeName : name
    }

    /// Whether a client sees a value that string commands reject.
    public func showsCollection(nowMs: UInt64) -> Bool {
        guard let type = collectionType else { return false }
        return !type.isString && !isExpired(nowMs: nowMs)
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
            case .hash: .hash(HashView(table: table, nowMs: nowMs))
            case .set: .set(SetView(table: table))
            case .sortedSet: .sortedSet(SortedSetView(table: table))
            case .list: .list(ListView(table: table))
            case .stream: .stream(StreamView(table: table))
            case .document: .document(DocumentView(table: table))
            case .hyperLogLog: .string(table.hyperLogLogBytes)
            case .string: .pagedString(PagedStringView(table: table))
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
    /// Including expired fields, which stay until the next write.
    let table: CellTable
    var nowMs: UInt64 = 0

    /// Stands in for an absent key.
    public static let empty = HashView(table: CellTable(.hash))

    public var count: Int { table.elementCount - table.expiredCount(nowMs: nowMs) }

    public var hasExpiredFields: Bool { count < table.elementCount }

    /// The same fields. It visits the expired ones once, which each access by index would otherwise
    /// do.
    public var indexed: HashView { HashView(table: table.live(nowMs: nowMs), nowMs: nowMs) }

    public func field(named name: [UInt8]) -> HashField? {
        table.item(named: name).flatMap(liveField)
    }

    /// For random picks: `index` is in `0..<count`, in no meaningful order.
    public func field(at index: Int) -> HashField { field(indexed.table.cells[index]) }

    public func scan(from cursor: UInt64, count: Int) -> ElementPage<HashField> {
        let page = table.scan(from: cursor, count: count, liveField)
        return ElementPage(elements: page.elements.compactMap(\.self), cursor: page.cursor)
    }

    /// In insertion order.
    public func allFields() -> [HashField] { table.inInsertionOrder(liveField) }

    func isLive(_ item: PackedItem) -> Bool {
        table.index.isEmpty
            || item.loneRemovalStamp == nil && Cell(item, type: .hash).isLive(nowMs: nowMs)
    }

    private func liveField(_ item: PackedItem) -> HashField? { isLive(item) ? field(item) : nil }

    private func field(_ item: PackedItem) -> HashField {
        if let plain = PlainCell(item, type: .hash) {
            return HashField(name: Array(item.name), value: Array(item.bytes[plain.value]))
        }
        let cell = Cell(item, type: .hash)
        return HashField(name: cell.name, value: cell.bytes, deadlineMs: cell.deadlineMs)
    }
}

/// The members of a set.
public struct SetView: Sendable {
    let table: CellTable

    /// Stands in for an absent key.
    public static let empty = SetView(table: CellTable(.set))

    public var count: Int { table.count }

    public func contains(_ member: [UInt8]) -> Bool { table.item(named: member) != nil }

    /// Changes whenever the member is added, also if it was present; nil if it is absent.
    public func version(of member: [UInt8]) -> UInt64? {
        table.item(named: member).map { Cell($0, type: .set).contentIdentity }
    }

    /// For random picks: `index` is in `0..<count`, in no meaningful order.
    public func member(at index: Int) -> [UInt8] { Array(table.cells[index].name) }

    public func scan(from cursor: UInt64, count: Int) -> ElementPage<[UInt8]> {
        table.scan(from: cursor, count: count) { Array($0.name) }
    }

    /// Whether Redis would encode it as an `intset`: at most 512 members, all of them integers.
    public var isSmallIntegerSet: Bool { integers != nil }

    /// Ascending for a small integer set, otherwise in insertion order.
    public func allMembers() -> [[UInt8]] {
        guard let integers else { return table.inInsertionOrder { Array($0.name) } }
        return integers.indices.sorted { integers[$0] < integers[$1] }.map(member(at:))
    }

    private var integers: [Int64]? {
        guard count <= 512 else { return nil }
        var integers: [Int64] = []
        let hasText = table.cells.contains(in: 0..<count) { item in
            guard item.nameRange.count <= 20,
                let integer = Int64(String(decoding: item.name, as: UTF8.self)),
                String(integer).utf8.elementsEqual(item.name)
            else { return true }
            integers.append(integer)
            return false
        }
        return hasText ? nil : integers
    }
}

/// The members of a sorted set. Ranks count from 0, ascending by score and then by member.
public struct SortedSetView: Sendable {
    let table: CellTable

    /// Stands in for an absent key.
    public static let empty = SortedSetView(table: CellTable(.sortedSet))

    public var count: Int { table.elementCount }

    public func score(of member: [UInt8]) -> Double? { table.item(named: member).flatMap(score) }

    public func rank(of member: [UInt8]) -> Int? {
        score(of: member).map { table.index.find(key: $0.indexKey, name: member[...]).rank }
    }

    /// The number of members with a lower score, or also an equal one: a bound for a rank range.
    public func count(belowScore score: Double, orEqual: Bool) -> Int {
        orEqual ? table.index.count(upTo: score.indexKey) : table.index.count(below: score.indexKey)
    }

    /// The same by member. As in Redis, it is meaningful only if all scores are equal.
    public func count(belowMember member: [UInt8], orEqual: Bool) -> Int {
        (0..<count).partitionPoint { rank in
            let name = table.index[rank].name
            return name.lexicographicallyPrecedes(member) || orEqual && name == member[...]
        }
    }

    /// `rank` is in `0..<count`.
    public func member(at rank: Int) -> ScoredMember { ScoredMember(table.index[rank]) }

    /// Ascending. Ranks outside the set are ignored.
    public func members(in ranks: Range<Int>) -> [ScoredMember] {
        table.index.map(ranks.clamped(to: 0..<count), ScoredMember.init)
    }

    public func scan(from cursor: UInt64, count: Int) -> ElementPage<ScoredMember> {
        let page = table.scan(from: cursor, count: count) { item in
            score(item).map { ScoredMember(member: Array(item.name), score: $0) }
        }
        return ElementPage(elements: page.elements.compactMap(\.self), cursor: page.cursor)
    }

    /// Nil for a cell with only marks.
    private func score(_ item: PackedItem) -> Double? {
        if let plain = PlainCell(item, type: .sortedSet) { return plain.score }
        let cell = Cell(item, type: .sortedSet)
        return cell.hasContent ? cell.score : nil
    }
}

/// The elements of a list. Indices count from 0 at the head.
public struct ListView: Sendable {
    let table: CellTable

    /// Stands in for an absent key.
    public static let empty = ListView(table: CellTable(.list))

    public var count: Int { table.count }

    /// `index` is in `0..<count`.
    public func element(at index: Int) -> [UInt8] { table.value(of: table.cells[index]) }

    /// Indices outside the list are ignored.
    public func elements(in indices: Range<Int>) -> [[UInt8]] {
        table.cells.map(indices.clamped(to: 0..<count), table.value)
    }
}

extension CellTable {
    /// The string of a HyperLogLog: as it was written, or the union of concurrent ones.
    var hyperLogLogBytes: [UInt8] {
        guard count > 0 else { return [] }
        let cell = Cell(cells[0], type: type)
        guard cell.entries.count > 1 else { return cell.bytes }
        var union = HyperLogLog()
        for entry in cell.entries {
            if let sketch = HyperLogLog(bytes: entry.bytes) { union.merge(sketch) }
        }
        return union.encoded()
    }

    fileprivate func scan<Element>(
        from cursor: UInt64, count: Int, _ element: (PackedItem) -> Element
    ) -> ElementPage<Element> {
        let cursor = ElementCursor(cursor)
        let start = cells.count(below: cursor.firstHash)
        guard start < cells.count else { return ElementPage(elements: [], cursor: 0) }
        let size = pageCount(of: (start..<cells.count).prefix(max(count, 1)))
        let last = ElementCursor.lastHash(sharingCursorWith: cells[start + size - 1].key)
        let end = max(start, cells.count(upTo: last))
        return ElementPage(
            elements: cells.map(start..<end, element),
            cursor: end < cells.count ? cursor.next(at: cells[end].key) : 0)
    }

    /// - Parameter element: nil leaves the cell out.
    func inInsertionOrder<Element>(_ element: (PackedItem) -> Element?) -> [Element] {
        var (elements, orders) = ([Element](), [(order: UInt64, rank: Int)]())
        elements.reserveCapacity(elementCount)
        orders.reserveCapacity(elementCount)
        cells.forEach(in: cells.indices) { item in
            guard let found = element(item) else { return }
            orders.append(
                (PlainCell(item, type: type)?.order ?? Cell(item, type: type).order, elements.count)
            )
            elements.append(found)
        }
        orders.sort { $0.order < $1.order }
        return orders.map { elements[$0.rank] }
    }
}
