public import MartletCausality
public import MartletObjects
public import MartletRecords

/// What a coordinator has done on a private copy, which no effect shows. For the simulator.
public enum ProposalReport: Sendable {
    /// The object after a write. The first write of a proposal begins it.
    case staged(ObjectKey, Object, isFirst: Bool)
    /// The key's last proposal is stored nowhere, and its dots will be used again.
    case withdrawn(ObjectKey)
    /// The same for the proposal with this last dot, which some replica may have accepted.
    case lost(ObjectKey, Dot)
}
