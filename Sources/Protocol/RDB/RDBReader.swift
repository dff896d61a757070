/// One key of an RDB file.
public struct RDBKey: Sendable, Equatable {
    public var database: UInt64
    /// Empty, with the contents `.tooLarge`, if the name itself exceeds the size limit.
    public var name: [UInt8]
    /// Milliseconds since 1970, at least 1; nil for a key that does not expire.
    public var deadlineMs: UInt64?
    public var contents: RDBContents
}

/// Reads an RDB file of Redis 2 to 8 or Valkey 9, holding one value at a time.
///
///     header (9), items, 0xFF, CRC-64 of all before (8; since version 5, and 0 if disabled)
///     item: an opcode and its operands, or a type code, a key and a value
public struct RDBReader: Sendable {
    public enum Item: Sendable, Equatable {
        case key(RDBKey)
        /// Data outside the keys that Martlet cannot hold, such as a function library.
        case unsupported(kind: String, name: [UInt8])
    }

    /// The kind of the item that follows a key which Redis' `BLESS` has protected from eviction.
    public static let noEviction = "NO-EVICT flag of a key"

    /// More than a cluster stores.
    private static let librarySizeMax = 16 << 20
    /// Names are read even if values are not; Martlet's keys are far shorter.
    private static let nameSizeMax = 1 << 20

    public let version: RDBVersion
    /// Whether the file says that it is the start of an AOF; known once an item has been read.
    public private(set) var isAOFBase = false
    /// The code of the function library that `next` has just returned; nil for any other item, and
    /// if it is too large or in the format of Redis 7.0's release candidates.
    public private(set) var libraryCode: [UInt8]?
    /// A Valkey that is importing slots has only some of their keys. Set this if the keys of slots
    /// that it does not own are ignored anyway.
    public var acceptsSlotImports = false
    private let valueSizeMax: Int
    private var database: UInt64 = 0
    private var templates = HashTemplates()
    private var isFinished = false
    /// The latest key, if its `noEviction` item is yet to be returned.
    private var protectedKey: [UInt8]?

    public static func startsFile(_ input: inout RDBInput) throws -> Bool {
        RDBVersion.magicSize(of: try input.peek(RDBVersion.headerSize)) != nil
    }

    /// Reads the header, which must be the first thing in `input`.
    ///
    /// - Parameter valueSizeMax: for a string, or for all elements together plus 8 bytes each.
    public init(_ input: inout RDBInput, valueSizeMax: Int) throws {
        version = try RDBVersion(header: input.readBytes(UInt64(RDBVersion.headerSize)))
        self.valueSizeMax = valueSizeMax
    }

    /// Nil once the checksum is verified; `input` is then at the first byte after it.
    ///
    /// - Parameter sink: if it gets parts, the key's contents are only the last one.
    public mutating func next(from input: inout RDBInput, sink: PartSink? = nil) throws -> Item? {
        var deadlineMs: UInt64?
        var (hasMetadata, isProtected) = (false, false)
        libraryCode = nil
        if let name = protectedKey.take() { return .unsupported(kind: Self.noEviction, name: name) }
        while !isFinished {
            let byte = try input.readByte()
            switch Opcode(rawValue: byte) {
            case nil:
                var key = try readKey(TypeCode(byte, in: version), from: &input, sink)
                key.deadlineMs = deadlineMs
                if hasMetadata { key.contents = .unsupported("key with module metadata") }
                if isProtected { protectedKey = key.name }
                return .key(key)
            case .expiryMs:
                let time = try input.readInteger(size: 8)
                deadlineMs = time == -1 ? nil : UInt64(max(time, 1))
            case .expirySeconds: deadlineMs = UInt64(max(try input.readInteger(size: 4) * 1000, 1))
            case .database: database = try input.readLength()
            case .idleTime: try input.skipLengths(1)
            case .frequency: try input.skip(1)
            case .databaseSize: try input.skipLengths(2)
            case .slotInfo: try input.skipLengths(3)
            case .auxiliaryField: try readAuxiliaryField(from: &input)
            case .hashTemplate where version.isValkey, .noEviction where version.isValkey:
                throw RDBError.unsupported("RDB type \(byte)")
            case .noEviction: isProtected = true
            case .hashTemplate: try templates.readTemplate(from: &input)
            case .keyMetadataOrSlotImport where version.isValkey:
                guard acceptsSlotImports else {
                    throw RDBError.unsupported("a file saved during a slot migration")
                }
                // The job's name, and the first and last slot of each range.
                try input.skipString()
                for _ in 0..<(try input.readLength()) { try input.skipLengths(2) }
            case .keyMetadataOrSlotImport:
                try input.skipKeyMetadata()
                hasMetadata = true
            case .moduleData:
                return .unsupported(
                    kind: "module data", name: Array(try input.skipModuleValue().utf8))
            case .function:
                libraryCode = try input.readString(sizeMax: Self.librarySizeMax)
                return .unsupported(
                    kind: "function library", name: Self.libraryName(in: libraryCode ?? []))
            case .functionOfCandidates:
                // The name, the engine, an optional description and the code.
                let name = try input.readString(sizeMax: Self.nameSizeMax) ?? []
                try input.skipString()
                if try input.readLength() != 0 { try input.skipString() }
                try input.skipString()
                return .unsupported(kind: "function library", name: name)
            case .end: try finish(&input)
            }
        }
        return nil
    }

    private func readKey(_ type: TypeCode, from input: inout RDBInput, _ sink: PartSink?) throws
        -> RDBKey
    {
        let name = try input.readString(sizeMax: Self.nameSizeMax)
        let contents = try ValueDecoder.decode(
            type, from: &input, version: version, templates: templates,
            within: ValueBudget(sizeMax: valueSizeMax, sink: sink))
        return RDBKey(
            database: database, name: name ?? [], contents: name == nil ? .tooLarge : contents)
    }

    private mutating func readAuxiliaryField(from input: inout RDBInput) throws {
        let name = String(decoding: try input.readString(sizeMax: 16) ?? [], as: UTF8.self)
        let isSet = try input.readString(sizeMax: 1) == [UInt8(ascii: "1")]
        if name == "aof-preamble" || name == "aof-base" { isAOFBase = isSet }
    }

    private mutating func finish(_ input: inout RDBInput) throws {
        if version.hasChecksum {
            let (actual, written) = (input.checksum, try input.readUnsigned(size: 8))
            guard written == 0 || written == actual else {
                throw RDBError.corrupt("wrong checksum")
            }
        }
        isFinished = true
    }

    /// The first line is like `#!lua name=mylib`.
    private static func libraryName(in code: [UInt8]) -> [UInt8] {
        let prefix = "name=".utf8
        let words = code.prefix { $0 != UInt8(ascii: "\n") }.split(separator: UInt8(ascii: " "))
        return words.first { $0.starts(with: prefix) }.map { Array($0.dropFirst(prefix.count)) }
            ?? []
    }
}
