public import MartletEssentials
public import MartletMembership

/// `GET /v1/transfers`: who is to hold what, and the partitions on their way there, as the node
/// that was asked knows it. Also what those are answered who have members leave, or weigh them.
public struct TransferReport: Sendable {
    /// A member's part.
    public struct Party: Sendable {
        public var number: Int
        public var clientAddress: String
        /// It gives up all that it holds, and is a member until then.
        public var isLeaving: Bool
        /// By the node that was asked. One that leaves has to say itself that it keeps no hints.
        public var isReachable = true
        /// Partitions that it replicates now, and those that it is to.
        public var vnodes = 0
        public var vnodesWanted = 0
        /// What it has yet to get and to give up, with all that was begun for an earlier plan.
        public var vnodesToGet = 0
        public var vnodesToGive = 0
    }

    /// One that is on its way.
    public struct Partition: Sendable {
        public var number: Int
        /// Who gives it up; nil where there are to be more replicas.
        public var from: Int?
        /// Who gets it; nil where there are to be fewer.
        public var to: Int?
        public var stage: Transfer.Stage
        /// Members that hold it and that the asked node cannot reach: it stands still until they
        /// are there.
        public var waitsFor: [Int]
    }

    /// Of the topology that says so.
    public var epoch: UInt64
    /// Whether somebody is to get or to give up partitions.
    public var isMoving: Bool
    /// By number.
    public var nodes: [Party]
    /// By number. Others wait for their turn.
    public var underWay: [Partition]
    public var plan: PlanReport?
    public var waits: [WaitReport] = []
    /// Whether it shows a change that was not made, and why that would be refused.
    public var isDryRun = false
    public var refusal: String?
    /// About the layout that the cluster has once nothing moves.
    public var warnings: [String] = []
    /// What the change gives up; nil unless this answers a change or a dry run.
    public var losses: [Loss]?

    /// Scripted against: names may be added, never changed.
    ///
    ///     {"epoch", "moving", "left",
    ///      "nodes": [{"number", "client_address", "leaving", "vnodes", "vnodes_wanted",
    ///                 "vnodes_to_get", "vnodes_to_give", "reachable"}],
    ///      "under_way": [{"partition", "from", "to", "stage", "waits_for": [node]}],
    ///      "plan": `PlanReport`, or null, "waits": [`WaitReport`], "dry_run", "refusal",
    ///      "warnings": [text], "losses": [`Loss`]}
    ///
    /// `left` counts the vnodes that some node has yet to get. `from` is null where a partition
    /// gets one more replica, `to` where it gets one less. `stage` is `seeding`, `announced`,
    /// `filling`, `serving`, `withdrawn` or `dropping`: see `Transfer.Stage`.
    public var json: JSON {
        let report: JSON = [
            "epoch": .exact(epoch),
            "moving": .bool(isMoving),
            "left": .integer(nodes.reduce(0) { $0 + $1.vnodesToGet }),
            "nodes": .array(nodes.map(\.json)),
            "under_way": .array(underWay.map(\.json)),
            "plan": plan?.json ?? .null,
            "waits": .array(waits.map(\.json)),
            "dry_run": .bool(isDryRun),
            "refusal": refusal.map(JSON.string) ?? .null,
            "warnings": .array(warnings.map(JSON.string)),
        ]
        return report.adding(losses)
    }
}

extension TransferReport.Party {
    fileprivate var json: JSON {
        [
            "number": .integer(number),
            "client_address": .string(clientAddress),
            "leaving": .bool(isLeaving),
            "vnodes": .integer(vnodes),
            "vnodes_wanted": .integer(vnodesWanted),
            "vnodes_to_get": .integer(vnodesToGet),
            "vnodes_to_give": .integer(vnodesToGive),
            "reachable": .bool(isReachable),
        ]
    }
}

extension TransferReport.Partition {
    fileprivate var json: JSON {
        [
            "partition": .integer(number),
            "from": from.map(JSON.integer) ?? nil,
            "to": to.map(JSON.integer) ?? nil,
            "stage": .string(stage.name),
            "waits_for": .array(waitsFor.map(JSON.integer)),
        ]
    }
}

extension Transfer.Stage {
    fileprivate var name: String {
        switch self {
        case .seeding: "seeding"
        case .dropping: "dropping"
        case .announced: "announced"
        case .filling: "filling"
        case .serving: "serving"
        case .withdrawn: "withdrawn"
        }
    }
}
