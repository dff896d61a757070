internal import MartletCommands
internal import MartletRESP
internal import MartletSessions

/// Clients that use a node's sessions.
extension Cluster {
    /// Opens a connection to one of a node's loops; nil if the node takes no clients.
    func connect(
        to index: Int, loop: Int, _ wanted: ConsistencyOverride = ConsistencyOverride(),
        isObserved: Bool = true
    ) -> ClientConnection? {
        guard isServing(index), let process = self[index].process else { return nil }
        let connection = ClientConnection(
            place: connectionCount, node: index, loop: loop % process.shards.count, wanted,
            isObserved: isObserved)
        connectionCount += 1
        process.sessions.hosts[connection.loop].accept(connection)
        return connection
    }

    /// The client writes commands to its connection, all at once.
    func send(_ commands: [(tag: Int, words: [[UInt8]])], on connection: ClientConnection) {
        guard !connection.isBroken else { return }
        for (tag, words) in commands {
            connection.send(.init(words: words, sentNs: timeNs, tag: tag))
        }
        connection.wake()
    }

    func send(_ commands: [[[UInt8]]], on connection: ClientConnection) {
        send(commands.map { (0, $0) }, on: connection)
    }

    /// The same on an idle connection. `done` gets the last reply, unless the connection breaks.
    func send(
        _ commands: [[String]], on connection: ClientConnection, done: @escaping (Reply) -> Void
    ) {
        connection.answered = []
        connection.onIdle = { [unowned self, unowned connection] in
            let reply = connection.answered.last?.reply ?? .null
            mix(UInt64(connection.place))
            if trace.topics.contains(.replies) {
                trace.note(
                    .replies, self[connection.node].name,
                    "\(Text.show(commands)) → \(reply.summary)")
            }
            done(reply)
        }
        send(commands.map { (0, $0.map { Array($0.utf8) }) }, on: connection)
    }

    /// Runs a command, or several in `MULTI`, on a connection of its own.
    func execute(_ commands: [[String]], at index: Int, done: @escaping (Reply) -> Void) {
        guard let connection = connect(to: index, loop: 0, isObserved: false) else { return }
        send(commands.count > 1 ? [["MULTI"]] + commands + [["EXEC"]] : commands, on: connection) {
            [unowned connection] reply in
            connection.close()
            done(reply)
        }
    }
}

extension Text {
    /// Splits commands at semicolons, and their arguments at spaces.
    static func commands(in text: String) -> [[String]] {
        text.split(separator: ";").map { $0.split(separator: " ").map(String.init) }
    }

    static func show(_ commands: [[String]]) -> String {
        commands.map { $0.joined(separator: " ") }.joined(separator: "; ")
    }
}

extension Reply {
    /// For traces and findings.
    var summary: String {
        switch self {
        case .simple(let text), .error(let text): text
        case .integer(let value): "\(value)"
        case .bulk(let bytes): String(decoding: bytes, as: UTF8.self)
        case .array(let parts): "[" + parts.map(\.summary).joined(separator: ", ") + "]"
        default: "\(self)"
        }
    }
}
