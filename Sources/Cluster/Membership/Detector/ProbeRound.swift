internal import MartletEssentials

/// The order in which members are probed. It is shuffled after each round, so that every member is
/// probed within two rounds (SWIM section 4.3).
struct ProbeRound: Sendable {
    private var nodes: [NodeNumber] = []
    private var index = 0

    var count: Int { nodes.count }

    mutating func insert(_ node: NodeNumber, using random: inout SeededRandom) {
        nodes.insert(node, at: Int.random(in: 0...nodes.count, using: &random))
    }

    mutating func remove(_ node: NodeNumber) {
        nodes.removeAll { $0 == node }
        index = min(index, nodes.count)
    }

    /// - Precondition: `count > 0`.
    mutating func next(using random: inout SeededRandom) -> NodeNumber {
        invariant(!nodes.isEmpty, "there is no member to probe")
        if index >= nodes.count {
            nodes.shuffle(using: &random)
            index = 0
        }
        index += 1
        return nodes[index - 1]
    }
}
