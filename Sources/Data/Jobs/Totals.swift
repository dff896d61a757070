internal import MartletEssentials
internal import MartletRESP

/// The number and size of some keys, and the sum and range of their measurements.
struct Totals: Sendable, Equatable {
    private(set) var keys = 0
    private(set) var bytes = 0
    /// The keys that have a measurement.
    private(set) var measured = 0
    private(set) var sum = 0.0
    private(set) var least = Double.infinity
    private(set) var greatest = -Double.infinity

    init() {}

    init(size: Int, measurement: Double?) {
        (keys, bytes) = (1, size)
        guard let measurement else { return }
        (measured, sum, least, greatest) = (1, measurement, measurement, measurement)
    }

    mutating func add(_ other: Totals) {
        (keys, bytes) = (keys &+ other.keys, bytes &+ other.bytes)
        (measured, sum) = (measured &+ other.measured, sum + other.sum)
        (least, greatest) = (min(least, other.least), max(greatest, other.greatest))
    }

    /// Names and values for a map.
    var fields: [Reply] {
        [
            .bulk("keys"), .count(keys), .bulk("bytes"), .count(bytes),
            .bulk("measured"), .count(measured), .bulk("sum"), .number(sum),
            .bulk("min"), measured > 0 ? .number(least) : .null,
            .bulk("max"), measured > 0 ? .number(greatest) : .null,
        ]
    }

    func encode(into out: inout [UInt8]) {
        for count in [keys, bytes, measured] { out.appendVarint(UInt64(count)) }
        for value in [sum, least, greatest] { out.appendLittleEndian(value.bitPattern) }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        keys = Int(clamping: try reader.readVarint())
        bytes = Int(clamping: try reader.readVarint())
        measured = Int(clamping: try reader.readVarint())
        sum = Double(bitPattern: try reader.readLittleEndian())
        least = Double(bitPattern: try reader.readLittleEndian())
        greatest = Double(bitPattern: try reader.readLittleEndian())
    }
}

extension Reply {
    static func count(_ value: Int) -> Reply { .integer(Int64(value)) }

    /// An integer if it is whole and exact.
    static func number(_ value: Double) -> Reply {
        guard abs(value) <= 0x1p53, let whole = Int64(exactly: value) else { return .double(value) }
        return .integer(whole)
    }
}
