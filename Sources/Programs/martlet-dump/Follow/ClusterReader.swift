internal import MartletClient
internal import MartletFollowing
internal import MartletObjects
internal import MartletRDB

/// What is kept of a key of the source in order to compare it.
struct SourceSummary {
    let key: [UInt8]
    private(set) var summary: KeySummary
    private(set) var size = 0
    let info: SourceInfo?
    let isExact: Bool
    /// False if the source had no room to send the value.
    private(set) var isRead = true

    /// - Parameter marginMs: what expires this soon after it was read is ignored.
    init(_ reading: SourceReader.Reading, marginMs: UInt64) async throws {
        let horizonMs = reading.nowMs + marginMs
        var summary = KeySummary(horizonMs: horizonMs)
        var size = 0
        switch reading.contents {
        case .absent: break
        case .noRoom: isRead = false
        case .unsupported:
            summary = KeySummary(horizonMs: horizonMs, type: "value of an unsupported type")
        case .value(let value):
            try await value.forEachPart { part, _ in summary.add(part) }
            size = value.size
        }
        summary.expiryMs = reading.expiryMs
        (key, info, isExact) = (reading.key, reading.info, reading.isExact)
        (self.summary, self.size) = (summary, size)
    }
}

/// Compares keys of the source with their copies in one database of the cluster.
struct ClusterReader {
    typealias Difference = (key: [UInt8], reason: String)

    /// Of the values in one pipeline. A larger collection is read in parts.
    private static let pipelineSizeMax = 4 << 20

    /// Of that database; nil if the cluster has none such.
    let client: Martlet?
    let configuration: Martlet.Configuration

    func differences(from originals: [SourceSummary], toleranceMs: UInt64) async throws
        -> [Difference]
    {
        var rest = try await sized(originals.filter(\.isRead))[...]
        var found = originals.filter { !$0.isRead }.map { ($0.key, SourceReader.noRoom) }
        while !rest.isEmpty {
            var size = 0
            let fitting = rest.prefix {
                size += $0.size
                return size <= Self.pipelineSizeMax
            }
            let group = (fitting.isEmpty ? rest.prefix(1) : fitting).map(\.original)
            rest = rest.dropFirst(group.count)
            for (original, copy) in zip(group, try await read(group, isLarge: fitting.isEmpty)) {
                let reason = original.summary.difference(from: copy, toleranceMs: toleranceMs)
                if let reason { found.append((original.key, reason)) }
            }
        }
        return found
    }

    /// A copy is about as large as its original. Where there is none, the cluster is asked.
    private func sized(_ originals: [SourceSummary]) async throws
        -> [(original: SourceSummary, size: Int)]
    {
        var sizes = originals.map(\.size)
        let unknown = originals.indices.filter { originals[$0].summary.type == nil }
        if let client, !unknown.isEmpty {
            var pipeline = Pipeline()
            for key in unknown.map({ Key(originals[$0].key) }) {
                try pipeline.command(words: ["MEMORY", "USAGE", key], on: key, isRead: true)
            }
            let responses = try await client.execute(pipeline)
            for case (let index, .integer(let size)) in zip(unknown, responses) {
                sizes[index] = Int(size)
            }
        }
        return zip(originals, sizes).map { ($0, $1) }
    }

    private func read(_ originals: [SourceSummary], isLarge: Bool) async throws -> [KeySummary] {
        guard let client else {
            return originals.map { KeySummary(horizonMs: $0.summary.horizonMs) }
        }
        if isLarge, let summary = try await readInParts(originals[0], with: client) {
            return [summary]
        }
        var pipeline = Pipeline()
        for key in originals.map({ Key($0.key) }) {
            try pipeline.command(words: ["DUMP", key], on: key, isRead: true)
            try pipeline.command(words: ["PEXPIRETIME", key], on: key, isRead: true)
        }
        var copies: [KeySummary] = []
        let responses = try await client.execute(pipeline).pairs
        for (original, (dump, expiry)) in zip(originals, responses) {
            if let error = expiry.error ?? dump.error {
                // The value may be too large for one reply.
                guard error.code == .invalid,
                    let copy = try await readInParts(original, with: client)
                else { throw error }
                copies.append(copy)
                continue
            }
            var copy = KeySummary(horizonMs: original.summary.horizonMs)
            if dump != .null { copy.add(try DumpPayload.decode(dump.bytes, sizeMax: .max)) }
            copy.expiryMs = UInt64(exactly: try expiry.number)
            copies.append(copy)
        }
        return copies
    }

    /// Nil if the key is absent.
    private func readInParts(_ original: SourceSummary, with client: Martlet) async throws
        -> KeySummary?
    {
        guard let key = try await SnapshotReader(client, configuration).read(Key(original.key))
        else {
            return nil
        }
        var summary = KeySummary(horizonMs: original.summary.horizonMs)
        summary.expiryMs = key.deadlineMs
        try await key.value.forEachPart { part, _ in summary.add(part) }
        return summary
    }
}
