public import MartletObjects
public import MartletPlacement
public import MartletRESP

/// Writes the keys of one backup that need several commands, so that none stays incomplete.
///
/// While a key is written, a set in the system database names it. If the node exits meanwhile, the
/// next restore of that backup writes the key again, and does not skip it as an existing one.
///
/// On disk: the set is `martlet.restore:NAME`, and a member is a database's number and a key.
public struct PiecewiseRestore: Sendable {
    /// The key of which only some parts are written.
    public private(set) var partial: (key: [UInt8], database: Database)?
    private let journal: [UInt8]
    private let replaces: Bool

    public init(backup name: String, replaces: Bool) {
        (journal, self.replaces) = (Array("martlet.restore:\(name)".utf8), replaces)
    }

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
        let isUnfinished = try send(entry("SISMEMBER", key, database)) == .integer(1)
        let overwrites = replaces || isUnfinished
        // A client's key must never be entered.
        if !overwrites, try send(request(Operation("EXISTS"))) == .integer(1) { return false }
        guard var restore = KeyRestore(object, replaces: overwrites, nowMs: nowMs) else {
            return false
        }
        _ = try send(entry("SADD", key, database))
        let isSkipped = restore.isSkipped(after: try send(request(restore.first)))
        if !isSkipped {
            partial = (key, database)
            while let operation = restore.next(), !object.isCorrupt {
                _ = try send(request(operation))
            }
            guard !object.isCorrupt else { return false }
            partial = nil
        }
        _ = try send(entry("SREM", key, database))
        return !isSkipped
    }

    /// Deletes the partial key after a failure. It remains `partial` if that fails too.
    ///
    /// - Parameter isChanged: whether it may hold a client's writes. Then no restore deletes it.
    /// - Parameter send: returns whether the command has succeeded.
    public mutating func abandon(isChanged: Bool, send: (KeyRequest) -> Bool) {
        guard let (key, database) = partial else { return }
        if !isChanged {
            let deletion = KeyRequest(key: key, operation: Operation("DEL"), database: database)
            guard send(deletion) else { return }
            partial = nil
        }
        _ = send(entry("SREM", key, database))
    }

    private func entry(_ command: String, _ key: [UInt8], _ database: Database) -> KeyRequest {
        KeyRequest(
            key: journal, operation: Operation(command, arguments: [[database.number] + key]),
            database: .system)
    }
}
