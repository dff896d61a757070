public import MartletEssentials
public import MartletPlacement

// The records of the hints family. On disk. Never reorder or reuse.
//
// An account says how many hints of a partition wait for one node:
//
//     key    u8   kind, 1
//            u16  target: the node's number (big endian)
//            u16  name of the partition (big endian)
//     value  u8   format version, 2
//            varint  records
//            varint  bytes, of keys and values
//            varint  how long the oldest had waited, in ms, while some run of the node could count
//            varint  since when something is missing that was dropped, in ms; 0: nothing is
//            u8   flags, unless none is set
//                   1  some of the hints may be patches (from feature level 4 on)
//                   2  some may have writes that no replica has (from feature level 6 on)
//                   4  none has
//
// Version 1 said when the oldest was kept, by the wall clock in ms, and is still read.
//
// A hint is an object that its target has missed:
//
//     key    u8   kind, 2
//            u16  target (big endian)
//            u64  position of the key (big endian)
//            varint length of the key in bytes
//            …    key
//     value  u8   format version, 1
//            varint  when it was kept, in ms since 1970: for people, nothing goes by it
//            …    the object (Object+Coding)
//
// From feature level 4 on, a hint may hold an `ObjectPatch`. Its key then ends with two more u64
// (big endian): the number of events in its context, so that a key's patches sort causally, and its
// fingerprint.
//
// Target first, since what happens to many hints at once happens to those of one target: they are
// delivered in the order of positions, and those of a partition that are past a bound are one
// range, as are those of a node that has left. A read of one key asks for it under each target
// that has hints in its partition; accounts say which, and in practice there are one or two.

/// Names and values of records in the hints family.
public enum HintRecord {
    private static let version: UInt8 = 1
    private static let accountVersion: UInt8 = 2
    private static let accountKind: UInt8 = 1
    private static let hintKind: UInt8 = 2

    /// Where the accounts begin, and where they end.
    public static let accountsStart: [UInt8] = [accountKind]
    public static let accountsEnd: [UInt8] = [accountKind + 1]

    // MARK: Accounts

    /// The key of the account of what `target` misses in a partition.
    public static func accountKey(_ target: NodeNumber, _ partition: PartitionName) -> [UInt8] {
        var bytes = [accountKind]
        bytes.appendBigEndian(target.rawValue)
        bytes.appendBigEndian(partition.rawValue)
        return bytes
    }

    /// The node and the partition that an account is about.
    public static func parseAccountKey(
        _ bytes: [UInt8]
    ) throws(DecodingError) -> (target: NodeNumber, partition: PartitionName) {
        var reader = ByteReader(bytes)
        guard try reader.readByte() == accountKind else { throw .invalid("kind of record") }
        let target = NodeNumber(rawValue: try reader.readBigEndian())
        let partition = PartitionName(rawValue: try reader.readBigEndian())
        try reader.finish()
        return (target, partition)
    }

    /// What an account says.
    public struct Account: Sendable, Equatable {
        public var records: Int
        /// Of keys and values.
        public var bytes: Int
        /// How long the oldest has waited, while some run of the node could count.
        public var ageMs: UInt64
        /// Since when the target misses what was dropped; 0 when it does not.
        public var dirtySinceMs: UInt64
        /// Whether some of the hints may be patches.
        public var hasPatches = false
        /// Whether some may have writes that no replica has; nil if that was not recorded.
        public var hasSoleCopies: Bool?

        public init(records: Int, bytes: Int, ageMs: UInt64, dirtySinceMs: UInt64) {
            self.records = records
            self.bytes = bytes
            self.ageMs = ageMs
            self.dirtySinceMs = dirtySinceMs
        }
    }

    /// An account as it is stored.
    public static func value(of account: Account) -> [UInt8] {
        var bytes = [accountVersion]
        bytes.appendVarint(UInt64(account.records))
        bytes.appendVarint(UInt64(account.bytes))
        bytes.appendVarint(account.ageMs)
        bytes.appendVarint(account.dirtySinceMs)
        let flags: UInt8 =
            (account.hasPatches ? 1 : 0) | (account.hasSoleCopies.map { $0 ? 2 : 4 } ?? 0)
        if flags != 0 { bytes.append(flags) }
        return bytes
    }

