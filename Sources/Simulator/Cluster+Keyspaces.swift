internal import Commands
internal import Engine
internal import Membership
internal import Placement
internal import Records

/// What requests run under.
extension Cluster {
    /// What a request on `key` has to run under at a node, by the topology that its shard serves
    /// by: what checkers hold answers against. Worked out apart from the engine, by looking at all
    /// keyspaces and all who have a say.
    func terms(of key: ObjectKey, _ wanted: ConsistencyOverride, at index: Int) -> Clients.Terms {
        let shard = sharding(of: index).shard(of: key.position)
        let topology = self[index].process?.shards[shard].topology
        let (all, n) = (topology?.keyspaces.all ?? [], topology?.n ?? options.n)
        let keyspace = all.filter { key.bytes.starts(with: $0.prefix) }
            .max { $0.prefix.count < $1.prefix.count }
        var quorums = Quorums()
        for name in Quorums.Name.allCases {
            let said = [wanted.quorums[name], keyspace?.quorums[name]]
            quorums[name] = said.compactMap(\.self).first { $0 != .default }
        }
        var consistency = options.consistency.replaced(by: quorums).among(keyspace?.n ?? n)
        if let timeoutMs = wanted.timeoutMs { consistency.timeoutMs = UInt32(timeoutMs) }
        return (consistency, keyspace != nil, topology?.epoch ?? .max)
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
