internal import MartletAntiEntropy
internal import MartletCausality
internal import MartletEssentials
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// Tracks which keys of a watched partition have changed, and whether old writes have arrived.
///
/// Any number of keys may stay unchanged, so a watch keeps a Bloom filter of the changed ones. Each
/// watch has its own salt, so a false positive does not repeat. Tombstone GC purges only what has
/// not changed since its round began.
struct ChangeFilter: Sendable {
    private struct Watch: Sendable {
        /// A power of two.
        let wordCount: Int
        let salt: UInt64
        /// Whether changes of keys with a value count too.
        let includesLive: Bool
        /// Allocated at the first change.
        var words: [UInt64] = []
        /// The watermark that replicas are being compared for.
        var comparedMs: UInt64?
        /// Whether a write at or below that watermark has arrived since the comparison began.
        var hasLateArrival = false

        /// A key has three bits of one word.
        func bits(of position: Position) -> (word: Int, mask: UInt64) {
            var hash = (position.rawValue ^ salt) &* 0x9E37_79B9_7F4A_7C15
            hash = (hash ^ hash >> 32) &* 0xD6E8_FEB8_6659_FD93
            let mask: UInt64 = 1 << (hash >> 58) | 1 << (hash >> 52 & 63) | 1 << (hash >> 46 & 63)
            return (Int(hash >> 16 & UInt64(wordCount - 1)), mask)
        }

        mutating func insert(_ position: Position, isTombstone: Bool) {
            guard isTombstone || includesLive else { return }
            if words.isEmpty { words = Array(repeating: 0, count: wordCount) }
            let (word, mask) = bits(of: position)
            words[word] |= mask
        }
    }

    /// 16 bits for each key give about 1 % of false positives.
    private static let keysPerWord = 4
    private static let wordsMin = 16
    /// All filters together may take an eighth of the object cache's size, or this much.
    private static let bytesMin = 1 << 20

    /// Looked up and never iterated.
    private var watches: [PartitionID: Watch] = [:]
    private var wordCount = 0
    /// How many watches include live keys, and how many are being compared.
    private var liveCount = 0
    private(set) var comparingCount = 0
    private var lastSalt: UInt64 = 0
    /// How many tombstones were stored in this run, and when the last was.
    private(set) var tombstones: (count: Int, lastNs: UInt64) = (0, 0)

    /// - Parameter keys: how many are expected to change.
    mutating func begin(_ partition: PartitionID, keys: Int, includesLive: Bool, cacheBytes: Int) {
        end(partition)
        let wordsLeft = max(Self.bytesMin, cacheBytes / 8) / 8 - wordCount
        var words = Self.wordsMin
        while words * Self.keysPerWord < keys, 4 * words <= wordsLeft { words *= 2 }
        lastSalt &+= 0x9E37_79B9_7F4A_7C15
        watches[partition] = Watch(wordCount: words, salt: lastSalt, includesLive: includesLive)
        wordCount += words
        if includesLive { liveCount += 1 }
    }

    mutating func end(_ partition: PartitionID) {
        _ = endComparison(of: partition)
        // The partition may not be watched.
        guard let watch = watches.removeValue(forKey: partition) else { return }
        wordCount -= watch.wordCount
        if watch.includesLive { liveCount -= 1 }
        invariant(wordCount >= 0 && liveCount >= 0, "more watches ended than began")
    }

    mutating func endAll() { (watches, wordCount, liveCount, comparingCount) = ([:], 0, 0, 0) }

    // MARK: Changes

    @inline(__always)
    mutating func noteChange(
        at position: Position, isTombstone: Bool, _ all: Partitioning, _ now: Now
    ) {
        if isTombstone { tombstones = (tombstones.count + 1, now.monotonicNs) }
        guard isTombstone ? wordCount > 0 : liveCount > 0 else { return }
        watches[all.partition(of: position)]?.insert(position, isTombstone: isTombstone)
    }

    /// False only for a key that has not changed since its partition's watch began, or that has a
    /// value and is not watched.
    func mayHaveChanged(_ position: Position, in partition: PartitionID) -> Bool {
        guard let watch = watches[partition] else { return true }
        guard !watch.words.isEmpty else { return false }
        let (word, mask) = watch.bits(of: position)
        return watch.words[word] & mask == mask
    }

    // MARK: Writes that arrive during a comparison

    mutating func beginComparison(of partition: PartitionID, watermarkMs: UInt64) {
        _ = endComparison(of: partition)
        // A split ends all watches.
        guard watches[partition] != nil else { return }
        watches[partition]?.comparedMs = watermarkMs
        comparingCount += 1
    }

    /// Returns whether this replica already had every write up to the watermark when the comparison
    /// began. Otherwise a replica that was compared early may lack one.
    mutating func endComparison(of partition: PartitionID) -> Bool {
        guard let watch = watches[partition], watch.comparedMs != nil else { return false }
        watches[partition]?.comparedMs = nil
        watches[partition]?.hasLateArrival = false
        comparingCount -= 1
        invariant(comparingCount >= 0, "more comparisons ended than began")
        return !watch.hasLateArrival
    }

    mutating func noteArrival(of object: Object, at own: Object, in partition: PartitionID) {
        // Another partition is being compared.
        guard let watermarkMs = watches[partition]?.comparedMs else { return }
        let isLate = object.containsEvent(beyond: own) {
            $0.stamp.wallMs <= watermarkMs && !own.context.contains($0.dot)
        }
        if isLate { watches[partition]?.hasLateArrival = true }
    }
}
