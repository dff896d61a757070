internal import MartletClient
internal import MartletFollowing

/// Makes keys of the cluster what they are now in one primary, for a `Scanner`.
final class KeyRepair {
    struct Repaired {
        /// The first of them.
        var keys: [SourceKey] = []
        var count = 0
    }

    private static let listedMax = 10_000
    /// An expiry time that Redis 6.2 reports as a TTL is known only this exactly.
    private static let relativeToleranceMs: UInt64 = 100

    private let writer: BatchWriter
    private let reader: SourceReader
    private let selection: KeySelection
    /// A checkpoint is in the phase `stream` once a pass has ended.
    private var position: Checkpoint.Position
    private var repaired = Repaired()

    init(_ writer: BatchWriter, _ reader: SourceReader) {
        let feed = writer.committer.feed
        (self.writer, self.reader) = (writer, reader)
        selection = feed.state.current.selection(of: feed.shard)
        position = .init(writer.checkpoint.position.phase == .stream ? .stream : .snapshot)
    }

    private var committer: Committer { writer.committer }

    /// Copies or deletes the keys, whatever the cluster has.
    func copy(_ keys: [SourceKey]) async throws {
        for (database, keys) in Dictionary(grouping: keys, by: \.database) {
            try await reader.read(keys.map(\.name), in: database) { readings in
                for reading in readings { try await write(reading, in: database) }
            }
        }
        try await writer.drain()
    }

    /// Compares every key of both sides, and repairs those that differ.
    ///
    /// - Parameter afterPage: gets the number of the source's keys in it.
    func pass(audit: ScanAudit?, afterPage: (Int) async throws -> Void) async throws -> Repaired {
        let isFirst = writer.checkpoint == Checkpoint()
        repaired = Repaired()
        // This invalidates the batches of earlier attempts, which may still be on their way. The
        // first pass leaves that to its first keys: a checkpoint says that the copy has begun.
        if !isFirst { try await writer.add(.init(then: position)) }
        try await writer.drain()
        for database in try reader.connection.databases().map(\.number) {
            try await withCluster(database) { cluster in
                try await reader.connection.scan(database, audit: audit) { page in
                    let keys = page.filter(selection.includes)
                    try await reader.read(keys, in: database) {
                        try await repair($0, in: database, comparingWith: isFirst ? nil : cluster)
                    }
                    try await afterPage(keys.count)
                }
            }
        }
        try await writer.drain()
        for database in 0..<KeySelection.databaseCount {
            try await committer.persist {
                try await committer.target.scan(database) { page, _ in
                    try await deleteExtraKeys(among: page, in: UInt64(database))
                    try await afterPage(0)
                }
            }
        }
        position = .init(.stream)
        try await writer.add(.init(then: position))
        try await writer.drain()
        return repaired
    }

    /// For a message; nil if the keys are the same on both sides.
    func firstDifference(among keys: [SourceKey]) async throws -> String? {
        var text: String?
        let included = keys.filter { selection.includes($0.name) }
        for (database, keys) in Dictionary(grouping: included, by: \.database) {
            try await withCluster(database) { cluster in
                try await reader.read(keys.map(\.name), in: database) { readings in
                    let found = try await compare(readings, cluster, marginMs: Comparison.marginMs)
                    guard text == nil, let (key, reason) = found.first else { return }
                    text = "key \(key.quoted) in database \(database): \(reason)"
                }
            }
        }
        return text
    }

    private func withCluster(_ database: UInt64, _ body: (ClusterReader) async throws -> Void)
        async throws
    {
        guard database < KeySelection.databaseCount else {
            return try await body(committer.target.reader(of: database, nil))
        }
        try await committer.target.withClient(of: Int(database)) {
            try await body(committer.target.reader(of: database, $0))
        }
    }

    private func compare(
        _ readings: [SourceReader.Reading], _ cluster: ClusterReader, marginMs: UInt64
    ) async throws -> [ClusterReader.Difference] {
        var originals: [SourceSummary] = []
        for reading in readings {
            originals.append(try await SourceSummary(reading, marginMs: marginMs))
        }
        let toleranceMs = reader.hasRelativeTTLs ? max(marginMs, Self.relativeToleranceMs) : 0
        return try await committer.persist {
            try await cluster.differences(from: originals, toleranceMs: toleranceMs)
        }
    }

    /// - Parameter cluster: nil to copy all of them.
    private func repair(
        _ readings: [SourceReader.Reading], in database: UInt64,
        comparingWith cluster: ClusterReader?
    ) async throws {
        var differing = readings
        if let cluster {
            // Without a margin, since a lock that is about to expire has to be copied too.
            let keys = Set(try await compare(readings, cluster, marginMs: 0).map(\.key))
            differing.removeAll { !keys.contains($0.key) }
        }
        for reading in differing {
            try await write(reading, in: database)
            note(reading.key, in: database)
        }
    }

    private func deleteExtraKeys(among keys: [[UInt8]], in database: UInt64) async throws {
        let missing = try reader.connection.missing(
            among: keys.filter(selection.includes), in: database)
        for key in missing + keys.filter({ selection.owns($0) && selection.excludes($0) }) {
            try await writer.add(.init([Array("DEL".utf8), key], in: database, then: position))
            note(key, in: database)
        }
    }

    private func write(_ reading: SourceReader.Reading, in database: UInt64) async throws {
        try await writer.copy(reading, in: database) { .init($0, in: database, then: position) }
        committer.feed.update { $0.keys += 1 }
    }

    private func note(_ key: [UInt8], in database: UInt64) {
        repaired.count += 1
        if repaired.count <= Self.listedMax { repaired.keys.append(SourceKey(key, in: database)) }
    }
}
