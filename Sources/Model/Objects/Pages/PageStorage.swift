/// Where the records of paged collections are read from. Any thread may call it.
public protocol PageStorage: AnyObject, Sendable {
    /// Nil if the record is absent or corrupt, or is only on the disk and the read may not block.
    func read(_ key: [UInt8], mayBlock: Bool) -> [UInt8]?

    /// The records as they are now, for as long as the result is held.
    func snapshot() -> any PageStorage
}

/// The thresholds of paged collections. The simulator lowers them. No format depends on them.
public struct PageLimits: Sendable {
    public var leafCountMax = 48
    public var leafSizeMax = 4 << 10
    public var branchesMax = 32
    /// Deltas are folded into pages when they have this many cells, or when the changed pages take
    /// this many bytes. Both bound the time of a fold, and that of opening the collection.
    public var deltaCellsMax = 2048
    public var residentSizeMax = 2 << 20
    /// About the bytes of one step of a `CollectionCopy`.
    public var stepSize = 256 << 10

    public init() {}

    /// A collection with more bytes of cells is not fetched in one message.
    public var wholeSizeMax: Int { 2 * stepSize }

    func hasNodes(like other: PageLimits) -> Bool {
        (leafCountMax, leafSizeMax, branchesMax)
            == (other.leafCountMax, other.leafSizeMax, other.branchesMax)
    }
}

/// Records of paged collections that must be written in one batch.
public struct PageWrites: Sendable {
    /// A nil value deletes the record.
    public internal(set) var records: [(key: [UInt8], value: [UInt8]?)] = []
    let batch: UInt64

    /// - Parameter batch: their pages stay in memory until `PageCache.noteWritten` names it.
    public init(batch: UInt64) { self.batch = batch }
}
