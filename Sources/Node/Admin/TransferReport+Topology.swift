public import MartletEssentials
public import MartletMembership
internal import MartletPlacement

extension TransferReport {
    /// - Parameter node: the one that is asked.
    /// - Parameter reachable: the other members that it can reach.
    public init(_ topology: Topology, at node: NodeNumber, reachable: [NodeNumber]) {
        var nodes = topology.members.map { member in
            Party(
                number: Int(member.number.rawValue), clientAddress: member.clientAddress,
                isLeaving: member.isLeaving,
                isReachable: member.number == node || reachable.contains(member.number))
        }
        func count(_ members: [NodeNumber], as figure: WritableKeyPath<Party, Int>) {
            for member in members {
                guard let index = topology.index(of: member) else { continue }
                nodes[index][keyPath: figure] += 1
            }
        }
        let changes = KeyChanges(topology)
        for partition in topology.partitioning.all {
            let moves = Moves(of: partition, in: topology, changes[partition])
            count(moves.replicas, as: \.vnodes)
            count(moves.wanted, as: \.vnodesWanted)
            count(moves.getting, as: \.vnodesToGet)
            count(moves.giving, as: \.vnodesToGive)
        }
        let underWay = topology.transfers.map { transfer in
            let missing = topology.parties(to: transfer).filter { holder in
                holder != node && !reachable.contains(holder)
                    && topology.standing(of: holder) == .member
            }
            return Partition(
                number: transfer.partition.index,
                from: transfer.leaver.map { Int($0.rawValue) },
                to: transfer.newcomer.map { Int($0.rawValue) }, stage: transfer.stage,
                waitsFor: missing.map { Int($0.rawValue) }.sorted())
        }
        self.init(
            epoch: topology.epoch, isMoving: topology.isMoving, nodes: nodes, underWay: underWay)
        warnings = [topology.layoutWarning()].compactMap(\.self)
    }
}

/// What becomes of one partition.
private struct Moves {
    let replicas: [NodeNumber]
    let wanted: [NodeNumber]
    private(set) var getting: [NodeNumber]
    private(set) var giving: [NodeNumber]

    init(
        of partition: PartitionID, in topology: Topology,
        _ changes: (getting: [NodeNumber], giving: [NodeNumber])
    ) {
        replicas = Array(topology.placement.replicas(of: partition))
        wanted = Array((topology.goal ?? topology.placement).replicas(of: partition))
        (getting, giving) = changes
        guard let transfer = topology.transfer(of: partition), transfer.stage != .withdrawn
        else { return }
        // The plan may have changed since it was begun. In the last stage the newcomer is among the
        // replicas, and the leaver still has what it is to drop.
        if transfer.stage != .serving, let newcomer = transfer.newcomer,
            !getting.contains(newcomer)
        {
            getting.append(newcomer)
        }
        if let leaver = transfer.leaver, !giving.contains(leaver) { giving.append(leaver) }
    }
}
