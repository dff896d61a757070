internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletObjects
internal import MartletRESP
internal import MartletRecords

/// Clients' connections: what a session of the server makes of their commands.
extension Cluster {
    /// Opens a connection to one of a node's loops; nil if the node takes no clients.
    func connect(
        to index: Int, loop: Int, _ wanted: ConsistencyOverride = ConsistencyOverride(),
        pendingMax: Int = 1024
    ) -> ClientConnection? {
        guard isServing(index), let process = self[index].process else { return nil }
        let connection = ClientConnection(
            place: connections.count, node: index, loop: loop % process.shards.count, wanted,
            pendingMax: pendingMax)
        connections.append(connection)
        return connection
    }

    /// The client writes commands to its connection, all at once.
    func send(_ commands: [(tag: Int, words: [[UInt8]])], on connection: ClientConnection) {
        guard !connection.isBroken else { return }
        for command in commands {
            connection.input.append(
                ClientConnection.Command(
                    words: command.words, sentNs: timeNs, tag: command.tag))
        }
        wake(connection)
    }

    func wake(_ connection: ClientConnection) {
        guard !connection.isAwaited, !connection.isBroken else { return }
        connection.isAwaited = true
        post(.commands(connection), to: connection.node, shard: connection.loop)
    }

    func breakConnections(at index: Int) {
        for connection in connections where connection.node == index { connection.isBroken = true }
    }
}
