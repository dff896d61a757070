internal import MartletCommands
internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletRESP

/// Whether this shard may be behind the cluster without knowing it: its node has just started, or
/// has stood still while others went on.
///
/// A node that was away serves by the topology that it last knew, and shows what was flushed since,
/// until it hears of the flush. So a shard whose node starts, or that sees that its loop has stood
/// still, asks the members how far they are, and lets commands wait until a majority has answered,
/// itself included, and it serves by the latest that they tell: a flush that was acknowledged is
/// known to a majority. Where no majority answers in a second it goes on with what it knows.
///
/// What peers ask of a replica is answered meanwhile: a coordinator drops by what it knows.
///
/// Confined to its shard.
struct EpochGate: Sendable {
    /// A command that waits until it is known how far the others are.
    struct Waiting: Sendable {
        let request: Request
        let deadlineNs: UInt64
    }

    /// A loop that has not ticked for so long may have stood still. A flush waits for ten times as
    /// long for members that are silent before it says that they are away.
    static let standstillNs: UInt64 = 500_000_000
    /// How long others are waited for. They answer within a round trip; without a majority of them
    /// the node goes on with what it knows.
    static let patienceNs: UInt64 = 1_000_000_000

    /// Until when it is known, unless the loop ticks; 0 while it is not, .max where nobody asks.
    private(set) var sureUntilNs: UInt64

    /// The number of the present question; those of earlier ones do not count.
    private var question: UInt64 = 0
    private var isAsking = false
    private var deadlineNs: UInt64 = 0

    private var waiting: [Waiting] = []
    /// Bytes of the values that wait.
    private var bytes = 0

    /// - Parameter isNeeded: false for a shard that never asks.
    init(isNeeded: Bool) {
        sureUntilNs = isNeeded ? 0 : .max

    }

    private var isNeeded: Bool { sureUntilNs < .max }
    private var isSure: Bool { sureUntilNs > 0 }

    /// Whether commands may be carried out, as far as it is known how far others are.
    @inline(__always)
    func isSure(_ context: inout ShardContext) -> Bool {
        context.confirmation.isFresh && context.now.monotonicNs < sureUntilNs && waiting.isEmpty
            || context.routing.isAlone
    }

    private func wantsAnswers(_ context: ShardContext) -> Bool {
        !context.confirmation.isConfirmed || context.routing.unverified.topologyState == .awaited
    }

    /// Lets a command wait until it is known how far the others are.
    @inline(never)
    mutating func hold(
        _ request: Request, _ shared: inout CoordinationContext, _ context: inout ShardContext
    ) {
        if mustAsk(context.now) { ask(&context) }
        guard waiting.count < context.settings.parkedMax, bytes < context.settings.parkedBytesMax
        else { return shared.turnAway(request, &context) }
        let deadlineNs = Arrival(request: request, atNs: context.now.monotonicNs).deadlineNs
        waiting.append(Waiting(request: request, deadlineNs: deadlineNs))
        bytes += request.operation.payloadSize
    }

    // MARK: Asking

    /// Whether others are to be asked: for the first time, or anew after a standstill.
    private func mustAsk(_ now: Now) -> Bool {
        isNeeded && (isSure ? now.monotonicNs >= sureUntilNs : !isAsking)
    }

    private mutating func ask(_ context: inout ShardContext) {
        question += 1
        isAsking = true
        sureUntilNs = 0
        context.confirmation.responders = []
        context.confirmation.newestEpoch = 0
        askTheRest(&context)
    }

    private mutating func askTheRest(_ context: inout ShardContext) {
        deadlineNs = context.now.monotonicNs + Self.patienceNs
        for node in context.routing.members
        where node != context.routing.node && context.routing.canReach(node)
            && !context.confirmation.responders.contains(node)
        {
            ask(node, &context)
        }
    }

    private func ask(_ node: NodeNumber, _ context: inout ShardContext) {
        context.effects.append(.send(node, .epochWanted(id: question), by: nil, after: .none))
    }

    /// A connection was opened, on which a question may go that could not before.
    mutating func noteLink(to node: NodeNumber, _ context: inout ShardContext) {
        guard isNeeded, !isSure || wantsAnswers(context) else { return }
        if mustAsk(context.now) { ask(&context) } else { ask(node, &context) }
    }

    /// A member has said how far it is.
    mutating func note(
        _ question: UInt64, _ epoch: UInt64, by node: NodeNumber,
        _ shared: inout CoordinationContext, _ context: inout ShardContext
    ) {
        if question == self.question, !context.confirmation.responders.contains(node) {
            context.confirmation.responders.append(node)
            context.confirmation.newestEpoch = max(context.confirmation.newestEpoch, epoch)
        }
        settle(&shared, &context)
    }

    // MARK: Going on

    /// Goes on with what waited, in its order, if enough others have said how far they are, and
    /// this shard is as far; or if they were waited for long enough.
    mutating func settle(_ shared: inout CoordinationContext, _ context: inout ShardContext) {
        let isKnown =
            2 * (context.confirmation.responders.count + 1) > context.routing.presentCount
            && context.routing.epoch >= context.confirmation.newestEpoch
        if isKnown { context.confirmation.isConfirmed = true }
        guard context.confirmation.isFresh else { return }
        guard isAsking else {
            if isSure, !waiting.isEmpty { end(&shared, &context) }
            return
        }
        if isKnown || context.now.monotonicNs >= deadlineNs { end(&shared, &context) }
    }

    private mutating func end(_ shared: inout CoordinationContext, _ context: inout ShardContext) {
        isAsking = false
        sureUntilNs = context.now.monotonicNs + Self.standstillNs
        let all = waiting
        (waiting, bytes) = ([], 0)
        for one in all {
            var request = one.request
            request.consistency.timeoutMs = context.remainingMs(until: one.deadlineNs)
            shared.notices.post(.admit(request), &context)
        }
    }

    /// The loop runs. Called every tick.
    mutating func tick(_ shared: inout CoordinationContext, _ context: inout ShardContext) {
        guard isNeeded else { return }
        guard !context.routing.isAlone else { return end(&shared, &context) }
        guard !mustAsk(context.now) else { return ask(&context) }
        if isSure { sureUntilNs = context.now.monotonicNs + Self.standstillNs }
        settle(&shared, &context)
        let nowNs = context.now.monotonicNs
        // The node serves without their answers, which may be lost; but it moves nothing.
        if wantsAnswers(context), !isAsking, nowNs >= deadlineNs { askTheRest(&context) }
        guard waiting.contains(where: { $0.deadlineNs <= nowNs }) else { return }
        let due = waiting.filter { $0.deadlineNs <= nowNs }
        waiting.removeAll { $0.deadlineNs <= nowNs }
        for one in due {
            bytes -= one.request.operation.payloadSize
            context.counters.quorumFailures += 1
            let text = "the other members have not told yet by what they serve"
            shared.refuse(one.request, .error("TRYAGAIN", .notDone, text), .late, &context)
        }
    }
}
