internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

// The requests of jobs travel as commands between nodes, and their responses as one string each.
// On the wire: never reorder or reuse.
//
//     martlet.job  page|check  header  the arguments of DKEYS …
//     header       u64 first position, u64 last position, u64 start in ms, u8 selected database,
//                  the user's key patterns and commands (each u8 0 for all, or 1 and a list)
//                  in a check: u64 the ID of the share or 0, 64 × u64 digest
//     martlet.job  jobs|status|cancel  ID  [user]

/// Asks a replica for the first page of some positions.
struct PageRequest: Sendable {
    /// Makes it a request to compare the page with the sender's.
    struct Check: Sendable {
        /// The ID of the `KeyShare` that the replica is expected to store; 0 for all keys.
        let share: UInt64
        let digests: [UInt64]
    }

    let spec: JobSpec
    var positions: ClosedRange<Position>
    var check: Check?

    init(_ spec: JobSpec, _ positions: ClosedRange<Position>, check: Check? = nil) {
        (self.spec, self.positions, self.check) = (spec, positions, check)
    }

    var words: [[UInt8]] {
        var header: [UInt8] = []
        for number in [positions.lowerBound.rawValue, positions.upperBound.rawValue, spec.startMs] {
            header.appendLittleEndian(number)
        }
        header.append(spec.selected.number)
        for list in [spec.user.keys?.map(\.pattern), spec.user.commands?.map { Array($0.utf8) }] {
            header.append(list == nil ? 0 : 1)
            if let list { header.appendVarint(UInt64(list.count)) }
            for item in list ?? [] { header.appendSized(item) }
        }
        for number in check.map({ [$0.share] + $0.digests }) ?? [] {
            header.appendLittleEndian(number)
        }
        return [JobBoard.peerCommand, Array((check == nil ? "page" : "check").utf8), header]
            + spec.arguments
    }

    init(words: [[UInt8]]) throws(DecodingError) {
        guard words.count > 3 else { throw .invalid("job request") }
        var reader = ByteReader(words[2])
        let first: UInt64 = try reader.readLittleEndian()
        let last: UInt64 = try reader.readLittleEndian()
        let startMs: UInt64 = try reader.readLittleEndian()
        guard first <= last, startMs < 1 << 62, let database = Database(try reader.readByte())
        else {
            throw .invalid("job header")
        }
        let user = JobUser(
            name: [], keys: try Self.list(from: &reader)?.map { Glob($0) },
            commands: try Self.list(from: &reader)?.map { String(decoding: $0, as: UTF8.self) })
        if Keyword(words[1]) == "check" {
            var numbers: [UInt64] = []
            for _ in 0...JobPage.bucketCount { numbers.append(try reader.readLittleEndian()) }
            check = Check(share: numbers[0], digests: Array(numbers.dropFirst()))
        }
        try reader.finish()
        guard let spec = try? JobSpec(Array(words[3...]), by: user, in: database, startMs: startMs)
        else { throw .invalid("job arguments") }
        (self.spec, positions) = (spec, Position(rawValue: first)...Position(rawValue: last))
    }

    private static func list(from reader: inout ByteReader) throws(DecodingError) -> [[UInt8]]? {
        guard try reader.readByte() != 0 else { return nil }
        var items: [[UInt8]] = []
        for _ in 0..<(try reader.readCount()) { items.append(try reader.readSized()) }
        return items
    }
}

/// What a page adds to its job.
struct PageResult: Sendable, Equatable {
    /// The first position that it does not cover; nil if it covers all that were asked for.
    var next: Position?
    var aggregate = Aggregate()
    /// What the map function's results reduce to, as MessagePack; empty if there were none.
    var value: [UInt8] = []

    init(next: Position?) { self.next = next }

    var reply: Reply {
        var out: [UInt8] = []
        out.appendVarint(next?.rawValue ?? 0)
        aggregate.encode(into: &out)
        out.appendSized(value)
        return .bulk(out)
    }

    init(decoding bytes: [UInt8]) throws(DecodingError) {
        var reader = ByteReader(bytes)
        next = try Position(nextFrom: &reader)
        (aggregate, value) = (try Aggregate(from: &reader), try reader.readSized())
        try reader.finish()
    }
}

/// How a second replica's page differs from the first's.
struct PageDifference: Sendable, Equatable {
    struct Version: Sendable, Hashable {
        let key: ObjectKey
        let fingerprint: UInt64
    }

    /// The first position that it has not read.
    private(set) var next: Position?
    /// A bit for each bucket whose digests differ.
    private(set) var buckets: UInt64 = 0
    /// Its keys in those buckets.
    private var versions: [Version] = []

    init(_ page: JobPage, _ digests: [UInt64], share: KeyShare?) {
        next = page.next
        for (bucket, sum) in page.digests(of: share).enumerated() where sum != digests[bucket] {
            buckets |= 1 << bucket
        }
        versions = versions(of: page, share)
    }

    private func versions(of page: JobPage, _ share: KeyShare?) -> [Version] {
        guard buckets != 0 else { return [] }
        return page.rows(in: share).filter { buckets >> $0.bucket & 1 != 0 }
            .map { Version(key: $0.key, fingerprint: $0.fingerprint) }
    }

    /// The keys of which only one of the two has a version. Some are listed twice.
    func disputed(with page: JobPage, share: KeyShare?) -> [ObjectKey] {
        let own = versions(of: page, share)
        let agreed = Set(own).intersection(versions)
        return (own + versions).filter { !agreed.contains($0) }.map(\.key)
    }

    var reply: Reply {
        var out: [UInt8] = []
        for number in [next?.rawValue ?? 0, buckets, UInt64(versions.count)] {
            out.appendVarint(number)
        }
        for version in versions {
            version.key.encode(into: &out)
            out.appendLittleEndian(version.fingerprint)
        }
        return .bulk(out)
    }

    init(decoding bytes: [UInt8]) throws(DecodingError) {
        var reader = ByteReader(bytes)
        (next, buckets) = (try Position(nextFrom: &reader), try reader.readVarint())
        for _ in 0..<(try reader.readCount()) {
            versions.append(
                Version(
                    key: try ObjectKey(from: &reader), fingerprint: try reader.readLittleEndian())
            )
        }
        try reader.finish()
    }
}

extension Position {
    /// No page ends before position 0, so that stands for nil.
    fileprivate init?(nextFrom reader: inout ByteReader) throws(DecodingError) {
        let rawValue = try reader.readVarint()
        guard rawValue != 0 else { return nil }
        self.init(rawValue: rawValue)
    }
}

extension ObjectKey {
    func encode(into out: inout [UInt8]) {
        out.append(database.number)
        out.appendSized(bytes)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        guard let database = Database(try reader.readByte()) else { throw .invalid("database") }
        self.init(try reader.readSized(max: KeyRequest.keySizeMax), in: database)
    }
}
