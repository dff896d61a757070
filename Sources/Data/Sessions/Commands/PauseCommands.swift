internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletRESP

/// `CLIENT PAUSE` and `CLIENT UNPAUSE`, which hold for the whole cluster.
struct PauseCommands: CommandHandler {
    let session: ClientSession

    static let handlers: Handlers = [
        .clientPause: { $0.pause($1) },
        .clientUnpause: { group, _ in group.unpause() },
    ]

    private func pause(_ arguments: [[UInt8]]) {
        guard let ms = Int64(decimal: arguments[2]) else {
            return answer(.error("ERR timeout is not an integer or out of range"))
        }
        guard ms >= 0 else { return answer(.error("ERR timeout is negative")) }
        guard ms <= ClientPause.durationMsMax else {
            return answer(.error("ERR timeout must be at most \(ClientPause.durationMsMax)"))
        }
        let kind: ClientPause.Kind
        switch arguments.dropFirst(3).map({ Keyword($0) }) {
        case [], ["all"]: kind = .all
        case ["write"]: kind = .writes
        default: return answer(.error("ERR PAUSE mode must be WRITE or ALL"))
        }
        guard ms > 0 else { return answer(.ok) }
        if case let level = desk.host.topology.featureLevel, level < .seventh {
            let reason = FeatureLevel.seventh.refusal(of: "CLIENT PAUSE", at: level)
            return answer(.error("ERR", .notDone, reason))
        }
        let request = PauseRequest(step: .probe, kind: kind, ms: UInt64(ms), client: info.id)
        Self.run(request, on: desk, answering: reserveReply())
    }

    /// Takes the request through its steps, each of which begins when all members have finished
    /// the one before.
    private static func run(_ request: PauseRequest, on desk: ClientDesk, answering number: UInt64)
    {
        desk.askEveryMember(request.words, waitMs: request.waitMs) { _, failure in
            switch (request.step, failure) {
            case (.probe, nil): run(request.at(.hold), on: desk, answering: number)
            case (.hold, nil): commit(request, on: desk, answering: number)
            case (_, nil): desk.sessions.complete(number, .ok)
            case (.confirm, let failure?):
                abandon(request, .partlyDone, because: failure, on: desk, answering: number)
            case (_, let failure?):
                abandon(request, .notDone, because: failure, on: desk, answering: number)
            }
        }
    }

    private static func commit(
        _ request: PauseRequest, on desk: ClientDesk, answering number: UInt64
    ) {
        let untilMs = desk.host.now.wallMs + request.ms
        let deadlines = PauseDeadlines(writesMs: untilMs, allMs: request.kind == .all ? untilMs : 0)
        desk.host.propose(.pause(deadlines)) { [node = desk.node, loop = desk.index] failure in
            node.onDesk(loop) { desk in
                if let failure {
                    return abandon(request, .unknown, because: failure, on: desk, answering: number)
                }
                run(
                    request.at(.confirm, epoch: desk.host.topology.epoch), on: desk,
                    answering: number)
            }
        }
    }

    private static func abandon(
        _ request: PauseRequest, _ outcome: ErrorOutcome, because failure: String,
        on desk: ClientDesk, answering number: UInt64
    ) {
        if request.step != .probe { desk.askEveryMember(request.at(.release).words) { _, _ in } }
        desk.sessions.complete(
            number, .error("ERR", outcome, "cannot pause every member: \(failure)"))
    }

    private func unpause() {
        let number = reserveReply()
        desk.change(.pause(.lifted), answering: number) { $0.sessions.complete(number, .ok) }
    }
}
