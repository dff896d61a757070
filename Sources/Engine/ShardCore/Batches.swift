internal import MartletEssentials

/// The batches of a shard's stores: the one that is open, and how far the others have come.
///
/// `Pass` decides by the same numbers what may leave.
struct Batches: Sendable {
    /// The number that this pass's stores will have.
    private(set) var open: UInt64 = 1
    private(set) var hasStores = false
    private(set) var written: UInt64 = 0
    private(set) var durable: UInt64 = 0

    /// Something is stored with this pass.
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

    /// Whether what `hold` waits for has happened already.
    func isReached(_ hold: Hold) -> Bool { hold.batch <= (hold.isDurable ? durable : written) }

    /// What is left to wait for of `hold`.
    func left(of hold: Hold) -> Hold { isReached(hold) ? .none : hold }

    /// The one with the last store so far.
    var last: UInt64 { hasStores ? open : open - 1 }

    /// Until all that was stored so far is written.
    var holdForStores: Hold { left(of: Hold(batch: last, isDurable: false)) }
}

/// What an effect waits for before it may leave: the batch that holds the stores it tells of.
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
