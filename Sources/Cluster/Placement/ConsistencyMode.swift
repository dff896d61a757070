/// Whether commands on one key exclude each other across coordinators.
public enum ConsistencyMode: String, CaseIterable, Hashable, Sendable {
    /// Commands that depend on a key's value lock it at its reachable replicas.
    case ordered
    /// No locks: commands at different coordinators race, and their writes merge.
    case available
    /// Commands go through their partition's replicated log. A minority refuses them.
    case linearizable

    /// The modes that a node's setting may name. Nodes must agree on which keys are linearizable.
    public static let ofNodes = [ordered, available]
}
