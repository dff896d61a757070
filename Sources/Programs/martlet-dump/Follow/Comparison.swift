internal import MartletClient
internal import MartletFollowing
internal import MartletObjects
internal import MartletPlatform
internal import MartletRDB
internal import MartletRESP

/// Compares keys of one database between one primary and the cluster.
struct Comparison {
    /// A key of the source.
    private struct Reading {
        let key: [UInt8]
        let summary: KeySummary
        /// Of its `DUMP`.
        let size: Int
        /// The primary's state at the moment of the read; nil unless that was asked for.
        let info: SourceInfo?
    }

    /// A key that expires this soon after it was read may be gone when the other side is.
    private static let marginMs: UInt64 = 2000
    /// Of the values in one pipeline to the cluster. A larger collection is read in parts.
    private static let pipelineSizeMax = 4 << 20

    let migration: Migration
    let primary: Migration.Primary
    let database: UInt64
    /// Of that database; nil if the cluster has none such.
    let client: Martlet?
    let isFollowed: Bool
    /// Redis 6.2 reports and replicates TTLs, and not expiry times.
    let hasRelativeTTLs: Bool

    private var toleranceMs: UInt64 {
        hasRelativeTTLs ? Self.marginMs + UInt64(primary.shard.gapMsMax) : 0
    }

    /// The keys that differ when both sides are read without regard to the follower's lag.
    func suspects(among keys: [[UInt8]]) async throws -> [[UInt8]] {
        try await compare(readSource(keys, withOffsets: false)).map(\.key)
    }

    /// The keys that differ at the same offset of the stream, however often they are written.
    func differences(among keys: [[UInt8]]) async throws -> [(key: [UInt8], reason: String)] {
        // The second look rules out a key that expired while the cluster was slow to answer.
        try await compareExactly(compareExactly(keys).map(\.key))
    }

    /// Holds the follower, reads each key together with the source's offset, and lets the follower
    /// advance to just that offset before it reads the key in the cluster.
    private func compareExactly(_ keys: [[UInt8]]) async throws -> [(key: [UInt8], reason: String)]
    {
        guard !keys.isEmpty else { return [] }
        guard isFollowed else { return try await compare(readSource(keys, withOffsets: true)) }
        let (spool, number) = (migration.spool, primary.shard.number)
        // Otherwise the follower would be held for as long as it lags.
        try await migration.waitForFollower(
            of: primary, toReach: primary.connection.info("replication"))
        try spool.hold(number, at: 0)
        var (rest, found) = (try readSource(keys, withOffsets: true)[...], [([UInt8], String)]())
        while let info = rest.first?.info {
            let group = rest.prefix { $0.info?.offset == info.offset }
            rest = rest.dropFirst(group.count)
            try spool.hold(number, at: info.offset)
            try await migration.waitForFollower(of: primary, toReach: info)
            found += try await compare(Array(group)).map { ($0.key, $0.reason) }
            guard try spool.applied(of: number).covers(0, of: primary.shard.generation) else {
                throw Failure.failed(
                    "the follower has copied \(primary.shard.primary) again meanwhile")
            }
        }
        try spool.release(number)
        return found
    }

    // MARK: The source

