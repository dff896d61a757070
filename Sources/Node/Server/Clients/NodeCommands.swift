internal import MartletCommands
internal import MartletEssentials
internal import MartletPlatform
internal import MartletRESP
internal import MartletSessions

/// A group of commands about the process, its settings or its addresses.
protocol NodeCommandHandler: CommandResponder {
    typealias Handlers = [CommandID: @Sendable (Self, [[UInt8]]) -> Void]

    static var handlers: Handlers { get }

    var node: NodeServices { get }

    init(session: ClientSession, node: NodeServices)
}

extension NodeCommandHandler {
    /// Answers with the result of work that blocks, made by a worker.
    func answerFromWorker(_ work: @escaping @Sendable () -> Reply) {
        let number = reserveReply()
        let node = node
        let isAccepted = node.workers.submit { node.answer(number, work()) }
        guard !isAccepted else { return }
        node.answer(
            number, .error("OVERLOADED", .notDone, "the disk I/O queue is full"))
    }
}

/// The commands that sessions leave to the server.
enum NodeCommands {
    typealias Handler = @Sendable (ClientSession, NodeServices, [[UInt8]]) -> Void

    static let handlers: [CommandID: Handler] = {
        var handlers: [CommandID: Handler] = [:]
        func add<Group: NodeCommandHandler & SendableMetatype>(_: Group.Type) {
            for (id, handler) in Group.handlers {
                invariant(handlers[id] == nil, "two groups handle \(id)")
                handlers[id] = { handler(Group(session: $0, node: $1), $2) }
            }
        }
        add(ClusterCommands.self)
        add(ConfigurationCommands.self)
        add(DurabilityCommands.self)
        add(SentinelCommands.self)
        add(ToolCommands.self)
        return handlers
    }()
}
