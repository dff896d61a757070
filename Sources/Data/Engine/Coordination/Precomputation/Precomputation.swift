/// A long command or a large record on its way through a worker, and what waits for that.
struct Precomputation: Sendable {
    enum Stage: Sendable {
        case queued(@Sendable (inout Precomputed) -> Void)
        case running
        /// Its pages are being stored, so far up to this batch.
        case storing(batch: UInt64)
    }

    /// Beyond these, the loop does the work.
    static let countMax = 64

    var result: Precomputed
    var stage: Stage
    /// The peer's write whose record it decodes; nil once that has been served.
    var write: EarlyMessages.Waiting?
    /// What peers have sent about the key since. An unlock must not overtake the write.
    var laterMessages = EarlyMessages()

    /// Nil for a command.
    var recordSize: Int? {
        if case .record(let record) = result.subject { record.count } else { nil }
    }
}
