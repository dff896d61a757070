internal import MartletRESP

extension Martlet {
    /// Sends a command in the node's own words: for what this library has no function for.
    ///
    ///     let usage = try await client.command("MEMORY", "USAGE", "cart", isRead: true)
    ///
    /// The replicas of `key` are asked first, though any node takes any command. Without `key`, the
    /// command's first key is used. One that changes nothing, `isRead`, is sent again when an
    /// answer does not come.
    ///
    /// Commands that change what a connection means, such as `MULTI` or `CONSISTENCY`, are refused:
    /// connections are shared by all calls. See <doc:Transactions> for `MULTI` and `WATCH`. `SCAN`,
    /// `KEYS`, `RANDOMKEY` and `DBSIZE` cover the whole cluster, also in cluster mode.
    public func command(
        _ words: any StoredValue..., on key: Key? = nil, isRead: Bool = false
    ) async throws -> Response {
        try await command(words: words, on: key, isRead: isRead)
    }

    /// The same, with the words in a list.
    public func command(
        words: [any StoredValue], on key: Key? = nil, isRead: Bool = false
    ) async throws -> Response {
        let words = words.map(\.storedBytes)
        try CommandShape.checkShareable(words)
        if Self.commandsOnAllKeys.contains(Keyword(words[0])) {
            return Response(try await readAllKeys(words))
        }
        let key = key ?? CommandShape.key(in: words).map { Key($0) }
        let reply = try await isRead ? read(words, on: key) : write(words, on: key)
        return Response(reply)
    }
}
