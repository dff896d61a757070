internal import MartletCausality
public import MartletEssentials

// The head record of a key. On disk and on the wire, the same bytes in both. Never reorder or
// reuse.
//
//     u8       format version, 1 to 5
//     u8       type: 1 string, 2 with collections, 3 an outline: with collections but without their
//              cells (both version 5). The highest bit is set when an entry has a deadline (kind 1)
//              or a hash field has a TTL entry
//     …        versions (`Versions`), if the type has the bit 0x40; from feature level 6 on
//     …        causal context (CausalContext+Coding)
//     varint   number of entries
//       u64    actor of the dot (little endian)     } per entry, ascending by dot
//       varint counter of the dot                   }
//       u64    stamp (little endian)                }
//       u8     content kind | deadline kind << 4    }
//       varint lift; the highest bit of the kinds   }
//              is set when there is one (version 4) }
//       varint deadline in ms since 1970            } deadline kinds 1 and 3
//       …      span                                 } deadline kinds 3 and 4
//       …      content                              }
//     …        marks of counters (CounterMark+Coding), from version 2 on
//     …        collections (Collections+Coding), in types 2 and 3
//     u32      the low half of XXH3-64 of all bytes before (little endian)
//
// Content kinds: 0 none, 1 register (varint length, bytes), 2 share of whole numbers (varint start,
// zigzag varint), 3 share of decimals (varint start, 16 bytes little endian, two's complement), 4
// expired register, 5 and 6 expired shares (as 2 and 3), 7 causal register (as 1; from version 3
// on). Deadline kinds: 0 none, 1 at, 2 never.
//
// Feature level 5 adds kinds to versions 4 and 5. Content: 8 register of a `SET NX` (as 1), 9 the
// same expired. Deadlines: 3 at and 4 never, each with a span. A span is two varints, modulo 2^64:
// how long before the entry's timestamp it starts, and how long after the later of that timestamp
// and the deadline it ends.
//
// The checksum is made by the coordinator and travels with the record, so that bytes which changed
// in memory, on a wire or on a disk are found by whoever decodes them.
//
// Version 2 came with counters that know what covers them. A record without shares and marks is
// written as version 1, which has no marks and no kinds 5 and 6, and in which shares have no start:
// each is read as a run that starts at its dot. Version 3 came with registers that say that they
// were written with a context, version 4 with lifts. A record is written as the oldest version that
// can say all of it, so that versions can live side by side while nothing new is written. A reader
// refuses versions above its own. Version 5 is only for keys that have held a collection.

extension Object {
    /// The newest version that is written and read.
    public static let formatVersion: UInt8 = 5
    private static let formatVersionWithoutCollections: UInt8 = 4
    private static let formatVersionWithoutLifts: UInt8 = 3
    private static let formatVersionWithoutCausal: UInt8 = 2
    private static let formatVersionWithoutCounters: UInt8 = 1

    private static let stringType: UInt8 = 1
    private static let collectionType: UInt8 = 2
    private static let outlineType: UInt8 = 3
    private static let deadlineFlag: UInt8 = 0x80
    private static let versionsFlag: UInt8 = 0x40
    private static let typeMask = ~(deadlineFlag | versionsFlag)
    /// What expired shares add to their content kind.
    private static let shareExpired: UInt8 = 3
    private static let causalRegister: UInt8 = 7
    private static let (conditionalRegister, expiredConditional): (UInt8, UInt8) = (8, 9)
    /// What a span adds to a deadline kind.
    private static let hasSpan: UInt8 = 2
    /// Beside the kinds of an entry.
    private static let liftFlag: UInt8 = 0x80

    /// What is sent for a corrupt object. Every decoder rejects it, whereas no bytes mean "absent".
    public static let invalidRecord: [UInt8] = [0]

    /// The whole object.
    public func encoded() -> [UInt8] {
        let bytes = encoded(outlining: nil)
        return isCorrupt ? Self.invalidRecord : bytes
    }

    /// The whole object if a frame can carry it, or else the outline.
    public func encodedForPeer() -> [UInt8] {
        isPaged && payloadSize > Self.payloadSizeMax ? outline() : encoded()
    }

