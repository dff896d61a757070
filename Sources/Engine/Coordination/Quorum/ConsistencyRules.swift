public import MartletCommands
internal import MartletEssentials
internal import MartletInjection
public import MartletMembership
public import MartletPlacement

/// Who has a say in the quorums of a request, and who goes before whom: the words of the command,
/// those of the connection, the keyspace of the key, the settings of the node.
///
/// A request is resolved once, by the node that its client is connected to, key by key; what comes
/// of it travels with the request when another node coordinates it. So a request that is tried at
/// two replicas, be it since one is late or since one has failed, runs under the same numbers at
/// both, whichever keyspaces they know, and whatever settings they have.
///
/// While a change of a keyspace spreads, nodes resolve by different epochs. No request is under two
/// policies for that, and each is acknowledged, or refused, under the numbers that it was begun
/// with: what was stored says nothing of the policy it was stored under, so there is nothing that
/// nodes of two epochs could disagree about. What a change cannot do is to make up for requests
/// that were begun before it, here or elsewhere: whoever goes from one way to have r + w > n to
/// another raises the one first, and lowers the other when every node has adopted that.
///
/// A keyspace's quorums hold at once, and a lesser n only when its plan is over. Numbers that are
/// lowered along with n wait for it: see `Consistency.meeting(among:_:)`.
public struct ConsistencyRules: Sendable {
    /// What the node's settings say.
    private let settings: Consistency
    private let keyspaces: Keyspaces
    /// Before a plan that changes the n of some.
    private let formerKeyspaces: Keyspaces?
    /// Of keys whose keyspace does not say.
    private let n: Int
    private let tiers: Tiers
    /// The fewest replicas that a partition has, and the most that one has or is to have.
    private let replicas: ClosedRange<Int>
    /// The most that one has.
    private let rowSize: Int
    private let isMoving: Bool

    public init(settings: Consistency, topology: Topology) {
        self.settings = settings.among(topology.n)
        keyspaces = topology.keyspaces
        formerKeyspaces = topology.plan?.formerKeyspaces
        n = topology.n
        tiers = topology.tiers
        let table = topology.placement
        let fewest = table.partitioning.all.lazy.map { table.replicas(of: $0).count }.min()
        replicas = (fewest ?? 1)...max(topology.nMax, table.replicaCount)
        rowSize = table.replicaCount
        isMoving = topology.isMoving
    }

    /// Whether it depends on the key.
    public var dependsOnKey: Bool { !keyspaces.isEmpty || !tiers.counts.prefixes.isEmpty }

    /// The numbers for a request on a key, of which its command and its connection together ask
    /// for `wanted`.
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

    /// What a command of a transaction runs under: the most that any of its keys asks for. In
    /// numbers, unless keys may differ in their replicas.
    public func strictest(_ wanted: ConsistencyOverride, of keys: [[UInt8]]) -> Quorums {
        var (words, numbers) = (Quorums(), Quorums())
        for key in keys {
            let quorums = resolve(wanted, for: key).quorums
            let count = max(tiers.counts.count(of: key), keyspaces.policy(of: key)?.n ?? n)
            for name in Quorums.Name.allCases {
                let number = quorums[name]?.count(of: min(count, replicas.upperBound)) ?? 0
                numbers[name] = .number(max(number, numbers[name]?.count(of: 0) ?? 0))
                let isSame = words[name] ?? quorums[name] == quorums[name]
                words[name] = isSame ? quorums[name] : numbers[name]
            }
        }
        return isMoving || tiers.divide(replicas.upperBound) ? words : numbers
    }

    /// Of the keys of a transaction, one whose replicas keep all of them. They are not asked for
    /// where all keys have the same replicas: nil then.
    public func narrowest(of keys: () -> [[UInt8]]) -> [UInt8]? {
        guard tiers.divide(replicas.upperBound) else { return nil }
        func count(_ key: [UInt8]) -> Int {
            tiers.counts.count(of: key) + (tiers.next ?? tiers.counts).count(of: key)
        }
        return keys().min { count($0) < count($1) }
    }

    /// A key for each policy, and for each number of replicas, that keys may have.
    private var samples: [[UInt8]] {
        [[]] + keyspaces.prefixes + tiers.counts.prefixes + (tiers.next?.prefixes ?? [])
    }

    /// Who has to tell which keys of a partition it holds, for a command about all keys of a
    /// connection that asks for `wanted`: as many as a read of any of the keys needs, among its
    /// replicas. The fewest replicas come first.
    public func quorumsOfScan(_ wanted: ConsistencyOverride, _ holding: Holding) -> [ScanQuorum] {
        var needed = [Int](repeating: 0, count: holding.row.count + 1)
        for key in samples {
            let count = holding.replicas(of: key).primaries.count
            let numbers = resolve(wanted, for: key).bounded(by: count)
            needed[count] = max(needed[count], numbers.r, numbers.pr)
        }
        return needed.indices.filter { needed[$0] > 0 }.map {
            ScanQuorum(needed: needed[$0], of: Array(holding.row.prefix($0)))
        }
    }

    /// On how many replicas each write is, whatever its key, that was acknowledged to a connection
    /// which asks for `wanted`.
    public func replicasOfWrites(_ wanted: ConsistencyOverride) -> Int {
        samples.reduce(Int.max) { least, key in
            let consistency = resolve(wanted, for: key)
            guard isMoving else { return min(least, consistency.w) }
            let count = min(tiers.counts.count(of: key), replicas.lowerBound)
            return min(least, consistency.w, consistency.bounded(by: count).w)
        }
    }

    /// The numbers for keys of no keyspace.
    public func resolve(_ wanted: ConsistencyOverride) -> Consistency {
        settings.replaced(by: wanted)
    }
}

extension Consistency {
    /// What `wanted` asks for where that says something.
    fileprivate func replaced(by wanted: ConsistencyOverride) -> Consistency {
        var result = replaced(by: wanted.quorums)
        if let timeoutMs = wanted.timeoutMs { result.timeoutMs = UInt32(clamping: timeoutMs) }
        return result
    }
}
