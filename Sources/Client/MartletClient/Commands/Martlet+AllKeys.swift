internal import MartletRESP

extension Martlet {
    /// The commands that a node in cluster mode answers for its own slots only.
    static let commandsOnAllKeys: Set<Keyword> = ["dbsize", "keys", "randomkey", "scan"]

    /// Sends one of `commandsOnAllKeys` so that the answer covers the whole cluster.
    func readAllKeys(_ words: [any StoredValue]) async throws(ClientError) -> MartletRESP.Reply {
        let words = words.map(\.storedBytes)
        do throws(ClientError) {
            return try await carrier.carry(Command(global: words), within: timeout)
        } catch {
            guard error.code == .invalid, error.message.hasPrefix("unknown command") else {
                throw error
            }
            return try await readAllKeysWithoutGlobal(words)
        }
    }

    /// For nodes of a release without `DGLOBAL`. Their answer is complete only outside cluster
    /// mode, so the same node is asked for its mode in the same pipeline.
    private func readAllKeysWithoutGlobal(
        _ words: [[UInt8]]
    ) async throws(ClientError) -> MartletRESP.Reply {
        let question = ["CONFIG", "GET", "cluster-enabled"].map(\.storedBytes)
        let both = Command(
            pipeline: Command.encode(question) + Command.encode(words), count: 2, node: nil,
            isRead: true)
        let reply = try await carrier.carry(both, within: timeout)
        let replies = try reply.items()
        guard replies.count == 2 else { throw reply.unexpected("wrong number of replies") }
        for case .error(let text) in replies { throw ClientError(node: text, isRead: true) }
        guard Response(replies[0])["cluster-enabled"]?.text == "no" else {
            throw ClientError(
                .invalid,
                "this node's release shows only its own slots' keys in cluster mode: upgrade all "
                    + "nodes, or set 'cluster-mode no'", .notDone)
        }
        return replies[1]
    }
}
