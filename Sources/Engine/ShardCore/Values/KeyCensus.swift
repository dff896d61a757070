public import MartletCausality
internal import MartletObjects

/// The keys found by a scan of one partition.
public struct KeyCensus: Sendable {
    private let flushed: Timestamp
    /// Keys with a value, expired or not.
    private(set) var live = 0
    private(set) var deadlines: ExpiryHistogram

    /// - Parameter flushed: values up to this timestamp are ignored.
    public init(flushed: Timestamp, nowMs: UInt64) {
        self.flushed = flushed
        deadlines = ExpiryHistogram(nowMs: nowMs)
    }

    /// Counts a record, unless it is corrupt.
    public mutating func add(_ record: [UInt8]) {
        guard var object = try? Object(decoding: record) else { return }
        object.dropEntries(upTo: flushed)
        add(object.lifetime)
    }

    mutating func add(_ lifetime: Lifetime) {
        if lifetime != .over { live += 1 }
        if case .until(let deadlineMs) = lifetime { deadlines.add(at: deadlineMs) }
    }
}
