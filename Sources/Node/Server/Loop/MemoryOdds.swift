/// How often a record is in memory when its shard asks for it: whether to look there first.
///
/// To look costs the loop as much as the read costs a worker, and where the data is many times
/// larger than the memory it is mostly in vain. Then a worker is asked at once, and a look now and
/// then tells when that has changed. Only the reads that were looked for fill the block cache,
/// since most blocks would be evicted unused; they keep indexes, filters and hot blocks in it.
///
/// Confined to its loop.
struct MemoryOdds {
    /// Of 65,536: the moving average over some 64 looks.
    private var found = 65_536
    private var skipped = 0
    private var looks: UInt = 0

    /// Below this share of records that are found, looking costs more than it saves.
    private static let foundMin = 65_536 / 4
    private static let skippedMax = 15
    private static let looksPerAdmission: UInt = 8

    /// Whether to look; if so, `note` follows.
    mutating func isWorthIt() -> Bool {
        guard found < Self.foundMin, skipped < Self.skippedMax else { return true }
        skipped += 1
        return false
    }

    /// Whether this read adds its blocks to the block cache. An eviction costs about as much as
    /// rereading a block from the page cache, so only a sample is admitted: mostly hot blocks.
    mutating func admitsBlocks() -> Bool {
        looks &+= 1
        return looks % Self.looksPerAdmission == 0
    }

    mutating func note(isFound: Bool) {
        skipped = 0
        found += ((isFound ? 65_536 : 0) - found) / 64
    }
}
