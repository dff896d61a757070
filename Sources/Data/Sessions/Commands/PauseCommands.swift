internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletRESP

/// `CLIENT PAUSE` and `CLIENT UNPAUSE`, which hold for the whole cluster.
///
/// A pause takes three steps. All members respond, so that an absent one fails the command before
/// it has an effect. The pause is committed to the topology. Each member confirms that it has
/// adopted the pause, and that its earlier writes have ended.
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
        let (request, number) = (
            PauseRequest(kind: kind, ms: UInt64(ms), client: info.id), reserveReply()
        )
        request.broadcast(from: desk) { [desk] failure in
            guard let failure else { return Self.commit(request, on: desk, answering: number) }
            desk.sessions.complete(
                number, .error("ERR", .notDone, "cannot pause every member: \(failure)"))
        }
    }

    private static func commit(
        _ request: PauseRequest, on desk: ClientDesk, answering number: UInt64
    ) {
        let untilMs = desk.host.now.wallMs + request.ms
        let deadlines = PauseDeadlines(writesMs: untilMs, allMs: request.kind == .all ? untilMs : 0)
        desk.change(.pause(deadlines), answering: number) { desk in
            var request = request
            request.epoch = desk.host.topology.epoch
            request.broadcast(from: desk) { failure in
                let error = failure.map {
                    Reply.error(
                        "ERR", .partlyDone,
                        "the pause has begun but is not confirmed, so repeat it or send "
                            + "CLIENT UNPAUSE: \($0)")
                }
                desk.sessions.complete(number, error ?? .ok)
            }
        }
    }

    private func unpause() {
        let number = reserveReply()
        desk.change(.pause(.lifted), answering: number) { $0.sessions.complete(number, .ok) }
    }
}
