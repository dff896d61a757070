public import MartletEssentials
public import MartletPlacement

/// A partition on its way to other replicas: one node gets its keys, or gives them up, or both.
///
/// Once the bulk is copied, writes need their numbers among the replicas of before *and* among
/// those to come; reads ask the former first, and then the latter. Each stage is an entry of the
/// log of the members. The next one begins when everybody who holds the keys serves by this one and
/// has nothing under way from before: so no request fails for it, and nobody ever reads where
/// others do not write.
public struct Transfer: Hashable, Sendable {
    public enum Stage: UInt8, CaseIterable, Sendable {
        /// The newcomer copies what some replica has, in bulk. Nobody writes to it, and nobody
        /// purges tombstones: what it has copied may be deleted meanwhile. Only where it is new to
        /// the partition.
        case seeding = 5
        /// Both are written to, and the replicas of before are read. Whoever has not heard of it is
        /// served.
        case announced = 1
        /// The same; whoever had not heard of it is refused. So what the newcomer now finds to be
        /// the same as at all others is all that was ever acknowledged.
        case filling = 2
        /// Both are written to, and the replicas to come are read. When that is so everywhere, the
        /// leaver drops what it has.
        case serving = 3
        /// Instead of that, where the plan has changed: both are written to, and the replicas of
        /// before are read. When everybody knows, the newcomer drops what it has.
        case withdrawn = 4
        /// After either, where who is written to no more keeps other keys of the partition: as the
        /// leaver it deletes these one by one. Nothing may come back to it before that is done.
        case dropping = 6
    }

    /// Which keys are on their way: see `Holding`.
    public enum Kind: UInt8, CaseIterable, Sendable {
        /// The newcomer had none of the partition, and the leaver keeps none.
        case whole = 0
        /// Two replicas exchange their places: the newcomer's is the later one so far.
        case exchange = 1
        /// Keys go from `Tiers.counts` to `Tiers.next`: one of the replicas gets them, or gives
        /// them up. All partitions are on this way together.
        case resize = 2
    }

    public let partition: PartitionID
    public private(set) var kind = Kind.whole
    /// Who gets the keys; nil where there are to be fewer replicas.
    public let newcomer: NodeNumber?
    /// Who gives them up; nil where there are to be more replicas.
    public let leaver: NodeNumber?
    public internal(set) var stage = Stage.announced
    /// The epoch at which the stage began.
    public internal(set) var since: UInt64

    init(
        partition: PartitionID, newcomer: NodeNumber?, leaver: NodeNumber?,
        stage: Stage = .announced, since: UInt64, kind: Kind = .whole
    ) {
        self.partition = partition
        self.kind = kind
        self.newcomer = newcomer
        self.leaver = leaver
        self.stage = stage
        self.since = since
    }

    /// The ways of its partition's parts.
    ///
    /// - Parameter since: the epoch at which their stage begins.
    public func split(
        into finer: Partitioning, from earlier: Partitioning, since: UInt64
    ) -> [Transfer] {
        finer.parts(of: partition, in: earlier).map {
            Transfer(
                partition: $0, newcomer: newcomer, leaver: leaver, stage: stage, since: since,
                kind: kind)
        }
    }

    /// Whether others are yet to be read; else somebody is about to drop what it has.
    public var isCopying: Bool { stage == .seeding || stage == .announced || stage == .filling }

    /// Whether two sets of replicas are written to.
    public var isJoint: Bool { stage != .seeding && stage != .dropping }

    /// Who is written to besides those whom the placement names.
    public var companion: NodeNumber? { kind == .whole && isJoint ? outsider : nil }

    /// The one of both who is not read.
    var outsider: NodeNumber? { stage == .serving ? leaver : newcomer }

    /// As the keys see it that are on their way.
    var asWhole: Transfer {
        var whole = self
        whole.kind = .whole
        return whole
    }

    /// The one who is read, and does not count among the other replicas.
    public var counterpart: NodeNumber? { stage == .serving ? newcomer : leaver }

    /// Who has to tell that the stage is done: that all is there which others hold of the
    /// partition, or that all is gone which is to go.
    public var verifier: NodeNumber? { newcomer ?? leaver }
}

extension [Transfer] {
    /// The partition's, among transfers that ascend by partition.
    public func find(_ partition: PartitionID) -> Transfer? {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if self[middle].partition < partition { low = middle + 1 } else { high = middle }
        }
        return low < count && self[low].partition == partition ? self[low] : nil
    }
}

/// What a member tells of its part in moving partitions.
public struct MoveProgress: Hashable, Sendable {
    /// It serves by this epoch, or a later one, and nothing is under way there that was begun by an
    /// earlier one.
    public var settledEpoch: UInt64
    /// Whether it keeps hints for others: it must not go before they are delivered.
    public var keepsHints = false
    /// Partitions of which it has done what their stage asks of it: copied the bulk, found that it
    /// holds the same as all others, or dropped what is not its own. Ascending.
    public var verified: [PartitionID]

    public init(settledEpoch: UInt64, verified: [PartitionID] = []) {
        self.settledEpoch = settledEpoch
        self.verified = verified
    }

    /// What all loops of a member together can tell.
    public mutating func join(_ other: MoveProgress) {
        settledEpoch = min(settledEpoch, other.settledEpoch)
        keepsHints = keepsHints || other.keepsHints
        verified = (verified + other.verified).sorted()
    }
}
