internal import MartletAccessControl
internal import MartletAdmin
internal import MartletCommands
internal import MartletMembership
internal import MartletPlacement
internal import MartletPlatform
internal import MartletRESP
internal import MartletSessions
internal import MartletSettings

extension NodeAdmin {
    /// Longer than the node waits for other members.
    private static let keysTimeoutMs: UInt64 = 3000

    func runKeysCommand(_ arguments: [[UInt8]], as user: User) throws(AdminError) -> Reply {
        guard case .session(let id, _) = Invocation.interpret(arguments: arguments) else {
            throw .refused("an argument is missing")
        }
        if let refusal = ClientSession.refusalBySize(of: arguments, id) { return refusal }
        let latch = Latch<Reply>()
        let command = KeysCommand(id: id, arguments: arguments, user: user, database: .zero)
        services.run(command, isWanted: { true }, done: { latch.open($0) })
        let requestMs = UInt64(services.configuration.current.requestTimeoutMs)
        guard let reply = latch.wait(timeoutMs: Self.keysTimeoutMs + requestMs) else {
            throw NodeServices.silent
        }
        return reply
    }
}
