internal import MartletPlacement

/// The keys that were used most recently, in two Bloom filters that take turns.
///
/// It replaces CLOCK's reference bits, which would cost a write for each read. A false positive
/// spares a key for one more round.
struct RecencyFilter: Sendable {
    /// With four bits of one word for each key, about 1 % of lookups in a full filter are wrong.
    private static let keysPerWord = 5
    /// 8 MiB a filter, for five million keys.
    private static let wordsMax = 1 << 20

    private var current: [UInt64] = [0]
    private var previous: [UInt64] = [0]
    private var count = 0
    /// How many keys the cache has here.
    var keyCount = 0

    private static func place(of position: Position, among words: Int) -> (Int, mask: UInt64) {
        let hash = (position.rawValue ^ position.rawValue >> 32) &* 0x9E37_79B9_7F4A_7C15
        func bit(_ shift: UInt64) -> UInt64 { 1 << (hash >> shift & 63) }
        return ((Int(hash >> 32) * words) >> 32, bit(8) | bit(14) | bit(20) | bit(26))
    }

    private static func contains(_ position: Position, _ words: [UInt64]) -> Bool {
        let (index, mask) = place(of: position, among: words.count)
        return words[index] & mask == mask
    }

    func contains(_ position: Position) -> Bool {
        Self.contains(position, current) || Self.contains(position, previous)
    }

    mutating func insert(_ position: Position) {
        guard !Self.contains(position, current) else { return }
        if count >= current.count * Self.keysPerWord { rotate() }
        let (index, mask) = Self.place(of: position, among: current.count)
        current[index] |= mask
        count += 1
    }

    /// Forgets the older filter. Each takes 40 % of the keys, so a fifth are always candidates.
    mutating func rotate() {
        let words = min(max(1, keyCount * 2 / 5 / Self.keysPerWord), Self.wordsMax)
        previous = exchange(&current, with: Array(repeating: 0, count: words))
        count = 0
    }
}
