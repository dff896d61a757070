public import MartletObjects
public import MartletPlacement
public import MartletRESP

/// Writes the keys of a backup that need several commands, so that none passes for complete.
///
/// While a key is written, a set in the system database names it. If the restore is interrupted,
/// the next one reports the key, and does not skip it as an existing one. Such a key is never
/// deleted unasked, since clients may have written to it.
///
/// On disk: the set is `martlet.restore`, and a member is a database's number and a key.
public struct PiecewiseRestore: Sendable {
    private static let namedMax = 10
    private static let journal = Array("martlet.restore".utf8)

    /// The first keys of which this restore or an earlier one has written only some parts.
    public private(set) var partial: [(key: [UInt8], database: Database)] = []
    private let replaces: Bool

    public init(replaces: Bool) { self.replaces = replaces }

    /// Returns whether it has written the whole key. It stops early if the object becomes corrupt.
    ///
    /// - Parameter send: throws in place of an error reply.
    public mutating func write<Failure: Error>(
        _ object: Object, to key: [UInt8], in database: Database, nowMs: UInt64,
        send: (KeyRequest) throws(Failure) -> Reply
    ) throws(Failure) -> Bool {
        func request(_ operation: Operation) -> KeyRequest {
            KeyRequest(key: key, operation: operation, database: database)
        }
        if !replaces, try send(request(Operation("EXISTS"))) == .integer(1) {
            if try send(entry("SISMEMBER", key, database)) == .integer(1),
                partial.count < Self.namedMax
            {
                partial.append((key, database))
            }
            return false
        }
        guard var restore = KeyRestore(object, replaces: replaces, nowMs: nowMs) else {
            return false
        }
        _ = try send(entry("SADD", key, database))
        let isSkipped = restore.isSkipped(after: try send(request(restore.first)))
        if !isSkipped {
            partial.append((key, database))
            while let operation = restore.next(), !object.isCorrupt {
                _ = try send(request(operation))
            }
            guard !object.isCorrupt else { return false }
            partial.removeLast()
        }
        _ = try send(entry("SREM", key, database))
        return !isSkipped
    }

    private func entry(_ command: String, _ key: [UInt8], _ database: Database) -> KeyRequest {
        KeyRequest(
            key: Self.journal, operation: Operation(command, arguments: [[database.number] + key]),
            database: .system)
    }
}
