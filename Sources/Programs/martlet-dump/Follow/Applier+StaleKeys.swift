internal import MartletClient
internal import MartletEssentials
internal import MartletFollowing
internal import MartletPlatform
internal import MartletRDB
internal import MartletRESP

/// A command cannot be replayed, and there is no telling which keys it has changed.
struct SnapshotNeeded: Error {
    let reason: String
}

/// Commands that cannot be replayed: their keys are copied from the source. See `StaleKeys`.
extension Applier {
    /// Of the stale keys' names, which are saved with the spool's state.
    private static let staleSizeMax = 1 << 20
    private static let staleKeyOverhead = 32

    /// - Parameter reason: nil if it is only that a key of the command is stale already.
    func copyEffect(of item: StreamCommand, because reason: String?) async throws {
        let endOffset = item.end.offset
        let keys = try markStale(keysOf: item.command, because: reason)
        try await copy(
            keys.filter { staleKeys.needsCopy(of: $0, for: endOffset) }, at: item.start,
            endOffset: endOffset)
    }

    /// Copies all of them again, since the cluster may not have their last copies.
    func copyStaleKeys(at position: Position, endOffset: Int) async throws {
        let keys = feed.shard.staleKeys
        guard !keys.isEmpty else { return }
        let included = keys.filter { selection.includes($0.name) }
        try feed.state.update(shard: feed.number) { $0.staleKeys = included }
        staleKeys = StaleKeys(included)
        try await copy(included, at: position, endOffset: endOffset)
        try await writer.drain()
    }

    /// Forgets the keys that are replayed again.
    func settleStaleKeys() throws {
        guard !staleKeys.isEmpty else { return }
        // A new primary may lack writes that the copies have.
        if let copier, copier.replicationID != feed.shard.replicationID { throw Superseded() }
        guard writer.checkpoint.covers(0, of: generation) else { return }
        let left = staleKeys.settle(
            feed.shard.staleKeys, committed: writer.checkpoint.position.offset)
        try saveStaleKeys(left)
    }

    /// Returns the command's keys.
    func markStale(keysOf command: AOFCommand, because reason: String?) throws -> [SourceKey] {
        let names = try command.knownKeys ?? askForKeys(of: command)
        let cause = reason ?? "\(command.name.uppercased().printable) on a key being copied"
        guard !names.isEmpty else { throw SnapshotNeeded(reason: cause) }
        let keys = Set(command.locate(names.filter(selection.includes))).sorted()
        let all = Set(feed.shard.staleKeys + keys).sorted()
        guard all.reduce(0, { $0 + $1.name.count + Self.staleKeyOverhead }) <= Self.staleSizeMax
        else { throw SnapshotNeeded(reason: cause + ", with too many keys") }
        try saveStaleKeys(all)
        if let reason, let key = keys.first, feed.isFirstReport(of: command.name) {
            Follower.say(
                "\(feed.shard.primary): \(reason), key \(key.name.quoted) in database "
                    + "\(key.database). The keys of such commands are copied from the source.")
        }
        return keys
    }

    private func saveStaleKeys(_ keys: [SourceKey]) throws {
        try feed.state.update(shard: feed.number) {
            if $0.generation == generation { $0.staleKeys = keys }
        }
    }

    private func askForKeys(of command: AOFCommand) throws -> [[UInt8]] {
        let connection = try connect().connection
        try connection.send([["COMMAND", "GETKEYS"] + command.arguments])
        let reply = try connection.receiveAny()
        guard case .error(let text) = reply else { return reply.elements.compactMap(\.bulkBytes) }
        if let outage = connection.problem(text, of: "COMMAND") as? SourceOutage { throw outage }
        // If the source does not tell, any argument may be a key.
        return text.contains("no key arguments") ? [] : Array(command.arguments.dropFirst())
    }

    private func connect() throws -> SourceReader {
        let shard = feed.shard
        if let copier, copier.replicationID == shard.replicationID { return copier.reader }
        guard staleKeys.isEmpty || copier == nil else { throw Superseded() }
        let reader = try SourceReader(source.connect(to: shard.primary))
        copier = (reader, shard.replicationID)
        return reader
    }

    private func copy(_ keys: [SourceKey], at position: Position, endOffset: Int) async throws {
        for (database, keys) in Dictionary(grouping: keys, by: \.database) {
            let reader = try connect()
            try await reader.read(keys.map(\.name), in: database, withOffsets: true) { readings in
                for reading in readings {
                    guard let info = reading.info, info.replicationID == copier?.replicationID,
                        info.offset >= max(endOffset, position.offset)
                    else { throw reader.connection.outage("its replication ID or offset changed") }
                    try await writer.copy(reading, in: database) {
                        Batch.Step(
                            $0, in: database, then: position, endOffset: endOffset,
                            isBoundary: false)
                    }
                    staleKeys.noteCopy(
                        of: SourceKey(reading.key, in: database), at: info.offset,
                        isExact: reading.isExact)
                }
            }
        }
    }
}
