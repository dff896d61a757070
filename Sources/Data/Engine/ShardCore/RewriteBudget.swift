internal import MartletCommands
internal import MartletEssentials
internal import MartletRESP
internal import MartletRecords

/// Bounds the memory that a transaction's short commands can take by rewriting long strings. Its
/// driver counts only the bytes that they send.
struct RewriteBudget: Sendable {
    /// Smaller rewrites are bounded by the number of a transaction's keys.
    static let countedSizeMin = 4096

    /// Looked up, or filtered without regard to order.
    private var spent: [TransactionID: (bytes: Int, expiresNs: UInt64)] = [:]
    private var sweepCount = 0

    /// - Parameter expiresNs: when the transaction's lease ends.
    mutating func spend(_ bytes: Int, for id: TransactionID, expiresNs: UInt64, nowNs: UInt64) {
        if spent.count >= sweepCount {
            spent = spent.compactMapValues { $0.expiresNs > nowNs ? $0 : nil }
            sweepCount = 2 * spent.count + 64
        }
        spent[id] = ((spent[id]?.bytes ?? 0) + bytes, expiresNs)
    }

    /// The error that ends a transaction which has spent too much.
    func refusal(of id: TransactionID, valueSizeMax: Int) -> Reply? {
        let limit = max(64 << 20, 4 * valueSizeMax)
        guard let bytes = spent[id]?.bytes, bytes > limit else { return nil }
        return .error("ERR a transaction rewrites at most \(limit) bytes of strings on one shard")
    }
}
