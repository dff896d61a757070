internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Delays, pauses and cuts that are aimed at the steps of a round.
///
/// The worst schedules need one message to be late while the others are not, at a moment that
/// lasts one round trip. Faults that begin at random times seldom meet them.
final class RoundFaults: Workload {
    /// What a node is about to send when a fault begins.
    private enum Step: String {
        case request = "a request"
        case proposal = "a proposal"
        case prepare = "an intent"
        /// A request for the key that holds the decision of the transaction that was prepared last.
        case decision = "a decision"
        /// Another node's proposal for the same key, to a third node.
        case recovery = "a recovery"
        /// The writes of the node that was struck at its decision.
        case commit = "a commit"

        /// Those that leave the others with a different view of this step.
        var blows: [Blow] {
            switch self {
            case .request, .proposal: Blow.allCases
            // The decision then begins with a locking round, and a cut comes before its proposal.
            case .prepare: [.lateAnswer]
            case .decision: [.lateRequests, .mute, .mute, .cut]
            case .recovery: [.lateAnswer, .lateAnswers, .lateDirection, .lateDirection]
            case .commit: [.lateRequest, .lateRequests, .mute, .cut]
            }
        }

        func matches(_ message: PeerMessage) -> Bool {
            switch (self, message) {
            case (.request, _): message.requestID != nil
            case (.proposal, .propose), (.decision, .lock), (.decision, .propose),
                (.recovery, .propose):
                true
            case (.prepare, _): message.preparedID != nil
            case (.commit, .write(_, let key, _, _, _, _, _, _, _)):
                ObjectKey(key).database != .system
            default: false
            }
        }
    }

    private enum Blow: String, CaseIterable {
        /// It holds up what follows it on its connection, and nothing else.
        case lateRequest = "one request late"
        case lateAnswer = "one answer late"
        case lateRequests = "all requests late"
        /// The peers accept what it has sent, and it does not hear of that.
        case lateAnswers = "all answers late"
        case lateDirection = "one direction late"
        case mute = "all that it sends late"
        /// What it has sent still arrives.
        case pause = "sender paused"
        case pausedReceiver = "receiver paused"
        case cut = "sender cut off"
    }

    private enum End {
        case release(Network.Way)
        case resume(Int)
        case heal(Int, Int)
    }

    /// Just beyond a lock's wait, a request's timeout, a lease, and the failure detector's verdict.
    private static let durationsMs = [600, 1100, 1100, 2100, 2100, 2100, 3300, Plan.holdMsMax]
    private static let aimOneIn = 10

    private let scene: Scene
    private var cluster: Cluster { scene.cluster }
    private var random: SeededRandom
    private let hasDecisions: Bool
    /// The steps that are awaited, in order.
    private var aims: ArraySlice<Step> = []
    /// The node that was struck at the first of them.
    private var first: Int?
    /// The key of the decision that is aimed at.
    private var decision: [UInt8]?
    /// When the latest fault ends.
    private var endNs: UInt64 = 0
    private var ends = Schedule<End>()
    private var made = Tally()

    /// - Parameter hasDecisions: whether to aim at the decisions of transactions.
    init(_ scene: Scene, hasDecisions: Bool, seed: UInt64) {
        (self.scene, self.hasDecisions, random) = (scene, hasDecisions, SeededRandom(seed: seed))
        scene.cluster.showsFrames = true
    }

    func step(makesFaults: Bool) {
        while let dueNs = ends.nextNs, dueNs <= cluster.timeNs, let end = ends.popFirst() {
            carryOut(end)
        }
        guard makesFaults, ends.nextNs == nil, random.oneIn(Self.aimOneIn) else { return }
        (first, decision) = (nil, nil)
        aims =
            hasDecisions
            ? random.pick([[.decision, .recovery, .commit], [.prepare, .decision]])
            : [random.pick([.request, .proposal]), .proposal, .proposal]
    }

    func endFaults() {
        aims = []
        while let end = ends.popFirst() { carryOut(end) }
    }

