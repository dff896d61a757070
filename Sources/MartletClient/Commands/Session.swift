internal import Essentials

// A session's token. Kept by programs of others. Never reorder or reuse.
//
//     version (1) = 1
//     1 (1) where keys were let go of, else 0
//     count of keys (varint), then each key and its context (varint size and bytes), oldest first

/// One user's view of the store: reads show the session's own writes and never go back, at any node
/// and with any quorums, down to r = w = 1.
///
///     var session = try client.session(continuing: cookie)
///     try await session.put("cart", "milk")
///     let cart = try await session.get("cart")
///     cookie = session.token
///
/// A read fails rather than showing less than the session has seen: see <doc:Promises>.
public struct Session: Sendable {
    /// Bounds the token: some 40 bytes for each, and the key.
    static let keysMax = 64
    private static let version: UInt8 = 1
    private static let majority = Consistency(r: .quorum, pr: .quorum)

    private let client: Martlet
    private var consistency: Consistency
    /// The key that was used last stands last.
    private var seen: [(key: Key, context: CausalContext)] = []
    /// Whether it has seen other keys, too. What it saw of them is at a majority of their replicas.
    private var hasLetGo = false

    fileprivate init(
        _ client: Martlet, _ consistency: Consistency, _ token: [UInt8]
    ) throws(DecodingError) {
        self.client = client
        self.consistency = consistency
        // No read could tell what only stand-ins hold from what was deleted long ago.
        for primaries in [\Consistency.pr, \.pw]
        where [nil, .number(0)].contains(consistency[keyPath: primaries]) {
            self.consistency[keyPath: primaries] = .one
        }
        guard !token.isEmpty else { return }
        var reader = ByteReader(token)
        let version = try reader.readByte()
        guard version == Self.version else { throw .unknownVersion(version) }
        hasLetGo = try reader.readByte() != 0
        for _ in 0..<(try reader.readCount(max: Self.keysMax)) {
            seen.append((Key(try reader.readSized()), CausalContext(bytes: try reader.readSized())))
        }
        try reader.finish()
    }

    /// What another process needs to go on with this session. It has the names of keys, and no
    /// values; sign it before users get it.
    public var token: [UInt8] {
        var bytes = [Self.version, hasLetGo ? 1 : 0]
        bytes.appendVarint(UInt64(seen.count))
        for (key, context) in seen {
            bytes.appendSized(key.bytes)
            bytes.appendSized(context.bytes)
        }
        return bytes
    }

    /// All values of `key` that nobody has replaced yet; none where it is absent.
    public mutating func get<Value: StoredValue>(
        _ key: Key, as type: Value.Type = String.self
    ) async throws -> [Value] {
        let known = context(of: key)
        var consistency = consistency
        if known == nil {
            try await makeRoom()
            if hasLetGo, consistency.pr != .all { consistency.pr = .quorum }
        }
        let found = try await client.getVersioned(
            key, as: type, after: known ?? .nothing, consistency: consistency)
        note(key, found.context)
        return found.values
    }

    /// Replaces what the session has seen of `key`; one that it does not remember is read first.
    /// What others have written since stays beside the value.
    public mutating func put(_ key: Key, _ value: some StoredValue) async throws {
        let known = try await contextToReplace(key)
        note(key, try await client.put(key, value, replacing: known, consistency: consistency))
    }

    /// Deletes what `put` would replace.
    public mutating func delete(_ key: Key) async throws {
        let known = try await contextToReplace(key)
        note(key, try await client.delete(key, replacing: known, consistency: consistency))
    }

    private func context(of key: Key) -> CausalContext? { seen.last { $0.key == key }?.context }

    private mutating func contextToReplace(_ key: Key) async throws -> CausalContext {
        if context(of: key) == nil { _ = try await get(key, as: [UInt8].self) }
        return context(of: key) ?? .nothing
    }

    private mutating func note(_ key: Key, _ context: CausalContext) {
        seen.removeAll { $0.key == key }
        seen.append((key, context))
    }

    /// Lets go of the oldest key, once a read has repaired a majority with what was seen of it.
    private mutating func makeRoom() async throws {
        guard seen.count == Self.keysMax else { return }
        _ = try await client.getVersioned(
            seen[0].key, as: [UInt8].self, after: seen[0].context, consistency: Self.majority)
        seen.removeFirst()
        hasLetGo = true
    }
}

extension Martlet {
    /// A new session, or the one whose ``Session/token`` this is, with these quorums for its calls.
    public func session(
        continuing token: [UInt8] = [], consistency: Consistency = Consistency()
    ) throws -> Session {
        do {
            return try Session(self, consistency, token)
        } catch {
            throw ClientError(.misuse, "this is not the token of a session: \(error)", .notDone)
        }
    }
}
