public import MartletCausality
internal import MartletObjects

/// What a walk over the records of one partition has counted.
public struct KeyCensus: Sendable {
    private let flushed: Timestamp
    /// Keys with a value, past its deadline or not.
    private(set) var live = 0
    private(set) var deadlines: DeadlineTally

    /// - Parameter flushed: up to when values are dropped, though their records may be there yet.
    public init(flushed: Timestamp, nowMs: UInt64) {
        self.flushed = flushed
        deadlines = DeadlineTally(nowMs: nowMs)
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
