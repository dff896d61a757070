internal import MartletCommands
internal import MartletEngine
internal import MartletMembership
internal import MartletPlacement
internal import MartletRecords

/// What requests run under.
extension Cluster {
    /// What a request on `key` has to run under at a node, by the topology that its shard serves
    /// by: what checkers hold answers against. Worked out apart from the engine, by looking at all
    /// keyspaces and all who have a say.
    func terms(of key: ObjectKey, _ wanted: ConsistencyOverride, at index: Int, loop: Int? = nil)
        -> Clients.Terms
    {
        let shard = loop ?? sharding(of: index).shard(of: key.position)
        let topology = self[index].process?.shards[shard].topology
        let (all, n) = (topology?.keyspaces.all ?? [], topology?.n ?? options.n)
        let keyspace = all.filter { key.bytes.starts(with: $0.prefix) }
            .max { $0.prefix.count < $1.prefix.count }
        var consistency = options.consistency.replaced(by: keyspace?.quorums ?? Quorums())
            .among(keyspace?.n ?? n)
        let held = topology.map { consistency.heldBack(of: key, $0, options.consistency) }
        consistency = consistency.replaced(by: held ?? Quorums()).replaced(by: wanted.quorums)
        if let topology { consistency = consistency.adapted(to: key, topology) }
        if let timeoutMs = wanted.timeoutMs { consistency.setTimeout(ms: UInt32(timeoutMs)) }
        return (consistency, keyspace != nil, topology?.epoch ?? .max)
    }
}

extension Consistency {
    /// What holds instead of lesser numbers while the key has more replicas than its n.
    fileprivate func heldBack(of key: ObjectKey, _ topology: Topology, _ settings: Self) -> Quorums
    {
        guard topology.isMoving else { return Quorums() }
        let stored = min(
            topology.tiers.counts.count(of: key.bytes), topology.regionalReplicaCount)
        var held = Quorums()
        let wanted = topology.n(of: key.bytes)
        guard stored > wanted, r + w > wanted else { return held }
        var least = among(stored)
        if least.r <= stored / 2 { held.r = .quorum }
        if least.w <= stored / 2 { held.w = .quorum }
        guard let keyspaces = topology.plan?.formerKeyspaces else { return held }
        least = least.replaced(by: held)
        let said = keyspaces.quorums(of: key.bytes) ?? Quorums()
        let former = settings.replaced(by: said).among(stored)
        if former.r > least.r { held.r = former.quorums.r }
        if former.w > least.w { held.w = former.quorums.w }
        return held
    }
}

extension ConsistencyOverride {
    /// Asks for these numbers, whatever keyspaces say.
    init(exactly consistency: Consistency) {
        self.init()
        quorums.r = .number(consistency.r)
        quorums.w = .number(consistency.w)
        quorums.pr = .number(consistency.pr)
        quorums.pw = .number(consistency.pw)
        quorums.dw = .number(consistency.dw)
        timeoutMs = Int(consistency.timeoutMs)
    }
}
