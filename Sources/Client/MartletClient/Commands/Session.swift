internal import MartletEssentials

// A session's token. Kept by programs of others. Never reorder or reuse.
//
//     version (1) = 1
//     1 (1) where keys were let go of, else 0
//     count of entries (varint), then key and context of each (varint size, bytes), oldest first
//
// A key's entry may follow markers, which are entries of the same key with an empty context: one if
// the session has deleted the key, two if it has read it as absent. Releases that do not know
// markers go by a key's last entry, and drop its markers when they use it.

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

    private struct Entry: Sendable {
        /// What the session saw last. The raw value is the number of markers in the token.
        enum State: Int { case present, deleted, absent }

        let key: Key
        let context: CausalContext
        let state: State

        /// The token always has room for the marker of a deleted key.
        var size: Int { state == .deleted ? 2 : 1 }
    }

    private let client: Martlet
    private var consistency: Consistency
    /// The key that was used last stands last.
    private var seen: [Entry] = []
    /// Whether it has seen other keys, too. What it saw of them is at a majority of their replicas.
    private var hasLetGo = false

    fileprivate init(
        _ client: Martlet, _ consistency: Consistency, _ token: [UInt8]
    ) throws(DecodingError) {
        self.client = client
        self.consistency = consistency
        // No read could tell what only stand-ins hold from what was deleted long ago.
        for primaries in [\Consistency.pr, \.pw]
        where [nil, .number(0)].contains(
            consistency.filled(from: client.consistency)[keyPath: primaries])
        {
            self.consistency[keyPath: primaries] = .one
        }
        guard !token.isEmpty else { return }
        var reader = ByteReader(token)
        let version = try reader.readByte()
        guard version == Self.version else { throw .unknownVersion(version) }
        hasLetGo = try reader.readByte() != 0
        for _ in 0..<(try reader.readCount(max: Self.keysMax)) {
            let key = Key(try reader.readSized())
            let markers = seen.last.map { $0.key == key ? $0.state.rawValue + 1 : 0 } ?? 0
            note(
                key, CausalContext(bytes: try reader.readSized()),
                Entry.State(rawValue: markers) ?? .present)
        }
        try reader.finish()
    }

    /// What another process needs to go on with this session. It has the names of keys, and no
    /// values; sign it before users get it.
    public var token: [UInt8] {
        var entries: [(key: Key, context: CausalContext)] = []
        var room = Self.keysMax - size
        for entry in seen.reversed() {
            entries.append((entry.key, entry.context))
            if entry.state == .absent {
                guard room >= entry.state.rawValue, entry.context != .nothing else { continue }
                room -= entry.state.rawValue
            }
            entries += repeatElement((entry.key, .nothing), count: entry.state.rawValue)
        }
        var bytes = [Self.version, hasLetGo ? 1 : 0]
        bytes.appendVarint(UInt64(entries.count))
        for (key, context) in entries.reversed() {
            bytes.appendSized(key.bytes)
            bytes.appendSized(context.bytes)
        }
        return bytes
    }

    /// All values of `key` that nobody has replaced yet; none where it is absent.
    public mutating func get<Value: StoredValue>(
        _ key: Key, as type: Value.Type = String.self
    ) async throws -> [Value] {
        let known = entry(of: key)
        var consistency = consistency
        if known == nil {
            try await makeRoom(for: key)
            if hasLetGo, consistency.filled(from: client.consistency).pr != .all {
                consistency.pr = .quorum
            }
        }
        let found = try await read(key, as: type, after: known, consistency)
        let isSameDeletion = known?.state == .deleted && known?.context == found.context
        note(
            key, found.context,
            !found.values.isEmpty ? .present : isSameDeletion ? .deleted : .absent)
        return found.values
    }

    /// Replaces what the session has seen of `key`; one that it does not remember is read first.
    /// What others have written since stays beside the value.
    public mutating func put(_ key: Key, _ value: some StoredValue) async throws {
        try await put(key, value, expiry: .never)
    }

    /// The same, and sets the key's expiry.
    public mutating func put(_ key: Key, _ value: some StoredValue, expiry: Expiry) async throws {
        let known = try await contextToReplace(key)
        let context = try await client.put(
            key, value, replacing: known, expiry: expiry, consistency: consistency)
        note(key, context, .present)
    }

    /// Deletes what `put` would replace.
    public mutating func delete(_ key: Key) async throws {
        let known = try await contextToReplace(key)
        if entry(of: key)?.state != .deleted { try await makeRoom(for: key) }
        let context = try await client.delete(key, replacing: known, consistency: consistency)
        note(key, context, .deleted)
    }

    /// Reads no less than `known`.
    ///
    /// Once a tombstone is purged no replica has its context, and a node then insists on hearing
    /// all of them. A session that saw no value last does not need that: it cannot go back by
    /// seeing none again, and it can repeat its own deletion, which restores the context.
    private func read<Value: StoredValue>(
        _ key: Key, as type: Value.Type, after known: Entry?, _ consistency: Consistency
    ) async throws -> Versioned<Value> {
        var context = known?.context ?? .nothing
        if let known, known.state != .present, context != .nothing {
            if let found = try await tryRead(known, as: type, consistency) { return found }
            let found = try await client.getVersioned(
                key, as: [UInt8].self, consistency: consistency)
            if found.values.isEmpty { return Versioned(values: [], context: context) }
            if known.state == .deleted { context = try await repeatDeletion(known, consistency) }
        }
        return try await client.getVersioned(
            key, as: type, after: context, consistency: consistency)
    }

    /// Nil, without a retry, if the replicas that could show the entry's context are unreachable.
    private func tryRead<Value: StoredValue>(
        _ entry: Entry, as type: Value.Type, _ consistency: Consistency
    ) async throws -> Versioned<Value>? {
        var client = client
        client.finalCode = .noQuorum
        do {
            return try await client.getVersioned(
                entry.key, as: type, after: entry.context, consistency: consistency)
        } catch let error as ClientError where error.code == .noQuorum {
            return nil
        }
    }

    /// Deletes nothing new: the context covers only what the session has deleted already.
    private func repeatDeletion(
        _ entry: Entry, _ consistency: Consistency
    ) async throws -> CausalContext {
        // Being idempotent, it is retried like a read, and takes no token.
        let command = Command(
            ["DDEL".storedBytes, entry.key.bytes, entry.context.bytes]
                + consistency.writeWords.map(\.storedBytes),
            options: client.options, key: entry.key.bytes, isRead: true)
        let reply = try await client.patient(consistency).send(command)
        return CausalContext(bytes: try reply.existingValue([UInt8].self))
    }

    private var size: Int { seen.reduce(0) { $0 + $1.size } }

    private func entry(of key: Key) -> Entry? { seen.last { $0.key == key } }

    private mutating func contextToReplace(_ key: Key) async throws -> CausalContext {
        if entry(of: key) == nil { _ = try await get(key, as: [UInt8].self) }
        return entry(of: key)?.context ?? .nothing
    }

    private mutating func note(_ key: Key, _ context: CausalContext, _ state: Entry.State) {
        seen.removeAll { $0.key == key }
        seen.append(Entry(key: key, context: context, state: state))
    }

    /// If the token is full, lets go of the oldest key but `key`, once a majority has what was seen
    /// of it.
    private mutating func makeRoom(for key: Key) async throws {
        guard size >= Self.keysMax, let oldest = seen.first(where: { $0.key != key }) else {
            return
        }
        // If this fails, the next call tries another key.
        note(oldest.key, oldest.context, oldest.state)
        if oldest.state != .deleted {
            _ = try await client.getVersioned(
                oldest.key, as: [UInt8].self, after: oldest.context, consistency: Self.majority)
        } else if try await tryRead(oldest, as: [UInt8].self, Self.majority) == nil {
            _ = try await repeatDeletion(oldest, Consistency(w: .quorum, pw: .quorum))
        }
        seen.removeLast()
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
            throw ClientError(.misuse, "invalid session token: \(error)", .notDone)
        }
    }
}