    func noteSending(_ envelope: Network.Envelope) {
        guard let step = aims.first, !envelope.isAnswer else { return }
        if first == nil, let id = envelope.messages.lazy.compactMap(\.preparedID).first {
            decision = TransactionDecision.key(of: id)
        }
        guard envelope.messages.contains(where: { isAimedAt($0, in: envelope, as: step) }) else {
            return
        }
        let blow = step == .decision && first != nil ? .cut : random.pick(step.blows)
        aims.removeFirst()
        first = first ?? envelope.from
        // Each fault outlasts the one before it, so that a node returns while another is late.
        let overlapMs = Int((max(endNs, cluster.timeNs) - cluster.timeNs) / 1_000_000)
        let ms = min(overlapMs + random.pick(Self.durationsMs), Plan.holdMsMax)
        endNs = cluster.timeNs + UInt64(ms) * 1_000_000
        made.add("\(blow.rawValue) at \(step.rawValue)")
        cluster.trace.note(
            .faults, cluster[envelope.from].name,
            "\(blow.rawValue) for \(ms) ms at \(step.rawValue) to \(cluster[envelope.to].name)")
        strike(blow, from: envelope.from, to: envelope.to, forNs: UInt64(ms) * 1_000_000)
    }

    private func isAimedAt(_ message: PeerMessage, in envelope: Network.Envelope, as step: Step)
        -> Bool
    {
        guard step.matches(message) else { return false }
        let isDecision = message.roundKey.map { ObjectKey($0).bytes == decision } == true
        return switch step {
        case .request, .proposal, .prepare: envelope.from != first
        case .decision: isDecision && envelope.from == first ?? envelope.from
        case .recovery: isDecision && envelope.from != first && envelope.to != first
        case .commit: envelope.from == first
        }
    }

    private func strike(_ blow: Blow, from node: Int, to peer: Int, forNs ns: UInt64) {
        let others = cluster.nodes.map(\.index).filter { $0 != node }
        switch blow {
        case .lateRequest: hold(.holdRequests, from: node, to: peer, forNs: ns)
        case .lateAnswer: hold(.holdAnswers, from: peer, to: node, forNs: ns)
        case .lateRequests:
            for other in others { hold(.holdRequests, from: node, to: other, forNs: ns) }
        case .lateAnswers:
            for other in others { hold(.holdAnswers, from: other, to: node, forNs: ns) }
        case .mute: for other in others { hold(.hold, from: node, to: other, forNs: ns) }
        case .lateDirection: hold(.hold, from: peer, to: node, forNs: ns)
        case .pause, .pausedReceiver:
            let paused = blow == .pause ? node : peer
            guard !cluster[paused].isPaused else { return }
            cluster.pause(paused)
            ends.plan(.resume(paused), atNs: cluster.timeNs + ns)
        case .cut:
            for other in others {
                cluster.mail.cut(node, other)
                ends.plan(.heal(node, other), atNs: cluster.timeNs + ns)
            }
        }
    }

    private func hold(_ rule: Network.Rule, from: Int, to: Int, forNs ns: UInt64) {
        let way = Network.Way(from: from, to: to)
        guard cluster.network.rules[way] == nil else { return }
        cluster.network.rules[way] = rule
        cluster.slowestMessageNs = max(cluster.slowestMessageNs, ns)
        cluster.outages.note(.link(from, to), atNs: cluster.timeNs, forNs: ns)
        ends.plan(.release(way), atNs: cluster.timeNs + ns)
    }

    private func carryOut(_ end: End) {
        switch end {
        case .release(let way):
            cluster.network.rules[way] = nil
            cluster.mail.deliverHeld(way)
        case .resume(let node): cluster.resume(node)
        case .heal(let one, let other): cluster.mail.heal(one, other)
        }
    }

    func report(to exercise: inout Exercise) { exercise.faults.add(made) }
}

extension PeerMessage {
    fileprivate var preparedID: TransactionID? {
        if case .intent(_, _, let id, let record, _) = self, !record.isEmpty { return id }
        guard case .propose(_, _, let write) = self else { return nil }
        return write.prepare?.claim.id
    }
    fileprivate var roundKey: PeerKey? {
        switch self {
        case .lock(_, let key, _, _, _), .propose(_, let key, _): key
        default: nil
        }
    }
}
