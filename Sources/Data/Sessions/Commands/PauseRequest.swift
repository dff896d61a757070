internal import MartletEssentials
internal import MartletMembership
internal import MartletRESP

/// A step of a `CLIENT PAUSE`, for all loops of a member. The response is OK or an error.
struct PauseRequest: Sendable {
    /// On the wire.
    enum Step: String, Sendable {
        /// Only respond, so that a member that is away fails the command before any write is held.
        case probe
        /// Start no write, under a lease. Respond when the earlier ones have ended.
        case hold
        /// Adopt the topology that has the pause, and count its duration from now. So neither the
        /// earlier steps nor an error of the cluster clock shorten it.
        case confirm
        /// End the lease of a pause that has failed.
        case release
    }

    // On the wire: this word, the step, the kind, and the duration, client and epoch in decimal.
    private static let word = Array("martlet.pause".utf8)
    private static let pollMs: UInt64 = 2

    let step: Step
    let kind: ClientPause.Kind
    let ms: UInt64
    /// The client that has asked.
    let client: Int64
    /// For `confirm`: of a topology that has the pause.
    var epoch: UInt64 = 0

    /// How long a member may take. It outlasts a script with the default time limit.
    var waitMs: UInt64 { step == .hold || step == .confirm ? 6000 : 0 }

    var words: [[UInt8]] {
        [Self.word, Array(step.rawValue.utf8), Array(kind.rawValue.utf8)]
            + [Int64(ms), client, Int64(clamping: epoch)].map { [UInt8](decimal: $0) }
    }

    func at(_ step: Step, epoch: UInt64 = 0) -> PauseRequest {
        PauseRequest(step: step, kind: kind, ms: ms, client: client, epoch: epoch)
    }

    func serve(on desk: ClientDesk, done: @escaping (Reply) -> Void) {
        let untilNs = desk.loop.now.monotonicNs + waitMs * 1_000_000
        poll(desk, isFirst: true, untilNs: untilNs, desk.resuming(done))
    }

    private func poll(
        _ desk: ClientDesk, isFirst: Bool, untilNs: UInt64,
        _ finish: @escaping @Sendable (Reply) -> Void
    ) {
        desk.node.gather(origin: desk.index, { take(on: $0, isFirst: isFirst) }) {
            desk, obstacles in
            guard let reason = obstacles.compactMap(\.self).first else {
                guard step == .confirm else { return finish(.ok) }
                return at(.release).poll(desk, isFirst: true, untilNs: untilNs, finish)
            }
            guard desk.loop.now.monotonicNs < untilNs else {
                return finish(.error("ERR \(reason)"))
            }
            desk.loop.after(ms: Self.pollMs) { [weak desk] in
                if let desk { poll(desk, isFirst: false, untilNs: untilNs, finish) }
            }
        }
    }

    /// Returns what keeps the loop from finishing the step, or nil.
    private func take(on desk: ClientDesk, isFirst: Bool) -> String? {
        let (pause, topology) = (desk.pause, desk.host.topology)
        switch step {
        case .probe: break
        case .hold:
            if isFirst { pause.beginLease(kind, for: client, on: desk) }
            guard pause.isSettled(except: client) else { return "earlier writes are still running" }
        case .confirm:
            guard pause.hasLease(for: client) else { return "it has resumed writing" }
            guard topology.epoch >= epoch else { return "its topology is out of date" }
            // Another client may have lifted the pause since.
            if topology.pause != .lifted { pause.extend(kind, ms: ms, on: desk) }
        case .release: pause.endLease(for: client)
        }
        return nil
    }
}

extension PauseRequest {
    /// Nil for any other request of a peer.
    init?(words: [[UInt8]]) {
        guard words.count == 6, words[0] == Self.word,
            let step = Step(rawValue: String(decoding: words[1], as: UTF8.self)),
            let kind = ClientPause.Kind(rawValue: String(decoding: words[2], as: UTF8.self)),
            let ms = Int64(decimal: words[3]), let client = Int64(decimal: words[4]),
            let epoch = Int64(decimal: words[5])
        else { return nil }
        self.init(
            step: step, kind: kind, ms: UInt64(clamping: ms), client: client,
            epoch: UInt64(clamping: epoch))
    }
}
