public import MartletEssentials
public import MartletPlacement

/// What somebody wants changed in the topology.
public enum TopologyChange: Hashable, Sendable {
    /// A new node. For one that is a member already, nothing changes. It must not store anything:
    /// it looks before it proposes this, since the authority asks members only.
    case join(MemberDescription)
    /// A member listens elsewhere since its restart.
    case updateAddresses(UniqueID, MemberAddresses)
    /// All values with this hybrid timestamp or an earlier one are gone.
    case flush(stamp: UInt64)
    case leave(UniqueID)
    /// Members that are lost for good are members no more. None of them is asked about anything;
    /// what is no member (any more) is passed over.
    case forget([UniqueID])
    case weigh(UniqueID, weight: Int)
    case rezone(UniqueID, zone: String)
    /// Forgets a member, and gives what it held to another one, as far as weights and zones allow.
    case replace(UniqueID, by: UniqueID)
    /// Splits all partitions, so that they are so many. No data moves for that.
    case split(partitions: Int)
    /// Keys are to have so many replicas, unless their keyspace says otherwise.
    case replicate(n: Int)
    /// For the plan with this number, and no other.
    case steer(MovePlan.Order, plan: UInt64)
    /// Makes the keyspace with this prefix, or changes what is named of it; `default` takes back.
    case setKeyspace(
        prefix: [UInt8], Quorums, n: Keyspace.Replicas? = nil, mode: Keyspace.Mode? = nil,
        atomicity: Keyspace.AtomicitySetting? = nil, scope: Keyspace.ScopeSetting? = nil)
    /// Without such a keyspace, nothing changes.
    case unsetKeyspace(prefix: [UInt8])
    /// Sets `Topology.atomicity`.
    case setAtomicity(Keyspace.Atomicity)
    case region(RegionChange)
    /// Makes all keys of a database linearizable, or leaves their modes to keyspaces and settings.
    case setDatabase(Database, isLinearizable: Bool)
    /// A keyspace has to exist before it gets a bound.
    case setBound(SizeBound.Update)
    /// A keyspace has to exist before it gets a policy.
    case setChangePolicy(ChangeStream.Policy)
    /// Raises the cluster's feature level, once every member has durably committed to it.
    case finalize(FeatureLevel)
    /// Creates or replaces an ACL user, unless it has changed since the update's base.
    case setUser(UserUpdate)
    /// Names of no user are ignored.
    case deleteUsers([[UInt8]])
    /// Makes the follower with this ID the only writer, and ends that: see `Topology.follower`.
    case startFollowing([UInt8])
    case stopFollowing([UInt8])
    /// If an index has that name, nothing changes.
    case createIndex(IndexDefinition)
    /// IDs of no index are ignored.
    case dropIndexes([UInt32])
    /// Hides an index, and drops it a little later: see `Indexes`.
    case retireIndex(UInt32, token: UInt64)
    /// Extends or lifts `Topology.pause`.
    case pause(PauseDeadlines)

    /// Members that one change may forget: more than a cluster has voters.
    public static let forgottenMax = 64

    /// Whether, if it moves vnodes, it is planned even where there is no data: members of earlier
    /// releases must be found out before, and only a plan asks them.
    var isAlwaysPlanned: Bool {
        switch self {
        case .split, .replicate, .setKeyspace, .unsetKeyspace: true
        case .region: false
        case .join, .updateAddresses, .flush, .leave, .forget, .weigh, .rezone, .replace, .steer,
            .finalize, .setUser, .deleteUsers, .setDatabase, .setBound, .startFollowing,
            .stopFollowing, .setChangePolicy, .createIndex, .dropIndexes, .retireIndex,
            .setAtomicity, .pause:
            false
        }
    }

    /// Whether it succeeds once the members that are up have adopted it.
    var awaitsReachableMembers: Bool {
        switch self {
        case .setUser, .deleteUsers, .setChangePolicy, .startFollowing, .stopFollowing,
            .createIndex, .dropIndexes, .retireIndex, .setAtomicity, .pause:
            true
        case .join, .updateAddresses, .flush, .leave, .forget, .weigh, .rezone, .replace, .split,
            .replicate, .steer, .setKeyspace, .unsetKeyspace, .region, .setDatabase, .setBound,
            .finalize:
            false
        }
    }

