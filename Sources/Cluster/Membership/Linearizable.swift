internal import MartletEssentials
public import MartletPlacement

/// Which keys are linearizable besides those of keyspaces, and the change of that which is in
/// progress.
public struct Linearizable: Hashable, Sendable {
    /// The steps by which keys enter or leave the mode. On disk: never reuse a number.
    public enum Stage: UInt8, CaseIterable, Sendable {
        /// Commands on these keys wait, until those that run in the former mode have ended.
        case draining = 1
        /// The keys are served in their new mode, while hints from before are delivered.
        case handoff = 2
        /// The same, until the replicas have been found equal.
        case comparing = 3

        public var name: String {
            switch self {
            case .draining: "draining"
            case .handoff: "handoff"
            case .comparing: "comparing"
            }
        }
    }

    public struct Change: Hashable, Sendable {
        public internal(set) var stage: Stage
        /// The epoch at which the stage began.
        public internal(set) var since: UInt64
        /// Whether some keys enter the mode. Otherwise draining is all that it takes.
        var hasEntries: Bool
        var formerKeyspaces: Keyspaces
        var formerDatabases: UInt16
    }

    /// Whether any key has ever been linearizable, so that logs may exist.
    public internal(set) var isUsed = false
    /// A bit for each database whose keys are all linearizable.
    var databaseBits: UInt16 = 0
    public internal(set) var change: Change?

    public init() {}

    /// Ascending.
    public var databases: [Database] {
        Database.allCases.filter { databaseBits >> $0.number & 1 != 0 }
    }

    /// Whether the key is linearizable, or will be after the change.
    public func contains(
        _ key: [UInt8], in database: @autoclosure () -> Database, _ keyspaces: Keyspaces
    ) -> Bool { isUsed && Self.contains(key, in: database(), keyspaces, databaseBits) }

    /// Whether it was before the change; nil unless that is draining.
    public func formerlyContained(_ key: [UInt8], in database: @autoclosure () -> Database) -> Bool?
    {
        guard let change, change.stage == .draining else { return nil }
        return Self.contains(key, in: database(), change.formerKeyspaces, change.formerDatabases)
    }

    private static func contains(
        _ key: [UInt8], in database: @autoclosure () -> Database, _ keyspaces: Keyspaces,
        _ bits: UInt16
    ) -> Bool {
        if key.starts(with: TransactionID.linearizableDecisions), database() == .system {
            return true
        }
        if keyspaces.mode(of: key) == .linearizable { return database() != .system }
        return bits != 0 && bits >> database().number & 1 != 0
    }
}

// On disk and on the wire: the databases' bits (2, little-endian) and the stage (1; 0 for none).
// With a stage: its epoch (varint), whether keys enter (1), the former bits and keyspaces.
extension Linearizable {
    func encode(into bytes: inout [UInt8]) {
        bytes.appendLittleEndian(databaseBits)
        bytes.append(change?.stage.rawValue ?? 0)
        guard let change else { return }
        bytes.appendVarint(change.since)
        bytes.append(change.hasEntries ? 1 : 0)
        bytes.appendLittleEndian(change.formerDatabases)
        change.formerKeyspaces.encode(into: &bytes)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        self.init()
        (isUsed, databaseBits) = (true, try reader.readLittleEndian())
        let number = try reader.readByte()
        guard number != 0 else { return }
        guard let stage = Stage(rawValue: number) else { throw .invalid("stage of a mode change") }
        let (since, hasEntries) = (try reader.readVarint(), try reader.readByte() != 0)
        let bits: UInt16 = try reader.readLittleEndian()
        change = Change(
            stage: stage, since: since, hasEntries: hasEntries,
            formerKeyspaces: try Keyspaces(from: &reader), formerDatabases: bits)
    }
}
