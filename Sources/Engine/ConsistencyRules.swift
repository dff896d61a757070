public import Commands
public import Membership
public import Placement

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
public struct ConsistencyRules: Sendable {
    /// What the node's settings say.
    private let settings: Consistency
    private let keyspaces: Keyspaces
    /// The most replicas that a partition has, or is to have.
    private let replicasMax: Int
    private let isMoving: Bool
    /// A mistake to make, for the simulator to find.
    package var bug = DeliberateBug.none

    public init(settings: Consistency, topology: Topology) {
        self.settings = settings.among(topology.n)
        keyspaces = topology.keyspaces
        replicasMax = max(topology.n, topology.placement.replicaCount)
        isMoving = topology.isMoving
    }

    /// Whether it depends on the key.
    public var dependsOnKey: Bool { !keyspaces.isEmpty }

    /// The numbers for a request on a key, of which its command and its connection together ask
    /// for `wanted`.
    public func resolve(_ wanted: ConsistencyOverride, for key: [UInt8]) -> Consistency {
        guard var quorums = keyspaces.quorums(of: key) else { return resolve(wanted) }
        if bug == .ignoresKeyspaceW { quorums.w = nil }
        return settings.replaced(by: quorums).replaced(by: wanted)
    }

    /// What a command of a transaction runs under: the most that any of its keys asks for. In
    /// numbers, unless partitions may differ in their replicas.
    public func strictest(_ wanted: ConsistencyOverride, of keys: [[UInt8]]) -> Quorums {
        var strictest = Quorums()
        for key in keys {
            let quorums = resolve(wanted, for: key).quorums
            for name in Quorums.Name.allCases {
                let (one, other) = (quorums[name], strictest[name] ?? quorums[name])
                let most = max(
                    one?.count(of: replicasMax) ?? 0, other?.count(of: replicasMax) ?? 0)
                strictest[name] = isMoving && one == other ? one : .number(most)
            }
        }
        return strictest
    }

    /// How many of so many replicas have to tell which keys they hold, for a command about all keys
    /// of a connection that asks for `wanted`: as many as a read of any of the keys needs.
    public func replicasOfScan(_ wanted: ConsistencyOverride, among replicas: Int) -> Int {
        func count(_ consistency: Consistency) -> Int {
            let numbers = consistency.replaced(by: wanted).bounded(by: replicas)
            return max(numbers.r, numbers.pr)
        }
        return keyspaces.all.reduce(count(settings)) {
            max($0, count(settings.replaced(by: $1.quorums)))
        }
    }

    /// On how many replicas each write is, whatever its key, that was acknowledged to a connection
    /// which asks for `wanted`.
    public func replicasOfWrites(_ wanted: ConsistencyOverride) -> Int {
        keyspaces.all.reduce(resolve(wanted).w) { count, keyspace in
            min(count, settings.replaced(by: keyspace.quorums).replaced(by: wanted).w)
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
