/// The ID of a stream entry: a time in milliseconds and a sequence number.
public struct StreamID: Sendable, Hashable, Comparable, LosslessStringConvertible, StoredValue {
    /// Below every entry.
    public static let zero = StreamID(ms: 0)
    public static let max = StreamID(ms: .max, sequence: .max)

    public var ms: UInt64
    public var sequence: UInt64

    public init(ms: UInt64, sequence: UInt64 = 0) {
        self.ms = ms
        self.sequence = sequence
    }

    /// Parses `ms-sequence`.
    public init?(_ text: String) {
        let parts = text.split(separator: "-", omittingEmptySubsequences: false)
        guard parts.count == 2, let ms = UInt64(parts[0]), let sequence = UInt64(parts[1]) else {
            return nil
        }
        self.init(ms: ms, sequence: sequence)
    }

    public var description: String { "\(ms)-\(sequence)" }

    public static func < (left: StreamID, right: StreamID) -> Bool {
        (left.ms, left.sequence) < (right.ms, right.sequence)
    }
}

/// One entry of a stream.
public struct StreamEntry: Sendable {
    public let id: StreamID
    /// Empty for a pending entry that has been deleted from the stream.
    public let fields: [(field: Key, value: [UInt8])]

    /// The first value of a field; nil if there is none, or it is not of this type.
    public subscript<Stored: StoredValue>(field: Key, as type: Stored.Type) -> Stored? {
        fields.first { $0.field == field }.flatMap { Stored(storedBytes: $0.value) }
    }

    public subscript(field: Key) -> String? { self[field, as: String.self] }
}

/// Which of a stream's oldest entries to remove.
public enum StreamTrimming: Sendable, Hashable {
    /// Keeps this many entries.
    case maxLength(Int)
    /// Keeps the entries from this ID on.
    case minID(StreamID)
}

/// An entry that was delivered to a consumer and is not acknowledged yet.
public struct PendingStreamEntry: Sendable, Hashable {
    public let id: StreamID
    public let consumer: Key
    /// The time since its last delivery.
    public let idle: Duration
    public let deliveryCount: Int
}

/// What `XINFO STREAM` reports.
public struct StreamInfo: Sendable, Hashable {
    public let length: Int
    public let lastID: StreamID
    public let entriesAdded: Int
    public let groupCount: Int
}

/// What `XINFO GROUPS` reports of one group.
public struct StreamGroupInfo: Sendable, Hashable {
    public let name: Key
    public let consumerCount: Int
    public let pendingCount: Int
    public let lastDeliveredID: StreamID
    /// The number of entries that it has yet to read; nil if deletions make that unknown.
    public let lag: Int?
}

/// What `XINFO CONSUMERS` reports of one consumer.
public struct StreamConsumerInfo: Sendable, Hashable {
    public let name: Key
    public let pendingCount: Int
    /// The time since it last got an entry or read its pending ones.
    public let idle: Duration
}
