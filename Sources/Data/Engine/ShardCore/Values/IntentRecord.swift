public import MartletCommands
public import MartletEssentials
internal import MartletPlacement
public import MartletRecords

/// The intents of one transaction that one batch has stored, in `Family.meta`. It is deleted when
/// the last of them is resolved.
///
/// On disk. Never reorder or reuse.
///
///     key      "txn-", the transaction's ID, the first key's position (8), the batch (varint)
///     value    for each write: position (8), key and record (varint length, bytes)
public struct IntentRecord: Sendable {
    public static let keysStart = Array("txn-".utf8)
    public static let keysEnd = Array("txn.".utf8)

    let name: [UInt8]
    public let id: TransactionID
    public private(set) var writes: [TransactionDecision.Write] = []

    /// Nil if it is malformed.
    public init?(_ record: Record) {
        var key = ByteReader(Array(record.key.dropFirst(Self.keysStart.count)))
        var value = ByteReader(record.value)
        name = record.key
        do {
            id = try TransactionID(from: &key)
            while !value.isAtEnd {
                let position = Position(rawValue: try value.readLittleEndian())
                let key = ObjectKey(position: position, bytes: try value.readSized())
                writes.append(.init(key: key, record: try value.readSized()))
            }
        } catch {
            return nil
        }
    }

    static func name(_ id: TransactionID, first: Position, batch: UInt64) -> [UInt8] {
        var name = keysStart
        name.reserveCapacity(48)
        id.encode(into: &name)
        name.appendLittleEndian(first.rawValue)
        name.appendVarint(batch)
        return name
    }

    static func append(_ key: ObjectKey, _ record: [UInt8], to value: inout [UInt8]) {
        value.appendLittleEndian(key.position.rawValue)
        value.appendSized(key.bytes)
        value.appendSized(record)
    }
}
