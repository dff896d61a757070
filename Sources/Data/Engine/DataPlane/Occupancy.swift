/// What a shard has apart from its records, when its node is asked whether it is empty. A node's
/// occupancy is the greatest of its shards'.
public enum Occupancy: Comparable, Sendable {
    case idle
    /// Writes are in flight. The node answers when they have ended.
    case writing
    /// A transaction holds locks, which counts as data. Its remaining steps would be held, so
    /// neither it nor the writes that wait for its locks could end before the answer. So does an
    /// accepted proposal, which may be the only copy here of an acknowledged write.
    case locked
}
