public import MartletEssentials

/// The clocks and timers of the loop that sessions run on.
public protocol SessionLoop: AnyObject {
    /// The machine's clocks, read after the latest input.
    var now: Now { get }
    /// Where the time budgets of this pass start.
    var passStartNs: UInt64 { get }
    /// The clocks at this instant.
    func readMonotonicNs() -> UInt64
    func readWallUs() -> UInt64

    /// Runs `work` after a delay, unless the loop has stopped.
    func after(ms: UInt64, _ work: @escaping () -> Void)
    /// The same; the result cancels it, and must be called even if it has fired.
    func schedule(afterMs: UInt64, _ work: @escaping () -> Void) -> () -> Void
    /// Limits what this pass still reads from each client.
    func limitReads(to bytes: Int)
    /// Lets a value of this loop pass through other threads. The result traps off the loop.
    func confine<Value>(_ value: Value) -> @Sendable () -> Value
}
