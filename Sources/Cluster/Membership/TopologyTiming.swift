internal import MartletEssentials

/// How long authority and members wait for each other, in nanoseconds.
public struct TopologyTiming: Hashable, Sendable {
    /// The authority waits this long until all members have answered that they are prepared. An
    /// answer takes a round trip and a look into the storage: 2 s is ample, and an admin who joins
    /// a node to a cluster with a dead member waits no longer for the refusal.
    public let prepareNs: UInt64
    /// A flush waits this long until all members have adopted it: they drop ranges of files, which
    /// does not depend on the amount of data.
    public let adoptNs: UInt64
    /// What was not answered is sent again after this time.
    public let resendNs: UInt64

    /// - Precondition: `resendNs < prepareNs`.
    public init(
        prepareNs: UInt64 = 2_000_000_000, adoptNs: UInt64 = 5_000_000_000,
        resendNs: UInt64 = 500_000_000
    ) {
        invariant(resendNs < prepareNs, "nothing would be sent again in time")
        self.prepareNs = prepareNs
        self.adoptNs = adoptNs
        self.resendNs = resendNs
    }
}
