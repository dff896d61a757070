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

    private var entries: [(bytes: Int, atNs: UInt64)?] = []
    /// By node and shard. Only summed, so the order does not matter.
    private var evictionsBySender: [Int: Int] = [:]

    var evictions: Int { evictionsBySender.values.reduce(0, &+) }

    mutating func note(evictions: Int, by node: NodeNumber, shard: UInt16) {
        evictionsBySender[Int(node.rawValue) << 16 | Int(shard)] = evictions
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
