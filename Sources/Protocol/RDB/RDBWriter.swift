internal import MartletEssentials
public import MartletObjects

/// Writes an RDB file in pieces.
public struct RDBWriter: Sendable {
    public private(set) var version: RDBVersion
    private let isVersionFixed: Bool
    private let firstHeader: [UInt8]
    private let listpacks: ListpackFormat
    private var pending: [UInt8]
    /// Of the bytes that have been taken.
    private var checksum: UInt64 = 0
    private var takenSize = 0

    /// - Parameter version: what it cannot hold is left out. With nil, the file gets the oldest
    ///   version that holds all its values, and the caller overwrites its start with `header` last.
    public init(version: RDBVersion?, listpacks: ListpackFormat = .old) {
        self.listpacks = listpacks
        (self.version, isVersionFixed) = (version ?? .redis5, version != nil)
        firstHeader = self.version.header
        pending = firstHeader + [Opcode.database.rawValue, 0]
    }

    public var header: [UInt8] { version.header }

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
        // Later versions read the earlier keys as they are.
        if !isVersionFixed, outline.versionMin.number > version.number {
            version = outline.versionMin
        }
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
        takenSize += pending.count
        return pending
    }

    /// The rest of the file, with its end marker and checksum.
    public consuming func finish() -> [UInt8] {
        pending.append(Opcode.end.rawValue)
        var bytes = take()
        bytes.appendLittleEndian(checksum ^ headerCorrection)
        return bytes
    }

    /// The checksum is linear: that of the changed bits, and of zeros for all others, corrects it.
    private var headerCorrection: UInt64 {
        guard header != firstHeader else { return 0 }
        let zeros = [UInt8](repeating: 0, count: 64 << 10)
        var correction = CRC64.checksum(zip(header, firstHeader).map(^), in: header.indices)
        for start in stride(from: header.count, to: takenSize, by: zeros.count) {
            let range = 0..<min(zeros.count, takenSize - start)
            correction = CRC64.checksum(zeros, in: range, continuing: correction)
        }
        return correction
    }
}
