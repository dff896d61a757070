internal import MartletCommands
internal import MartletRESP

/// A connection to `sentinel-listen`, which serves no data.
extension ClientSession {
    private static let commandsOfSentinelPort: Set<CommandID> = [
        .auth, .hello, .ping, .echo, .quit, .reset, .info, .role, .sentinel, .subscribe,
        .unsubscribe, .patternSubscribe, .patternUnsubscribe, .clientID, .clientInfo,
        .clientSetName, .clientGetName, .clientSetInfo,
    ]

    public var isOnSentinelPort: Bool { options.isOnSentinelPort }

    /// Ends the connection without a reply to the current command.
    public func hangUp() { closeWhenAnswered() }

    func refusalOnSentinelPort(of command: CommandID) -> Reply? {
        guard isOnSentinelPort, !Self.commandsOfSentinelPort.contains(command) else { return nil }
        return .error("ERR unknown command '\(command)': this port is only a sentinel")
    }
}
