public import MartletObjects

/// Everything that the evaluation of a command may look at: the key's state, the time and limits.
public struct EvaluationInput: Sendable {
    /// Redis' default of `proto-max-bulk-len`.
    public static let valueSizeMaxOfRedis = 512 << 20

    private let current: StringView?
    let nowMs: UInt64
    let valueSizeMax: Int

    /// - Parameter string: nil if the key does not exist or has expired.
    public init(string: StringView?, nowMs: UInt64, valueSizeMax: Int = Self.valueSizeMaxOfRedis) {
        current = string
        self.nowMs = nowMs
        self.valueSizeMax = valueSizeMax
    }

    /// Whether the key has a value of any type.
    var exists: Bool { current != nil }

    /// When the key expires, in milliseconds since 1970; nil if it is absent or has no TTL.
    var expiryMs: UInt64? { current?.deadlineMs }

    /// The key's string; nil if the key does not exist. Commands have no other access to it, so a
    /// check of the value's type belongs here.
    @inline(__always)
    func string() throws(CommandFailure) -> StringView? { current }

    /// Rejects a string of `size + added` bytes if that exceeds the limit.
    @inline(__always)
    func checkSize(_ size: Int, adding added: Int = 0) throws(CommandFailure) {
        let (total, overflow) = size.addingReportingOverflow(added)
        guard !overflow, total <= valueSizeMax else { throw .tooLarge }
    }
}
