/// Whether commands on one key exclude each other across coordinators.
public enum ConsistencyMode: String, CaseIterable, Hashable, Sendable {
    /// Commands that depend on a key's value lock it at its reachable replicas.
    case ordered
    /// No locks: commands at different coordinators race, and their writes merge.
    case available
}
