internal import MartletCommands
internal import MartletEssentials

/// The commands that are not about keys: who carries each out.
enum SessionCommands {
    typealias Handler = @Sendable (ClientSession, [[UInt8]]) -> Void

    /// By the command's number; nil for those about keys, those that the command table answers,
    /// and those of the host.
    static let handlers: [Handler?] = {
        var handlers = [Handler?](repeating: nil, count: CommandID.allCases.count)
        func add<Group: CommandHandler & SendableMetatype>(_: Group.Type) {
            for (id, handler) in Group.handlers {
                invariant(handlers[Int(id.rawValue)] == nil, "two groups carry out \(id)")
                handlers[Int(id.rawValue)] = { handler(Group(session: $0), $1) }
            }
        }
        add(AccessCommands.self)
        add(AuthenticationCommands.self)
        add(ClientCommands.self)
        add(ConnectionCommands.self)
        add(FollowingCommands.self)
        add(FunctionCommands.self)
        add(JobCommands.self)
        add(PauseCommands.self)
        add(PubSubCommands.self)
        add(ScanCommands.self)
        add(ScriptCommands.self)
        add(SearchCommands.self)
        add(ServerCommands.self)
        add(TrackingCommands.self)
        add(TransactionCommands.self)
        return handlers
    }()

    static func carryOut(_ id: CommandID, _ arguments: [[UInt8]], for session: ClientSession) {
        guard let handler = handlers[Int(id.rawValue)] else {
            return session.host.run(id, arguments, for: session)
        }
        handler(session, arguments)
    }

    /// Whether the command must wait for the connection's earlier commands, and later ones for it.
    static func runsAlone(_ id: CommandID) -> Bool { CommandTable.spec(id).runsAlone }
}
