public import MartletEssentials

/// Members as messages for operators name them.
extension [NodeNumber] {
    /// "node 3", or "nodes 3, 4".
    public var named: String {
        (count == 1 ? "node " : "nodes ") + map(\.description).joined(separator: ", ")
    }

    /// What ends a wait for these members, which are down.
    public var startOrForget: String {
        let numbers = map(\.description).joined(separator: " ")
        return "start \(count == 1 ? "it" : "them"), or run 'martletctl forget \(numbers)' if "
            + "\(count == 1 ? "it is" : "they are") permanently lost"
    }
}
