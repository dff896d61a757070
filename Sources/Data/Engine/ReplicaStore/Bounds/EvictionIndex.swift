internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

// One record for each live key of a bound that evicts, in `Family.trees`, after the trees' log.
// A shard deletes its records at startup, so no other run reads them. Integers are big endian.
//
//     key    `TreeLog.keysEnd`, u16 shard, u64 the bound's ID, the name of the key's head record
//     value  u64 the object's lasting fingerprint, varint its size

/// The keys of one cache on one shard, in ring order. Walking it reads no values, no tombstones and
/// no other keys.
struct EvictionIndex: Sendable {
    struct Candidate: Sendable {
        let key: ObjectKey
        /// Nil to evict the key even if it has changed.
        var version: UInt64?
        let size: Int
    }

    private var prefix: [UInt8]

    init(shard: Int, bound id: UInt64) {
        prefix = Self.start(ofShard: shard)
        prefix.appendBigEndian(id)
    }

    private static func start(ofShard shard: Int) -> [UInt8] {
        var bytes = TreeLog.keysEnd
        bytes.appendBigEndian(UInt16(clamping: shard))
        return bytes
    }

    /// Deletes all indexes of a shard. The last shard includes those that only an earlier run had.
    static func deletion(_ settings: ShardSettings) -> WriteBatch.Change {
        let next = settings.shard + 1 < settings.shards ? settings.shard + 1 : .max
        return .deleteRange(.trees, from: start(ofShard: settings.shard), to: start(ofShard: next))
    }

    func range(_ positions: ClosedRange<Position>) -> KeyRange {
        KeyRange(
            from: prefix + RecordKey.first(at: positions.lowerBound),
            to: prefix + RecordKey.end(of: positions.upperBound))
    }

    func deletion(
        of positions: ClosedRange<Position> = Position(rawValue: 0)...Position(rawValue: .max)
    ) -> WriteBatch.Change {
        .deleteRange(.trees, from: range(positions).from, to: range(positions).to)
    }

    /// Makes the key's record match its object.
    func update(_ key: ObjectKey, _ object: Object) -> WriteBatch.Change {
        let (name, usage) = (prefix + RecordKey.head(of: key), BoundUsage(key, object))
        guard usage.keys > 0 else { return .delete(.trees, key: name) }
        var value: [UInt8] = []
        value.appendBigEndian(object.lastingFingerprint)
        value.appendVarint(UInt64(usage.bytes))
        return .put(.trees, key: name, value: value)
    }

    /// Nil for a malformed record, which the next count of its partition replaces.
    func candidate(in record: Record) -> Candidate? {
        var reader = ByteReader(record.value)
        guard case .head(let key) = RecordKind(of: Array(record.key.dropFirst(prefix.count))),
            let version = try? reader.readBigEndian(UInt64.self),
            let size = try? reader.readVarint(), size < 1 << 48
        else { return nil }
        return Candidate(key: key, version: version, size: Int(size))
    }
}
