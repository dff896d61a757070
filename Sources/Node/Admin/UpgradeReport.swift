public import MartletEssentials
public import MartletMembership

/// The response of `/v1/upgrade`: the cluster's feature level and each member's build.
public struct UpgradeReport: Sendable {
    public struct Node: Sendable {
        public var number: NodeNumber
        public var peerAddress: String
        public var isReachable: Bool
        /// As last heard; nil if the reporting node has not heard of it since its own start.
        public var build: NodeBuild?

        public init(number: NodeNumber, peerAddress: String, isReachable: Bool, build: NodeBuild?) {
            self.number = number
            self.peerAddress = peerAddress
            self.isReachable = isReachable
            self.build = build
        }
    }

    /// The cluster's level.
    public var level: FeatureLevel
    /// The highest level that the reporting node supports.
    public var highestLevel: FeatureLevel
    public var members: [Node]

    public init(level: FeatureLevel, highestLevel: FeatureLevel, members: [Node]) {
        self.level = level
        self.highestLevel = highestLevel
        self.members = members
    }

    /// What prevents finalization now; nil if nothing does, or if there is nothing to finalize.
    public var obstacle: String? {
        guard level < highestLevel else { return nil }
        for member in members {
            guard member.isReachable else {
                return "node \(member.number) is unreachable: start it with the new release, or "
                    + "see 'martletctl forget --plan \(member.number)' if it is lost"
            }
            if let reason = member.build?.obstacle(to: highestLevel, at: member.number) {
                return reason
            }
        }
        return nil
    }

    /// Scripted against: names may be added, never changed.
    ///
    ///     {"level", "highest_level", "can_finalize", "obstacle",
    ///      "members": [{"number", "peer_address", "reachable", "version", "commit",
    ///                   "highest_level", "directory_level"}]}
    public var json: JSON {
        [
            "level": Self.json(level), "highest_level": Self.json(highestLevel),
            "can_finalize": .bool(level < highestLevel && obstacle == nil),
            "obstacle": Self.json(obstacle), "members": .array(members.map(json(of:))),
        ]
    }

    private func json(of member: Node) -> JSON {
        [
            "number": .integer(Int(member.number.rawValue)),
            "peer_address": .string(member.peerAddress), "reachable": .bool(member.isReachable),
            "version": Self.json(member.build?.version), "commit": Self.json(member.build?.commit),
            "highest_level": Self.json(member.build?.levels.upperBound),
            "directory_level": Self.json(member.build?.directoryLevel),
        ]
    }

    private static func json(_ level: FeatureLevel?) -> JSON {
        level.map { .integer(Int($0.rawValue)) } ?? .null
    }

    private static func json(_ text: String?) -> JSON {
        guard let text, !text.isEmpty else { return .null }
        return .string(text)
    }
}
