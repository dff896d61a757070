internal import MartletCausality
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// A write is acknowledged only when w replicas hold it, pw of them primaries, dw of them past an
/// fsync; with `wal-sync always` all of them past one.
///
/// Only its own region counts for a local key. With `w=EACH`, and while the key's scope changes, a
/// majority of the primaries in each region holds it too.
///
/// It looks at the disks at the very moment of the answer.
final class AcknowledgementChecker: Checker {
    let rule = Rule.acknowledgements
    private(set) var cases = 0
    /// The context of each key's last purged tombstone. Looked up and never iterated.
    private var purged: [ObjectKey: CausalContext] = [:]

    func observe(_ observation: Observation, in scene: Scene) {
        if case .purged(_, let key, let tombstone) = observation { purged[key] = tombstone.context }
        guard case .answered(let number, _) = observation,
            let operation = scene.history.operation(number), operation.isAcknowledged,
            operation.isWrite, !operation.isUndone
        else { return }
        guard let dots = dots(of: operation, scene.cluster.ledger) else {
            return scene.excuse(self, .ambiguousWrite)
        }
        guard !dots.isEmpty else {
            return scene.fail(self, "\(operation.text) was acknowledged and never stored")
        }
        // What a context that was cut has forgotten, or a disk has lost, cannot be counted.
        guard !dots.contains(where: { scene.isCut($0, of: operation.key) }) else {
            return scene.excuse(self, .dotPruned)
        }
        guard
            scene.damage.nodeCount(
                operation.key, sinceNs: operation.startedNs,
                durableOnly: scene.cluster.options.acknowledgesDurable) == 0
        else {
            return scene.excuse(self, .copyLost)
        }
        guard scene.flushes.fate(of: operation) == .kept else {
            return scene.excuse(self, .flushed)
        }
        // A reply can be so late that all replicas have superseded the write and purged the key.
        if let context = purged[operation.key], dots.contains(where: { context.contains($0) }) {
            return scene.excuse(self, .removedWithoutWrite)
        }
        cases += 1
        // What was begun by one topology may be answered when others are in force.
        var epoch = dots.compactMap { scene.cluster.ledger.fact(operation.key, $0)?.origin.epoch }
            .min()
        // A write uses the replicas of the read before it, which may have had the former scope,
        // or have left out a region that was leaving.
        if scene.cluster.epochs.haveRegionsChanged(since: operation)
            || scene.cluster.epochs.hasRegionReturned(since: operation)
        {
            epoch = min(epoch ?? 0, operation.epoch)
        }
        var lack: String?
        for topology in scene.cluster.epochs.topologies(fromEpoch: epoch ?? 0) {
            lack = self.lack(of: operation, dots, by: topology, in: scene.cluster)
            if lack == nil { return }
            // A hint for a lost member goes to a replica that may have the write already.
            let hasLostReplica = topology.replicas(of: operation.key).holders.contains {
                topology.standing(of: $0) == .lost
            }
            if hasLostReplica,
                scene.fallbacks.contains(operation.key, from: operation.startedNs, to: .max)
            {
                return scene.excuse(self, .hintTargetLost)
            }
        }
        if let lack { scene.fail(self, "\(operation.text) \(lack)") }
    }

    /// One of these is the write's own. Without a unique value, it is known by when it was made.
    private func dots(of write: History.Operation, _ ledger: DotLedger) -> [Dot]? {
        if let value = write.value { return ledger.dots(of: value, write.key) }
        guard write.hasCertainlyWritten else { return nil }
        let dots = (ledger.made[write.key] ?? []).reversed().prefix {
            ledger.fact(write.key, $0)?.origin.timeNs ?? 0 >= write.startedNs
        }
        return Set(dots.map(\.actor.node)).count == 1 ? Array(dots) : nil
    }

