public import MartletCommands
public import MartletEssentials
internal import MartletInjection
public import MartletMembership
public import MartletPlacement

/// Resolves a request's quorums. In order of precedence they come from the command, the connection,
/// the key's keyspace and the node's settings.
///
/// The client's node resolves a request once for each key, and forwards the result with it. So a
/// hedged or retried request has the same quorums at every coordinator, whatever that node's
/// keyspaces and settings are.
///
/// While a keyspace change spreads, nodes resolve by different epochs. That is safe, since each
/// request keeps the quorums that it started with, and stored data does not record a policy. But a
/// change does not affect earlier requests: to keep r + w > n, raise one of the two first, and
/// lower the other once every node has adopted that.
///
/// A keyspace's quorums apply at once, but a lower n only when its plan has finished. Quorums that
/// are lowered together with n wait for it: see `Consistency.meeting(among:_:)`.
public struct ConsistencyRules: Sendable {
    private let settings: Consistency
    private let keyspaces: Keyspaces
    /// The keyspaces before the current plan, if that changes some n.
    private let formerKeyspaces: Keyspaces?
    private let linearizable: Linearizable
    /// The default replication factor.
    private let n: Int
    private let tiers: Tiers
    /// From the fewest replicas that a partition has to the most that one has or will have.
    private let replicas: ClosedRange<Int>
    /// The most replicas that a partition has now in one region.
    private let rowSize: Int
    private let isMoving: Bool
    /// Nil in a cluster of one region.
    private let scopes: ScopeRules?
    private var areRegional: Bool { scopes != nil }

    public init(settings: Consistency, topology: Topology) {
        self.settings = settings.among(topology.n)
        keyspaces = topology.keyspaces
        formerKeyspaces = topology.plan?.formerKeyspaces
        linearizable = topology.linearizable
        n = topology.n
        tiers = topology.tiers
        let table = topology.placement
        let fewest = table.partitioning.all.lazy.map { table.replicas(of: $0).count }.min()
        replicas = (fewest ?? 1)...max(topology.nMax, table.replicaCount)
        rowSize = topology.regionalReplicaCount
        isMoving = topology.isMoving
        scopes = topology.regions.areSeveral ? ScopeRules(topology) : nil
    }

    /// Whether quorums may differ between keys.
    public var dependsOnKey: Bool {
        !keyspaces.isEmpty || !tiers.counts.prefixes.isEmpty || formerKeyspaces?.isEmpty == false
    }

    /// - Parameter wanted: the overrides of the command and its connection.
    public func resolve(_ wanted: ConsistencyOverride, for key: [UInt8]) -> Consistency {
        var usual = settings
        if let policy = keyspaces.policy(of: key) {
            var quorums = policy.quorums
            if injected(.ignoresKeyspaceW) { quorums.w = nil }
            usual = settings.replaced(by: quorums).among(policy.n ?? n)
        }
        if injected(.lowersQuorumsEarly) { return usual.replaced(by: wanted) }
        if isMoving {
            let former = formerKeyspaces.map {
                settings.replaced(by: $0.quorums(of: key) ?? Quorums())
            }
            usual = usual.meeting(among: min(tiers.counts.count(of: key), rowSize), former)
        }
        return usual.replaced(by: wanted)
    }

    /// The quorums of a command in a transaction: the highest that any of its keys needs. They are
    /// numbers, unless keys may have different replicas.
    public func strictest(_ wanted: ConsistencyOverride, of keys: [[UInt8]]) -> Quorums {
        var (symbolic, numbers) = (Quorums(), Quorums())
        for key in keys {
            let quorums = resolve(wanted, for: key).quorums
            let count = max(tiers.counts.count(of: key), keyspaces.policy(of: key)?.n ?? n)
            for name in Quorums.Name.allCases {
                let number =
                    quorums[name]?.count(of: min(areRegional ? n : count, replicas.upperBound))
                    ?? 0
                numbers[name] = .number(max(number, numbers[name]?.count(of: 0) ?? 0))
                let isSame = symbolic[name] ?? quorums[name] == quorums[name]
                symbolic[name] = isSame ? quorums[name] : numbers[name]
            }
        }
        guard areRegional else {
            return isMoving || tiers.divide(replicas.upperBound) ? symbolic : numbers
        }
        // No number stands for all replicas of a local key and of a global one.
        let all = keys.map { resolve(wanted, for: $0) }
        for name in Quorums.Name.allCases where all.contains(where: { $0.quorums[name] == .all }) {
            symbolic[name] = .all
        }
        guard all.contains(where: \.isEach) else { return symbolic }
        return settings.replaced(by: symbolic).inEachRegion(of: n).quorums
    }

