internal import MartletEssentials

/// Finds the longest of some prefixes that a key begins with. Part of each request when there are
/// keyspaces: it compares the key with a few prefixes and allocates nothing.
struct PrefixIndex: Hashable, Sendable {
    /// Ascending, without equal ones.
    let prefixes: [[UInt8]]
    /// By prefix: the index of the longest other one that it begins with, or -1.
    private(set) var parents: [Int] = []

    init(ascending prefixes: [[UInt8]] = []) {
        invariant(
            zip(prefixes, prefixes.dropFirst()).allSatisfy { $0.lexicographicallyPrecedes($1) },
            "prefixes out of order")
        self.prefixes = prefixes
        // What the prefix before begins with, and that one itself: nearest last.
        var line: [Int] = []
        for (index, prefix) in prefixes.enumerated() {
            while let last = line.last, !prefix.starts(with: prefixes[last]) { line.removeLast() }
            parents.append(line.last ?? -1)
            line.append(index)
        }
    }

    /// Every prefix of the key stands at or before the last prefix that is not after the key, and
    /// is that one or one that it begins with: whatever sorts between a prefix and the key begins
    /// with the prefix, too.
    func index(of key: [UInt8]) -> Int? {
        var low = 0
        var high = prefixes.count
        while low < high {
            let middle = (low + high) / 2
            if key.lexicographicallyPrecedes(prefixes[middle]) {
                high = middle
            } else {
                low = middle + 1
            }
        }
        var index = low - 1
        guard index >= 0 else { return nil }
        let shared = Self.sharedSize(prefixes[index], key)
        while index >= 0, prefixes[index].count > shared { index = parents[index] }
        return index >= 0 ? index : nil
    }

    /// How many bytes both begin with.
    private static func sharedSize(_ one: [UInt8], _ other: [UInt8]) -> Int {
        let size = min(one.count, other.count)
        var index = 0
        while index < size, one[index] == other[index] { index += 1 }
        return index
    }
}

extension [[UInt8]] {
    /// Ascending, each once.
    var ascending: [[UInt8]] { Set(self).sorted { $0.lexicographicallyPrecedes($1) } }
}
