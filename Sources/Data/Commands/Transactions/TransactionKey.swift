public import MartletPlacement
public import MartletRecords

/// A key of a transaction. Locks are waited for in this order.
public struct TransactionKey: Hashable, Comparable, Sendable {
    public let bytes: [UInt8]
    public let database: Database

    public init(_ bytes: [UInt8], in database: Database) {
        self.bytes = bytes
        self.database = database
    }

    public init(_ key: ObjectKey) { self.init(key.bytes, in: key.database) }

    public var objectKey: ObjectKey { ObjectKey(bytes, in: database) }

    public static func < (left: Self, right: Self) -> Bool {
        guard left.database == right.database else { return left.database < right.database }
        return left.bytes.lexicographicallyPrecedes(right.bytes)
    }

}