    /// Whether the answer waits until the members have adopted the change.
    var awaitsAdoption: Bool { if case .flush = self { true } else { awaitsReachableMembers } }

    /// Whom this change gives up: they cannot be asked.
    public var forgotten: [UniqueID] {
        if case .replace(let id, _) = self { return [id] }
        return if case .forget(let ids) = self { ids } else { [] }
    }
}

extension Topology {
    /// Whether vnodes move.
    public func movesVnodes(by change: TopologyChange) -> Bool {
        switch change {
        case .split, .replicate: true
        case .join(let description):
            description.site == Site()
                || !description.site.isWitness && regions[description.site.region] != nil
        case .leave(let id), .weigh(let id, _), .rezone(let id, _):
            member(id: id).map(storesData) ?? true
        case .region(.add(let name, _)): regions[name] == nil
        case .region(.remove(let name)): regions[name] != nil
        case .region(.rename), .region(.setDefaultScope): false
        case .forget, .replace:
            holders.contains { number in
                member(number).map { change.forgotten.contains($0.id) } ?? false
            }
        case .setKeyspace(let prefix, _, _, _, _, _), .unsetKeyspace(let prefix):
            keyspaces.policy(of: prefix)?.n != keyspaces(after: change).policy(of: prefix)?.n
        case .updateAddresses, .flush, .steer, .finalize, .setUser, .deleteUsers, .setDatabase,
            .setBound, .startFollowing, .stopFollowing, .setChangePolicy, .createIndex,
            .dropIndexes, .retireIndex, .setAtomicity, .pause:
            false
        }
    }

    func keyspaces(after change: TopologyChange) -> Keyspaces {
        var next = keyspaces
        if case .setKeyspace(let prefix, let quorums, let n, let mode, let atomicity, let scope) =
            change
        {
            next.set(
                prefix, quorums, n: n, mode: mode, atomicity: atomicity, scope: scope,
                mayInherit: featureLevel >= .seventh)
        }
        if case .unsetKeyspace(let prefix) = change { next.unset(prefix) }
        return next
    }
}

/// Why a change of the topology cannot be made.
public enum TopologyRefusal: Error, Hashable, Sendable, CustomStringConvertible {
    case memberUnknown(UniqueID)
    case memberInvalid(String)
    case lastMemberCannotLeave
    case tooManyMembers(max: Int)
    /// Numbers are never reused, and all are used up.
    case numbersUsedUp
    case keyspaceInvalid(String)
    /// A limit on users would be exceeded.
    case usersInvalid(String)
    /// A limit on indexes would be exceeded.
    case indexesInvalid(String)
    /// The number of partitions, or n.
    case shapeInvalid(String)
    /// Of who wants a flush.
    case clockWrong
    case noPlan
    case planChanged(from: UInt64, to: UInt64)
    case planStaged
    case planPaused
    case planAborted
    /// The cluster's feature level does not allow the change, or cannot be raised.
    case featureLevel(String)
    /// The change conflicts with the cluster's follower.
    case following(String)

    public var description: String {
        switch self {
        case .memberUnknown(let id): "no member has the id \(id)"
        case .memberInvalid(let defect), .keyspaceInvalid(let defect), .shapeInvalid(let defect):
            defect
        case .featureLevel(let reason), .following(let reason): reason
        case .usersInvalid(let defect), .indexesInvalid(let defect): defect
        case .clockWrong:
            "the requesting node's clock differs from the cluster's, or the flush was delayed: "
                + "try again"
        case .lastMemberCannotLeave: "the only member cannot leave: no node would store the data"
        case .tooManyMembers(let max): "the cluster has reached the limit of \(max) members"
        case .noPlan: "there is no plan: all partitions are on their target nodes"
        case .planChanged(let from, let to):
            "the plan is number \(to), not \(from): review it with 'martletctl plan'"
        case .planStaged: "the plan has not started: run 'martletctl commit'"
        case .planPaused: "the plan is paused: run 'martletctl resume'"
        case .planAborted: "the plan was aborted"
        case .numbersUsedUp: "the cluster has run out of node numbers"
        }
    }
}
