internal import MartletEssentials
public import MartletObjects

// Values are written in the plain encodings and without compression. Every Redis since 4.0 reads
// those, and converts small collections to its compact encodings as it loads them.

extension Value {
    /// Whether it is a hash in which some field expires.
    public var hasFieldExpiry: Bool {
        guard case .hash(let fields) = self else { return false }
        return fields.contains { $0.deadlineMs != nil }
    }

    func typeCode(in version: RDBVersion, partOf outline: ValueOutline) -> TypeCode {
        switch self {
        case .string, .sparseString: .string
        case .list: .list
        case .set: .set
        case .sortedSet: .sortedSet
        case .hash where version.hasFieldExpiry && outline.hasFieldExpiry:
            version.isValkey ? .expiringHashByVendor : .expiringHash
        case .hash: .hash
        case .stream: version.hasStreamCounters ? .stream2 : .stream1
        case .document: .module
        }
    }
}

extension [UInt8] {
    /// The latest field expiry that Redis loads, in the year 10889.
    private static let redisFieldDeadlineMsMax: UInt64 = 1 << 48 - 1

    mutating func appendRDB(length: UInt64) {
        switch length {
        case 0..<1 << 6: append(UInt8(length))
        case 0..<1 << 14: appendBigEndian(UInt16(length) | 0x4000)
        case 0..<1 << 32:
            append(0x80)
            appendBigEndian(UInt32(length))
        default:
            append(0x81)
            appendBigEndian(length)
        }
    }

    mutating func appendRDB(string: [UInt8]) {
        appendRDB(length: UInt64(string.count))
        append(contentsOf: string)
    }

    /// - Parameter type: the result of `value.typeCode(in:partOf:)`.
    mutating func appendRDB(
        _ value: Value, at index: Int, of outline: ValueOutline, as type: TypeCode,
        listpacks: ListpackFormat = .old
    ) {
        let earliestMs = Swift.min(outline.earliestFieldExpiryMs ?? 0, Self.redisFieldDeadlineMsMax)
        if index == 0, type != .string, type != .module {
            if type == .expiringHash { appendLittleEndian(earliestMs) }
            appendRDB(length: UInt64(outline.count))
        }
        switch value {
        case .string(let bytes): appendRDB(string: bytes)
        case .sparseString(let string): appendRDB(string)
        case .list(let elements), .set(let elements):
            for element in elements { appendRDB(string: element) }
        case .sortedSet(let members):
            // Redis builds its skip list fastest from the greatest member down.
            for member in members.reversed() {
                appendRDB(string: member.member)
                appendLittleEndian(member.score.bitPattern)
            }
        case .hash(let fields): appendRDB(fields, as: type, earliestMs: earliestMs)
        case .document(let document): appendRDB(document)
        case .stream(let stream):
            appendRDB(stream.entries, listpacks)
            if index == outline.partCount - 1 { appendRDB(endOf: stream, outline, as: type) }
        }
    }

    private mutating func appendRDB(_ fields: [HashField], as type: TypeCode, earliestMs: UInt64) {
        let limitMs = type == .expiringHash ? Self.redisFieldDeadlineMsMax : UInt64(Int64.max)
        for field in fields {
            let deadlineMs = field.deadlineMs.map { Swift.min($0, limitMs) }
            if type == .expiringHash {
                appendRDB(length: deadlineMs.map { $0 - earliestMs + 1 } ?? 0)
            }
            appendRDB(string: field.name)
            appendRDB(string: field.value)
            if type == .expiringHashByVendor { appendLittleEndian(deadlineMs ?? .max) }
        }
    }
}