    /// What the write lacks among those who keep its key by the topology, in words.
    private func lack(
        of operation: History.Operation, _ dots: [Dot], by topology: Topology, in cluster: Cluster
    ) -> String? {
        let holders = topology.replicas(of: operation.key).holders
        let consistency = operation.consistency.adapted(to: operation.key, topology)
        for all in topology.replicas(of: operation.key).writtenSets {
            if let lack = lackInRegions(of: operation, dots, among: all, by: topology, in: cluster)
            {
                return lack
            }
            let replicas = topology.counted(
                all, for: operation.key, at: Int(dots[0].actor.node.rawValue))
            let copies = Copies(
                of: operation.key, dots, among: replicas, holders: holders, in: cluster)
            let required = consistency.bounded(by: replicas.count)
            if copies.stored < required.w {
                return "is on \(copies.stored) nodes, w is \(required.w)"
            }
            if copies.primaries < required.pw {
                return "is on \(copies.primaries) primaries, pw is \(required.pw)"
            }
            if copies.durable < required.dw {
                return "is synced on \(copies.durable), dw is \(required.dw)"
            }
        }
        return nil
    }

    private func lackInRegions(
        of operation: History.Operation, _ dots: [Dot], among all: [NodeNumber],
        by topology: Topology, in cluster: Cluster
    ) -> String? {
        // The first stage of a scope change waits for the writes that did not know of it.
        let isChanging =
            topology.isChangingScope(of: operation.key)
            && topology.regions.scopeChange?.stage != .widening
        guard topology.regions.areSeveral, operation.consistency.quorums.w == .each || isChanging
        else { return nil }
        for region in topology.regions.all where region.state != .leaving {
            let replicas = all.filter { topology.member($0)?.region == region.name }
            let count = Copies(of: operation.key, dots, among: replicas, holders: all, in: cluster)
                .primaries
            guard !replicas.isEmpty, 2 * count <= replicas.count else { continue }
            return "is on \(count) of \(replicas.count) primaries in \(region.name)"
        }
        return nil
    }

    /// How many nodes have a write.
    private struct Copies {
        var stored = 0
        /// Of these, replicas themselves.
        var primaries = 0
        var durable = 0

        /// - Parameter holders: what these keep for another one is no copy of its own.
        init(
            of key: ObjectKey, _ dots: [Dot], among replicas: [NodeNumber],
            holders: [NodeNumber], in cluster: Cluster
        ) {
            for node in cluster.nodes {
                let isPrimary = replicas.contains(node.number)
                guard isPrimary || !holders.contains(node.number) else { continue }
                let targets = isPrimary ? [] : replicas
                let isDurable = dots.contains {
                    node.disk.isDurable($0, of: key, orFor: targets)
                }
                let isStored =
                    cluster.options.acknowledgesDurable
                    ? isDurable
                    : dots.contains { node.disk.isWritten($0, of: key, orFor: targets) }
                if isDurable { durable += 1 }
                if isStored { stored += 1 }
                if isStored, isPrimary { primaries += 1 }
            }
        }
    }
}

extension Holding.Replicas {
    /// Among whom a write needs its numbers: two sets of nodes while the partition is on its way,
    /// once everybody has heard of that.
    fileprivate var writtenSets: [[NodeNumber]] {
        let replicas = Array(primaries)
        guard let transfer,
            transfer.stage == .filling || transfer.stage == .serving
        else {
            return [replicas]
        }
        let others = replicas.filter { $0 != transfer.counterpart }
        return [replicas, others + [transfer.companion].compactMap(\.self)]
    }
}

extension History.Operation {
    /// Whether it answered that it has written nothing: SET NX on a key that was there. One that
    /// answers with what was there before has.
    var isUndone: Bool {
        guard case .acknowledged(.null) = outcome else { return false }
        return name != "GETSET" && !words.dropFirst(3).contains(Array("GET".utf8))
    }

    fileprivate var hasCertainlyWritten: Bool {
        switch name {
        case "INCR", "INCRBY", "DECR", "DECRBY", "HINCRBY", "ZINCRBY", "HSET", "LPUSH", "RPUSH",
            "SETEX", "PSETEX":
            true
        case "DEL", "UNLINK", "PEXPIRE", "PERSIST", "SETNX", "SADD", "ZADD", "HDEL", "SREM", "ZREM",
            "LREM", "LPOP":
            hasChanged
        default: false
        }
    }

    /// For people.
    var text: String {
        let shown = words.map { Text.showToken($0) }.joined(separator: " ")
        return "request \(number), \(shown),"
    }
}
