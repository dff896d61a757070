internal import MartletEssentials
internal import MartletRecords

// The state of a journal. On disk. Never reorder or reuse. All numbers are varints.
//
//     part 0   generation, boot, complete since (ms), start position, count, closed segments
//     part 1   the open segment; written with every record
//     segment  end position, bytes, time of the first and of the last record (ms)

/// The bounds of one journal of changed keys. It returns the writes that keep the disk in step.
///
/// Records are counted in segments, so that trimming reads nothing and takes one range deletion.
struct Journal: Equatable, Sendable {
    private struct Segment: Equatable, Sendable {
        var end = JournalPosition.zero
        var bytes = 0
        var firstMs: UInt64 = 0
        var lastMs: UInt64 = 0
    }

    /// A segment ends at this fraction of the retention or of the size limit.
    private static let segmentsPerLimit = 16
    /// Many range deletions would slow the reads.
    private static let segmentMsMin: UInt64 = 1000
    /// Age and size close at most 16 each, unless a limit is raised or the clock goes back.
    private static let segmentsMax = 64
    /// `completeSinceMs` until the cluster's time is known.
    static let undated = UInt64.max

    let index: Int
    private(set) var generation: UInt64 = 0
    /// The machine's boot if the node shows writes before they are synced; otherwise 0.
    var boot: UInt64 = 0
    var completeSinceMs = Journal.undated
    /// Entries up to here are gone.
    private(set) var start = JournalPosition.zero
    private var closed: [Segment] = []
    private var open = Segment()

    init(index: Int) { self.index = index }

    var end: JournalPosition { open.end }

    var bytes: Int { closed.reduce(open.bytes) { $0 + $1.bytes } }

    /// - Precondition: there are between one and `JournalRecord.entriesMax` entries.
    mutating func append(_ entries: [JournalEntry], run: UInt64, nowMs: UInt64) -> WriteBatch.Change
    {
        invariant((1...JournalRecord.entriesMax).contains(entries.count), "the size of a record")
        let record = JournalRecord(previous: end, run: run, timeMs: nowMs, entries: entries)
        let key = JournalKey.record(index, last: record.end.sequence)
        var value: [UInt8] = []
        record.encode(into: &value)
        if open.bytes == 0 { open.firstMs = nowMs }
        (open.end, open.lastMs) = (record.end, max(open.lastMs, nowMs))
        open.bytes += key.count + value.count
        return .put(.trees, key: key, value: value)
    }

    /// Drops the segments that are older than the retention, or exceed the size limit.
    mutating func trim(retentionMs: UInt64, bytesMax: Int, nowMs: UInt64) -> [WriteBatch.Change] {
        let spanMs = max(retentionMs / UInt64(Self.segmentsPerLimit), Self.segmentMsMin)
        let isOpenFull =
            open.bytes > bytesMax / Self.segmentsPerLimit
            || open.bytes > 0 && nowMs > open.firstMs + spanMs
        let closes = isOpenFull && closed.count < Self.segmentsMax
        if closes { closed.append(exchange(&open, with: Segment(end: end))) }
        let former = start
        while let first = closed.first, nowMs > first.lastMs + retentionMs || bytes > bytesMax {
            (start, completeSinceMs) = (first.end, max(completeSinceMs, first.lastMs + 1))
            closed.removeFirst()
        }
        guard start != former else { return closes ? state : [] }
        return [deletion(before: start.sequence + 1)] + state
    }

    /// Empties the journal for cursors of a new generation.
    mutating func reset(generation: UInt64) -> [WriteBatch.Change] {
        self.generation = generation
        return restart(at: .zero)
    }

    /// Empties the journal and skips a position, so that no existing cursor continues.
    mutating func invalidate(run: UInt64) -> [WriteBatch.Change] {
        restart(at: JournalPosition(run: run, sequence: end.sequence + 1))
    }

    private mutating func restart(at position: JournalPosition) -> [WriteBatch.Change] {
        (start, closed, open) = (position, [], Segment(end: position))
        completeSinceMs = Self.undated
        return [deletion(before: .max)] + state
    }

    private func deletion(before sequence: UInt64) -> WriteBatch.Change {
        .deleteRange(
            .trees, from: JournalKey.record(index, last: 0),
            to: JournalKey.record(index, last: sequence))
    }
}

extension Journal {
    /// Stores both parts of the state.
    var state: [WriteBatch.Change] {
        var value: [UInt8] = []
        for number in [generation, boot, completeSinceMs] { value.appendVarint(number) }
        start.encode(into: &value)
        value.appendVarint(UInt64(closed.count))
        for segment in closed { Self.encode(segment, into: &value) }
        return [.put(.trees, key: JournalKey.state(index, part: 0), value: value), tail]
    }

    /// Stores the part that `append` changes.
    var tail: WriteBatch.Change {
        var value: [UInt8] = []
        Self.encode(open, into: &value)
        return .put(.trees, key: JournalKey.state(index, part: 1), value: value)
    }

    /// - Parameter parts: the values of the state, in the order of their keys.
    init(index: Int, parts: [[UInt8]]) throws(DecodingError) {
        self.index = index
        guard parts.count == 2 else { throw .invalid("parts of a journal's state") }
        var reader = ByteReader(parts[0] + parts[1])
        generation = try reader.readVarint()
        boot = try reader.readVarint()
        completeSinceMs = try reader.readVarint()
        start = try JournalPosition(from: &reader)
        for _ in 0..<(try reader.readCount(max: Self.segmentsMax)) {
            closed.append(try Self.segment(from: &reader))
        }
        open = try Self.segment(from: &reader)
        try reader.finish()
    }

    private static func encode(_ segment: Segment, into bytes: inout [UInt8]) {
        segment.end.encode(into: &bytes)
        bytes.appendVarint(UInt64(segment.bytes))
        bytes.appendVarint(segment.firstMs)
        bytes.appendVarint(segment.lastMs)
    }

    private static func segment(from reader: inout ByteReader) throws(DecodingError) -> Segment {
        let end = try JournalPosition(from: &reader)
        let bytes = try reader.readVarint()
        let (firstMs, lastMs) = (try reader.readVarint(), try reader.readVarint())
        guard max(bytes, firstMs, lastMs) < 1 << 56 else { throw .invalid("journal segment") }
        return Segment(end: end, bytes: Int(bytes), firstMs: firstMs, lastMs: lastMs)
    }
}
