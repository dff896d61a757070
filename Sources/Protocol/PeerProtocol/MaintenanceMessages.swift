// The requests and responses of the background jobs. MaintenanceCodec.swift maps them to the wire.

/// A request about a partition, by the job that serves it.
public enum MaintenanceRequest: Sendable, Equatable {
    case antiEntropy(AntiEntropyRequest)
    case purge(PurgeRequest)
    /// Asks whether the receiver's purge watermark is later than the sender's.
    case watermark(ownMs: UInt64)
    /// The sender is receiving the partition, and asks for its records from this record key on.
    case stream(from: [UInt8])
}

/// A response that the codec can send as a peer message.
public protocol MaintenanceResponse: Sendable {
    func message(id: UInt64) -> PeerMessage
}

/// A step of comparing two replicas. Tombstone GC also sends `sums` and `keys`.
public enum AntiEntropyRequest: Sendable, Equatable {
    /// Asks which of these partitions differ. They belong to one shard of the receiver.
    case roots([PartitionRoot])
    /// Asks which of these runs of `span` segments differ. They ascend.
    case sums(scale: UInt8, span: UInt16, [TreeNode])
    /// Asks for the sums of such runs. Each digest is the sender's count of keys.
    case counts(scale: UInt8, span: UInt16, [TreeNode])
    /// Asks which of these keys the receiver lacks. It first sends those that the sender lacks.
    case keys(KeyRangeDigests)
}

/// The digests of all keys that the sender has in some segments of a range of record keys.
public struct KeyRangeDigests: Sendable, Equatable {
    public let from: [UInt8]
    public let to: [UInt8]
    public let comparison: KeyComparison
    public let scale: UInt8
    public let digests: [UInt8]

    public init(
        from: [UInt8], to: [UInt8], _ comparison: KeyComparison, scale: UInt8, digests: [UInt8]
    ) {
        self.from = from
        self.to = to
        self.comparison = comparison
        self.scale = scale
        self.digests = digests
    }
}

/// What a replica has found in an `AntiEntropyRequest`.
public enum AntiEntropyResponse: MaintenanceResponse, Equatable {
    /// The indices of the roots or sums that differ.
    case differing([UInt16])
    /// One for each run.
    case sums([RunSum])
    /// The indices of the keys to send.
    ///
    /// - Parameter until: the record key at which the receiver stopped reading; nil for the end.
    case wanted([UInt16], until: [UInt8]?)
}

/// A step of a round of tombstone GC.
public enum PurgeRequest: Sendable, Equatable {
    /// Asks a member for the latest timestamp that it has issued or accepted.
    case latestTimestamp
    /// Tells a member to move its hybrid clock past the watermark.
    case passWatermark(ms: UInt64)
    /// Asks a member whether it keeps hints of the partition, for any node.
    case hints
    /// Asks a replica whether it durably holds exactly these tombstones.
    case confirm([PeerTombstone])
    /// Tells a replica to delete them and to store the watermark.
    case delete([PeerTombstone], watermarkMs: UInt64)
}

/// The result of a `PurgeRequest`.
public enum PurgeResponse: MaintenanceResponse, Equatable {
    /// - Parameter ms: nil from a release that reports none.
    case latestTimestamp(ms: UInt64?)
    case watermarkPassed
    case hints(areKept: Bool)
    /// The indices of the tombstones that were not confirmed, or not deleted.
    case rejected([UInt16])
}

/// How the receiver's purge watermark compares with the sender's.
public enum WatermarkResponse: MaintenanceResponse, Equatable {
    case later(ms: UInt64)
    case notLater
}

/// A chunk of a partition that is being streamed.
public struct StreamResponse: MaintenanceResponse, Equatable {
    /// See `PackedRecords`.
    public let records: [UInt8]
    /// The record key to continue from; nil at the end of the partition.
    public let next: [UInt8]?
    /// The scale of the sender's Merkle tree.
    public let scale: UInt8

    public init(_ records: [UInt8], next: [UInt8]?, scale: UInt8) {
        self.records = records
        self.next = next
        self.scale = scale
    }
}

/// Asks a replica for its record of a key, and changes nothing there.
public struct FetchRequest: Sendable, Equatable {
    let key: PeerKey
    let timeoutMs: UInt32

    public init(_ key: PeerKey, timeoutMs: UInt32) {
        self.key = key
        self.timeoutMs = timeoutMs
    }
}

/// A replica's record of the key of a `FetchRequest`.
public enum FetchResponse: Sendable, Equatable {
    case record([UInt8])
    case absent
}
