public import MartletEssentials

/// What a `HealingStudy` has measured.
public struct HealingFigures: Sendable {
    public let nodes: Int
    public let partitions: Int
    /// Of a partition and another replica of it, at a node.
    public internal(set) var pairs = 0.0
    /// Sent by a node in a second, in a period in which nothing differed.
    public internal(set) var messages = 0.0
    /// The same, of the node that has sent most.
    public internal(set) var messagesMax = 0.0
    public internal(set) var bytes = 0.0
    /// Keys that one replica had and the others did not, and how many of them all had in the end.
    public internal(set) var keys = 0
    public internal(set) var healed = 0
    /// Until they had, in ms: on average, and the longest.
    public internal(set) var healedMs: UInt64 = 0
    public internal(set) var healedMsMax: UInt64 = 0

    init(nodes: Int, partitions: Int) {
        self.nodes = nodes
        self.partitions = partitions
    }

    /// A table for people, a line for each study.
    public static func table(_ studies: [HealingFigures]) -> String {
        let titles = [
            "nodes", "partitions", "pairs", "msgs/s", "busiest", "bytes/s", "healed", "after",
            "at most",
        ]
        return StudyTable.text([titles] + studies.map(\.cells)) + """

            A cluster in which nothing differs, with n = 3, every partition compared in 300 s.
            pairs: of a partition and another replica, at a node. msgs/s, bytes/s: sent by a node;
            busiest: by the busiest one. healed: keys that one replica had alone, and all have
            now; after: how long that took, on average.

            """
    }

    private var cells: [String] {
        [
            "\(nodes)", "\(partitions)", StudyTable.decimal(pairs), StudyTable.decimal(messages),
            StudyTable.decimal(messagesMax), StudyTable.decimal(bytes), "\(healed) of \(keys)",
            StudyTable.seconds(healedMs), StudyTable.seconds(healedMsMax),
        ]
    }

    public var json: JSON {
        [
            "nodes": .integer(nodes), "partitions": .integer(partitions),
            "pairs_per_node": .number(pairs), "messages_per_second": .number(messages),
            "messages_per_second_max": .number(messagesMax), "bytes_per_second": .number(bytes),
            "keys": .integer(keys), "healed": .integer(healed),
            "healed_ms": .integer(Int(healedMs)), "healed_ms_max": .integer(Int(healedMsMax)),
        ]
    }
}
