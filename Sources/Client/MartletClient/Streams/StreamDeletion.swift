/// What became of one entry in `xdelex` or `xackdel`.
public enum StreamDeletion: Int, Sendable {
    case notFound = -1
    case deleted = 1
    /// A consumer group has yet to read or to acknowledge it.
    case stillReferenced = 2

    /// What to do about the consumer groups' references to an entry.
    public enum Policy: String, Sendable {
        case keepReferences = "KEEPREF"
        case deleteReferences = "DELREF"
        case onlyAcknowledged = "ACKED"
    }

    fileprivate init(_ response: Response) throws {
        guard let known = Self(rawValue: try response.integer()) else {
            throw ClientError.unexpected("an unknown deletion result")
        }
        self = known
    }
}

extension Martlet {
    /// Removes entries. Returns one result for each ID.
    @discardableResult
    public func xdelex(_ key: Key, _ ids: [StreamID], _ policy: StreamDeletion.Policy) async throws
        -> [StreamDeletion]
    {
        ids.isEmpty ? [] : try await run(.xdelex(key, ids, policy))
    }

    /// Acknowledges pending entries and removes them. Returns one result for each ID.
    @discardableResult
    public func xackdel(_ key: Key, group: Key, _ ids: [StreamID], _ policy: StreamDeletion.Policy)
        async throws -> [StreamDeletion]
    {
        ids.isEmpty ? [] : try await run(.xackdel(key, group: group, ids, policy))
    }
}

extension Pipeline.Operation where Value == [StreamDeletion] {
    public static func xdelex(_ key: Key, _ ids: [StreamID], _ policy: StreamDeletion.Policy)
        -> Self
    {
        let options: Arguments = [policy.rawValue, "IDS", ids.count]
        return write("XDELEX", key, options + (ids as Arguments)) {
            try $0.list { try StreamDeletion($0) }
        }
    }

    public static func xackdel(
        _ key: Key, group: Key, _ ids: [StreamID], _ policy: StreamDeletion.Policy
    ) -> Self {
        let options: Arguments = [group, policy.rawValue, "IDS", ids.count]
        return write("XACKDEL", key, options + (ids as Arguments)) {
            try $0.list { try StreamDeletion($0) }
        }
    }
}
