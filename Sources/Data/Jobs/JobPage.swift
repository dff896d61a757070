internal import MartletCausality
internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
public import MartletPlacement
internal import MartletRecords

/// The live keys that one replica has in a range of positions, as far as their names match a job.
public struct JobPage: Sendable {
    struct Row: Sendable {
        let key: ObjectKey
        let facts: KeyFacts
        /// Of the key's version.
        var fingerprint: UInt64 = 0
        /// Kept for a map function, unless it has to read the key from a quorum.
        var object: Object?

        var bucket: Int { Int(digest(salt: 0) >> 58) }

        func digest(salt: UInt64) -> UInt64 {
            JobPage.mix(key.position.rawValue ^ JobPage.mix(salt))
        }
    }

    /// Replicas compare the sums of so many buckets, and the keys of those that differ.
    static let bucketCount = 64

    public let positions: ClosedRange<Position>
    /// In the order of their positions, and then those of `disputed`.
    private(set) var rows: [Row] = []
    /// The first position that was not read; nil if all were.
    private(set) var next: Position?
    private(set) var disputed: Set<ObjectKey> = []
    /// Some records cannot be decoded.
    public private(set) var isDamaged = false
    public private(set) var recordCount = 0

    private let spec: JobSpec
    private let flushed: Timestamp
    private let nowMs: UInt64
    private let recordsMax: Int
    private var bytesLeft: Int
    private var last: Position?

    /// - Parameter flushed: entries up to this timestamp are ignored, even if still stored.
    init(
        _ spec: JobSpec, positions: ClosedRange<Position>, recordsMax: Int, flushed: Timestamp,
        nowMs: UInt64
    ) {
        (self.spec, self.positions, self.recordsMax) = (spec, positions, recordsMax)
        (self.flushed, self.nowMs, bytesLeft) = (flushed, nowMs, recordsMax << 10)
    }

    /// Takes the stored records in order. Returns false when the page is full: it ends before this
    /// record.
    public mutating func add(_ recordKey: [UInt8], _ record: [UInt8]) -> Bool {
        // Any other record belongs to the head before it.
        guard let key = try? RecordKey.parseHead(recordKey) else { return true }
        if recordCount >= recordsMax || bytesLeft < 0, key.position != last {
            next = key.position
            return false
        }
        (last, recordCount) = (key.position, recordCount + 1)
        bytesLeft -= recordKey.count + record.count
        guard spec.selects(key) else { return true }
        guard var object = try? Object(head: record) else {
            isDamaged = true
            return false
        }
        guard object.latestStamp > flushed else { return true }
        object.dropEntries(upTo: flushed)
        guard let facts = KeyFacts(object, nowMs: nowMs) else { return true }
        let isKept = spec.maps && !Object.isOutline(record: record.span)
        rows.append(
            Row(
                key: key, facts: facts, fingerprint: object.lastingFingerprint,
                object: isKept ? object : nil))
        return true
    }

    /// Call it last, with the keys that had pending writes before this node read the page.
    /// Such a write may be acknowledged although no replica has merged it, so the key is made to
    /// differ from every replica's, and gets a quorum read.
    mutating func dispute(_ keys: [ObjectKey]) {
        disputed = Set(
            keys.filter { key in spec.selects(key) && next.map { key.position < $0 } ?? true })
        guard !disputed.isEmpty else { return }
        rows =
            rows.filter { !disputed.contains($0.key) }
            + disputed.sorted { $0.position < $1.position }.map { Row(key: $0, facts: .unknown) }
    }

    /// The positions that were read.
    var covered: ClosedRange<Position> {
        next.map { positions.lowerBound...Position(rawValue: $0.rawValue - 1) } ?? positions
    }

    /// - Parameter share: the keys to compare; nil for all.
    func rows(in share: KeyShare?) -> [Row] {
        share.map { share in rows.filter { share.contains($0.key.bytes) } } ?? rows
    }

    func digests(of share: KeyShare?) -> [UInt64] {
        var sums = [UInt64](repeating: 0, count: Self.bucketCount)
        for row in rows(in: share) { sums[row.bucket] &+= row.digest(salt: row.fingerprint) }
        return sums
    }

    /// The finalizer of SplitMix64. On the wire: never change it.
    private static func mix(_ value: UInt64) -> UInt64 {
        var value = (value ^ value >> 30) &* 0xBF58_476D_1CE4_E5B9
        value = (value ^ value >> 27) &* 0x94D0_49BB_1331_11EB
        return value ^ value >> 31
    }
}
