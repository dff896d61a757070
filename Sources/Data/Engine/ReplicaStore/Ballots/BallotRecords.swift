internal import MartletEssentials
internal import MartletPlacement
public import MartletRecords

/// What a node has stored as an acceptor, in `Family.meta`.
///
/// On disk. Never reorder or reuse.
///
///     key      "ballot-c", u16 the shard (big endian)
///     value    u64 (big endian): no ballot that the shard has used or promised has a higher
///   counter
///
///     key      "ballot-i", the key's position (u64, big endian) and its bytes
///     value    the last flush's timestamp and the time in ms (varints), the proposer (u16) and an
///              `AcceptedProposal`
public struct BallotRecords: Sendable {
    struct Intent: Sendable {
        let key: ObjectKey
        let flushStamp: UInt64
        /// By the shard's hybrid clock, which has passed every purge watermark.
        let acceptedMs: UInt64
        let proposer: NodeNumber
        let proposal: AcceptedProposal
    }

    public static let keysStart = Array("ballot-".utf8)
    public static let keysEnd = Array("ballot.".utf8)
    public static let ceilingsStart = Array("ballot-c".utf8)
    public static let intentsStart = Array("ballot-i".utf8)

    /// The maximum over all shards, since their number may have changed.
    private(set) var ceiling: UInt64 = 0
    private(set) var intents: [Intent] = []

    /// The keys that have an intent, each with the record that was accepted.
    public var accepted: [(key: ObjectKey, record: [UInt8])] {
        intents.map { ($0.key, $0.proposal.record) }
    }

    /// Nil if a record is malformed.
    public init?(_ records: [Record]) {
        do throws(DecodingError) {
            for record in records { try add(record) }
        } catch {
            return nil
        }
    }

    private mutating func add(_ record: Record) throws(DecodingError) {
        var (name, value) = (ByteReader(record.key), ByteReader(record.value))
        guard record.key.starts(with: Self.intentsStart) else {
            ceiling = max(ceiling, try value.readBigEndian())
            return try value.finish()
        }
        try name.skip(Self.intentsStart.count)
        let position = Position(rawValue: try name.readBigEndian())
        intents.append(
            Intent(
                key: ObjectKey(position: position, bytes: Array(record.key[name.offset...])),
                flushStamp: try value.readVarint(), acceptedMs: try value.readVarint(),
                proposer: NodeNumber(rawValue: try value.readLittleEndian()),
                proposal: try AcceptedProposal(from: &value)))
        try value.finish()
    }

    static func storing(ceiling: UInt64, ofShard shard: Int) -> WriteBatch.Change {
        var (name, value) = (ceilingsStart, [UInt8]())
        name.appendBigEndian(UInt16(shard))
        value.appendBigEndian(ceiling)
        return .put(.meta, key: name, value: value)
    }

    static func storing(_ intent: Intent) -> WriteBatch.Change {
        var value: [UInt8] = []
        value.reserveCapacity(32 + intent.proposal.record.count)
        value.appendVarint(intent.flushStamp)
        value.appendVarint(intent.acceptedMs)
        value.appendLittleEndian(intent.proposer.rawValue)
        intent.proposal.encode(into: &value)
        return .put(.meta, key: name(of: intent.key), value: value)
    }

    static func deleting(intentOf key: ObjectKey) -> WriteBatch.Change {
        .delete(.meta, key: name(of: key))
    }

    private static func name(of key: ObjectKey) -> [UInt8] {
        var name: [UInt8] = []
        name.reserveCapacity(16 + key.bytes.count)
        name += intentsStart
        name.appendBigEndian(key.position.rawValue)
        name += key.bytes
        return name
    }
}
