public import MartletEssentials

/// The keys that a restore has continued without, and why.
public struct LeftOutKeys: Equatable, Sendable {
    private struct Entry: Equatable, Sendable {
        let key: [UInt8]
        let database: Int
        let reason: String
    }

    /// Of the keys and reasons that are listed, so that a report stays small: about 10,000 keys.
    private static let sizeMax = 1 << 20

    /// Including those that the list has no room for.
    public private(set) var count = 0
    private var entries: [Entry] = []
    private var size = 0

    public init() {}

    public mutating func add(_ key: [UInt8], database: Int, reason: String) {
        count += 1
        size += key.count + reason.utf8.count
        guard size <= Self.sizeMax else { return }
        entries.append(Entry(key: key, database: database, reason: reason))
    }

    /// One line for an error message; nil if there are none.
    public var summary: String? {
        entries.first.map { first in
            (count == 1 ? "1 key was left out: " : "\(count) keys were left out, such as ")
                + "'\(String(decoding: first.key, as: UTF8.self).printable)' in database "
                + "\(first.database) (\(first.reason))"
        }
    }

    /// Scripted against: names may be added, never changed.
    public var json: JSON {
        .array(
            entries.map {
                [
                    "key": .string(String(decoding: $0.key, as: UTF8.self)),
                    "key_encoded": .string($0.key.percentEncoded),
                    "database": .integer($0.database),
                    "reason": .string($0.reason),
                ]
            })
    }
}
