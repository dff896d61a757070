public import MartletEssentials

/// What one or more nodes have yet to deliver to another region, and their traffic with it.
public struct RegionFlow: Sendable, Equatable {
    /// The age of the oldest write that some replica in the region is not known to have.
    public var lagSeconds = 0.0
    /// Writes in flight and hints, once for each replica that lacks them.
    public var backlogRecords = 0
    public var backlogBytes = 0
    /// Since the nodes started.
    public var sentBytes = 0
    public var receivedBytes = 0
    /// Bytes per second.
    public var sendRate = 0
    public var receiveRate = 0

    public init() {}

    /// Reads what a member has reported. Missing fields count as zero.
    public init(_ json: JSON) {
        func count(_ name: String) -> Int { max(0, json[name]?.integer ?? 0) }
        lagSeconds = json["lag_seconds"]?.number ?? 0
        (backlogRecords, backlogBytes) = (count("backlog_records"), count("backlog_bytes"))
        (sentBytes, receivedBytes) = (count("sent_bytes"), count("received_bytes"))
        sendRate = count("sent_bytes_per_second")
        receiveRate = count("received_bytes_per_second")
    }

    public mutating func add(_ other: RegionFlow) {
        lagSeconds = max(lagSeconds, other.lagSeconds)
        backlogRecords &+= other.backlogRecords
        backlogBytes &+= other.backlogBytes
        sentBytes &+= other.sentBytes
        receivedBytes &+= other.receivedBytes
        sendRate &+= other.sendRate
        receiveRate &+= other.receiveRate
    }

    /// Scripted against: names may be added, never changed.
    ///
    ///     {"lag_seconds", "backlog_records", "backlog_bytes", "sent_bytes", "received_bytes",
    ///      "sent_bytes_per_second", "received_bytes_per_second"}
    public var json: JSON {
        [
            "lag_seconds": .number(lagSeconds),
            "backlog_records": .integer(backlogRecords),
            "backlog_bytes": .integer(backlogBytes),
            "sent_bytes": .integer(sentBytes),
            "received_bytes": .integer(receivedBytes),
            "sent_bytes_per_second": .integer(sendRate),
            "received_bytes_per_second": .integer(receiveRate),
        ]
    }
}
