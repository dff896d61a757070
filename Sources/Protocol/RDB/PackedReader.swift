internal import MartletEssentials

/// Reads the entries of one of Redis' compact containers, each of which is a string in an RDB file.
struct PackedReader {
    enum Format: String { case zipmap, ziplist, intset, listpack }

    private static let endMarker: UInt8 = 0xFF

    private let format: Format
    private var input: RDBInput
    /// From the header; nil if there are too many entries for that field.
    private var announcedCount: UInt64?
    private var count: UInt64 = 0
    /// The size of each entry of an intset.
    private var integerSize = 0
    /// Whether entries are only counted, and returned empty.
    private var skipsContents = false

    /// The number of entries, or `countMax` if there are more. It copies none.
    static func count(in bytes: [UInt8], _ format: Format, upTo countMax: Int) throws -> Int {
        do {
            var reader = try PackedReader(bytes, format)
            if let count = reader.announcedCount, count <= bytes.count {
                return min(Int(count), countMax)
            }
            reader.skipsContents = true
            while reader.count < countMax, try reader.next() != nil {}
            return Int(reader.count)
        } catch RDBError.truncated {
            throw RDBError.corrupt("invalid \(format)")
        }
    }

    /// Calls `body` with each entry; integers are passed as decimal text.
    static func forEachEntry(
        in bytes: [UInt8], _ format: Format, _ body: ([UInt8]) throws -> Void
    ) throws {
        do {
            var reader = try PackedReader(bytes, format)
            while let entry = try reader.next() { try body(entry) }
        } catch RDBError.truncated {
            // The container ended, not the file.
            throw RDBError.corrupt("invalid \(format)")
        }
    }

    init(_ bytes: [UInt8], _ format: Format) throws {
        self.format = format
        input = RDBInput(bytes)
        switch format {
        case .zipmap:
            let pairs = try input.readByte()
            announcedCount = pairs < 254 ? UInt64(pairs) * 2 : nil
        case .ziplist, .listpack:
            guard try input.readUnsigned(size: 4) == bytes.count else { throw invalid }
            // The offset of the last entry.
            if format == .ziplist { try input.skip(4) }
            let entries = try input.readUnsigned(size: 2)
            announcedCount = entries < 0xFFFF ? entries : nil
        case .intset:
            integerSize = Int(try input.readUnsigned(size: 4))
            guard [2, 4, 8].contains(integerSize) else { throw invalid }
            announcedCount = try input.readUnsigned(size: 4)
        }
    }

    private var invalid: RDBError { .corrupt("invalid \(format)") }

    /// Throws `truncated` if the container is cut short.
    mutating func next() throws -> [UInt8]? {
        let entry =
            switch format {
            case .zipmap: try readZipmapEntry()
            case .ziplist: try readZiplistEntry()
            case .intset: try input.isAtEnd() ? nil : readInteger(size: integerSize)
            case .listpack: try readListpackEntry()
            }
        if entry != nil {
            count += 1
            guard count <= announcedCount ?? count else { throw invalid }
        } else {
            guard try input.isAtEnd(), count == announcedCount ?? count else { throw invalid }
        }
        return entry
    }

    private func text(of number: Int64) -> [UInt8] { skipsContents ? [] : [UInt8](decimal: number) }

    private mutating func readBytes(_ count: UInt64) throws -> [UInt8] {
        guard skipsContents else { return try input.readBytes(count) }
        try input.skip(count)
        return []
    }

    private mutating func readInteger(size: Int) throws -> [UInt8] {
        text(of: try input.readInteger(size: size))
    }

    /// A size in one byte, or 254 and four more. A value also has a count of trailing free bytes.
    private mutating func readZipmapEntry() throws -> [UInt8]? {
        let first = try input.readByte()
        guard first != Self.endMarker else { return nil }
        let size = first < 254 ? UInt64(first) : try input.readUnsigned(size: 4)
        let free = count % 2 == 1 ? try input.readByte() : 0
        let bytes = try readBytes(size)
        try input.skip(UInt64(free))
        return bytes
    }

    /// The size of the previous entry, an encoding byte and the data.
    private mutating func readZiplistEntry() throws -> [UInt8]? {
        let previousSize = try input.readByte()
        guard previousSize != Self.endMarker else { return nil }
        if previousSize == 254 { try input.skip(4) }
        let code = try input.readByte()
        switch code {
        case 0x00...0x3F: return try readBytes(UInt64(code))
        case 0x40...0x7F:
            return try readBytes(UInt64(code & 0x3F) << 8 | input.readUnsigned(size: 1))
        case 0x80...0xBF: return try readBytes(input.readUnsigned(size: 4, bigEndian: true))
        case 0xC0: return try readInteger(size: 2)
        case 0xD0: return try readInteger(size: 4)
        case 0xE0: return try readInteger(size: 8)
        case 0xF0: return try readInteger(size: 3)
        case 0xF1...0xFD: return text(of: Int64(code - 0xF1))
        case 0xFE: return try readInteger(size: 1)
        default: throw invalid
        }
    }

    /// An encoding byte, the data, and the size of both in groups of seven bits.
    private mutating func readListpackEntry() throws -> [UInt8]? {
        let start = input.offset
        let code = try input.readByte()
        let entry: [UInt8]
        switch code {
        case 0x00...0x7F: entry = text(of: Int64(code))
        case 0x80...0xBF: entry = try readBytes(UInt64(code & 0x3F))
        case 0xC0...0xDF:
            let bits = Int64(code & 0x1F) << 8 | Int64(try input.readByte())
            entry = text(of: bits < 1 << 12 ? bits : bits - 1 << 13)
        case 0xE0...0xEF:
            entry = try readBytes(UInt64(code & 0x0F) << 8 | input.readUnsigned(size: 1))
        case 0xF0: entry = try readBytes(input.readUnsigned(size: 4))
        case 0xF1...0xF3: entry = try readInteger(size: Int(code - 0xF1) + 2)
        case 0xF4: entry = try readInteger(size: 8)
        case Self.endMarker: return nil
        default: throw invalid
        }
        // Redis writes a leading zero group for sizes such as 16,383, so go by value, not width.
        let size = input.offset - start
        var written = 0
        for _ in 0..<5 where written < size {
            written = written << 7 | Int(try input.readByte() & 0x7F)
        }
        guard written == size else { throw invalid }
        return entry
    }
}