    private func readSource(_ keys: [[UInt8]], withOffsets: Bool) throws -> [Reading] {
        let connection = primary.connection
        try connection.select(database)
        let expiry = hasRelativeTTLs ? "PTTL" : "PEXPIRETIME"
        try connection.send(
            keys.flatMap { key -> [[any StoredValue]] in
                let reads: [[any StoredValue]] = [["DUMP", key], [expiry, key], ["TIME"]]
                return withOffsets
                    ? [["MULTI"]] + reads + [["INFO", "replication"], ["EXEC"]] : reads
            })
        return try keys.map { key in
            let names = ["DUMP", expiry, "TIME"]
            var replies = try (withOffsets ? ["MULTI"] + names + ["INFO", "EXEC"] : names)
                .map(connection.receive)
            if withOffsets { replies = replies[replies.count - 1].elements }
            let time = replies.dropFirst(2).first?.elements.compactMap {
                $0.bulkText.flatMap { UInt64($0) }
            }
            guard let time, time.count == 2, !replies.contains(where: \.isError),
                replies.count == (withOffsets ? 4 : 3)
            else { throw connection.outage("\(key.quoted) cannot be read") }
            let nowMs = time[0] &* 1000 &+ time[1] / 1000
            var summary = Self.summary(of: replies[0].bulkBytes, horizonMs: nowMs + Self.marginMs)
            summary.expiryMs = replies[1].integerValue.flatMap { UInt64(exactly: $0) }
                .map { hasRelativeTTLs ? nowMs + $0 : $0 }
            return Reading(
                key: key, summary: summary, size: replies[0].bulkBytes?.count ?? 0,
                info: withOffsets ? SourceInfo(replies[3]) : nil)
        }
    }

    private static func summary(of payload: [UInt8]?, horizonMs: UInt64) -> KeySummary {
        var summary = KeySummary(horizonMs: horizonMs)
        guard let payload else { return summary }
        guard let value = try? DumpPayload.decode(payload, sizeMax: .max) else {
            return KeySummary(horizonMs: horizonMs, type: "value of an unsupported type")
        }
        summary.add(value)
        return summary
    }

    // MARK: The cluster

    private func compare(_ readings: [Reading]) async throws -> [(key: [UInt8], reason: String)] {
        var (rest, found) = (readings[...], [(key: [UInt8], reason: String)]())
        while !rest.isEmpty {
            var size = 0
            let fitting = rest.prefix {
                size += $0.size
                return size <= Self.pipelineSizeMax
            }
            let group = fitting.isEmpty ? rest.prefix(1) : fitting
            rest = rest.dropFirst(group.count)
            let copies = try await migration.retry { try await readCluster(group) }
            for (reading, copy) in zip(group, copies) {
                let reason = reading.summary.difference(from: copy, toleranceMs: toleranceMs)
                if let reason { found.append((reading.key, reason)) }
            }
        }
        return found
    }

    private func readCluster(_ readings: ArraySlice<Reading>) async throws -> [KeySummary] {
        guard let client else {
            return readings.map { KeySummary(horizonMs: $0.summary.horizonMs) }
        }
        if let first = readings.first, first.size > Self.pipelineSizeMax,
            let summary = try await readInParts(first, with: client)
        {
            return [summary]
        }
        var pipeline = Pipeline()
        for key in readings.map({ Key($0.key) }) {
            try pipeline.command(words: ["DUMP", key], on: key, isRead: true)
            try pipeline.command(words: ["PEXPIRETIME", key], on: key, isRead: true)
        }
        var copies: [KeySummary] = []
        for (reading, (dump, expiry)) in zip(readings, try await client.execute(pipeline).pairs) {
            if let error = expiry.error ?? dump.error {
                // The value may be too large for one reply.
                guard error.code == .invalid,
                    let copy = try await readInParts(reading, with: client)
                else { throw error }
                copies.append(copy)
                continue
            }
            var copy = Self.summary(
                of: dump == .null ? nil : try dump.bytes, horizonMs: reading.summary.horizonMs)
            copy.expiryMs = UInt64(exactly: try expiry.number)
            copies.append(copy)
        }
        return copies
    }

    /// Nil unless the key is a collection.
    private func readInParts(_ reading: Reading, with client: Martlet) async throws -> KeySummary? {
        guard let key = try await CollectionReader(client: client, key: Key(reading.key)).read()
        else { return nil }
        var summary = KeySummary(horizonMs: reading.summary.horizonMs)
        summary.expiryMs = key.deadlineMs
        try await key.value.forEachPart { part, _ in summary.add(part) }
        return summary
    }
}
