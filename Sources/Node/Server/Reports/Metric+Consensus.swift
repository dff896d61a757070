internal import MartletAdmin
internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials

extension Metric {
    /// How the members agree on the topology.
    static func consensus(_ status: ConsensusStatus) -> [Metric] {
        [
            .gauge(
                "martlet_consensus_term", "Current Raft term.",
                Double(status.term)),
            .gauge(
                "martlet_consensus_leader", "Node number of the Raft leader; 0 if unknown.",
                Double(status.leader?.rawValue ?? 0)),
            .gauge(
                "martlet_consensus_is_leader", "1 if this node is the Raft leader, else 0.",
                status.isLeader ? 1 : 0),
            .gauge(
                "martlet_consensus_voters", "Number of Raft voters.",
                Double(status.voters.count)),
            .gauge(
                "martlet_consensus_voters_heard",
                "Raft voters that this node has heard from recently, including itself.",
                Double(status.votersHeard)),
            .gauge(
                "martlet_consensus_commit_index", "Index of the last committed Raft log entry.",
                Double(status.commitIndex)),
            .gauge(
                "martlet_consensus_applied_index",
                "Index of the last Raft log entry applied on this node.", Double(status.commitIndex)
            ),
            .gauge(
                "martlet_consensus_last_index", "Index of the last entry in this node's Raft log.",
                Double(status.lastIndex)),
            .gauge(
                "martlet_consensus_log_bytes", "Size of the Raft log, without its snapshot.",
                Double(status.logBytes)),
            .gauge(
                "martlet_consensus_sure",
                "0 while this node's Raft state may be rolled back and its vote does not count.",
                status.isSure ? 1 : 0),
            .total(
                "martlet_consensus_elections_total", "Raft elections that this node started.",
                status.elections),
        ]
    }
}
