public import MartletObjects
public import MartletPlacement
public import MartletRESP

/// Writes a key of a backup that may need several commands, so that no part passes for the whole.
///
/// An existing key is replaced by one write if possible. Otherwise it is deleted only after all of
/// the replacement has been read, and found to fit the cluster's limits.
///
/// While a key is written in parts, a set in the system database names it. If the restore is
/// interrupted, the next one reports the key, and does not skip it as an existing one. Such a key
/// is never deleted unasked, since clients may have written to it.
///
/// On disk: the set is `martlet.restore`, and a member is a database's number and a key.
public struct PiecewiseRestore: Sendable {
    /// What the cluster accepts of one key, in bytes.
    public struct Limits: Sendable {
        public var collectionSizeMax = Int.max
        /// Of the key's cache or quota.
        public var boundSizeMax = Int.max
        /// What is left of the key's quota, with the existing key counted as used.
        public var quotaRoom: Int?

        public init() {}

        fileprivate func refusal(ofSize size: Int, replacing originalSize: Int) -> String? {
            if size > collectionSizeMax { return "its \(size) bytes exceed 'collection-max'" }
            guard size > boundSizeMax || size - originalSize > quotaRoom ?? .max else { return nil }
            return "its \(size) bytes do not fit the 'size-max' of its keyspace or database"
        }
    }

    /// The reason for a key that has only some of its parts.
    public static let partlyWritten =
        "it was only partly written: check it, then delete it or add --replace to restore it"
    private static let journal = Array("martlet.restore".utf8)

    /// Whether the key may have been changed, and is not complete.
    public private(set) var isPartial = false
    private let key: [UInt8]
    private let database: Database
    private let replaces: Bool

    public init(of key: [UInt8], in database: Database, replaces: Bool) {
        (self.key, self.database, self.replaces) = (key, database, replaces)
    }

    /// - Parameter send: returns an error reply only if it rejects this key, and throws otherwise.
    public mutating func write<Failure: Error>(
        _ object: Object, within limits: Limits = Limits(), nowMs: UInt64,
        send: (KeyRequest) throws(Failure) -> Reply
    ) throws(Failure) -> KeyRestore.Result {
        let usage = try send(request(Operation("MEMORY", "USAGE")))
        if let error = usage.errorLine { return .leftOut(error.text) }
        let originalSize: Int? = if case .integer(let size) = usage { Int(size) } else { nil }
        if originalSize != nil, !replaces {
            let isListed = try send(entry("SISMEMBER")) != .integer(0)
            return isListed ? .leftOut(Self.partlyWritten) : .skipped
        }
        guard
            var restore = KeyRestore(
                object, replaces: replaces, hasOriginal: originalSize != nil, nowMs: nowMs)
        else { return .absent }
        if restore.hasMore {
            let size = object.payloadSize
            if let reason = limits.refusal(ofSize: size, replacing: originalSize ?? 0) {
                return .leftOut(reason)
            }
            guard !replaces || KeyRestore.verify(object, nowMs: nowMs) else { return .corrupt }
            if let error = try send(entry("SADD")).errorLine { return .leftOut(error.text) }
        }
        guard !object.isCorrupt else { return .corrupt }
        isPartial = restore.hasMore
        let result = restore.result(ofFirst: try send(request(restore.first)))
        while result == .written, let operation = restore.next() {
            guard !object.isCorrupt else { return .corrupt }
            if let error = try send(request(operation)).errorLine {
                return .leftOut("\(error.text); \(Self.partlyWritten)")
            }
        }
        guard !object.isCorrupt else { return .corrupt }
        // After a rejected single write, what an earlier restore has noted still holds.
        let isNoted = exchange(&isPartial, with: false)
        if isNoted || result == .written { _ = try send(entry("SREM")) }
        return result
    }

    private func request(_ operation: Operation) -> KeyRequest {
        KeyRequest(key: key, operation: operation, database: database)
    }

    private func entry(_ command: String) -> KeyRequest {
        KeyRequest(
            key: Self.journal, operation: Operation(command, arguments: [[database.number] + key]),
            database: .system)
    }
}
