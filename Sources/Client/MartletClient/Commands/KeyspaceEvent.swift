/// A keyspace notification: something has happened to a key.
public struct KeyspaceEvent: Sendable, Hashable {
    public let key: Key
    /// Redis' name of the event, such as `set`, `del` or `expired`.
    public let name: String
}

extension Martlet {
    /// Subscribes to the events of the keys that match a glob-style pattern.
    ///
    /// The cluster's `notify-keyspace-events` must contain `K` and the classes that are wanted. The
    /// sequence ends and fails like a ``MessageStream``.
    public func keyspaceEvents(matching pattern: Key = "*", inDatabase database: Int) async throws
        -> AsyncMapSequence<MessageStream, KeyspaceEvent>
    {
        let prefix = Array("__keyspace@\(database)__:".utf8)
        return try await psubscribe(Key(prefix + pattern.bytes)).map { message in
            KeyspaceEvent(
                key: Key(Array(message.channel.bytes.dropFirst(prefix.count))), name: message.text)
        }
    }
}
