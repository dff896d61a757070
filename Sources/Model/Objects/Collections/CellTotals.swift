internal import MartletCausality
internal import MartletEssentials
internal import MartletHashing

/// What a table derives from one cell, or from all of them.
struct CellTotals: Sendable {
    /// The wrapping sum of the cells' digests, which depend only on names, dots and timestamps.
    var digest: UInt64 = 0
    var payloadSize = 0
    /// Of the encoded names and bodies.
    var encodedSize = 0
    /// The number of cells that have a TTL entry.
    var expiringCount = 0
    /// The number of cells that have marks and no content.
    var markCount = 0
    /// Bounds, which removing a cell does not tighten.
    var earliestStamp = Timestamp(rawValue: .max)
    var latestStamp = Timestamp.zero
    var orderMax: UInt64 = 0

    mutating func add(_ other: CellTotals) {
        digest &+= other.digest
        payloadSize += other.payloadSize
        encodedSize += other.encodedSize
        expiringCount += other.expiringCount
        markCount += other.markCount
        earliestStamp = min(earliestStamp, other.earliestStamp)
        latestStamp = max(latestStamp, other.latestStamp)
        orderMax = max(orderMax, other.orderMax)
    }

    mutating func remove(_ other: CellTotals) {
        digest &-= other.digest
        payloadSize -= other.payloadSize
        encodedSize -= other.encodedSize
        expiringCount -= other.expiringCount
        markCount -= other.markCount
    }

    mutating func note(_ stamp: Timestamp) {
        earliestStamp = min(earliestStamp, stamp)
        latestStamp = max(latestStamp, stamp)
    }
}

/// What one cell contributes to its table's totals and index.
struct CellFacts {
    private(set) var totals = CellTotals()
    /// Its key in `CellTable.index`; nil if it is not there.
    private(set) var indexKey: UInt64?
    private var isNegativeZero = false

    /// Validates the item.
    init(
        _ item: PackedItem, type: CollectionType, within context: CausalContext?
    ) throws(DecodingError) {
        var reader = ByteReader(item.bytes, in: item.payloadRange)
        try self.init(
            name: item.nameRange, key: item.key, from: &reader, of: item.bytes, type: type,
            within: context)
        try reader.finish()
    }

    /// Reads and validates a body.
    ///
    /// - Parameter bytes: the reader's buffer, which also has the name.
    init(
        name: Range<Int>, key: UInt64, from reader: inout ByteReader, of bytes: [UInt8],
        type: CollectionType, within context: CausalContext?
    ) throws(DecodingError) {
        guard type != .list || ListPosition.isValid(bytes[name]),
            type != .stream || StreamName.isValid(bytes[name]),
            type != .string || PageEdit.isValid(name: bytes[name]),
            type != .hyperLogLog || name.isEmpty
        else { throw .invalid("cell name") }
        // On the wire: never change the mixing of the digest.
        totals.digest =
            (type.isOrderedByName ? xxh3(bytes.span.extracting(name)) : key)
            &+ UInt64(type.rawValue)
        totals.payloadSize = name.count
        let start = reader.offset
        if let plain = try PlainCell(type, from: &reader, within: context) {
            count(plain.event, kind: 0, size: plain.value.count, order: plain.order)
            if type == .sortedSet { index(score: plain.score) }
        } else {
            var cell = Cell(name: [], key: key)
            try cell.readEntries(type, from: &reader, within: context)
            count(cell, type: type)
        }
        totals.encodedSize = name.count + reader.offset - start
    }

    /// For an item that was validated before.
    init(_ item: PackedItem, type: CollectionType) {
        if let facts = try? CellFacts(item, type: type, within: nil) {
            self = facts
        } else {
            invariant(
                item.payload == PackedTree.Node.placeholderBody[...],
                "a cell in memory cannot be decoded")
            self.init()
        }
    }

    private init() {}

    /// Appends the item's index entry, if it has one.
    func appendIndex(of item: PackedItem, to items: inout PackedItems) {
        guard let indexKey else { return }
        let bytes = item.bytes
        items.append(key: indexKey, name: bytes.span.extracting(item.nameRange), hashesKey: true) {
            if isNegativeZero { $0.append(1) }
        }
    }

    private mutating func count(_ cell: Cell, type: CollectionType) {
        for entry in cell.entries {
            count(
                entry.event, kind: entry.kind,
                size: entry.bytes.count + CellTable.entryOverhead * entry.marks.count,
                order: entry.order)
            if entry.isExpiry { totals.expiringCount = 1 }
            totals.digest &+= entry.span.fingerprint
        }
        if !cell.hasContent, cell.entries.contains(where: \.isRemoval) {
            (totals.markCount, indexKey) = (1, CellTable.marksKey + cell.marksStamp.wallMs)
        } else if type == .sortedSet {
            index(score: cell.score)
        } else if type == .hash {
            indexKey = cell.hasContent ? cell.deadlineMs : 0
        }
    }

    private mutating func count(_ event: WriteEvent, kind: UInt8, size: Int, order: UInt64) {
        let salt = event.dot.fingerprint(salt: event.stamp.rawValue) &+ UInt64(kind)
        totals.digest = event.dot.fingerprint(salt: totals.digest ^ salt)
        totals.payloadSize += CellTable.entryOverhead + size
        totals.note(event.stamp)
        totals.orderMax = max(totals.orderMax, order)
    }

    private mutating func index(score: Double) {
        indexKey = score.indexKey
        isNegativeZero = score == 0 && score.sign == .minus
    }
}

extension Double {
    /// Sorts like the number. Both zeros have the same.
    var indexKey: UInt64 {
        let bits = self == 0 ? 0 : bitPattern
        return bits >> 63 == 1 ? ~bits : bits | 1 << 63
    }
}

extension ScoredMember {
    /// - Parameter item: of a sorted set's index.
    init(_ item: PackedItem) {
        let bits = item.key >> 63 == 1 ? item.key & ~(1 << 63) : ~item.key
        self.init(
            member: Array(item.name),
            score: item.payloadRange.isEmpty ? Double(bitPattern: bits) : -0.0)
    }
}
