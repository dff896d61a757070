internal import MartletEssentials

/// A histogram of expiry times.
///
/// As in an HDR histogram, a bucket spans at most 1/64 of its distance from the start. Keys are
/// assumed to expire evenly within a bucket.
///
/// Counts may be negative where only changes are counted.
public struct ExpiryHistogram: Sendable {
    private struct Bucket {
        var firstMs: UInt64
        var lastMs: UInt64
    }

    private static let scaleBits = 6

    private let beginMs: UInt64
    /// What had expired when the counting began.
    private var expiredBefore = 0
    private var counts: [Int32] = []

    /// - Parameter nowMs: since 1970.
    public init(nowMs: UInt64) { beginMs = nowMs }

    /// - Parameter deadlineMs: since 1970.
    public mutating func add(_ count: Int = 1, at deadlineMs: UInt64) {
        guard deadlineMs > beginMs else {
            expiredBefore += count
            return
        }
        let index = Self.index(of: deadlineMs - beginMs)
        if index >= counts.count {
            counts += [Int32](repeating: 0, count: index + 1 - counts.count)
        }
        counts[index] = Int32(clamping: Int(counts[index]) + count)
    }

    public mutating func add(_ other: ExpiryHistogram) {
        add(other.expiredBefore, at: 0)
        for index in other.counts.indices where other.counts[index] != 0 {
            add(Int(other.counts[index]), at: other.bucket(index).lastMs)
        }
    }

    /// On the wire, as varints: the keys that had expired at the start, the number of buckets in
    /// use, and for each its keys and the middle of its span in ms since 1970.
    ///
    /// - Precondition: no count is negative.
    func encode(into bytes: inout [UInt8]) {
        precondition(expiredBefore >= 0 && counts.allSatisfy { $0 >= 0 })
        let used = counts.indices.filter { counts[$0] != 0 }
        bytes.appendVarint(UInt64(expiredBefore))
        bytes.appendVarint(UInt64(used.count))
        for index in used {
            let bucket = bucket(index)
            bytes.appendVarint(UInt64(counts[index]))
            bytes.appendVarint(bucket.firstMs + (bucket.lastMs - bucket.firstMs) / 2)
        }
    }

    /// Adds an encoded histogram.
    mutating func add(from reader: inout ByteReader) throws(DecodingError) {
        add(try Self.readKeys(&reader), at: 0)
        for _ in 0..<(try reader.readCount()) {
            add(try Self.readKeys(&reader), at: try reader.readVarint())
        }
    }

    private static func readKeys(_ reader: inout ByteReader) throws(DecodingError) -> Int {
        guard let keys = Int32(exactly: try reader.readVarint()) else {
            throw .invalid("key count")
        }
        return Int(keys)
    }

    /// One of `count` even shares.
    func share(_ place: Int, of count: Int) -> ExpiryHistogram {
        var share = self
        share.expiredBefore = expiredBefore.share(place, of: count)
        share.counts = counts.map { Int32(Int($0).share(place, of: count)) }
        return share
    }

    /// The keys expired at `nowMs`, those yet to expire, and the sum of their TTLs.
    public func sums(nowMs: UInt64) -> (expired: Int, expiring: Int, leftMs: Double) {
        var (expired, expiring, leftMs) = (expiredBefore, 0, 0.0)
        for index in counts.indices where counts[index] != 0 {
            let (bucket, count) = (bucket(index), Int(counts[index]))
            let gone = bucket.firstMs > nowMs ? 0 : min(nowMs, bucket.lastMs) - bucket.firstMs + 1
            let share = Double(gone) / Double(bucket.lastMs - bucket.firstMs + 1)
            let passed = Int((Double(count) * share).rounded())
            expired += passed
            expiring += count - passed
            guard bucket.lastMs > nowMs else { continue }
            let nextMs = max(bucket.firstMs, nowMs)
            let middle = Double(nextMs - nowMs) + Double(bucket.lastMs - nextMs) / 2
            leftMs += Double(count - passed) * middle
        }
        return (expired, expiring, leftMs)
    }

    /// - Parameter ms: 1 or more.
    private static func index(of ms: UInt64) -> Int {
        let shift = max(0, 63 - ms.leadingZeroBitCount - scaleBits)
        return shift << scaleBits + Int(ms >> UInt64(shift))
    }

    private func bucket(_ index: Int) -> Bucket {
        let shift = max(0, index >> Self.scaleBits - 1)
        let first = UInt64(index - shift << Self.scaleBits) << UInt64(shift)
        let firstMs = beginMs.addingReportingOverflow(first)
        let lastMs = firstMs.partialValue.addingReportingOverflow(1 << UInt64(shift) - 1)
        guard !firstMs.overflow, !lastMs.overflow else {
            return Bucket(firstMs: .max, lastMs: .max)
        }
        return Bucket(firstMs: firstMs.partialValue, lastMs: lastMs.partialValue)
    }
}

extension Int {
    /// One of `count` even shares, which add up to `self`.
    func share(_ place: Int, of count: Int) -> Int {
        self / count + (place == 0 ? self % count : 0)
    }
}
