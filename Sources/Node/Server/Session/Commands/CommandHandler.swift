internal import MartletCommands
internal import MartletPlatform
internal import MartletRESP

/// Commands that a session carries out itself, a group of one subject: what they may use of it.
///
/// A group has no state. What a command changes of its client is the session's.
protocol CommandHandler {
    typealias Handlers = [CommandID: @Sendable (Self, [[UInt8]]) -> Void]

    /// What carries out each command of the group, with all its words.
    static var handlers: Handlers { get }

    var session: ClientSession { get }

    init(session: ClientSession)
}

extension CommandHandler {
    var desk: ClientDesk { session.desk }
    var info: ClientInfo { session.info }
    /// What the client has asked for its connection.
    var consistency: ConsistencyOverride { session.options.quorums.wanted }

    /// Answers the command, in its turn.
    func answer(_ reply: Reply) { session.answer(reply) }

    /// Keeps a place for a reply that comes later, by `complete`.
    func deferReply() -> UInt32 { session.deferReply() }

    func complete(_ sequence: UInt32, _ reply: Reply) { session.complete(sequence, reply) }

    /// Keeps the place of a reply that another thread or loop brings: by `SessionTable.complete`,
    /// or by the message `reply`.
    func reserveReply() -> UInt64 {
        RequestNumber(loop: desk.index, session: session.index, sequence: deferReply()).rawValue
    }

    /// Answers with what the whole node has to say.
    func report(_ wanted: NodeReport) {
        let sequence = deferReply()
        desk.host.report(wanted) { complete(sequence, $0) }
    }

    /// Answers with what is made of what every loop has to say.
    func answerGathered<Part: Sendable>(
        _ collect: @escaping @Sendable (ClientDesk) -> Part,
        _ reply: @escaping @Sendable (ClientDesk, [Part]) -> Reply
    ) {
        let number = reserveReply()
        desk.node.gather(origin: desk.index, collect) { desk, parts in
            desk.sessions.complete(number, reply(desk, parts))
        }
    }

    /// Answers with the result of work that blocks, made by a worker.
    func answerFromWorker(_ work: @escaping @Sendable () -> Reply) {
        let number = reserveReply()
        let node = desk.node
        let isAccepted = node.workers.submit { node.answer(number, work()) }
        guard !isAccepted else { return }
        desk.sessions.complete(
            number, .error("OVERLOADED", .notDone, "too much work waits for the disk"))
    }
}
