internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// A client whose keys expire, and who creates each of them again as a counter as soon as one
/// replica has purged it. The others may still hold the tombstone then.
final class Renewals: Workload {
    /// The first letter of its keys.
    static let letter = UInt8(ascii: "x")
    private static let keysAtOnce = 4
    private static let lifeMsMax = 30
    private static let provokingMsMax = 3000

    private let cluster: Cluster
    private var random: SeededRandom
    /// Keys that were set, and wait for their purge.
    private var waiting: [(name: String, expiredNs: UInt64)] = []
    private var keyCount = 0
    private let provokes: Bool

    /// Nil for a run whose tombstones stay until its end.
    init?(_ cluster: Cluster, _ spec: RunSpec) {
        guard cluster.options.comparesTrees, cluster.options.purgeRestMs < 1000,
            !spec.isBugSearch || spec.needs.contains(.renewals)
        else { return nil }
        self.cluster = cluster
        random = SeededRandom(seed: cluster.options.seed &* 7)
        provokes = spec.isFullMix ? random.oneIn(4) : true
    }

    /// Before any fault: watches a purge millisecond by millisecond, and makes a replica miss it.
    /// The moment between two replicas' purges is too short to be met by chance.
    func setUp() {
        guard provokes else { return }
        let profile = cluster.profile
        cluster.profile.messageMs = 20
        defer { cluster.profile = profile }
        for _ in 0..<Self.provokingMsMax where keyCount <= Self.keysAtOnce {
            step(dropsPurges: true)
            cluster.wait(ms: 1)
        }
    }

    func step(makesFaults: Bool) { step(dropsPurges: false) }

    /// - Parameter dropsPurges: breaks the connections on which a purge is still in flight.
    private func step(dropsPurges: Bool) {
        waiting.removeAll { [cluster] name, _ in
            let key = ObjectKey(Array(name.utf8))
            guard cluster.graves[key] != nil,
                let node = cluster.replicas(of: key).first(where: {
                    cluster.isServing($0) && cluster.held(key, by: $0) == nil
                })
            else { return false }
            for other in cluster.replicas(of: key)
            where dropsPurges && cluster.held(key, by: other) != nil {
                cluster.mail.reconnect(cluster.replicas(of: key)[0], other)
                cluster.hasDroppedPurges = true
            }
            // A read of other replicas might bring the tombstone back first.
            var wanted = ConsistencyOverride()
            wanted.quorums.r = .one
            cluster.submit("INCR \(name)", at: node, wanted)
            return true
        }
        let node = Int.random(in: 1...cluster.nodes.count, using: &random)
        guard cluster.isServing(node) else { return }
        guard waiting.count >= Self.keysAtOnce else { return set(at: node) }
        // As the sweeper does.
        for (name, expiredNs) in waiting where expiredNs < cluster.timeNs {
            let key = ObjectKey(Array(name.utf8))
            guard cluster.held(key, by: node)?.hasValue ?? false else { continue }
            let shard = cluster.sharding(of: node).shard(of: key.position)
            cluster.post(.expiryFound(key), to: node, shard: shard)
        }
    }

    private func set(at node: Int) {
        keyCount += 1
        let name = "\(Character(UnicodeScalar(Self.letter)))\(keyCount)"
        let ms = Int.random(in: 1...Self.lifeMsMax, using: &random)
        cluster.submit("SET \(name) \(name) PX \(ms)", at: node)
        waiting.append((name, cluster.timeNs + UInt64(ms) * 1_000_000))
    }
}
