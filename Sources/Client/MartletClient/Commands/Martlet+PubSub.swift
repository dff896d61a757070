internal import MartletHashSlots
internal import MartletRESP

extension Martlet {
    /// Sends a message to the channel's subscribers on all nodes. Returns how many there are.
    @discardableResult
    public func publish(_ message: some StoredValue, to channel: Key) async throws -> Int {
        try await write(["PUBLISH", channel, message]).integer()
    }

    /// Like `publish`, for a shard channel.
    @discardableResult
    public func spublish(_ message: some StoredValue, to channel: Key) async throws -> Int {
        try await write(["SPUBLISH", channel, message]).integer()
    }

    /// Subscribes to channels. The stream has every message that is published after this returns.
    ///
    ///     for try await message in try await client.subscribe("news") { print(message.text) }
    public func subscribe(_ channels: Key...) async throws -> MessageStream {
        try await subscribe(channels)
    }

    /// The same, with the channels in a list.
    public func subscribe(_ channels: [Key]) async throws -> MessageStream {
        try await open("SUBSCRIBE", channels)
    }

    /// Like `subscribe`, for all channels that match a glob-style pattern.
    public func psubscribe(_ patterns: Key...) async throws -> MessageStream {
        try await psubscribe(patterns)
    }

    /// The same, with the patterns in a list.
    public func psubscribe(_ patterns: [Key]) async throws -> MessageStream {
        try await open("PSUBSCRIBE", patterns)
    }

    /// Like `subscribe`, for shard channels.
    public func ssubscribe(_ channels: Key...) async throws -> MessageStream {
        try await ssubscribe(channels)
    }

    /// The same, with the channels in a list.
    public func ssubscribe(_ channels: [Key]) async throws -> MessageStream {
        try await open("SSUBSCRIBE", channels)
    }

    private func open(_ name: String, _ channels: [Key]) async throws -> MessageStream {
        guard let first = channels.first else {
            throw ClientError(.misuse, "a subscription needs a channel", .notDone)
        }
        var lease = Lease(.first)
        lease.isLongLived = true
        // It releases the connection, also if this throws.
        let stream = MessageStream(carrier, lease)
        // One command for each, since a refusal has one reply however many it names.
        var command = Command(
            pipeline: channels.flatMap { Command.encode([name.storedBytes, $0.bytes]) },
            count: channels.count, node: nil, isRead: true, slot: slot(of: first.bytes), name: name)
        command.lease = lease
        for case .error(let text) in try await carrier.carry(command, within: timeout).items() {
            throw ClientError(node: text, isRead: true)
        }
        return stream
    }
}
