internal import MartletEssentials
internal import MartletPeerProtocol

/// One bound's bytes in every partition of the cluster, kept by a node's first shard.
///
/// A report replaces its partitions' entries, so nothing counts twice when a home changes.
struct UsageTable: Sendable {
    /// After three missed reports another replica's count is taken: the home may be counting.
    private static let overdueNs: UInt64 = 3_000_000_000
    /// A partition without any report stops counting, or the others would be evicted for it.
    private static let lifeNs: UInt64 = 10_000_000_000

    /// An unused key is evicted within two generations, so after this many none is left.
    private static let starvedGenerations = 4

    /// When the cache was last within its bound, or last evicted a key.
    private var progress = (generation: 0, evictions: 0)
    private var entries: [(bytes: Int, atNs: UInt64)?] = []
    /// By node and shard. Only summed, so the order does not matter.
    private var senders: [Int: (evictions: Int, recency: BoundMessage.Recency, atNs: UInt64)] = [:]

    var evictions: Int { senders.values.reduce(0) { $0 &+ $1.evictions } }

    mutating func note(
        evictions: Int, _ recency: BoundMessage.Recency, by node: NodeNumber, shard: UInt16,
        nowNs: UInt64
    ) {
        senders[Int(node.rawValue) << 16 | Int(shard)] = (evictions, recency, nowNs)
    }

    /// The sum over all shards. A generation ends when 40 % of the keys were used in it, which
    /// leaves at least a fifth as candidates, or when an excess finds none.
    ///
    /// `unused` is 0 only if the cache is *starved*: it has an excess, and all keys stay in use.
    mutating func recency(hasExcess: Bool, nowNs: UInt64) -> BoundMessage.Recency {
        let reports = senders.values.filter { nowNs < $0.atNs + Self.overdueNs }.map(\.recency)
        var sum = BoundMessage.Recency()
        sum.generation = reports.map(\.generation).max() ?? 0
        for report in reports {
            let isCurrent = report.generation == sum.generation
            sum.keys += report.keys
            sum.used += isCurrent ? report.used : 0
            sum.unused += isCurrent ? report.unused : max(0, report.keys - report.used)
        }
        if sum.used > sum.keys * 2 / 5 || hasExcess && sum.unused == 0 {
            sum.generation += 1
            (sum.used, sum.unused) = (0, reports.reduce(0) { $0 + max(0, $1.keys - $1.used) })
        }
        if !hasExcess || evictions != progress.evictions { progress = (sum.generation, evictions) }
        let isStarved = sum.generation >= progress.generation + Self.starvedGenerations
        sum.unused = isStarved ? 0 : max(1, sum.unused)
        return sum
    }

    mutating func note(_ parts: [BoundMessage.Part], partitions: Int, nowNs: UInt64) {
        if entries.count != partitions { entries = Array(repeating: nil, count: partitions) }
        for part in parts where part.partition < partitions {
            let index = Int(part.partition)
            guard part.isHome || entries[index].map({ nowNs >= $0.atNs + Self.overdueNs }) ?? true
            else { continue }
            entries[index] = (part.bytes, nowNs)
        }
    }

    func total(nowNs: UInt64) -> (bytes: Int, partitions: Int) {
        var total = (bytes: 0, partitions: 0)
        for case let entry? in entries where nowNs < entry.atNs + Self.lifeNs {
            total = (total.bytes + entry.bytes, total.partitions + 1)
        }
        return total
    }
}
