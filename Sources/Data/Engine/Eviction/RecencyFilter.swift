internal import MartletPeerProtocol
internal import MartletPlacement

/// The keys that were used in the last two generations, in Bloom filters.
///
/// It replaces CLOCK's reference bits, which would cost a write for each read. All shards change
/// generations together, so "recent" means the same at a busy shard and at an idle one. A false
/// positive spares a key for a generation.
struct RecencyFilter: Sendable {
    /// With four bits of one word for each key, about 1 % of lookups in a full filter are wrong.
    private static let keysPerWord = 5
    private static let wordsMin = 64
    /// 8 MiB a filter, for five million keys. Further uses in a generation are dropped.
    private static let wordsMax = 1 << 20

    /// When a filter is full, one of four times its size follows.
    private var current: [[UInt64]] = []
    private var previous: [[UInt64]] = []
    private var room = 0
    private var generation = 0
    private var currentCount = 0
    /// In either generation.
    private var count = 0
    /// How many keys the cache has here.
    var keyCount = 0
    /// Whether a walk over all keys has found none to evict in this generation.
    var isExhausted = false

    var summary: BoundMessage.Recency {
        var summary = BoundMessage.Recency()
        (summary.generation, summary.keys, summary.used) = (generation, keyCount, currentCount)
        summary.unused = isExhausted ? 0 : max(0, keyCount - count)
        return summary
    }

    private static func place(of position: Position, among words: Int) -> (Int, mask: UInt64) {
        let hash = (position.rawValue ^ position.rawValue >> 32) &* 0x9E37_79B9_7F4A_7C15
        func bit(_ shift: UInt64) -> UInt64 { 1 << (hash >> shift & 63) }
        return ((Int(hash >> 32) * words) >> 32, bit(8) | bit(14) | bit(20) | bit(26))
    }

    private static func contains(_ position: Position, _ filters: [[UInt64]]) -> Bool {
        filters.contains { words in
            let (index, mask) = place(of: position, among: words.count)
            return words[index] & mask == mask
        }
    }

    func contains(_ position: Position) -> Bool {
        Self.contains(position, current) || Self.contains(position, previous)
    }

    mutating func insert(_ position: Position) {
        guard !Self.contains(position, current) else { return }
        if room == 0 {
            guard current.last?.count != Self.wordsMax else { return }
            let wanted = current.last.map { 4 * $0.count } ?? keyCount / 2 / Self.keysPerWord
            let words = min(max(wanted, Self.wordsMin), Self.wordsMax)
            current.append(Array(repeating: 0, count: words))
            room = words * Self.keysPerWord
        }
        let (index, mask) = Self.place(of: position, among: current[current.count - 1].count)
        current[current.count - 1][index] |= mask
        (room, currentCount) = (room - 1, currentCount + 1)
        if !Self.contains(position, previous) { count += 1 }
    }

    mutating func advance(to next: Int) {
        guard next > generation else { return }
        (generation, isExhausted, room) = (next, false, 0)
        previous = exchange(&current, with: [])
        count = exchange(&currentCount, with: 0)
    }
}
