internal import MartletPlacement

/// Determines which formats and peer messages a cluster may use.
///
/// Each build supports the levels `lowest...highest`. A cluster has one level, recorded in its
/// topology, and no node stores or sends anything that belongs to a higher one. The previous
/// release can therefore run beside this one, and reopen its directories, until an operator
/// finalizes the upgrade. A cluster's level never decreases.
///
/// On disk and on the wire. Never reuse a number.
public struct FeatureLevel: RawRepresentable, Hashable, Comparable, Sendable {
    /// The formats of release 0.1.0, which does not announce a level.
    public static let initial = FeatureLevel(rawValue: 1)
    /// Release 0.2.0: the topology has sections (see `TopologySection`).
    public static let topologySections = FeatureLevel(rawValue: 2)
    /// Hashes, sets, sorted sets, lists and HyperLogLogs: their records and their commands. Also
    /// the messages of blocking commands and pub/sub.
    public static let collections = FeatureLevel(rawValue: 3)
    /// Keys in other databases than 0.
    public static let databases = collections
    /// Lock messages, and a keyspace's mode.
    public static let orderedMode = collections
    /// Partition logs: their messages and records, and `Linearizable` in the topology.
    public static let linearizableMode = collections
    /// Partitions stream as SST files.
    public static let fileStreaming = collections
    /// Release 0.3.0.
    public static let fourth = FeatureLevel(rawValue: 4)
    /// Writes that replicas take below their disk floor, so that a full cluster can be drained.
    public static let diskReserve = fourth
    /// Blocking pops that can be undone without undoing a deletion.
    public static let popReceipts = fourth
    /// Collections are stored as pages and copied in steps, and hints may be patches.
    public static let pagedCollections = fourth
    /// Each user has its own `DCALL ONCE` tokens.
    public static let userTokens = fourth
    /// Durable intents, lease renewal, and the other messages of large and grouped transactions.
    public static let intents = fourth
    /// Commands and options that Redis has gained since 7.0, and a stream consumer's active time.
    public static let recentCommands = fourth
    /// Requests about another node's clients, subscribers, settings and log.
    public static let nodeRequests = fourth
    /// `SizeBound` in the topology, its messages, and the eviction index.
    public static let sizeBounds = fourth
    /// `ChangeStream` in the topology, the journals, and their messages.
    public static let changeStream = fourth
    /// Backups of one instant, in chunks, and restores into a running cluster.
    public static let consistentBackups = fourth
    /// `Regions` in the topology, scopes and `w=EACH`.
    public static let regions = fourth
    /// The follower in the topology, and its checkpoints.
    public static let following = fourth
    /// Requests for values that a replica has expired too early.
    public static let droppedValues = fourth
    /// Release 0.4.0.
    public static let fifth = FeatureLevel(rawValue: 5)
    /// `ordered` mode by majorities: proposals, their locks and receipts.
    public static let proposals = fifth
    /// Spans of TTLs, marks of removals and the register of `SET NX`, which merge without a clock.
    public static let lives = fifth
    /// JSON documents; `Indexes` in the topology, their records, and the messages of queries.
    public static let documents = fifth

    /// The lowest level at which this build can run.
    public static let lowest = initial
    /// The highest level that this build supports.
    public static let highest = fifth
    public static let supported = lowest...highest

    public let rawValue: UInt8

    public init(rawValue: UInt8) { self.rawValue = rawValue }

    public static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }

    /// The error text for a feature that needs this level in a cluster that is at `current`.
    ///
    /// - Parameter feature: the subject of the sentence, such as the name of a command.
    public func refusal(of feature: String, at current: FeatureLevel) -> String {
        "\(feature) needs feature level \(self), but the cluster is at level \(current): upgrade "
            + "every node, then run 'martletctl upgrade finalize'"
    }

    /// Why a node that supports `levels` is refused by a cluster at this level; nil if it is not.
    ///
    /// Both nodes log the text, and a handshake carries at most 256 characters of it.
    public func refusal(ofNodeSupporting levels: ClosedRange<FeatureLevel>) -> String? {
        if levels.upperBound < self {
            return "the cluster is at feature level \(self), but the node supports only level "
                + "\(levels.upperBound): upgrade the node to the release that the members run. "
                + "Older nodes can join a new cluster only if it was founded with "
                + "'--feature-level \(levels.upperBound)'"
        }
        guard levels.lowerBound > self else { return nil }
        return "the cluster is at feature level \(self), but the node needs level "
            + "\(levels.lowerBound) or higher: start it with the release that the members run, "
            + "then upgrade one release at a time and run 'martletctl upgrade finalize' after each"
    }
}

extension FeatureLevel: CustomStringConvertible {
    public var description: String { String(rawValue) }
}

extension TopologyChange {
    /// The lowest cluster level at which this change may be proposed.
    public var requiredLevel: FeatureLevel {
        switch self {
        case .region, .setKeyspace(_, _, _, _, _, .some): .regions
        case .setKeyspace(_, let quorums, _, _, _, _) where quorums.w == .each: .regions
        case .join(let description) where description.site != Site(): .regions
        case .setKeyspace(_, _, _, _, .some, _): .intents
        case .setKeyspace(_, _, _, .some, _, _): .orderedMode
        case .setDatabase: .linearizableMode
        case .setBound: .sizeBounds
        case .startFollowing, .stopFollowing: .following
        case .setChangePolicy: .changeStream
        case .createIndex, .dropIndexes: .documents
        case .join, .updateAddresses, .flush, .leave, .forget, .weigh, .rezone, .replace, .split,
            .replicate, .steer, .setKeyspace, .unsetKeyspace, .finalize:
            .initial
        case .setUser, .deleteUsers: .topologySections
        }
    }
}

extension Topology {
    /// Throws unless the cluster has reached `level`.
    ///
    /// - Parameter feature: what needs the level, for the error text.
    public func require(_ level: FeatureLevel, for feature: String) throws(TopologyRefusal) {
        guard featureLevel < level else { return }
        throw .featureLevel(level.refusal(of: feature, at: featureLevel))
    }

    mutating func finalize(_ level: FeatureLevel) throws(TopologyRefusal) {
        guard level <= .highest else {
            throw .featureLevel(
                "the leader supports feature levels up to \(FeatureLevel.highest), not \(level): "
                    + "upgrade every node first")
        }
        featureLevel = max(featureLevel, level)
    }
}
