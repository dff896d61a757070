internal import MartletEssentials
internal import MartletPlacement
internal import MartletRecords

/// What tells a coordinator whether a proposal without locks is likely to collide with another, and
/// whether that would matter.
///
/// Two that collide refuse each other, and the third replica decides. If that has just failed,
/// their outcome is unknown.
struct Collisions: Sendable {
    /// The keys that were noted in the last second, direct-mapped by position. A lost entry only
    /// risks a collision.
    struct RecentKeys: Sendable {
        private static let keptNs: UInt64 = 1_000_000_000

        /// Their number is a power of two.
        private var entries = Array(repeating: (position: UInt64(0), untilNs: UInt64(0)), count: 64)

        mutating func note(_ key: ObjectKey, _ now: Now) {
            entries[index(of: key)] = (key.position.rawValue, now.monotonicNs + Self.keptNs)
        }

        @inline(__always)
        func contains(_ key: ObjectKey, _ now: Now) -> Bool {
            let entry = entries[index(of: key)]
            return now.monotonicNs < entry.untilNs && entry.position == key.position.rawValue
        }

        @inline(__always)
        private func index(of key: ObjectKey) -> Int {
            Int(truncatingIfNeeded: key.position.rawValue) & (entries.count - 1)
        }
    }

    /// A peer that owes a response for so long may have failed, long before it counts as stalled.
    private static let silenceNs: UInt64 = 10_000_000

    /// The keys on which proposals have collided.
    var contended = RecentKeys()
    /// By node number: when it was first sent a proposal after its last response; otherwise 0.
    private var askedNs: [UInt64] = []

    mutating func noteProposal(to node: NodeNumber, _ now: Now) {
        let index = Int(node.rawValue)
        while askedNs.count <= index { askedNs.append(0) }
        if askedNs[index] == 0 { askedNs[index] = now.monotonicNs }
    }

    @inline(__always)
    mutating func noteResponse(from node: NodeNumber) {
        if Int(node.rawValue) < askedNs.count { askedNs[Int(node.rawValue)] = 0 }
    }

    /// Whether every other holder is serving, and none has owed a response for long.
    func areAllResponding(_ replicas: ReplicaSet, _ context: borrowing ShardContext) -> Bool {
        for place in 0..<replicas.holders where place != replicas.own {
            let node = replicas.nodes[place]
            guard context.routing.fitness(of: node) == .serving, !isSilent(node, context.now) else {
                return false
            }
        }
        return true
    }

    @inline(__always) private func isSilent(_ node: NodeNumber, _ now: Now) -> Bool {
        let index = Int(node.rawValue)
        return index < askedNs.count && askedNs[index] != 0
            && now.monotonicNs >= askedNs[index] + Self.silenceNs
    }
}
