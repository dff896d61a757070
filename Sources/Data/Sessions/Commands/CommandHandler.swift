public import MartletCommands
public import MartletRESP

/// Something that runs a session's current command and replies to it.
public protocol CommandResponder {
    var session: ClientSession { get }
}

/// Commands that a session carries out itself, a group of one subject: what they may use of it.
///
/// A group has no state. What a command changes of its client is the session's.
protocol CommandHandler: CommandResponder {
    typealias Handlers = [CommandID: @Sendable (Self, [[UInt8]]) -> Void]

    /// What carries out each command of the group, with all its words.
    static var handlers: Handlers { get }

    init(session: ClientSession)
}

extension CommandResponder {
    public var desk: ClientDesk { session.desk }
    public var info: ClientInfo { session.info }
    /// What the client has asked for its connection.
    public var consistency: ConsistencyOverride { session.consistency }

    /// Answers the command, in its turn.
    public func answer(_ reply: Reply) { session.answer(reply) }

    /// Keeps a place for a reply that comes later, by `complete`.
    public func deferReply() -> UInt32 { session.deferReply() }

    public func complete(_ sequence: UInt32, _ reply: Reply) { session.complete(sequence, reply) }

    /// Keeps the place of a reply that another thread or loop brings: by `SessionTable.complete`,
    /// or by the message `reply`.
    public func reserveReply() -> UInt64 {
        RequestNumber(loop: desk.index, session: session.index, sequence: deferReply()).rawValue
    }

    /// Answers OK once every loop has taken what was posted to it. Later commands wait for that.
    public func answerAfterAllLoops() {
        let number = reserveReply()
        desk.node.gather(origin: desk.index) { _ in
            true
        } done: { desk, _ in
            desk.sessions.complete(number, .ok)
        }
        session.holdBack()
    }

    /// Answers with what the whole node has to say.
    public func report(_ wanted: NodeReport) {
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

}