    /// The head without the cells of its collections, but with their totals.
    ///
    /// - Parameter generation: names the cell records that go with it.
    public func outline(generation: UInt64 = 0, deltaCount: Int? = nil) -> [UInt8] {
        invariant(collections != nil, "only a collection has an outline")
        return encoded(outlining: generation, deltaCount: deltaCount)
    }

    @inline(__always)
    private func encoded(outlining generation: UInt64?, deltaCount: Int? = nil) -> [UInt8] {
        var bytes: [UInt8] = []
        let size = collections == nil ? payloadSize : generation == nil ? 64 + memorySize : 96
        bytes.reserveCapacity(56 + 32 * entries.count + 18 * context.actorCount + size)
        let version = formatVersion
        bytes.append(version)
        let type =
            collections == nil
            ? Self.stringType : generation == nil ? Self.collectionType : Self.outlineType
        bytes.append(
            type | (deadlineMsAny ? Self.deadlineFlag : 0)
                | (versions.isEmpty ? 0 : Self.versionsFlag))
        versions.encode(into: &bytes)
        context.encode(into: &bytes)
        bytes.appendVarint(UInt64(entries.count))
        for index in entries.indices { Self.encode(entries[index], into: &bytes) }
        if version > Self.formatVersionWithoutCounters { covered.encode(into: &bytes) }
        collections?.encode(
            into: &bytes, outlining: generation, deltaCount: deltaCount,
            generation == nil ? nil : lastLifeOutline)
        bytes.appendChecksum()
        return bytes
    }

    public init(decoding bytes: [UInt8]) throws(DecodingError) {
        try self.init(decoding: bytes, at: bytes.indices)
    }

    /// The same for a record that may be a later state of `known`, whose cells it then need not
    /// decode again.
    public init(decoding bytes: [UInt8], after known: borrowing Object) throws(DecodingError) {
        try self.init(
            decoding: bytes, at: bytes.indices, allowsOutline: false,
            known: known.collections.map { ($0, known.context) })
    }

    /// Reads the record that lies at `range`.
    public init(decoding bytes: [UInt8], at range: Range<Int>) throws(DecodingError) {
        try self.init(decoding: bytes, at: range, allowsOutline: false)
    }

    /// Reads a head record, which may be an outline. The result describes the key: its context,
    /// digest, type, size and lifetime. It must not be merged, written or shown to a command.
    public init(head bytes: [UInt8]) throws(DecodingError) {
        try self.init(decoding: bytes, at: bytes.indices, allowsOutline: true)
    }

    /// Verifies a whole record, but leaves its strings empty. The result has the record's context,
    /// digest, timestamps and lifetime, and is good for nothing else.
    public init(skimming bytes: [UInt8], at range: Range<Int>) throws(DecodingError) {
        try self.init(decoding: bytes, at: range, allowsOutline: false, skipsStrings: true)
    }

    init(
        decoding bytes: [UInt8], at range: Range<Int>, allowsOutline: Bool,
        skipsStrings: Bool = false, known: (collections: Collections, context: CausalContext)? = nil
    ) throws(DecodingError) {
        var reader = try ByteReader(checking: bytes, in: range)
        let version = try reader.readByte()
        guard 1...Self.formatVersion ~= version else { throw .unknownVersion(version) }
        let type = try reader.readByte()
        let hasCollections = version > Self.formatVersionWithoutCollections
        let isOutline = hasCollections && type & Self.typeMask == Self.outlineType
        let expected = hasCollections ? Self.collectionType : Self.stringType
        guard isOutline ? allowsOutline : type & Self.typeMask == expected else {
            throw .invalid("object type")
        }
        let versions = type & Self.versionsFlag == 0 ? Versions() : try Versions(from: &reader)
        let context = try CausalContext(from: &reader)
        let count = try reader.readCount()
        var entries = InlineFirst<Entry>()
        for _ in 0..<count {
            let entry = try Self.decodeEntry(from: &reader, version, skipsString: skipsStrings)
            guard entries.last.map({ $0.dot < entry.dot }) ?? true, context.contains(entry.dot),
                entry.hasContent || entry.hasDeadline
            else { throw .invalid("object entry") }
            entries.append(entry)
        }
        let marks = version == 1 ? [] : try [CounterMark](from: &reader, within: context)
        self.init(context: context, entries: entries, covered: marks)
        self.versions = versions
        if hasCollections {
            collections = try Collections(
                from: &reader, of: bytes, within: context, isOutline: isOutline,
                known: known.flatMap { context.includes($0.context) ? $0.collections : nil })
        }
        try reader.finish()
        guard deadlineMsAny == (type & Self.deadlineFlag != 0) else {
            throw .invalid("deadline flag")
        }
        if hasCollections, !isOutline { cacheLastLife() }
    }

