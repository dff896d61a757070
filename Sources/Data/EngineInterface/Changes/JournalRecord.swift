internal import MartletAntiEntropy
public import MartletEssentials
public import MartletPlacement
public import MartletRecords

// The journals of changed keys, in `Family.trees` after the eviction indexes. On disk and, as far
// as records go, on the wire, from feature level 4 on. Never reorder or reuse.
//
//     key       `TreeLog.keysEnd`, 0xFF, 0xFF, then
//               0, u16 journal, u8 part             its state: see `Journal`
//               1, u16 journal, u64 last sequence   a record (big endian)
//               2, …                                not a journal's: see `IndexKeys`
//     record    previous position, run, time in ms, count (varints), entries
//     position  run, sequence (varints)
//     entry     database (1), key (varint size and bytes)

/// The place after an entry of a journal.
///
/// Sequence numbers are contiguous. The run of the node that wrote the entry plays the part of a
/// Raft term: if a journal has the position, it has the same history up to there.
public struct JournalPosition: Hashable, Sendable {
    /// The beginning of every journal.
    public static let zero = JournalPosition(run: 0, sequence: 0)

    public let run: UInt64
    public let sequence: UInt64

    public init(run: UInt64, sequence: UInt64) { (self.run, self.sequence) = (run, sequence) }

    public func encode(into bytes: inout [UInt8]) {
        bytes.appendVarint(run)
        bytes.appendVarint(sequence)
    }

    public init(from reader: inout ByteReader) throws(DecodingError) {
        run = try reader.readVarint()
        sequence = try reader.readVarint()
        guard sequence < 1 << 62 else { throw .invalid("sequence number") }
    }
}

/// A key that has changed.
public struct JournalEntry: Hashable, Sendable {
    public let database: Database
    public let key: [UInt8]

    public init(_ key: [UInt8], in database: Database) {
        (self.database, self.key) = (database, key)
    }
}

/// Consecutive entries from one write batch. Sharing a record saves a put per change.
public struct JournalRecord: Equatable, Sendable {
    /// A reader fetches whole records, so they end at this many entries, or after so many bytes.
    package static let (entriesMax, bytesMax) = (128, 16 << 10)

    public let previous: JournalPosition
    public let run: UInt64
    public let timeMs: UInt64
    public let entries: [JournalEntry]

    public init(previous: JournalPosition, run: UInt64, timeMs: UInt64, entries: [JournalEntry]) {
        (self.previous, self.run, self.timeMs, self.entries) = (previous, run, timeMs, entries)
    }

    /// The position after its first `count` entries.
    public func position(after count: Int) -> JournalPosition {
        count == 0
            ? previous : JournalPosition(run: run, sequence: previous.sequence + UInt64(count))
    }

    public var end: JournalPosition { position(after: entries.count) }

    /// The entries after `start`, up to the sequence number `last`. Nil if the record does not
    /// continue from `start`.
    public func slice(after start: JournalPosition, through last: UInt64) -> JournalRecord? {
        guard previous.sequence <= start.sequence, start.sequence < min(end.sequence, last),
            case let skipped = Int(start.sequence - previous.sequence),
            position(after: skipped) == start
        else { return nil }
        let rest = entries.dropFirst(skipped).prefix(Int(clamping: last - start.sequence))
        return JournalRecord(previous: start, run: run, timeMs: timeMs, entries: Array(rest))
    }

    public func encode(into bytes: inout [UInt8]) {
        previous.encode(into: &bytes)
        bytes.appendVarint(run)
        bytes.appendVarint(timeMs)
        bytes.appendVarint(UInt64(entries.count))
        for entry in entries {
            bytes.append(entry.database.number)
            bytes.appendSized(entry.key)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodingError) {
        previous = try JournalPosition(from: &reader)
        run = try reader.readVarint()
        timeMs = try reader.readVarint()
        var entries: [JournalEntry] = []
        for _ in 0..<(try reader.readCount(max: Self.entriesMax)) {
            guard let database = Database(try reader.readByte()) else { throw .invalid("database") }
            entries.append(JournalEntry(try reader.readSized(), in: database))
        }
        self.entries = entries
    }
}

/// What can be read of a journal now.
public struct JournalExtent: Equatable, Sendable {
    public let journal: Int
    /// See `ChangeStream.generation`.
    public let generation: UInt64
    public let start: JournalPosition
    public let end: JournalPosition
    /// It still has every change that its shard has stored since then.
    public let completeSinceMs: UInt64

    public init(
        journal: Int, generation: UInt64, start: JournalPosition, end: JournalPosition,
        completeSinceMs: UInt64
    ) {
        (self.journal, self.generation, self.start, self.end) = (journal, generation, start, end)
        self.completeSinceMs = completeSinceMs
    }
}

/// A read of the records that hold some entries of a journal.
public struct JournalScan: Sendable {
    public static let family = Family.trees

    public let start: [UInt8]
    public let end: [UInt8]
    public let limits: ScanLimits

    public init(journal: Int, sequences: ClosedRange<UInt64>, bytesMax: Int) {
        start = JournalKey.record(journal, last: sequences.lowerBound)
        end = JournalKey.record(
            journal, last: sequences.upperBound + UInt64(JournalRecord.entriesMax))
        limits = ScanLimits(entriesMax: sequences.count, bytesMax: bytesMax)
    }
}

/// The names of the journals' records.
public enum JournalKey {
    private static let prefix = TreeLog.keysEnd + [0xFF, 0xFF]

    /// The range of all journals' states, which a start reads.
    public static let statesStart = prefix + [0]
    public static let statesEnd = prefix + [1]

    package static func state(_ journal: Int, part: UInt8) -> [UInt8] {
        var key = statesStart
        key.appendBigEndian(UInt16(journal))
        return key + [part]
    }

    /// Nil unless the key names a part of a state.
    package static func journal(ofState key: [UInt8]) -> Int? {
        guard key.count == statesStart.count + 3 else { return nil }
        return Int(key[key.count - 3]) << 8 | Int(key[key.count - 2])
    }

    package static func record(_ journal: Int, last sequence: UInt64) -> [UInt8] {
        var key = statesEnd
        key.appendBigEndian(UInt16(journal))
        key.appendBigEndian(sequence)
        return key
    }
}
