public import MartletEssentials

/// Members as messages for operators name them.
extension [NodeNumber] {
    /// "node 3", or "nodes 3, 4".
    public var named: String {
        (count == 1 ? "node " : "nodes ") + map(\.description).joined(separator: ", ")
    }

    /// "node 3 is", or "nodes 3, 4 are".
    public var are: String { named + (count == 1 ? " is" : " are") }

    /// What ends a wait for these members, which are down. It names the dry run, since forgetting
    /// them may lose data.
    public var startOrForget: String {
        let numbers = map(\.description).joined(separator: " ")
        let (them, they) = count == 1 ? ("it", "it is") : ("them", "they are")
        return "start \(them); if \(they) permanently lost, 'martletctl forget --plan \(numbers)' "
            + "shows what removing \(them) would lose"
    }
}
