internal import MartletCausality
internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// What a test looks at, past all messages.
extension Cluster {
    /// The newest state of a key at a node: in its cache, or else on its disk.
    func held(_ key: ObjectKey, by index: Int) -> Object? {
        let shard = sharding(of: index).shard(of: key.position)
        if let object = self[index].process?.shards[shard].plane.cached(key) {
            return object.isUnknown ? nil : object
        }
        return self[index].disk.records[key].flatMap { try? Object(decoding: $0) }
    }

    /// The record of a key on a node's disk, without what goes at one replica after the other: a
    /// tombstone, and what a context says of members that are gone.
    func lastingRecord(_ key: ObjectKey, on index: Int) -> [UInt8]? {
        guard let record = self[index].disk.records[key] else { return nil }
        guard var object = try? Object(decoding: record) else { return record }
        // One that comes back once more, by a repair that was under way, is given another event.
        if graves[key] != nil {
            // A replica may not have come to a value that is past its deadline.
            var expired = object
            expired.expire(nowMs: now(index).wallMs)
            guard expired.hasValue else { return nil }
        }
        object.retire(object.idleActors(of: Set(nodes.filter(\.isRetired).map(\.number))))
        return object.encoded()
    }

    /// What a node's disk has of a key, and what purged tombstones of it had seen.
    func known(_ key: ObjectKey, by index: Int) -> Object? {
        remembering(key, self[index].disk.records[key].flatMap { try? Object(decoding: $0) })
    }

    /// An object with all that purged tombstones of its key had seen.
    private func remembering(_ key: ObjectKey, _ object: Object?) -> Object? {
        guard let grave = graves[key] else { return object }
        var whole = grave
        if let object { _ = whole.merge(object) }
        return whole
    }

    /// All that purged tombstones of the key had seen.
    func buried(key: ObjectKey) -> CausalContext { graves[key]?.context ?? CausalContext() }

    /// A tombstone is purged.
    func bury(_ key: ObjectKey, _ tombstone: Object) {
        var tombstone = tombstone
        tombstone.dropEntries(upTo: Timestamp(rawValue: .max))
        _ = graves[key, default: Object()].merge(tombstone)
    }

    /// Whether all running shards have finished a change into linearizable mode.
    var hasLinearizableKeys: Bool {
        members.flatMap { $0.process?.shards ?? [] }.allSatisfy {
            $0.topology.linearizable.isUsed && $0.topology.linearizable.change == nil
        }
    }

    /// Whether some admin has not been told what has become of a change.
    var areAdminsWaiting: Bool { nodes.contains { $0.process?.control.hasProposals ?? false } }

    /// Whether a change may come yet that was asked for earlier: a flush that its admin has given
    /// up may lie in the log of the next leader.
    var mayChange: Bool {
        areAdminsWaiting
            || members.contains { node in
                guard let status = governance.status(of: node.index) else { return false }
                return status.leader == nil || status.commitIndex < status.lastIndex
            }
            || Set(members.flatMap { $0.process?.shards.map(\.plane.epoch) ?? [] }).count > 1
    }

    /// A node expires what it can, without waiting for its sweeper.
    func sweep(_ index: Int) {
        for key in self[index].disk.keys {
            post(.expiryFound(key), to: index, shard: sharding(of: index).shard(of: key.position))
        }
    }

    func sweepAll() { for node in nodes { sweep(node.index) } }

    /// Whether the node runs, and no running node suspects it.
    func isSeenAlive(_ node: Machine) -> Bool {
        node.isRunning
            && nodes.allSatisfy {
                $0 === node || !$0.isRunning
                    || $0.process?.detector.liveness(of: node.number) == .alive
            }
    }

    /// The records that still have an expired payload.
    var expiredCopies: [(node: Int, key: ObjectKey)] {
        members.filter { $0.disk.facts.topology?.isFollowing == false }.flatMap { node in
            node.disk.keys.filter { key in
                let object = node.disk.records[key].flatMap { try? Object(decoding: $0) }
                return object?.wantsExpiry(nowMs: now(node.index).wallMs) == true
            }.map { (node.index, $0) }
        }
    }

    /// Expires only those, at once. Returns whether there are any.
    func sweepExpired() -> Bool {
        let copies = expiredCopies
        for (node, key) in copies {
            post(.expiryFound(key), to: node, shard: sharding(of: node).shard(of: key.position))
        }
        return !copies.isEmpty
    }

    /// Elections that any node has started.
    var electionCount: Int {
        nodes.reduce(pastElections) { $0 + elections(of: $1.index) }
    }

    /// Those of the node's present life.
    func elections(of index: Int) -> Int {
        Int(governance.status(of: index)?.elections ?? 0)
    }

    /// The nodes that should hold a key.
    func replicas(of key: ObjectKey) -> [Int] {
        Array(
            replicas(of: partitioning.partition(of: key.position)).prefix(
                counts.count(of: key.bytes)))
    }

    func replicas(of partition: PartitionID) -> [Int] {
        placement.replicas(of: partition).map { Int($0.rawValue) }
    }

    /// What the first replica of a key holds: what all hold once everything has settled.
    func settled(_ key: ObjectKey) -> Object? {
        replicas(of: key).first.flatMap { known(key, by: $0) }
    }

    /// What a node's disk has of a key, for people.
    func text(_ key: ObjectKey, on index: Int) -> String {
        let name = self[index].name
        guard let record = self[index].disk.records[key] else { return "\(name): nothing" }
        return "\(name): \(trace.names.text(record: record, key: key.bytes))"
    }
}
