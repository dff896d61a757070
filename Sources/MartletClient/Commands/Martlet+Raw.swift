internal import RESP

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
        try Self.checkShareable(words)
        if Self.commandsOnAllKeys.contains(Keyword(words[0])) {
            return Response(try await readAllKeys(words))
        }
        let key = key ?? CommandShape.key(in: words).map { Key($0) }
        let reply = try await isRead ? read(words, on: key) : write(words, on: key)
        return Response(reply)
    }

    /// Commands after which others would be answered differently, or not at all.
    private static let unshareable: Set<Keyword> = [
        "auth", "consistency", "discard", "exec", "hello", "monitor", "multi", "psubscribe",
        "punsubscribe", "quit", "readonly", "readwrite", "reset", "select", "ssubscribe",
        "subscribe", "sunsubscribe", "unsubscribe", "unwatch", "watch",
    ]

    static func checkShareable(_ words: [[UInt8]]) throws(ClientError) {
        guard let name = words.first, !name.isEmpty else {
            throw ClientError(.misuse, "there is no command", .notDone)
        }
        let isReplyMode =
            Keyword(name) == "client" && words.count > 1 && Keyword(words[1]) == "reply"
        guard !isReplyMode, !unshareable.contains(Keyword(name)) else {
            let shown = String(decoding: name, as: UTF8.self)
            throw ClientError(
                .misuse, "\(shown) would change a connection that others use, too", .notDone)
        }
    }
}
