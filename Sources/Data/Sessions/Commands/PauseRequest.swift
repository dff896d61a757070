internal import MartletEssentials
internal import MartletMembership
internal import MartletRESP

/// Asks all loops of a member to confirm a `CLIENT PAUSE`. The response is OK or an error.
///
/// The member counts the duration from its response, on its own monotonic clock. So neither the
/// time that the commit took nor an error of the cluster clock shortens the pause.
struct PauseRequest: Sendable {
    // On the wire: this word, the kind, and the duration, the client and the epoch in decimal.
    private static let word = Array("martlet.pause".utf8)
    /// Outlasts a script with the default time limit.
    private static let waitMsMax: UInt64 = 6000
    private static let pollMs: UInt64 = 2

    let kind: ClientPause.Kind
    let ms: UInt64
    /// The client that has asked.
    let client: Int64
    /// Of a topology that has the pause. With 0, the member only shows that it responds.
    var epoch: UInt64 = 0

    /// `done` gets the failure of the first member that has not responded OK, or nil.
    func broadcast(from desk: ClientDesk, done: @escaping (String?) -> Void) {
        let numbers = [Int64(ms), client, Int64(clamping: epoch)].map { [UInt8](decimal: $0) }
        let words = [Self.word, Array(kind.rawValue.utf8)] + numbers
        desk.askEveryMember(words, waitMs: epoch == 0 ? 0 : Self.waitMsMax) { done($1) }
    }

    func serve(on desk: ClientDesk, done: @escaping (Reply) -> Void) {
        guard epoch > 0 else { return done(.ok) }
        let untilNs = desk.loop.now.monotonicNs + Self.waitMsMax * 1_000_000
        poll(desk, untilNs: untilNs, desk.resuming(done))
    }

    private func poll(
        _ desk: ClientDesk, untilNs: UInt64, _ finish: @escaping @Sendable (Reply) -> Void
    ) {
        desk.node.gather(origin: desk.index, { obstacle(on: $0) }) { desk, obstacles in
            guard let reason = obstacles.compactMap(\.self).first else { return finish(.ok) }
            guard desk.loop.now.monotonicNs < untilNs else {
                return finish(.error("ERR \(reason)"))
            }
            desk.loop.after(ms: Self.pollMs) { [weak desk] in
                if let desk { poll(desk, untilNs: untilNs, finish) }
            }
        }
    }

    private func obstacle(on desk: ClientDesk) -> String? {
        guard desk.host.topology.epoch >= epoch else { return "its topology is out of date" }
        // Another client has lifted the pause since.
        guard desk.host.topology.pause != .lifted else { return nil }
        desk.pause.extend(kind, ms: ms, on: desk)
        return desk.pause.isSettled(except: client) ? nil : "earlier writes are still running"
    }
}

extension PauseRequest {
    /// Nil for any other request of a peer.
    init?(words: [[UInt8]]) {
        guard words.count == 5, words[0] == Self.word,
            let kind = ClientPause.Kind(rawValue: String(decoding: words[1], as: UTF8.self)),
            let ms = Int64(decimal: words[2]), let client = Int64(decimal: words[3]),
            let epoch = Int64(decimal: words[4])
        else { return nil }
        self.init(
            kind: kind, ms: UInt64(clamping: ms), client: client, epoch: UInt64(clamping: epoch))
    }
}
