public import MartletPlacement

/// A key of a transaction. Locks are waited for in this order.
public struct TransactionKey: Hashable, Comparable, Sendable {
    public let bytes: [UInt8]
    public let database: Database

    public init(_ bytes: [UInt8], in database: Database) {
        self.bytes = bytes
        self.database = database
    }

    public static func < (left: Self, right: Self) -> Bool {
        guard left.database == right.database else { return left.database < right.database }
        return left.bytes.lexicographicallyPrecedes(right.bytes)
    }

    public func request(_ step: TransactionStep) -> KeyRequest {
        KeyRequest(key: bytes, operation: step.operation, database: database)
    }
}