    /// A sample key for each policy and each replication factor.
    private var samples: [[UInt8]] {
        [[]] + keyspaces.prefixes + tiers.counts.prefixes + (tiers.next?.prefixes ?? [])
    }

    /// The same for the keys that begin with `prefix`.
    public func samples(beginningWith prefix: [UInt8]) -> [[UInt8]] {
        [prefix] + samples.filter { $0.count > prefix.count && $0.starts(with: prefix) }
    }

    /// How many of its `count` replicas a scan reads for a key. A linearizable key's writes are
    /// at a majority, whatever the quorum settings are.
    private func scanned(
        _ count: Int, at consistency: Consistency, for key: [UInt8], in database: Database
    ) -> Int {
        let numbers = consistency.bounded(by: count)
        let isLogged =
            linearizable.contains(key, in: database, keyspaces)
            || linearizable.formerlyContained(key, in: database) == true
        return max(numbers.r, numbers.pr, isLogged ? count / 2 + 1 : 0)
    }

    /// The replicas that must list a partition's keys for a scan: for each replica set, as many as
    /// a read of any of its keys needs. The smallest set comes first.
    ///
    /// - Parameter prefix: what all keys of the scan begin with.
    /// - Parameter database: nil for all.
    public func quorumsOfScan(
        _ wanted: ConsistencyOverride, _ holding: Holding, prefix: [UInt8] = [],
        in database: Database? = nil
    ) -> [ScanQuorum] {
        var needed = [Int](repeating: 0, count: holding.row.count + 1)
        for key in samples(beginningWith: prefix) {
            let count = holding.replicas(of: key).primaries.count
            let consistency = resolve(wanted, for: key)
            for database in database.map({ [$0] }) ?? Database.allCases {
                needed[count] = max(
                    needed[count], scanned(count, at: consistency, for: key, in: database))
            }
        }
        return needed.indices.filter { needed[$0] > 0 }.map {
            ScanQuorum(needed: needed[$0], of: Array(holding.row.prefix($0)))
        }
    }

    /// The same in a cluster of any number of regions: only global keys need remote replicas.
    ///
    /// - Parameter local: the partition's replicas in the coordinator's home region.
    public func quorumsOfScan(
        _ wanted: ConsistencyOverride, _ holding: Holding, local: [NodeNumber], prefix: [UInt8],
        in database: Database?
    ) -> [ScanQuorum] {
        guard let scopes else {
            return quorumsOfScan(wanted, holding, prefix: prefix, in: database)
        }
        var (near, all) = (0, 0)
        for key in samples(beginningWith: prefix) {
            let consistency = resolve(wanted, for: key)
            for database in database.map({ [$0] }) ?? Database.allCases {
                if scopes.access(to: key, in: database).0 == .local {
                    near = max(near, scanned(local.count, at: consistency, for: key, in: database))
                } else {
                    let count = holding.row.count
                    let spanning = consistency.spanning(count, eachRegionHaving: n)
                    all = max(all, scanned(count, at: spanning, for: key, in: database))
                }
            }
        }
        return [
            ScanQuorum(needed: near, of: local), ScanQuorum(needed: all, of: Array(holding.row)),
        ]
        .filter { $0.needed > 0 }
    }

    /// The fewest replicas that hold a write which was acknowledged under `wanted`.
    ///
    /// - Parameter keys: nil for any.
    public func replicasOfWrites(_ wanted: ConsistencyOverride, to keys: [[UInt8]]? = nil) -> Int {
        (keys ?? samples).reduce(Int.max) { least, key in
            let consistency = resolve(wanted, for: key)
            let count = min(tiers.counts.count(of: key), replicas.lowerBound)
            return min(least, consistency.w, consistency.bounded(by: count).w)
        }
    }

    /// The quorums for keys outside any keyspace.
    public func resolve(_ wanted: ConsistencyOverride) -> Consistency {
        guard isMoving else { return settings.replaced(by: wanted) }
        let stored = min(tiers.counts.count(of: []), rowSize)
        return settings.meeting(among: stored, nil).replaced(by: wanted)
    }
}

extension Consistency {
    fileprivate func replaced(by wanted: ConsistencyOverride) -> Consistency {
        var result = replaced(by: wanted.quorums)
        result.leavesUseUnchanged = wanted.leavesUseUnchanged
        if let timeoutMs = wanted.timeoutMs { result.setTimeout(ms: UInt32(clamping: timeoutMs)) }
        if wanted.failsFast { result.stallMs = 0 }
        return result
    }
}
