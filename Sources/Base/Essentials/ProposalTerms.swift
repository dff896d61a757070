/// Its place among the key's proposals.
public struct ProposalTerms: Sendable, Equatable {
    public let ballot: Ballot
    /// See `Versions`.
    public let scope: UInt8
    /// The version that it builds on, which is thus known to be chosen.
    public let base: Ballot
    /// Whether it doubles as the request for the last promise of a majority.
    public let isDirect: Bool

    public init(ballot: Ballot, scope: UInt8, base: Ballot, isDirect: Bool) {
        (self.ballot, self.scope, self.base, self.isDirect) = (ballot, scope, base, isDirect)
    }
}
