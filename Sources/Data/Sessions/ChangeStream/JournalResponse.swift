internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletRESP

// On the wire, as a RESP reply: null if unavailable, an integer for a `Gap`, or else a string:
//
//     count (varint), then for each journal: start position, whether it is exhausted (1),
//     count (varint), records

/// A member's response to a `JournalRequest`.
enum JournalResponse: Equatable, Sendable {
    /// The next entries of one journal.
    struct Slice: Equatable, Sendable {
        let start: JournalPosition
        var records: [JournalRecord] = []
        /// Whether the journal has nothing readable after them.
        var isExhausted: Bool
    }

    /// Why a member cannot continue from a cursor. On the wire. Never reorder or reuse.
    enum Gap: Int64, Error, Sendable {
        case newerGeneration = 1
        case trimmed, rolledBack, unreadable, notCovered

        func reason(at node: NodeNumber) -> String {
            switch self {
            case .newerGeneration: "the keys were flushed, or the journaled keyspaces have changed"
            case .trimmed:
                "node \(node) has dropped unread entries: they exceeded the retention or "
                    + "'journal-bytes-max', or the node was restored or lost power"
            case .rolledBack: "the journal of node \(node) was rolled back"
            case .unreadable: "unread journal entries of node \(node) are missing or corrupt"
            case .notCovered:
                "node \(node) was unreachable when the cursor was made, and its journal does not "
                    + "reach back to that time"
            }
        }
    }

    /// By journal.
    case slices([Slice])
    case gap(Gap)
    /// The member is unreachable, busy or behind. Its entries are read later.
    case unavailable

    var reply: Reply {
        switch self {
        case .unavailable: return .null
        case .gap(let gap): return .integer(gap.rawValue)
        case .slices(let slices):
            var bytes: [UInt8] = []
            bytes.appendVarint(UInt64(slices.count))
            for slice in slices {
                slice.start.encode(into: &bytes)
                bytes.append(slice.isExhausted ? 1 : 0)
                bytes.appendVarint(UInt64(slice.records.count))
                for record in slice.records { record.encode(into: &bytes) }
            }
            return .bulk(bytes)
        }
    }

    /// - Parameter reply: nil if the member has not responded.
    init(_ reply: Reply?) {
        if case .integer(let number) = reply, let gap = Gap(rawValue: number) {
            self = .gap(gap)
        } else if case .bulk(let bytes) = reply, let slices = try? Self.slices(in: bytes) {
            self = .slices(slices)
        } else {
            self = .unavailable
        }
    }

    private static func slices(in bytes: [UInt8]) throws(DecodingError) -> [Slice] {
        var (reader, slices) = (ByteReader(bytes), [Slice]())
        for _ in 0..<(try reader.readCount()) {
            let start = try JournalPosition(from: &reader)
            var slice = Slice(start: start, isExhausted: try reader.readByte() != 0)
            for _ in 0..<(try reader.readCount()) {
                slice.records.append(try JournalRecord(from: &reader))
            }
            slices.append(slice)
        }
        try reader.finish()
        return slices
    }
}
