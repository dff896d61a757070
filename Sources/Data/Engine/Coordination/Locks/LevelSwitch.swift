internal import MartletEssentials
internal import MartletMembership

/// The time after the cluster has reached feature level 5, in which a peer may still write without
/// a proposal. Rounds lock every primary meanwhile, as such writes expect.
struct LevelSwitch: Sendable {
    let epoch: UInt64
    /// The members that have sent nothing under that epoch yet.
    var unconfirmed: [NodeNumber]
    /// When the writes that the others had begun before have ended.
    var endNs: UInt64
}

extension Coordination {
    /// Call after the routing has adopted a topology.
    mutating func followLevel(from former: FeatureLevel, _ context: borrowing ShardContext) {
        guard former < .proposals, context.routing.featureLevel >= .proposals else { return }
        levelSwitch = LevelSwitch(
            epoch: context.routing.epoch,
            unconfirmed: context.routing.members.filter { [own = context.routing.node] in $0 != own
            },
            endNs: context.deadlineNs(timeoutMs: context.settings.requestTimeoutMs))
    }

    @inline(never)
    mutating func noteEpoch(_ epoch: UInt64, of node: NodeNumber, _ context: borrowing ShardContext)
    {
        guard var state = levelSwitch else { return }
        if epoch >= state.epoch, let index = state.unconfirmed.firstIndex(of: node) {
            state.unconfirmed.remove(at: index)
            state.endNs = context.deadlineNs(timeoutMs: context.settings.requestTimeoutMs)
        }
        let isOver =
            context.now.monotonicNs >= state.endNs
            && !state.unconfirmed.contains(where: context.routing.canReach)
        levelSwitch = isOver ? nil : state
    }
}