    /// The same record or patch with other versions. Nothing else of it is decoded.
    public static func restamp(_ record: [UInt8], _ change: (inout Versions) -> Void)
        throws(DecodingError) -> [UInt8]
    {
        var reader = try ByteReader(checking: record, in: record.indices)
        var bytes = [try reader.readByte()]
        if bytes[0] == ObjectPatch.marker {
            bytes.appendSized(try restamp(try reader.readSized(), change))
        } else {
            let type = try reader.readByte()
            var versions = type & versionsFlag == 0 ? Versions() : try Versions(from: &reader)
            change(&versions)
            bytes.append(versions.isEmpty ? type & ~versionsFlag : type | versionsFlag)
            versions.encode(into: &bytes)
        }
        bytes += record[reader.offset..<record.count - ByteReader.checksumSize]
        bytes.appendChecksum()
        return bytes
    }

    /// Whether the record needs the feature level of collections, told by its first byte.
    public static func needsCollections(record: Span<UInt8>) -> Bool {
        !record.isEmpty && record[0] > formatVersionWithoutCollections
    }

    /// Whether the record is an outline, judging by two bytes.
    public static func isOutline(record: Span<UInt8>) -> Bool {
        record.count > 1 && record[0] == formatVersion && record[1] & typeMask == outlineType
    }

    /// Whether the record is a collection with its cells, judging by two bytes.
    public static func isWholeCollection(record: Span<UInt8>) -> Bool {
        record.count > 1 && record[0] == formatVersion
            && record[1] & typeMask == collectionType
    }

    /// The oldest that can say all that is here.
    private var formatVersion: UInt8 {
        guard collections == nil else { return Self.formatVersion }
        var version =
            covered.isEmpty ? Self.formatVersionWithoutCounters : Self.formatVersionWithoutCausal
        // By index: walking the list copies it.
        for index in entries.indices {
            if entries[index].isShare { version = max(version, Self.formatVersionWithoutCausal) }
            if entries[index].isCausal { version = max(version, Self.formatVersionWithoutLifts) }
            if entries[index].lift > 0 { version = Self.formatVersionWithoutCollections }
        }
        if hasSpans { version = Self.formatVersionWithoutCollections }
        return version
    }

    private var deadlineMsAny: Bool {
        for index in entries.indices {
            if case .at = entries[index].deadline { return true }
        }
        return collections?.tables.contains { $0.totals.expiringCount > 0 } ?? false
    }

    private static func encode(_ entry: Entry, into bytes: inout [UInt8]) {
        bytes.appendLittleEndian(entry.dot.actor.rawValue)
        bytes.appendVarint(entry.dot.counter)
        bytes.appendLittleEndian(entry.stamp.rawValue)
        let content: UInt8 =
            switch entry.content {
            case .none: 0
            case .register:
                entry.isConditional ? conditionalRegister : entry.isCausal ? causalRegister : 1
            case .share(let share): share.total.kind + (share.isExpired ? shareExpired : 0)
            case .expired: entry.isConditional ? expiredConditional : 4
            }
        var deadline: UInt8 =
            switch entry.deadline {
            case .none: 0
            case .at: 1
            case .never: 2
            }
        if !entry.span.isImplicit { deadline += hasSpan }
        bytes.append(content | deadline << 4 | (entry.lift > 0 ? liftFlag : 0))
        if entry.lift > 0 { bytes.appendVarint(entry.lift) }
        if case .at(let deadlineMs) = entry.deadline { bytes.appendVarint(deadlineMs) }
        if !entry.span.isImplicit {
            entry.span.encode(of: entry.stamp, deadlineMs: entry.deadlineMs, into: &bytes)
        }
        switch entry.content {
        case .none, .expired: break
        case .register(let value): bytes.appendSized(value)
        case .share(let share):
            bytes.appendVarint(share.start)
            share.total.encode(into: &bytes)
        }
    }

