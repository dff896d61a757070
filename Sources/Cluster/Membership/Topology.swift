public import MartletEssentials
public import MartletPlacement

/// Who is in the cluster, who replicates what, and under which policies, at one epoch.
///
/// An immutable value: a change makes the next one. Every peer message carries its epoch.
///
/// Addresses are no identities: two members may have the same one, of which one is not there any
/// more, and its own is not known yet.
///
/// Invariant: the members are ascending by number, below `nextNumber`, with different identities;
/// the placement is over members only; no keyspace's quorums ask for more replicas than its keys
/// are to have.
public struct Topology: Hashable, Sendable {
    /// What n may be set to. More replicas than that cost more than they can ever save.
    public static let replicasRange = 1...9
    /// Bounds what a topology costs to send. The solver takes about a second for so many.
    public static let membersMax = 1000

    public let clusterID: UniqueID
    /// The version of the topology: 1 for a new cluster, one more with every change.
    public internal(set) var epoch: UInt64
    /// Replicas of a key, when there are so many members, unless its keyspace says otherwise.
    public internal(set) var n: Int
    public internal(set) var members: [Member]
    /// The number for the next member that joins.
    public internal(set) var nextNumber: NodeNumber
    public internal(set) var placement: PlacementTable
    /// The hybrid timestamp up to which everything was flushed: a value with this stamp or an
    /// earlier one is gone, wherever it turns up. 0 when nothing ever was.
    public internal(set) var flushStamp: UInt64
    public internal(set) var keyspaces = Keyspaces()
    /// By partition: the epoch that last gave it to other replicas, or dropped what it held. Who
    /// goes by another one is not served: see `PlacementView`.
    public internal(set) var fences: [UInt64]
    /// The epoch that last split partitions; 0 where none has. Requests on keys pass it, but what
    /// is said of a partition as a whole means something else on either side.
    public internal(set) var splitEpoch: UInt64 = 0
    /// Partitions on their way to other replicas. Ascending.
    public internal(set) var transfers: [Transfer] = []
    /// Who is to hold what in the end; nil where that is who holds it.
    public internal(set) var goal: PlacementTable?
    /// Nil without a goal, and for one that an earlier release has set: that is carried out.
    public internal(set) var plan: MovePlan?
    /// Which of a partition's replicas keep a key. Follows the keyspaces' n by a plan.
    public internal(set) var tiers = Tiers()
    /// Determines which formats and messages the members may use. It never decreases.
    public internal(set) var featureLevel = FeatureLevel.initial
    /// Of the keys whose keyspace sets none; never `strict`.
    public internal(set) var atomicity = Keyspace.Atomicity.available
    /// The ACL users.
    public internal(set) var users = UserRecords()
    public internal(set) var linearizable = Linearizable()
    public internal(set) var regions = Regions()
    /// Nil until the cluster has had a size bound, since a step cannot remove a section.
    public internal(set) var usedBounds: [SizeBound]?
    /// Nil until the cluster has followed a Redis, and empty afterwards: see `follower`.
    var usedFollower: [UInt8]?
    /// Nil until the cluster has had a change policy.
    public internal(set) var changeStream: ChangeStream?
    public internal(set) var indexes = Indexes()
    /// Nil until clients have been paused.
    var usedPause: PauseDeadlines?

    /// The topology of a new cluster of one.
    ///
    /// - Precondition: `member.defect == nil`; `Partitioning.isValid(count: partitions)`;
    ///   `1 <= n <= PlacementTable.replicasMax`; the member is no witness.
    public static func founded(
        by member: MemberDescription, clusterID: UniqueID, n: Int, partitions: Int,
        featureLevel: FeatureLevel = .highest
    ) -> Topology {
        invariant(member.defect == nil, member.defect ?? "")
        invariant((1...PlacementTable.replicasMax).contains(n), "n \(n)")
        invariant(!member.site.isWitness, "a witness cannot found a cluster")
        let first = Member(number: NodeNumber(rawValue: 1), description: member)
        var topology = Topology(
            clusterID: clusterID, epoch: 1, n: n, members: [first],
            nextNumber: NodeNumber(rawValue: 2),
            placement: .solve(partitions: partitions, n: n, members: [Capacity(first)]),
            flushStamp: 0, fences: Array(repeating: 1, count: partitions),
            featureLevel: featureLevel)
        topology.regions.all[0].name = first.region
        topology.noteUseOfRegions()
        if featureLevel >= .sixth { topology.atomicity = .majority }
        return topology
    }

    /// The same for a cluster that goes on with the data of another one, which is no more: nobody
    /// gets a number that values name, and keyspaces stay.
    ///
    /// - Precondition: that of the above; `before.keyspaces.defect(n: n) == nil`.
    public static func founded(
        by member: MemberDescription, clusterID: UniqueID, n: Int, partitions: Int,
        featureLevel: FeatureLevel = .highest, after before: Topology
    ) -> Topology {
        invariant(before.keyspaces.defect(n: n) == nil, before.keyspaces.defect(n: n) ?? "")
        var next = founded(
            by: member, clusterID: clusterID, n: n, partitions: partitions,
            featureLevel: featureLevel)
        let regions = next.regions
        next.set(before.sections)
        next.regions = regions
        // The follower and the paused clients are the other cluster's.
        (next.usedFollower, next.usedPause) = (nil, nil)
        let first = Member(number: before.nextNumber, description: member)
        next.members = [first]
        next.nextNumber = NodeNumber(rawValue: first.number.rawValue + 1)
        next.placement = .solve(partitions: partitions, n: n, members: [Capacity(first)])
        next.flushStamp = before.flushStamp
        (next.keyspaces, next.atomicity) = (before.keyspaces, before.atomicity)
        next.linearizable.change = nil
        next.changeStream = before.changeStream?.restarted
        next.tiers.counts = next.wantedCounts
        return next
    }

    /// What the topology says of whoever has a number.
    public enum Standing: Sendable {
        case member
        /// It is listed because it replicates partitions, and has no part in the cluster: it was
        /// given up when the cluster was recovered without it.
        case lost
        /// It was a member and is none any more.
        case removed
        /// No such number has been given out, as far as this topology knows.
        case unknown
    }

    public func standing(of number: NodeNumber) -> Standing {
        if let member = member(number) { return member.isLost ? .lost : .member }
        return number < nextNumber && number.rawValue > 0 ? .removed : .unknown
    }

    /// The numbers of those that were members and are none any more. Nobody gets one of them again.
    public var departed: Set<NodeNumber> {
        guard Int(nextNumber.rawValue) - 1 > members.count else { return [] }
        let given = (1..<nextNumber.rawValue).lazy.map { NodeNumber(rawValue: $0) }
        return Set(given.filter { index(of: $0) == nil })
    }

    /// The members that take part.
    public var activeMembers: [Member] { members.filter { !$0.isLost } }

    public var pause: PauseDeadlines { usedPause ?? .lifted }

    public var partitioning: Partitioning { placement.partitioning }

    public func member(_ number: NodeNumber) -> Member? {
        guard let index = index(of: number) else { return nil }
        return members[index]
    }

    public func member(id: UniqueID) -> Member? { members.first { $0.id == id } }

    /// The index of a member in `members`.
    public func index(of number: NodeNumber) -> Int? {
        var low = 0
        var high = members.count
        while low < high {
            let middle = (low + high) / 2
            if members[middle].number < number { low = middle + 1 } else { high = middle }
        }
        return low < members.count && members[low].number == number ? low : nil
    }
}

extension Capacity {
    init(_ member: Member) {
        self.init(node: member.number, weight: member.weight, zone: member.zone)
    }
}
