internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlatform
internal import MartletRESP
internal import MartletRecords
internal import MartletSessions
internal import MartletSettings

/// What clients' connections need: see `ClientHost`.
extension Shard: ClientHost {
    var clockDefect: String? { dataPlane.clockJudgement.defect }

    func intents(of id: TransactionID) -> [TransactionDecision.Write] { dataPlane.intents(of: id) }

    func submit(_ request: WaitRequest) {
        let target = services.shard(of: request.key.position)
        guard target != index else { return enqueue(.waitRequested(request)) }
        mail.send(.wait(request), to: target)
    }

    func instruct(_ instruction: ShardInstruction) { apply(.instructed(instruction)) }

    func send(_ message: PeerMessage, to node: NodeNumber) -> Bool { peers.send(message, to: node) }

    func run(_ command: CommandID, _ arguments: [[UInt8]], for session: ClientSession) {
        guard let handler = NodeCommands.handlers[command] else {
            return invariant(false, "\(command) has no handler")
        }
        handler(session, services, arguments)
    }

    func record(_ event: SessionEvent, of session: ClientSession) {
        if case .evicted = event { services.clients.noteEviction() }
        event.write(for: session, services)
    }

    /// Brings a notice to its session, wherever that lives.
    func notify(_ notice: WaitNotice) {
        let target = RequestNumber(rawValue: notice.waiter).loop
        guard target != index else { return clients.notify(notice) }
        mail.send(.waitNotice(notice), to: target)
    }

    func propose(_ change: TopologyChange, done: @escaping @Sendable (String?) -> Void) {
        services.mailboxes[0].send(.call { $0.shard?.control?.propose(change, done: done) })
    }

}
