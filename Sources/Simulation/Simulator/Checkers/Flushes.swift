/// When which flushes were made: what checkers need to know of them.
///
/// A flush is made where a node drops its data, which is not at one moment everywhere. Requests do
/// not pass from nodes that have dropped theirs to others, nor back, so for majorities it is as if
/// it had been made at one moment between the first and the last.
struct Flushes {
    struct Flush {
        /// Of all that it covers.
        let stamp: UInt64
        /// When the first shard of any node has dropped its data, and when the latest has so far.
        let firstNs: UInt64
        var lastNs: UInt64
    }

    /// What has become of a write.
    enum Fate { case kept, flushed, open }

    /// In their order.
    private(set) var all: [Flush] = []
    /// What a node has dropped its data for last, what for before that, and when.
    private struct Drop {
        var before: UInt64 = 0
        var stamp: UInt64 = 0
        var atNs: UInt64 = 0
    }

    /// By node. Looked up and never iterated.
    private var dropped: [Int: Drop] = [:]
    /// All shards of a node have heard of a flush after so long.
    private static let spreadNs: UInt64 = 1_000_000_000

    var isEmpty: Bool { all.isEmpty }

    /// When anything was last dropped; 0 where nothing was.
    var lastNs: UInt64 { all.lazy.map(\.lastNs).max() ?? 0 }

    /// A shard of `node` drops all that this flush covers, and those before it.
    ///
    /// - Parameter servedNs: since when it has let all commands wait.
    mutating func note(_ stamp: UInt64, by node: Int, servedNs: UInt64, atNs timeNs: UInt64) {
        if all.last.map({ $0.stamp < stamp }) ?? true {
            all.append(Flush(stamp: stamp, firstNs: timeNs, lastNs: timeNs))
        }
        var drop = dropped[node] ?? Drop()
        // All shards of a node drop theirs, one after the other.
        if drop.stamp < stamp { drop.before = drop.stamp }
        drop.stamp = stamp
        drop.atNs = timeNs
        extend(after: drop.before, upTo: stamp, servedNs)
        dropped[node] = drop
    }

    /// A node has served by what it knew until now.
    mutating func noteEnd(of node: Int, atNs timeNs: UInt64) {
        guard let last = all.last else { return }
        let known = dropped[node] ?? Drop()
        if known.stamp < last.stamp {
            extend(after: known.stamp, upTo: last.stamp, timeNs)
        } else if timeNs < known.atNs + Self.spreadNs {
            extend(after: 0, upTo: last.stamp, timeNs)
        }
    }

    private mutating func extend(after first: UInt64, upTo last: UInt64, _ timeNs: UInt64) {
        for index in all.indices where all[index].stamp > first && all[index].stamp <= last {
            all[index].lastNs = max(all[index].lastNs, timeNs)
        }
    }

    /// Whether flushes leave what an acknowledged operation has written. Open is what was under way
    /// while one was made.
    func fate(of operation: History.Operation) -> Fate {
        guard operation.startedNs <= lastNs else { return .kept }
        let endedNs = operation.endedNs ?? .max
        return all.contains { endedNs < $0.firstNs } ? .flushed : .open
    }
}
