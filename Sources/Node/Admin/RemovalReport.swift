public import MartletEssentials
public import MartletMembership

/// What it means to go on without some members: what the admin port answers to `/v1/forget` and
/// `/v1/recover`, before that is done and when it is.
public struct RemovalReport: Sendable {
    public struct RemovedMember: Sendable {
        public var number: Int
        public var id: String
        public var peerAddress: String
        /// Partitions that it replicates.
        public var vnodes: Int

        public init(number: Int, id: String, peerAddress: String, vnodes: Int) {
            self.number = number
            self.id = id
            self.peerAddress = peerAddress
            self.vnodes = vnodes
        }
    }

    /// In the order of their numbers.
    public var nodes: [RemovedMember]
    /// Of the topology that is in force.
    public var epoch: UInt64
    public var isMade: Bool
    /// What is in the way, as far as the asked node can tell; nil when nothing is.
    public var obstacle: String?
    /// What it costs, in sentences, besides `losses`.
    public var consequences: [String]
    public var losses: [Loss] = []
    /// Why the members may not be lost at all.
    public var warnings: [String] = []

    public init(
        nodes: [RemovedMember], epoch: UInt64, isMade: Bool, obstacle: String?,
        consequences: [String]
    ) {
        self.nodes = nodes
        self.epoch = epoch
        self.isMade = isMade
        self.obstacle = obstacle
        self.consequences = consequences
    }

    /// Scripted against: names may be added, never changed.
    ///
    ///     {"nodes": [{"number", "id", "peer_address", "vnodes"}], "epoch", "made", "obstacle",
    ///      "consequences": [text], "losses": [`Loss`], "warnings": [text]}
    ///
    /// `consequences` ends with the losses.
    public var json: JSON {
        let lost = losses.map { $0.message.prefix(1).uppercased() + $0.message.dropFirst() + "." }
        let report: JSON = [
            "nodes": .array(
                nodes.map { node in
                    [
                        "number": .integer(node.number), "id": .string(node.id),
                        "peer_address": .string(node.peerAddress),
                        "vnodes": .integer(node.vnodes),
                    ]
                }),
            "epoch": .exact(epoch),
            "made": .bool(isMade),
            "obstacle": obstacle.map { .string($0) } ?? .null,
            "consequences": .array((consequences + lost).map(JSON.string)),
            "warnings": .array(warnings.map(JSON.string)),
        ]
        return report.adding(losses)
    }
}
