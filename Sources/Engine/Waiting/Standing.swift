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
struct Standing: Sendable {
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
    /// Whether a majority has told in this run how far it is, and this shard was as far.
    private(set) var isConfirmed: Bool
    /// The number of the present question; those of earlier ones do not count.
    private var question: UInt64 = 0
    private var isAsking = false
    private var deadlineNs: UInt64 = 0
    private var told: [NodeNumber] = []
    private var newest: UInt64 = 0
    private var waiting: [Waiting] = []
    /// Bytes of the values that wait.
    private var bytes = 0

    /// - Parameter isNeeded: false for a shard that never asks.
    init(isNeeded: Bool) {
        sureUntilNs = isNeeded ? 0 : .max
        isConfirmed = !isNeeded
    }

    private var isNeeded: Bool { sureUntilNs < .max }
    private var isSure: Bool { sureUntilNs > 0 }

    /// Whether commands may be carried out, as far as it is known how far others are.
    @inline(__always)
    func isSure(_ scope: inout Scope) -> Bool {
        scope.isFresh && scope.now.monotonicNs < sureUntilNs && waiting.isEmpty
            || scope.routing.isAlone
    }

    /// Whether this shard has the cluster's topology even if its own directory is old: every
    /// majority includes one of the other members that have answered.
    func hasCurrentTopology(_ scope: Scope) -> Bool {
        let routing = scope.routing
        let needed = min(routing.presentCount - 1, routing.presentCount - routing.presentCount / 2)
        let answered = told.count { routing.members.contains($0) && !routing.isLost($0) }
        return !isNeeded || answered >= needed && routing.epoch >= newest
    }

    private func wantsAnswers(_ scope: Scope) -> Bool {
        !isConfirmed || scope.routing.gaps.currency == .awaited
    }

    /// Lets a command wait until it is known how far the others are.
    @inline(never)
    mutating func hold(_ request: Request, _ scope: inout Scope) {
        if mustAsk(scope.now) { ask(&scope) }
        guard waiting.count < scope.settings.parkedMax, bytes < scope.settings.parkedBytesMax
        else { return scope.turnAway(request) }
        let deadlineNs = Arrival(request: request, atNs: scope.now.monotonicNs).deadlineNs
        waiting.append(Waiting(request: request, deadlineNs: deadlineNs))
        bytes += request.operation.payloadSize
    }

    // MARK: Asking

    /// Whether others are to be asked: for the first time, or anew after a standstill.
    private func mustAsk(_ now: Now) -> Bool {
        isNeeded && (isSure ? now.monotonicNs >= sureUntilNs : !isAsking)
    }

    private mutating func ask(_ scope: inout Scope) {
        question += 1
        isAsking = true
        sureUntilNs = 0
        told = []
        newest = 0
        askTheRest(&scope)
    }

    private mutating func askTheRest(_ scope: inout Scope) {
        deadlineNs = scope.now.monotonicNs + Self.patienceNs
        for node in scope.routing.members
        where node != scope.routing.node && scope.routing.canReach(node) && !told.contains(node) {
            ask(node, &scope)
        }
    }

    private func ask(_ node: NodeNumber, _ scope: inout Scope) {
        scope.effects.append(.send(node, .epochWanted(id: question), by: nil, after: .none))
    }

    /// A connection was opened, on which a question may go that could not before.
    mutating func noteLink(to node: NodeNumber, _ scope: inout Scope) {
        guard isNeeded, !isSure || wantsAnswers(scope) else { return }
        if mustAsk(scope.now) { ask(&scope) } else { ask(node, &scope) }
    }

    /// A member has said how far it is.
    mutating func note(
        _ question: UInt64, _ epoch: UInt64, by node: NodeNumber, _ scope: inout Scope
    ) {
        if question == self.question, !told.contains(node) {
            told.append(node)
            newest = max(newest, epoch)
        }
        settle(&scope)
    }

    // MARK: Going on

    /// Goes on with what waited, in its order, if enough others have said how far they are, and
    /// this shard is as far; or if they were waited for long enough.
    mutating func settle(_ scope: inout Scope) {
        let isKnown =
            2 * (told.count + 1) > scope.routing.presentCount && scope.routing.epoch >= newest
        if isKnown { isConfirmed = true }
        guard scope.isFresh else { return }
        guard isAsking else {
            if isSure, !waiting.isEmpty { end(&scope) }
            return
        }
        if isKnown || scope.now.monotonicNs >= deadlineNs { end(&scope) }
    }

    private mutating func end(_ scope: inout Scope) {
        isAsking = false
        sureUntilNs = scope.now.monotonicNs + Self.standstillNs
        let all = waiting
        (waiting, bytes) = ([], 0)
        for one in all {
            var request = one.request
            request.consistency.timeoutMs = scope.patienceMs(until: one.deadlineNs)
            scope.errands.append(.admit(request))
        }
    }

    /// The loop runs. Called every tick.
    mutating func tick(_ scope: inout Scope) {
        guard isNeeded else { return }
        guard !scope.routing.isAlone else { return end(&scope) }
        guard !mustAsk(scope.now) else { return ask(&scope) }
        if isSure { sureUntilNs = scope.now.monotonicNs + Self.standstillNs }
        settle(&scope)
        let nowNs = scope.now.monotonicNs
        // The node serves without their answers, which may be lost; but it moves nothing.
        if wantsAnswers(scope), !isAsking, nowNs >= deadlineNs { askTheRest(&scope) }
        guard waiting.contains(where: { $0.deadlineNs <= nowNs }) else { return }
        let due = waiting.filter { $0.deadlineNs <= nowNs }
        waiting.removeAll { $0.deadlineNs <= nowNs }
        for one in due {
            bytes -= one.request.operation.payloadSize
            scope.counters.quorumFailures += 1
            let text = "the other members have not told yet by what they serve"
            scope.refuse(one.request, .error("TRYAGAIN", .notDone, text), .late)
        }
    }
}
