/// The SST file in which a salvage has found something.
public struct TableOrigin: Sendable, Equatable {
    public enum Kind: Sendable {
        /// Written from memtables while the node ran.
        case flushed
        /// Written by a compaction, or by replaying the write-ahead log.
        case rewritten
        /// Streamed from another node, or of unknown origin.
        case ingested
    }

    /// Files that are created later have greater numbers.
    public let number: UInt64
    public let kind: Kind
    /// Whether the database still lists the file, and so knows its place among the others.
    public let isListed: Bool

    public init(number: UInt64, kind: Kind, isListed: Bool) {
        self.number = number
        self.kind = kind
        self.isListed = isListed
    }
}

/// Everything that SST files say about one key, in no order.
public struct KeyHistory: Sendable, Equatable {
    public struct Event: Sendable, Equatable {
        public enum Change: Sendable, Equatable {
            case put([UInt8])
            case delete
            /// Of a range that contains the key.
            case deleteRange
        }

        public let change: Change
        /// RocksDB's sequence number. It is 0 in ingested files, and in the last level.
        public let sequence: UInt64
        public let table: TableOrigin

        public init(_ change: Change, sequence: UInt64, table: TableOrigin) {
            self.change = change
            self.sequence = sequence
            self.table = table
        }
    }

    public let family: Family
    public let key: [UInt8]
    public let events: [Event]

    public init(_ family: Family, key: [UInt8], events: [Event]) {
        self.family = family
        self.key = key
        self.events = events
    }
}
