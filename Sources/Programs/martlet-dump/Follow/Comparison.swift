internal import MartletClient
internal import MartletFollowing
internal import MartletPlatform

/// Compares keys of one database between one primary and the cluster.
struct Comparison {
    struct Outcome {
        var differences: [ClusterReader.Difference] = []
        /// Keys that were written too often to tell.
        var undecided: [[UInt8]] = []
    }

    /// A key that expires this soon after it was read may be gone when the other side is.
    static let marginMs: UInt64 = 2000
    /// For keys that are written while they are compared.
    private static let looksMax = 5

    let migration: Migration
    let primary: Migration.Primary
    let database: UInt64
    let cluster: ClusterReader
    let isFollowed: Bool

    private var toleranceMs: UInt64 {
        primary.reader.hasRelativeTTLs ? Self.marginMs + UInt64(primary.shard.gapMsMax) : 0
    }

    /// The keys that differ when both sides are read without regard to the follower's lag.
    func suspects(among keys: [[UInt8]]) async throws -> [[UInt8]] {
        try await compare(readSource(keys)).map(\.key)
    }

    /// Rules out the follower's lag.
    func examine(_ suspects: [[UInt8]]) async throws -> Outcome {
        guard !suspects.isEmpty else { return Outcome() }
        guard isFollowed else {
            return Outcome(differences: try await compare(readSource(suspects)))
        }
        guard !migration.state.scans else { return try await compareAfterCopying(suspects) }
        var outcome = try await compareExactly(suspects)
        // The second look rules out a key that expired while the cluster was slow to answer.
        for look in 1..<Self.looksMax where look == 1 || !outcome.undecided.isEmpty {
            outcome = try await compareExactly(outcome.differences.map(\.key) + outcome.undecided)
        }
        return outcome
    }

    /// Holds the follower, reads each key together with the source's offset, and lets the follower
    /// advance to just that offset before it reads the key in the cluster.
    private func compareExactly(_ keys: [[UInt8]]) async throws -> Outcome {
        guard !keys.isEmpty else { return Outcome() }
        let (spool, number) = (migration.spool, primary.shard.number)
        // Otherwise the follower would be held for as long as it lags.
        try await migration.waitForFollower(of: primary)
        try spool.hold(number, at: 0)
        var (rest, outcome) = (try await readSource(keys, withOffsets: true)[...], Outcome())
        while let info = rest.first?.info {
            let group = rest.prefix { $0.info?.offset == info.offset }
            rest = rest.dropFirst(group.count)
            try spool.hold(number, at: info.offset)
            try await migration.waitForFollower(of: primary, toReach: info)
            let differences = try await compare(Array(group))
            // The copies of stale keys may be ahead of that offset.
            let stale = try spool.loadState()?.shards.first { $0.number == number }?.staleKeys ?? []
            let unsure = Set(
                stale.filter { $0.database == database }.map(\.name)
                    + group.filter { !$0.isExact }.map(\.key))
            outcome.differences += differences.filter { !unsure.contains($0.key) }
            outcome.undecided += differences.map(\.key).filter(unsure.contains)
            guard try spool.applied(of: number).covers(0, of: primary.shard.generation) else {
                throw Failure.failed(
                    "the follower resynchronized \(primary.shard.primary) in the meantime")
            }
        }
        try spool.release(number)
        return outcome
    }

    /// Without offsets, a key differs if it stays the same in the source while the follower copies
    /// it. One look would not do, since a key may have changed and changed back.
    private func compareAfterCopying(_ keys: [[UInt8]]) async throws -> Outcome {
        var (before, outcome) = (try await readSource(keys), Outcome())
        for _ in 0..<Self.looksMax where !before.isEmpty {
            let names = before.map(\.key)
            let request = ScanRequest(keys: names.map { SourceKey($0, in: database) })
            _ = try await migration.ask([primary], for: request)
            let after = try await readSource(names)
            let differences = try await compare(after)
            let differing = Set(differences.map(\.key))
            let pairs = zip(before, after).filter { differing.contains($1.key) }
            before = []
            for (old, new) in pairs {
                if new.summary.difference(from: old.summary, toleranceMs: toleranceMs) == nil {
                    before.append(new)
                } else {
                    outcome.undecided.append(new.key)
                }
            }
            let steady = Set(before.map(\.key))
            outcome.differences = differences.filter { steady.contains($0.key) }
        }
        return outcome
    }

    private func readSource(_ keys: [[UInt8]], withOffsets: Bool = false) async throws
        -> [SourceSummary]
    {
        var summaries: [SourceSummary] = []
        try await primary.reader.read(keys, in: database, withOffsets: withOffsets) { readings in
            for reading in readings {
                summaries.append(try await SourceSummary(reading, marginMs: Self.marginMs))
            }
        }
        return summaries
    }

    private func compare(_ originals: [SourceSummary]) async throws -> [ClusterReader.Difference] {
        try await migration.retry {
            try await cluster.differences(from: originals, toleranceMs: toleranceMs)
        }
    }
}
