internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletPlacement
public import MartletRecords

/// What a node's partition logs have stored, in `Family.meta`.
///
/// On disk. Never reorder or reuse. Numbers in keys are big-endian:
///
///     "log-c" shard (2)                    no write counter is higher (8, big-endian)
///     "log-e" key's position (8) index (8) ballot, entry
///     "log-h" first, last position (8, 8)  promised ballot, accepted ballot
///
/// No record changes when partitions are split: an entry belongs to the partition of its key, and a
/// partition's header is the narrowest one that contains it.
public struct LogRecords: Sendable {
    struct Header: Sendable {
        let positions: ClosedRange<Position>
        let promised: LogBallot
        let accepted: LogBallot
    }

    struct Entry: Sendable {
        let index: UInt64
        let ballot: LogBallot
        let entry: LogEntry
    }

    public static let keysStart = Array("log-".utf8)
    public static let keysEnd = Array("log.".utf8)
    private static let (counterTag, entryTag, headerTag) = (
        UInt8(ascii: "c"), UInt8(ascii: "e"), UInt8(ascii: "h")
    )

    private(set) var counter: UInt64 = 0
    private(set) var headers: [Header] = []
    private(set) var entries: [Entry] = []

    /// Nil if a record is malformed.
    public init?(_ records: [Record]) {
        for record in records {
            do { try add(record) } catch { return nil }
        }
    }

    public var isEmpty: Bool { counter == 0 && headers.isEmpty }

    private mutating func add(_ record: Record) throws(DecodingError) {
        var key = ByteReader(Array(record.key.dropFirst(Self.keysStart.count)))
        var value = ByteReader(record.value)
        switch try key.readByte() {
        case Self.counterTag: counter = max(counter, try value.readBigEndian())
        case Self.entryTag:
            _ = try key.readBigEndian(UInt64.self)
            entries.append(
                Entry(
                    index: try key.readBigEndian(), ballot: try LogBallot(from: &value),
                    entry: try LogEntry(from: &value)))
        case Self.headerTag:
            let first = Position(rawValue: try key.readBigEndian())
            let last = Position(rawValue: try key.readBigEndian())
            guard first <= last else { throw .invalid("range of a log") }
            headers.append(
                Header(
                    positions: first...last, promised: try LogBallot(from: &value),
                    accepted: try LogBallot(from: &value)))
        default: throw .invalid("record of a log")
        }
        try value.finish()
    }

    static func put(_ header: Header) -> WriteBatch.Change {
        var value: [UInt8] = []
        header.promised.encode(into: &value)
        header.accepted.encode(into: &value)
        let (first, last) = (header.positions.lowerBound, header.positions.upperBound)
        return .put(.meta, key: name(headerTag, first.rawValue, last.rawValue), value: value)
    }

    /// Nil for an entry that is not stored.
    static func put(_ entry: Entry) -> WriteBatch.Change? {
        guard let key = entry.entry.key else { return nil }
        var value: [UInt8] = []
        value.reserveCapacity(entry.entry.size)
        entry.ballot.encode(into: &value)
        entry.entry.encode(into: &value)
        return .put(.meta, key: name(entryTag, key.position, entry.index), value: value)
    }

    static func delete(_ entry: LogEntry, at index: UInt64) -> WriteBatch.Change? {
        entry.key.map { .delete(.meta, key: name(entryTag, $0.position, index)) }
    }

    static func put(counter: UInt64, shard: Int) -> WriteBatch.Change {
        var (key, value) = (keysStart + [counterTag], [UInt8]())
        key.appendBigEndian(UInt16(shard))
        value.appendBigEndian(counter)
        return .put(.meta, key: key, value: value)
    }

    private static func name(_ tag: UInt8, _ first: UInt64, _ second: UInt64) -> [UInt8] {
        var key: [UInt8] = []
        key.reserveCapacity(keysStart.count + 17)
        key += keysStart
        key.append(tag)
        key.appendBigEndian(first)
        key.appendBigEndian(second)
        return key
    }
}
