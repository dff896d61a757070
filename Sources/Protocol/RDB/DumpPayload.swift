internal import MartletEssentials
public import MartletObjects

/// The payload of `DUMP`, `RESTORE` and `MIGRATE`. Redis defines the format:
///
///     type (1), the value as in an RDB file, RDB version (2, little-endian),
///     CRC-64 of all before (8, little-endian; Redis 8 may write 0 instead)
public enum DumpPayload {
    public enum Failure: Error, Equatable {
        case versionOrChecksum
        /// Also a duplicate element, a NaN score or an empty collection.
        case badFormat
        case tooLarge
        /// Beyond the `CommandLimits`.
        case elementTooLarge, expandsTooFar
        /// The text names the type, such as "array".
        case unsupported(String)
    }

    /// Keeps a small payload from carrying more than a command could without compression.
    public struct CommandLimits: Sendable {
        /// As for any argument.
        public let elementSizeMax: Int
        /// For all elements: the default of `command-max`, or four of the largest values.
        public let expandedSizeMax: Int

        public init(valueSizeMax: Int) {
            elementSizeMax = valueSizeMax + (64 << 10)
            expandedSizeMax = max(64 << 20, 4 * valueSizeMax)
        }
    }

    private static let footerSize = 10

    /// A payload that Redis 7.0 and later restore. A hash with field expiries has no such form, and
    /// gets Valkey 9's, so that a server without the feature rejects it rather than losing them.
    public static func encode(_ value: Value) -> [UInt8] {
        let outline = ValueOutline(value)
        let version: RDBVersion = outline.hasFieldExpiry ? .valkey9 : .redis7
        let type = value.typeCode(in: version, partOf: outline)
        var bytes = [type.rawValue]
        bytes.appendRDB(value, at: 0, of: outline, as: type)
        appendFooter(version, to: &bytes)
        return bytes
    }

    static func appendFooter(_ version: RDBVersion, to bytes: inout [UInt8]) {
        bytes.appendLittleEndian(UInt16(version.number))
        bytes.appendLittleEndian(CRC64.checksum(bytes, in: 0..<bytes.count))
    }

    /// Checks the footer, and returns what is before it.
    static func contents(of payload: [UInt8]) throws(Failure)
        -> (input: RDBInput, version: RDBVersion)
    {
        let end = payload.count - footerSize
        guard end >= 0 else { throw .versionOrChecksum }
        var footer = ByteReader(payload, in: end..<payload.count)
        guard let number = try? footer.readLittleEndian(UInt16.self),
            let version = RDBVersion(Int(number)),
            let checksum = try? footer.readLittleEndian(UInt64.self),
            checksum == 0 && version.mayOmitPayloadChecksum
                || checksum == CRC64.checksum(payload, in: 0..<payload.count - 8)
        else { throw .versionOrChecksum }
        return (RDBInput(Array(payload[..<end])), version)
    }

    /// What a payload says of its format, for a message about one that cannot be decoded.
    public static func format(of payload: [UInt8]) -> String {
        guard payload.count > footerSize else { return "no RDB version" }
        let footer = Array(payload.suffix(footerSize))
        return "RDB version \(Int(footer[1]) << 8 | Int(footer[0])), type \(payload[0])"
    }

    /// Reads a payload of Redis up to 8.12 or of Valkey up to 9.1.
    ///
    /// A collection is not empty, and has no duplicate names and no NaN score. A sorted set is in
    /// ascending order. Hash fields may have expired already.
    ///
    /// - Parameters:
    ///   - sizeMax: for the value's `storedSize`.
    ///   - command: nil unless the payload is from a client.
    public static func decode(_ payload: [UInt8], sizeMax: Int, command: CommandLimits? = nil)
        throws(Failure) -> Value
    {
        // As in Redis, bytes between the value and the footer are ignored.
        var (input, version) = try Self.contents(of: payload)
        let contents: RDBContents
        do {
            contents = try ValueDecoder.decode(
                TypeCode(input.readByte(), in: version), from: &input, version: version,
                within: ValueBudget(sizeMax: sizeMax, command: command, payloadSize: payload.count))
        } catch {
            throw error as? Failure ?? .badFormat
        }
        switch contents {
        case .value(let value): return value
        case .tooLarge: throw .tooLarge
        case .unsupported(let type): throw .unsupported(type)
        case .empty: throw .badFormat
        }
    }
}
