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
    /// Release 0.4.0. Levels 3 and 4 are those of releases 0.2.0 and 0.3.0.
    public static let fifth = FeatureLevel(rawValue: 5)
    /// Release 0.5.0: `atomicity=majority`, and the cluster's default atomicity.
    public static let sixth = FeatureLevel(rawValue: 6)
    /// Release 0.6.0.
    public static let seventh = FeatureLevel(rawValue: 7)

    /// The lowest level at which this build runs. A cluster that is recorded at a lower one is
    /// served at this level, and its leader records that before any other change.
    public static let lowest = fifth
    /// The highest level that this build supports.
    public static let highest = seventh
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
        let served = max(self, .lowest)
        if levels.upperBound < served {
            return "the cluster is at feature level \(served), but the node supports only level "
                + "\(levels.upperBound): upgrade the node to the release that the members run"
                + (levels.upperBound < .lowest
                    ? ""
                    : ". Older nodes can join a new cluster only if it was founded with "
                        + "'--feature-level \(levels.upperBound)'")
        }
        guard levels.lowerBound > served else { return nil }
        return "the cluster is at feature level \(served), but the node needs level "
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
        case .setBound(let update) where update.inherits: .seventh
        case .pause: .seventh
        case .retireIndex, .setAtomicity, .setKeyspace(_, _, _, _, .available, _),
            .setKeyspace(_, _, _, _, .majority, _):
            .sixth
        case .join, .updateAddresses, .flush, .leave, .forget, .weigh, .rezone, .replace, .split,
            .replicate, .steer, .setKeyspace, .unsetKeyspace, .finalize, .region, .setDatabase,
            .setBound,
            .startFollowing, .stopFollowing, .setChangePolicy, .createIndex, .dropIndexes, .setUser,
            .deleteUsers:
            .initial
        }
    }
}

extension Topology {
    /// Throws unless the cluster has reached `level`.
    ///
    /// - Parameter feature: what needs the level, for the error text.
    func require(_ level: FeatureLevel, for feature: String) throws(TopologyRefusal) {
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
