public import MartletEssentials

/// What a node announces about the program that it runs.
///
///     lowest level (1), highest level (1), level of the directory (1),
///     version, commit (each a varint size and UTF-8)
///
/// On the wire. Never reorder or reuse.
public struct NodeBuild: Hashable, Sendable {
    private static let textSizeMax = 64

    /// Empty if unknown, as is `commit`.
    public var version: String
    public var commit: String
    /// The cluster levels at which it can run.
    public var levels: ClosedRange<FeatureLevel>
    /// Builds that do not support this level refuse to open the node's data directory.
    public var directoryLevel: FeatureLevel

    public init(
        version: String = Release.version, commit: String = "",
        levels: ClosedRange<FeatureLevel> = FeatureLevel.supported,
        directoryLevel: FeatureLevel = .initial
    ) {
        self.version = version
        self.commit = commit
        self.levels = levels
        self.directoryLevel = directoryLevel
    }

    /// What is known of a peer after its handshake, which names only the levels.
    public init(handshakeLevels levels: ClosedRange<FeatureLevel>) {
        self.init(version: "", levels: levels)
    }

    /// Why the cluster cannot be finalized at `level` while `node` runs this build; nil if it can.
    public func obstacle(to level: FeatureLevel, at node: NodeNumber) -> String? {
        guard levels.upperBound < level else { return nil }
        return "node \(node) supports feature levels up to \(levels.upperBound), not \(level): "
            + "upgrade it first"
    }

    public func encode(into bytes: inout [UInt8]) {
        bytes += [levels.lowerBound.rawValue, levels.upperBound.rawValue, directoryLevel.rawValue]
        bytes.appendSized(version)
        bytes.appendSized(commit)
    }

    public init(from reader: inout ByteReader) throws(DecodingError) {
        let lowest = FeatureLevel(rawValue: try reader.readByte())
        let highest = FeatureLevel(rawValue: try reader.readByte())
        guard lowest <= highest else { throw .invalid("feature levels") }
        levels = lowest...highest
        directoryLevel = FeatureLevel(rawValue: try reader.readByte())
        version = try reader.readSizedString(max: Self.textSizeMax)
        commit = try reader.readSizedString(max: Self.textSizeMax)
    }
}

// A node that was admitted at one level may reach the leader at the next, so the leader has to know
// the joiner's level. It travels in the proposal id, the only part of a join request that members
// of release 0.1.0 forward without interpreting it. Joiners of that release clear the top bit.
//
//     bit 63 set, highest level (bits 55 to 62), random bits
extension ProposalID {
    private static let levelFlag: UInt64 = 1 << 63
    private static let levelShift: UInt64 = 55

    /// The id of a request to join, by a node that supports levels up to `level`.
    public init(joiningUpTo level: FeatureLevel, random: UInt64) {
        let rest = random & (1 << Self.levelShift - 1)
        let mark = Self.levelFlag | UInt64(level.rawValue) << Self.levelShift
        self.init(rawValue: level > .initial ? mark | rest : rest)
    }

    /// For the id of a request to join: the highest level that the joiner supports.
    public var joinerLevel: FeatureLevel {
        guard rawValue & Self.levelFlag != 0 else { return .initial }
        let level = FeatureLevel(rawValue: UInt8(truncatingIfNeeded: rawValue >> Self.levelShift))
        return max(level, .initial)
    }
}
