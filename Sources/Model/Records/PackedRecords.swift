public import MartletEssentials
internal import MartletHashing

/// Records one behind the other in one array: many are read, sent and stored without an allocation
/// for each.
///
/// On the wire. Never reorder or reuse: for each record its key and its value, each with its size
/// (a varint) before it.
public struct PackedRecords: Sendable, Equatable {
    /// Where a record lies in `bytes`.
    public struct Place: Sendable {
        public let key: Range<Int>
        public let value: Range<Int>
    }

    public private(set) var bytes: [UInt8] = []
    public private(set) var count = 0
    /// Of keys and values.
    public private(set) var payloadSize = 0

    /// - Parameter capacity: bytes that are expected.
    public init(capacity: Int = 0) { bytes.reserveCapacity(capacity) }

    /// Checks the sizes, and nothing of what the records say.
    public init(_ bytes: [UInt8]) throws(DecodingError) {
        self.bytes = bytes
        var reader = ByteReader(bytes)
        while !reader.isAtEnd {
            let place = try Self.read(&reader)
            count += 1
            payloadSize += place.key.count + place.value.count
        }
    }

    public mutating func append(key: Span<UInt8>, value: Span<UInt8>) {
        bytes.appendVarint(UInt64(key.count))
        bytes.append(copying: key)
        bytes.appendVarint(UInt64(value.count))
        bytes.append(copying: value)
        count += 1
        payloadSize += key.count + value.count
    }

    /// In their order.
    public var places: [Place] {
        var reader = ByteReader(bytes)
        return (0..<count).compactMap { _ in try? Self.read(&reader) }
    }

    public var records: [Record] {
        places.map { Record(key: Array(bytes[$0.key]), value: Array(bytes[$0.value])) }
    }

    private static func read(_ reader: inout ByteReader) throws(DecodingError) -> Place {
        let key = try skipSized(&reader)
        return Place(key: key, value: try skipSized(&reader))
    }

    private static func skipSized(_ reader: inout ByteReader) throws(DecodingError) -> Range<Int> {
        let size = Int(clamping: try reader.readVarint())
        try reader.skip(size)
        return reader.offset - size..<reader.offset
    }
}
