internal import MartletEssentials

/// The numbers of a shard's open, written and durable batches.
///
/// `Pass` releases effects by the same numbers.
struct Batches: Sendable {
    private(set) var open: UInt64 = 1
    private(set) var hasStores = false
    private(set) var written: UInt64 = 0
    private(set) var durable: UInt64 = 0

    mutating func noteStore() { hasStores = true }

    /// Ends a pass: returns the number of its batch, or nil without stores.
    mutating func close() -> UInt64? {
        guard hasStores else { return nil }
        hasStores = false
        defer { open += 1 }
        return open
    }

    mutating func noteWritten(_ batch: UInt64) {
        invariant(batch < open, "a batch was written before it was closed")
        written = max(written, batch)
    }

    mutating func noteDurable(_ batch: UInt64) {
        invariant(batch < open, "a batch was synced before it was closed")
        durable = max(durable, batch)
    }

    func isReached(_ hold: Hold) -> Bool { hold.batch <= (hold.isDurable ? durable : written) }

    /// `hold`, or `.none` if it is reached.
    func left(of hold: Hold) -> Hold { isReached(hold) ? .none : hold }
    /// A hold that is reached only when both are.
    @inline(__always)
    func hold(_ first: Hold, and second: Hold) -> Hold {
        guard !isReached(second) else { return first }
        return Hold(
            batch: max(first.batch, second.batch), isDurable: first.isDurable || second.isDurable)
    }

    /// The batch of the latest write.
    var last: UInt64 { hasStores ? open : open - 1 }

    /// Waits until every change so far is written.
    var holdForStores: Hold { left(of: Hold(batch: last, isDurable: false)) }
}

/// The batch that an effect depends on, and must wait for.
public struct Hold: Sendable, Equatable {
    /// The number of the batch; 0 waits for nothing.
    public var batch: UInt64
    /// Whether the batch must be past an fsync, or only written.
    public var isDurable: Bool

    public init(batch: UInt64, isDurable: Bool) {
        self.batch = batch
        self.isDurable = isDurable
    }

    public static let none = Hold(batch: 0, isDurable: false)
}
