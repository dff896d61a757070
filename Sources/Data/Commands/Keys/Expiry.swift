/// When a key is to expire, as the client gave it.
struct Expiry: Sendable, Equatable {
    enum Unit: Sendable, Equatable { case seconds, milliseconds }

    /// Nil if the argument was not an integer.
    var amount: Int64?
    var unit: Unit
    /// Since 1970, not since now.
    var isAbsolute: Bool

    init(_ amount: Int64?, _ unit: Unit, isAbsolute: Bool) {
        self.amount = amount
        self.unit = unit
        self.isAbsolute = isAbsolute
    }

    /// The time in milliseconds since 1970. Like `EXPIRE`, accepts any time that fits 64 bits.
    func timeMs(nowMs: UInt64, command: String) throws(CommandFailure) -> Int64 {
        guard let amount else { throw .notAnInteger }
        let scale: Int64 = unit == .seconds ? 1000 : 1
        let (scaled, isTooLarge) = amount.multipliedReportingOverflow(by: scale)
        let base = isAbsolute ? 0 : Int64(clamping: nowMs)
        let (whenMs, overflow) = scaled.addingReportingOverflow(base)
        guard !isTooLarge, !overflow else { throw .invalidExpireTime(command) }
        return whenMs
    }

    /// The same for commands such as `SET`, which require a positive amount.
    func positiveTimeMs(nowMs: UInt64, command: String) throws(CommandFailure) -> UInt64 {
        guard let amount else { throw .notAnInteger }
        guard amount > 0 else { throw .invalidExpireTime(command) }
        return UInt64(try timeMs(nowMs: nowMs, command: command))
    }
}
