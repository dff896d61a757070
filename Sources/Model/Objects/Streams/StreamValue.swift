/// A whole stream, as `DUMP` and RDB files carry it.
public struct StreamValue: Sendable, Equatable {
    /// A consumer group with all that belongs to it.
    public struct Group: Sendable, Equatable {
        public var state: StreamGroup
        /// Ascending by name. It includes the owner of every pending entry.
        public var consumers: [StreamConsumer]
        /// Ascending by ID, without repetition.
        public var pending: [PendingEntry]

        public init(
            _ state: StreamGroup, consumers: [StreamConsumer] = [], pending: [PendingEntry] = []
        ) {
            self.state = state
            self.consumers = consumers
            self.pending = pending
        }

        /// The group with these pending entries, and with those of their owners that it lacks.
        public func with(pending: [PendingEntry]) -> Group {
            var (consumers, names) = (consumers, Set(consumers.map(\.name)))
            for entry in pending where names.insert(entry.consumer).inserted {
                consumers.append(StreamConsumer(name: entry.consumer, seenMs: entry.deliveredMs))
            }
            consumers.sort { $0.name.lexicographicallyPrecedes($1.name) }
            return Group(state, consumers: consumers, pending: pending)
        }
    }

    public var metadata: StreamMetadata
    /// Ascending by ID. An ID is repeated if it was added concurrently.
    public var entries: [StreamEntry]
    /// Ascending by name.
    public var groups: [Group]

    public init(
        metadata: StreamMetadata = StreamMetadata(), entries: [StreamEntry] = [],
        groups: [Group] = []
    ) {
        self.metadata = metadata.covering(length: entries.count, lastEntry: entries.last?.id)
        self.entries = entries
        self.groups = groups
    }
}

/// What a stream remembers beyond its entries.
public struct StreamMetadata: Sendable, Equatable {
    public var lastID: StreamID
    /// The greatest ID that `XDEL` has removed.
    public var maxDeletedID: StreamID
    public var entriesAdded: Int64

    public init(lastID: StreamID = .zero, maxDeletedID: StreamID = .zero, entriesAdded: Int64 = 0) {
        self.lastID = lastID
        self.maxDeletedID = maxDeletedID
        self.entriesAdded = entriesAdded
    }

    /// Raised to what the entries prove, which may be more after a merge.
    func covering(length: Int, lastEntry: StreamID?) -> StreamMetadata {
        StreamMetadata(
            lastID: max(lastID, lastEntry ?? .zero), maxDeletedID: maxDeletedID,
            entriesAdded: max(entriesAdded, Int64(length)))
    }
}

/// One entry of a stream.
public struct StreamEntry: Sendable, Equatable {
    public var id: StreamID
    /// Names and values in turn; at least one pair.
    public var fields: [[UInt8]]

    public init(id: StreamID, fields: [[UInt8]]) {
        self.id = id
        self.fields = fields
    }
}

/// The position of a consumer group.
public struct StreamGroup: Sendable, Equatable {
    public var name: [UInt8]
    public var lastDeliveredID: StreamID
    /// How many entries were added up to `lastDeliveredID`; nil if unknown. Never negative.
    public var entriesRead: Int64?

    public init(name: [UInt8], lastDeliveredID: StreamID, entriesRead: Int64?) {
        self.name = name
        self.lastDeliveredID = lastDeliveredID
        self.entriesRead = entriesRead
    }
}

/// A member of a consumer group.
public struct StreamConsumer: Sendable, Equatable {
    public var name: [UInt8]
    /// Milliseconds since 1970.
    public var seenMs: UInt64
    /// When it last got an entry; nil for never. `DUMP` payloads do not carry it.
    public var activeMs: UInt64?

    public init(name: [UInt8], seenMs: UInt64) {
        self.name = name
        self.seenMs = seenMs
        activeMs = seenMs
    }
}

/// An entry that was delivered to a consumer and is not acknowledged yet.
public struct PendingEntry: Sendable, Equatable {
    public var id: StreamID
    public var consumer: [UInt8]
    /// Milliseconds since 1970.
    public var deliveredMs: UInt64
    public var deliveryCount: UInt64

    public init(id: StreamID, consumer: [UInt8], deliveredMs: UInt64, deliveryCount: UInt64) {
        self.id = id
        self.consumer = consumer
        self.deliveredMs = deliveredMs
        self.deliveryCount = deliveryCount
    }
}
