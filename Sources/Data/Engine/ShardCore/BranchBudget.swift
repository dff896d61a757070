internal import MartletEssentials
internal import MartletPlacement
internal import MartletRESP

/// Bounds the memory that a transaction takes on one shard by locking, rewriting or reading long
/// values. Its driver counts only the bytes that its commands send, and sees replies too late.
struct BranchBudget: Sendable {
    private struct Account: Sendable {
        var rewrittenBytes = 0
        var heldBytes = 0
        var repliedBytes = 0
        /// Looked up and never iterated.
        var heldKeys: Set<Position> = []
        var usedNs: UInt64 = 0
    }

    /// Smaller values are bounded by the number of a transaction's keys.
    static let countedSizeMin = 1024
    /// A large collection shares its memory with the cache, where it usually stays.
    static let collectionSizeMax = 1 << 20
    private static let idleNsMax: UInt64 = 5_000_000_000

    /// Looked up, or filtered without regard to order.
    private var accounts: [TransactionID: Account] = [:]
    private var sweepCount = 0

    mutating func noteRewrite(_ bytes: Int, by id: TransactionID, nowNs: UInt64) {
        update(id, nowNs: nowNs) { $0.rewrittenBytes += bytes }
    }

    /// Returns whether the transaction's client can still get a reply of this size.
    mutating func admitReply(_ bytes: Int, to id: TransactionID, limit: Int, nowNs: UInt64) -> Bool
    {
        update(id, nowNs: nowNs) { account in
            guard account.repliedBytes + bytes <= limit else { return false }
            account.repliedBytes += bytes
            return true
        }
    }

    /// Returns whether the transaction may lock one more value of this size.
    mutating func admit(
        _ bytes: Int, at position: Position, for id: TransactionID, limit: Int, nowNs: UInt64
    ) -> Bool {
        update(id, nowNs: nowNs) { account in
            if account.heldKeys.insert(position).inserted { account.heldBytes += bytes }
            return account.heldBytes <= limit
        }
    }

    private mutating func update<Result>(
        _ id: TransactionID, nowNs: UInt64, _ body: (inout Account) -> Result
    ) -> Result {
        if accounts.count >= sweepCount {
            accounts = accounts.compactMapValues { $0.usedNs + Self.idleNsMax > nowNs ? $0 : nil }
            sweepCount = 2 * accounts.count + 64
        }
        accounts[id, default: Account()].usedNs = nowNs
        return body(&accounts[id, default: Account()])
    }

    static func limit(valueSizeMax: Int) -> Int { max(64 << 20, 4 * valueSizeMax) }

    /// The error that ends a transaction which has rewritten too much.
    func refusal(of id: TransactionID, valueSizeMax: Int) -> Reply? {
        let limit = Self.limit(valueSizeMax: valueSizeMax)
        guard !accounts.isEmpty, let bytes = accounts[id]?.rewrittenBytes, bytes > limit else {
            return nil
        }
        return .error("ERR a transaction rewrites at most \(limit) bytes of strings on one shard")
    }
}
