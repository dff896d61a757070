public import MartletObjects
public import MartletRESP

/// What an operation answers and what it writes.
public struct Outcome: Sendable, Equatable {
    public var reply: Reply
    /// Nil if nothing changes: then nothing needs to be replicated.
    public var mutation: Mutation?

    /// Whether the write changes no value, and only serves to win over a concurrent removal.
    public let isRedundant: Bool

    public init(_ reply: Reply, _ mutation: Mutation? = nil, isRedundant: Bool = false) {
        self.isRedundant = isRedundant
        self.reply = reply
        self.mutation = mutation
    }
}
