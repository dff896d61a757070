public import MartletEngineInterface
public import MartletEssentials
public import MartletObjects
internal import MartletQuery
public import MartletRecords

/// What queries need of their loop.
public protocol QueryHost: TaskHost {
    /// That of `topology`, which takes long to copy.
    var epoch: UInt64 { get }
    func fitness(of node: NodeNumber) -> Fitness
}

/// A node's database, as its workers read it.
public protocol IndexStorage: Sendable {
    func snapshot() -> any IndexSnapshot
}

/// The records of all families at one moment. Reads may wait for the disk.
public protocol IndexSnapshot {
    var pages: any PageStorage { get }

    func read(_ key: [UInt8], from family: Family) throws(ReadFailure) -> [UInt8]?
    /// Visits the records of `start..<end` in order.
    ///
    /// - Parameter fillsCache: whether they are few, and likely to be read again.
    func scan(
        _ family: Family, from start: [UInt8], to end: [UInt8], fillsCache: Bool,
        visit: (_ key: Span<UInt8>, _ value: Span<UInt8>) -> ScanStep
    ) throws(ReadFailure)
}

/// The disk is corrupt or fails. The storage has reported that.
public struct ReadFailure: Error {
    public init() {}
}

/// The thresholds of queries, which the simulator lowers. Nodes need not agree on them.
public struct QueryLimits: Sendable {
    /// The candidates of one page, which take about 5 MiB.
    public var pageCountMax = 50_000
    /// With more postings, reading all rows is about as fast.
    public var postingsMax = 100_000
    /// A replica that would have to scan more records lets others with an index try first.
    public var scannedMax = 5000
    /// The vectors of a query go through the block cache if they take no more together.
    public var cachedSizeMax = 0
    /// Limits the allowance of each step of a backfill.
    public var chunkCostMax = Int.max
    /// The matches that one pass keeps.
    public var passCountMax = SearchRequest.passCountMax

    public init() {}
}
