internal import MartletEssentials
internal import MartletHashing

// All that an index knows of a key but its vectors. On disk. Never reorder or reuse.
//
//     u8      `Row.State`
//     u64     the object's lasting fingerprint, little endian
//     varint  when the key expires, in ms since 1970, or 0
//     …       for each field of the schema:
//       u8      `Row.Flags`
//       varint  if it expires: when
//       …       if it is present: its sort key and its values (varint length, bytes)
//     varint  optional, from feature level 6 on: the frequency of its commonest word or stem
//
//     values of a NUMERIC field      each a u64 in the order of numbers, big endian; in the third
//                                    format also a u16, its `ExactNumber.remainder` plus 2¹⁵
//     of a GEO field                 the same for the score of each `GeoPoint`
//     of a TAG field                 each a varint length and the tag
//     of a TEXT field                the same for each term, with an empty one between two texts;
//                                    see also `Tokenizer.emptyText`
//     of a VECTOR field              nothing

/// Reads rows, one after the other, without allocating for each.
public struct Row: Sendable {
    public enum State: UInt8, Sendable {
        case shown = 0
        /// It matches nothing, but a merge may reveal it.
        case hidden = 1
        /// Only a read at the quorum can tell what the key holds.
        case unreadable = 2
    }

    struct Flags: OptionSet, Sendable {
        let rawValue: UInt8

        static let present = Flags(rawValue: 1)
        /// Its value cannot be indexed, which leaves the key out.
        static let invalid = Flags(rawValue: 2)
        /// The key is a candidate whenever the field drives a query: see `IndexableCells`.
        static let uncertain = Flags(rawValue: 4)
        static let expires = Flags(rawValue: 8)
        /// Its tags or words are too many to be stored. From feature level 6 on.
        static let omitted = Flags(rawValue: 16)
    }

    struct Field: Sendable {
        var flags: Flags = []
        var deadlineMs = UInt64.max
        var sortKey = 0..<0
        var values = 0..<0
    }

    /// A stored row has the beginning of a text as its sort key.
    static let sortKeySizeMax = 256

    private let hasRemainders: Bool
    public private(set) var bytes: [UInt8] = []
    public private(set) var state = State.unreadable
    public private(set) var fingerprint: UInt64 = 0
    private(set) var deadlineMs = UInt64.max
    private(set) var fields: [Field]
    /// Only for scores, so it does not matter if the stemmer has changed since.
    private(set) var peakFrequency: Double?

    public init(of schema: IndexSchema) {
        fields = Array(repeating: Field(), count: schema.fields.count)
        hasRemainders = schema.format >= .third
    }

    init(_ bytes: [UInt8], of schema: IndexSchema) {
        self.init(of: schema)
        self.bytes = bytes
        parse()
    }

    /// A malformed record becomes an unreadable row.
    public mutating func load(_ record: Span<UInt8>) {
        bytes.removeAll(keepingCapacity: true)
        bytes.append(copying: record)
        parse()
    }

    /// The fingerprint of a record, unless it is unreadable.
    public static func fingerprint(of record: Span<UInt8>) -> UInt64? {
        guard record.count > 9, record[0] < State.unreadable.rawValue else { return nil }
        var value: UInt64 = 0
        for index in (1...8).reversed() { value = value << 8 | UInt64(record[index]) }
        return value
    }

    private mutating func parse() {
        var reader = ByteReader(bytes)
        func readRange() throws(DecodingError) -> Range<Int> {
            let size = try reader.readCount()
            try reader.skip(size)
            return reader.offset - size..<reader.offset
        }
        do throws(DecodingError) {
            state = State(rawValue: try reader.readByte()) ?? .unreadable
            fingerprint = try reader.readLittleEndian()
            let ms = try reader.readVarint()
            deadlineMs = ms == 0 ? .max : ms
            for index in fields.indices {
                var field = Field(flags: Flags(rawValue: try reader.readByte()))
                if field.flags.contains(.expires) { field.deadlineMs = try reader.readVarint() }
                if field.flags.contains(.present) {
                    (field.sortKey, field.values) = (try readRange(), try readRange())
                }
                fields[index] = field
            }
            peakFrequency = reader.isAtEnd ? nil : Double(try reader.readVarint())
        } catch {
            state = .unreadable
            for index in fields.indices { fields[index] = Field(flags: .uncertain) }
        }
    }

    /// Whether `body` is true for one of the field's tags or terms, which it gets in order.
    func containsTerm(in field: Int, where body: (Range<Int>) -> Bool) -> Bool {
        var reader = ByteReader(bytes, in: fields[field].values)
        while !reader.isAtEnd, let size = try? reader.readCount(), (try? reader.skip(size)) != nil {
            if body(reader.offset - size..<reader.offset) { return true }
        }
        return false
    }

    /// The same for its numbers.
    func containsNumber(in field: Int, where body: (ExactNumber) -> Bool) -> Bool {
        var reader = ByteReader(bytes, in: fields[field].values)
        while let ordered: UInt64 = try? reader.readBigEndian() {
            var number = ExactNumber(Double(ordered: ordered))
            if hasRemainders, let biased: UInt16 = try? reader.readBigEndian() {
                number.remainder = Int16(bitPattern: biased ^ 0x8000)
            }
            if body(number) { return true }
        }
        return false
    }

    /// Whether a stored sort key may be only the beginning of its text. It was cut before it was
    /// put in lower case, which takes a byte from some letters, and two from the Kelvin sign.
    func mayBeCut(sortKey: Range<Int>) -> Bool {
        3 * sortKey.count >= Self.sortKeySizeMax
            && bytes[sortKey].reduce(0) { $0 + ($1 == UInt8(ascii: "k") ? 3 : $1 >= 0xC0 ? 2 : 1) }
                >= Self.sortKeySizeMax
    }
}
