internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol

/// Keeps commands waiting while this shard's topology may be stale: after a start, and after its
/// event loop has stalled.
///
/// A node that was away would show flushed keys until it hears of the flush. So it asks the members
/// for their epochs, and opens the gate once a majority, itself included, has responded and it has
/// the newest of their topologies: a majority knows of every acknowledged flush. Without a majority
/// the gate opens after a second. Peers' replica requests do not pass the gate.
struct EpochGate: Sendable {
    /// A loop that has not ticked for this long may have stalled. A flush waits ten times as long
    /// for a silent member.
    private static let stallNs: UInt64 = 500_000_000
    private static let timeoutNs: UInt64 = 1_000_000_000

    /// Each tick extends it. 0 while the gate is closed, and .max for a shard that never asks.
    private(set) var openUntilNs: UInt64
    /// The ID of the current round of requests; responses to earlier ones do not count.
    private var round: UInt64 = 0
    private var isAsking = false
    private var deadlineNs: UInt64 = 0

    init(isNeeded: Bool) { openUntilNs = isNeeded ? 0 : .max }

    private var isNeeded: Bool { openUntilNs < .max }

    @inline(__always)
    func isOpen(_ context: inout ShardContext) -> Bool {
        context.confirmation.isFresh && context.now.monotonicNs < openUntilNs
            || context.routing.isAlone
    }

    /// Starts a round after a start or a stall. Returns whether it has.
    @discardableResult
    mutating func askIfNeeded(_ context: inout ShardContext) -> Bool {
        guard isNeeded, openUntilNs > 0 ? context.now.monotonicNs >= openUntilNs : !isAsking else {
            return false
        }
        (round, isAsking, openUntilNs) = (round + 1, true, 0)
        (context.confirmation.responders, context.confirmation.newestEpoch) = ([], 0)
        askRemainingMembers(&context)
        return true
    }

    private mutating func askRemainingMembers(_ context: inout ShardContext) {
        deadlineNs = context.now.monotonicNs + Self.timeoutNs
        for node in context.routing.members
        where node != context.routing.node && context.routing.canReach(node)
            && !context.confirmation.responders.contains(node)
        {
            context.effects.append(request(to: node))
        }
    }

    private func request(to node: NodeNumber) -> ShardEffect {
        .send(node, .epochWanted(id: round), by: nil, after: .none)
    }

    /// The gate may be open without a majority, but maintenance still needs one.
    private func lacksResponses(_ context: ShardContext) -> Bool {
        !context.confirmation.isConfirmed || context.routing.unverified.topologyState == .awaited
    }

    mutating func noteLinkOpened(to node: NodeNumber, _ context: inout ShardContext) {
        guard isNeeded, openUntilNs == 0 || lacksResponses(context) else { return }
        if !askIfNeeded(&context) { context.effects.append(request(to: node)) }
    }

    func noteResponse(
        to id: UInt64, epoch: UInt64, from node: NodeNumber, in state: inout TopologyConfirmation
    ) {
        // A late or repeated response.
        guard id == round, !state.responders.contains(node) else { return }
        state.responders.append(node)
        state.newestEpoch = max(state.newestEpoch, epoch)
    }

    /// Ends the round if a majority has confirmed the topology, or the round has timed out.
    mutating func review(_ context: inout ShardContext) {
        let isConfirmed =
            2 * (context.confirmation.responders.count + 1) > context.routing.presentCount
            && context.routing.epoch >= context.confirmation.newestEpoch
        if isConfirmed { context.confirmation.isConfirmed = true }
        if isAsking, context.confirmation.isFresh,
            isConfirmed || context.now.monotonicNs >= deadlineNs || isCutOff(context)
        {
            open(context.now)
        }
    }

    /// Whether, after a stall, only members of other regions have not responded, and all of those
    /// are suspect or unreachable. Waiting would then delay local keys for nothing.
    private func isCutOff(_ context: borrowing ShardContext) -> Bool {
        guard context.routing.regions.areSeveral, round > 1 else { return false }
        let (routing, confirmation) = (context.routing, context.confirmation)
        return routing.epoch >= confirmation.newestEpoch
            && routing.members.allSatisfy {
                $0 == routing.node || confirmation.responders.contains($0)
                    || routing.regions.isRemote($0)
                        && (!routing.canReach($0) || routing.isSuspect($0))
            }
    }

    private mutating func open(_ now: Now) {
        (isAsking, openUntilNs) = (false, now.monotonicNs + Self.stallNs)
    }

    mutating func tick(_ context: inout ShardContext) {
        guard isNeeded else { return }
        if context.routing.isAlone { return open(context.now) }
        if askIfNeeded(&context) { return }
        if openUntilNs > 0 { open(context.now) }
        review(&context)
        if !isAsking, context.now.monotonicNs >= deadlineNs, lacksResponses(context) {
            askRemainingMembers(&context)
        }
    }
}