    /// - Parameters:
    ///   - wallMs: the present, by which accounts of version 1 have an age.
    ///   - ageMsMax: what such an age is at most: a wall clock may be wrong, and hints must not go
    ///     for that.
    public static func parseAccountValue(
        _ bytes: [UInt8], wallMs: UInt64, ageMsMax: UInt64
    ) throws(DecodingError) -> Account {
        var reader = ByteReader(bytes)
        let found = try reader.readByte()
        guard found == version || found == accountVersion else { throw .unknownVersion(found) }
        guard let records = Int(exactly: try reader.readVarint()),
            let size = Int(exactly: try reader.readVarint())
        else { throw .invalid("hint account") }
        var ageMs = try reader.readVarint()
        if found == version { ageMs = min(wallMs - min(wallMs, ageMs), ageMsMax) }
        let dirtySinceMs = try reader.readVarint()
        var account = Account(
            records: records, bytes: size, ageMs: ageMs, dirtySinceMs: dirtySinceMs)
        if reader.remaining > 0 {
            let flags = try reader.readByte()
            guard 1...5 ~= flags else { throw .invalid("hint account") }
            account.hasPatches = flags & 1 != 0
            if flags > 1 { account.hasSoleCopies = flags & 2 != 0 }
        }
        try reader.finish()
        return account
    }

    // MARK: Hints

    /// The key of the hint that `target` has missed `key`.
    public static func key(_ target: NodeNumber, _ key: ObjectKey) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(1 + 2 + 8 + 3 + key.bytes.count)
        bytes.append(hintKind)
        bytes.appendBigEndian(target.rawValue)
        bytes.appendBigEndian(key.position.rawValue)
        bytes.appendSized(key.bytes)
        return bytes
    }

    /// The key of a hint that holds a patch.
    public static func key(
        _ target: NodeNumber, _ key: ObjectKey, events: UInt64, fingerprint: UInt64
    ) -> [UInt8] {
        var bytes = self.key(target, key)
        bytes.appendBigEndian(events)
        bytes.appendBigEndian(fingerprint)
        return bytes
    }

    /// The keys of all hints for `target` at positions in `range`: start and end.
    public static func range(
        _ target: NodeNumber, _ range: ClosedRange<Position>
    ) -> (start: [UInt8], end: [UInt8]) {
        var start = [hintKind]
        start.appendBigEndian(target.rawValue)
        var end = start
        start.appendBigEndian(range.lowerBound.rawValue)
        end.appendBigEndian(range.upperBound.rawValue)
        // Lengths of keys are varints of up to three bytes, the third of which is at most 4.
        end.append(contentsOf: [0xFF, 0xFF, 0xFF])
        return (start, end)
    }

    /// What the hint is of.
    public static func parseKey(_ bytes: [UInt8]) throws(DecodingError) -> ObjectKey {
        var reader = ByteReader(bytes)
        guard try reader.readByte() == hintKind else { throw .invalid("kind of record") }
        try reader.skip(2)
        let position = Position(rawValue: try reader.readBigEndian())
        let key = try reader.readSized()
        if reader.remaining != 16 { try reader.finish() }
        return ObjectKey(position: position, bytes: key)
    }

    /// Whom the hint is for.
    public static func parseTarget(_ bytes: [UInt8]) throws(DecodingError) -> NodeNumber {
        var reader = ByteReader(bytes)
        guard try reader.readByte() == hintKind else { throw .invalid("kind of record") }
        return NodeNumber(rawValue: try reader.readBigEndian())
    }

    /// The value of a hint that was kept at `sinceMs`.
    public static func value(sinceMs: UInt64, record: [UInt8]) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(1 + 6 + record.count)
        bytes.append(version)
        bytes.appendVarint(sinceMs)
        bytes.append(contentsOf: record)
        return bytes
    }

    /// When it was kept, and the object's own record.
    public static func parseValue(
        _ bytes: [UInt8]
    ) throws(DecodingError) -> (sinceMs: UInt64, record: [UInt8]) {
        var reader = try reader(of: bytes)
        let sinceMs = try reader.readVarint()
        return (sinceMs, try reader.readBytes(count: reader.remaining))
    }

    private static func reader(of bytes: [UInt8]) throws(DecodingError) -> ByteReader {
        var reader = ByteReader(bytes)
        let found = try reader.readByte()
        guard found == version else { throw .unknownVersion(found) }
        return reader
    }
}
