internal import MartletEssentials
public import MartletObjects

/// Writes an RDB file in pieces.
public struct RDBWriter: Sendable {
    private let version: RDBVersion
    private let listpacks: ListpackFormat
    private var pending: [UInt8]
    /// Of the bytes that have been taken.
    private var checksum: UInt64 = 0

    /// Hash field expiries are left out unless `version.hasFieldExpiry`.
    public init(version: RDBVersion, listpacks: ListpackFormat = .old) {
        self.listpacks = listpacks
        self.version = version
        pending = version.header + [Opcode.database.rawValue, 0]
    }

    /// The keys that follow are in this database; at first that is 0.
    public mutating func select(database: UInt8) {
        invariant(database < 64, "the number needs a longer encoding")
        pending += [Opcode.database.rawValue, database]
    }

    /// Redis refuses to load a file in which a key occurs twice.
    public mutating func append(key: [UInt8], value: Value, deadlineMs: UInt64?) {
        append(key: key, part: value, at: 0, of: ValueOutline(value), deadlineMs: deadlineMs)
    }

    /// Call for all parts of the outline in turn.
    public mutating func append(
        key: [UInt8], part: Value, at index: Int, of outline: ValueOutline, deadlineMs: UInt64?
    ) {
        let type = part.typeCode(in: version, partOf: outline)
        if index == 0 {
            if let deadlineMs {
                pending.append(Opcode.expiryMs.rawValue)
                pending.appendLittleEndian(min(deadlineMs, UInt64(Int64.max)))
            }
            pending.append(type.rawValue)
            pending.appendRDB(string: key)
        }
        pending.appendRDB(part, at: index, of: outline, as: type, listpacks: listpacks)
    }

    /// The bytes that have not been taken yet.
    public mutating func take() -> [UInt8] {
        defer { pending = [] }
        checksum = CRC64.checksum(pending, in: 0..<pending.count, continuing: checksum)
        return pending
    }

    /// The rest of the file, with its end marker and checksum.
    public consuming func finish() -> [UInt8] {
        pending.append(Opcode.end.rawValue)
        var bytes = take()
        bytes.appendLittleEndian(checksum)
        return bytes
    }
}
