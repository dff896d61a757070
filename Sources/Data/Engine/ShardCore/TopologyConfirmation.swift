internal import MartletEssentials
internal import MartletInjection
internal import MartletPlacement

/// How far this shard knows its topology and data to be current. Coordination asks the members for
/// their epochs and Maintenance for their purge watermarks; both read the results here.
struct TopologyConfirmation: Sendable {
    /// False for a shard that never asks.
    private(set) var isRequired: Bool
    /// Whether a majority has reported its epoch in this run, and none was ahead of this shard.
    var isConfirmed: Bool
    /// The members that have answered the current round, and the highest epoch among them.
    var responders: [NodeNumber] = []
    var newestEpoch: UInt64 = 0
    /// False while client commands must wait for the purge watermarks of other replicas.
    var isFresh = true
    /// Whether this node must not serve, whatever its topology says.
    var isSuspended = false
    /// Partitions that may hold values which others have purged. Looked up and never iterated.
    var maybeBehindPurge: Set<PartitionID> = []

    init(isRequired: Bool) {
        self.isRequired = isRequired
        if injected(.servesUnconfirmed) { self.isRequired = false }
        isConfirmed = !self.isRequired
    }

    func mayBeBehindPurge(_ partition: PartitionID) -> Bool {
        !maybeBehindPurge.isEmpty && maybeBehindPurge.contains(partition)
    }

    /// Whether this shard has the cluster's topology even if its own directory is old: every
    /// majority includes one of the other members that have answered.
    func hasCurrentTopology(_ routing: Routing) -> Bool {
        let needed = min(routing.presentCount - 1, routing.presentCount - routing.presentCount / 2)
        let answered = responders.count { routing.members.contains($0) && !routing.isLost($0) }
        return !isRequired || answered >= needed && routing.epoch >= newestEpoch
    }

}