    private static func decodeEntry(
        from reader: inout ByteReader, _ version: UInt8, skipsString: Bool
    ) throws(DecodingError) -> Entry {
        let actor = Actor(rawValue: try reader.readLittleEndian())
        let dot = Dot(actor: actor, counter: try reader.readVarint())
        let stamp = Timestamp(rawValue: try reader.readLittleEndian())
        var kinds = try reader.readByte()
        var lift: UInt64 = 0
        if kinds & liftFlag != 0, version > formatVersionWithoutLifts {
            kinds &= ~liftFlag
            lift = try reader.readVarint()
            guard lift > 0, lift <= .max - stamp.rawValue else { throw .invalid("lift") }
        }
        let isOfLevel5 = kinds >> 4 > hasSpan || kinds & 0x0F >= conditionalRegister
        guard !isOfLevel5 || version > formatVersionWithoutLifts else {
            throw .invalid("kinds of an entry")
        }
        var entry = Entry(dot: dot, stamp: stamp, content: .none, deadline: .none)
        switch kinds >> 4 {
        case 0: break
        case 1, 1 + hasSpan:
            let deadlineMs = try reader.readVarint()
            // What is after it no client can have asked for.
            guard deadlineMs <= UInt64(Int64.max) else { throw .invalid("deadline") }
            entry.deadline = .at(deadlineMs)
        case 2, 2 + hasSpan: entry.deadline = .never
        default: throw .invalid("deadline kind")
        }
        if kinds >> 4 > hasSpan {
            entry.span = try TTLSpan(of: stamp, deadlineMs: entry.deadlineMs, from: &reader)
        }
        switch kinds & 0x0F {
        case 0: break
        case 1, causalRegister, conditionalRegister:
            guard kinds & 0x0F == 1 || version > formatVersionWithoutCausal else {
                throw .invalid("content kind")
            }
            if skipsString { _ = try reader.skipSized() }
            entry.content = .register(skipsString ? [] : try reader.readSized())
        case 2, 3, 5, 6:
            let isExpired = kinds & 0x0F > shareExpired
            guard version > 1 || !isExpired else { throw .invalid("content kind") }
            let start = version == 1 ? dot.counter : try reader.readVarint()
            guard 1...max(1, dot.counter) ~= start else { throw .invalid("start of a share") }
            let kind = kinds & 0x0F - (isExpired ? shareExpired : 0)
            var share = Share(start: start, total: try Amount(kind: kind, from: &reader))
            share.isExpired = isExpired
            entry.content = .share(share)
        case 4, expiredConditional: entry.content = .expired
        default: throw .invalid("content kind")
        }
        entry.isCausal = kinds & 0x0F == causalRegister
        entry.isConditional = kinds & 0x0F >= conditionalRegister
        entry.lift(asFarAs: lift)
        return entry
    }
}

extension TTLSpan {
    /// - Parameter stamp: of the TTL's entry.
    func encode(of stamp: Timestamp, deadlineMs: UInt64?, into bytes: inout [UInt8]) {
        let least = TTLSpan(since: stamp, deadlineMs: deadlineMs, covering: stamp)
        bytes.appendVarint(least.since.rawValue &- since.rawValue)
        bytes.appendVarint(until.rawValue &- least.until.rawValue)
    }

    init(of stamp: Timestamp, deadlineMs: UInt64?, from reader: inout ByteReader)
        throws(DecodingError)
    {
        self.init(since: stamp, deadlineMs: deadlineMs, covering: stamp)
        since = Timestamp(rawValue: since.rawValue &- (try reader.readVarint()))
        until = Timestamp(rawValue: until.rawValue &+ (try reader.readVarint()))
        guard since <= until, since < Self.end, stamp <= until, !isImplicit else {
            throw .invalid("span of a TTL")
        }
    }
}
