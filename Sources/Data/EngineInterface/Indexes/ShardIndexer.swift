public import MartletMembership
public import MartletObjects
public import MartletPlacement
public import MartletRecords

/// Keeps the secondary indexes of one shard. It is all that the engine knows of them.
///
/// Ordering contract: the engine puts the changes of each call into the batch of the objects that
/// the call is about.
public protocol ShardIndexer: Sendable {
    /// Whether there is an index. Without one, only `start` and `adopt` have to be called.
    var isActive: Bool { get }

    /// The first call.
    mutating func start(_ writes: inout IndexWrites)
    mutating func adopt(_ topology: Topology, _ writes: inout IndexWrites)

    /// Whether the key has the prefix of some index.
    func covers(_ key: ObjectKey) -> Bool
    /// The record of a covered key is stored, or deleted if `new` is unknown.
    ///
    /// - Parameter old: nil if no index has a row for the key.
    mutating func update(
        _ key: ObjectKey, from old: IndexedVersion?, to new: Object, _ writes: inout IndexWrites)
    /// The records at these positions change without `update`: they are deleted, lost or streamed.
    ///
    /// - Parameter hadRecords: false if there are none so far.
    mutating func reset(
        _ arcs: [ClosedRange<Position>], hadRecords: Bool, _ writes: inout IndexWrites)

    /// Called every tick, and after `finish`. A worker runs the result once the open batch is
    /// written, and until it is finished there is no other.
    ///
    /// - Parameter allowance: the cost that new work may have, in the pacer's unit; 0 for none.
    mutating func advance(
        allowance: Int, nowNs: UInt64, state: (PartitionID) -> PartitionState,
        _ writes: inout IndexWrites
    ) -> IndexWork?
    /// Returns the keys that have got their rows.
    mutating func finish(_ chunk: IndexChunk?, nowNs: UInt64, _ writes: inout IndexWrites)
        -> [ObjectKey]
}

/// What a shard stores of one of its partitions.
public enum PartitionState: Sendable {
    /// Also while it is being streamed in.
    case notHeld
    case empty
    case stored
}

/// Changes for a shard's open batch.
public struct IndexWrites: Sendable {
    public let batch: UInt64
    /// The last batch that reads can see.
    public let writtenBatch: UInt64
    public var changes: [WriteBatch.Change] = []

    public init(batch: UInt64, writtenBatch: UInt64) {
        (self.batch, self.writtenBatch) = (batch, writtenBatch)
    }
}

/// A cached object as it was last loaded or stored. It shares its memory with the cache's.
public final class IndexedVersion: Sendable {
    public static let overhead = 96

    public let object: Object
    /// The batch that was open then.
    public let batch: UInt64

    public init(_ object: Object, batch: UInt64) { (self.object, self.batch) = (object, batch) }
}

/// It may wait for the disk, and returns nil if that cannot be read.
public typealias IndexWork = @Sendable () -> IndexChunk?

/// What a worker has read for a `ShardIndexer`.
public struct IndexChunk: Sendable {
    /// Each is valid unless its key was stored after the worker began.
    public var entries: [(key: ObjectKey, changes: [WriteBatch.Change])] = []
    /// The names of records that tell the state of the indexes.
    public var states: [[UInt8]] = []
    /// The record to continue with; nil at the end.
    public var next: [UInt8]?
    /// In the pacer's unit.
    public var cost = 0

    public init() {}
}
