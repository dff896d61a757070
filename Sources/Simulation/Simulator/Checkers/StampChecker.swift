internal import MartletCausality
internal import MartletEngine
internal import MartletEssentials
internal import MartletObjects
internal import MartletRecords

/// What a node writes is stamped later than all that it holds of the key or has held in this life.
final class StampChecker: Checker {
    let rule = Rule.stampsGrow
    private(set) var cases = 0

    private struct Holding: Hashable {
        var node: Int
        var key: ObjectKey
    }

    private struct Stamps {
        /// The latest on the disk before the node first stored the key in this run.
        var inherited = Timestamp.zero
        /// The latest of its current object.
        var held = Timestamp.zero
        /// The latest that it has issued or accepted in this run.
        var seen = Timestamp.zero
    }

    /// Looked up and never iterated.
    private var latest: [Holding: Stamps] = [:]
    /// The node's own dots in its last store. Looked up and never iterated.
    private var known: [Holding: Set<Dot>] = [:]
    /// By node: the common time of its last store. Looked up and never iterated.
    private var storedMs: [Int: UInt64] = [:]

    func observe(_ observation: Observation, in scene: Scene) {
        switch observation {
        case .stored(let node, let key, let object): note(node, key, object, scene)
        // Nothing is left that a later write would have to go before.
        case .purged(let node, let key, _): latest[Holding(node: node, key: key)] = Stamps()
        case .ended(let node):
            latest = latest.filter { $0.key.node != node }
        default: break
        }
    }

    private func note(_ node: Int, _ key: ObjectKey, _ object: Object, _ scene: Scene) {
        let holding = Holding(node: node, key: key)
        let number = scene.cluster[node].number
        let nowMs = scene.cluster.now(node).wallMs
        // A shard's clock may follow the common one back. Superseded stamps then bind nobody.
        if let lastMs = storedMs.updateValue(nowMs, forKey: node), lastMs > nowMs {
            latest = latest.filter { $0.key.node != node }
        }
        var stamps = latest[holding] ?? Self.stamps(of: scene.cluster[node].disk.records[key])
        let before = max(stamps.held, stamps.seen)
        // Stamps that no right clock can have given are settled, and forgotten with that.
        let isSettled = before.wallMs > nowMs + scene.cluster.options.driftMsMax
        let own = object.entries.filter { $0.dot.actor.node == number }
        for entry in own where !(known[holding]?.contains(entry.dot) ?? false) {
            // What was made earlier comes back from others after a start.
            guard scene.cluster.ledger.fact(key, entry.dot) == nil else { continue }
            if scene.excuses(self, .futureTimestamp, if: isSettled) { continue }
            cases += 1
            guard entry.stamp <= before else { continue }
            // A later write can be merged between staging and commit.
            if scene.excuses(self, .stagedWrite, if: key.mayBeStaged) { continue }
            // Wiped, or put back: what it had is not what it has.
            guard !scene.damage.nodes.contains(node) || scene.damage.nodeCount(key) == 0 else {
                scene.excuse(self, .copyLost)
                continue
            }
            scene.fail(
                self,
                "\(Text.show(key.bytes)): \(scene.cluster[node].name) stamps \(entry.dot) "
                    + "\(entry.stamp), and had \(before)")
        }
        known[holding] = Set(own.map(\.dot))
        // What the disk had counts for as long as it is there: clocks may have gone back between
        // two lives, and a client's context replaces what its coordinator does not know.
        if isSettled { stamps = Stamps() }
        stamps.held = object.latestStamp
        if stamps.held > stamps.inherited { stamps.seen = max(stamps.seen, stamps.held) }
        latest[holding] = stamps
    }

    private static func stamps(of record: [UInt8]?) -> Stamps {
        let stamp = record.flatMap { try? Object(decoding: $0) }?.latestStamp ?? .zero
        return Stamps(inherited: stamp, held: stamp)
    }
}
