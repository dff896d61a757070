/// How one of the nodes that can serve a call is chosen: see <doc:ChoosingNodes>.
///
/// Whichever it is, replicas of the key go before other nodes, and those that are well before those
/// that are not.
public enum Balancing: Sendable, Hashable {
    /// Draws two, and takes the one where the answer is to be expected first: by how long it takes
    /// to answer and how much is under way there. Avoids slow nodes, and never sends everybody to
    /// the one that looked best a moment ago (Mitzenmacher, 2001).
    case powerOfTwoChoices
    /// The one with the fewest calls under way: even where commands differ much.
    case leastOutstanding
    /// The one that has lately answered soonest, however much is under way there.
    case lowestLatency
    /// One after the other: the same share for each, however slow it is.
    case roundRobin
    case random
    /// By chance, in proportion to the weights that admins have given the members.
    case weighted
    /// The same, with each weight divided by how long the node takes to answer.
    case dynamicWeights
    /// The same node for a key at all clients: the first of its replicas that is well.
    case hash
    /// The same, but the next replica where the first has a quarter more under way than they have
    /// on average (Mirrokni et al., "Consistent Hashing with Bounded Loads", 2018).
    case boundedHash
    /// Nodes whose setting `zone` is this one, where any holds the key; then `powerOfTwoChoices`.
    case zoneFirst(String)
}
