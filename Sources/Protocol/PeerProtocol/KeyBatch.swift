public import MartletEssentials

/// The same request about many keys, which only release 0.4.0 sends.
///
/// A replica declines each key, and the sender then repeats the request for that key alone.
public struct KeyBatch: Sendable, Equatable {
    /// Times are by the receiver's monotonic clock.
    public enum Action: Sendable, Equatable {
        /// Confirm that each copy has the item's fingerprint, and has not changed since that time.
        case check(sinceNs: UInt64)
        /// Lock each key that is free, if its copy has the item's fingerprint. The time is no later
        /// than the round's start.
        case lock(TransactionClaim, sinceNs: UInt64)
        /// Store each item's record as an intent, beside its lock.
        case prepare(TransactionID, wantsDurability: Bool)
        /// Merge each key's intent, and release its lock.
        case commit(TransactionID, wantsDurability: Bool)
    }

    public struct Item: Sendable, Equatable {
        public let key: PeerKey
        public let fingerprint: UInt64
        public let record: [UInt8]

        public init(_ key: PeerKey, fingerprint: UInt64 = 0, record: [UInt8] = []) {
            (self.key, self.fingerprint, self.record) = (key, fingerprint, record)
        }
    }

    /// A response names an item by one byte.
    public static let itemsMax = 256

    public let action: Action
    /// At least one.
    public let items: [Item]

    public init(_ action: Action, _ items: [Item]) {
        invariant(1...Self.itemsMax ~= items.count, "a batch has no keys, or too many")
        (self.action, self.items) = (action, items)
    }

    // On the wire. Never reorder or reuse. A byte for the action (1 to 4) and its fields, the
    // number of items less one (a byte), and each item's key. A check or lock adds the item's
    // fingerprint (u64), and a prepare its record.
    func encode(into bytes: inout [UInt8]) {
        switch action {
        case .check(let sinceNs):
            bytes.append(1)
            bytes.appendLittleEndian(sinceNs)
        case .lock(let claim, let sinceNs):
            bytes.append(2)
            claim.encode(into: &bytes)
            bytes.appendLittleEndian(sinceNs)
        case .prepare(let id, let wantsDurability):
            bytes.append(3)
            id.encode(into: &bytes)
            bytes.append(wantsDurability ? 1 : 0)
        case .commit(let id, let wantsDurability):
            bytes.append(4)
            id.encode(into: &bytes)
            bytes.append(wantsDurability ? 1 : 0)
        }
        bytes.append(UInt8(items.count - 1))
        for item in items {
            item.key.encode(into: &bytes)
            switch action {
            case .check, .lock: bytes.appendLittleEndian(item.fingerprint)
            case .prepare: bytes.appendSized(item.record)
            case .commit: break
            }
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        let action: Action =
            switch try reader.readByte() {
            case 1: .check(sinceNs: try reader.readLittleEndian())
            case 2:
                .lock(try TransactionClaim(from: &reader), sinceNs: try reader.readLittleEndian())
            case 3:
                .prepare(try TransactionID(from: &reader), wantsDurability: try reader.readFlag())
            case 4:
                .commit(try TransactionID(from: &reader), wantsDurability: try reader.readFlag())
            default: throw .invalid("action of a batch")
            }
        let count = Int(try reader.readByte()) + 1
        var items: [Item] = []
        items.reserveCapacity(count)
        for _ in 0..<count {
            let key = try PeerKey(from: &reader)
            switch action {
            case .check, .lock: items.append(Item(key, fingerprint: try reader.readLittleEndian()))
            case .prepare: items.append(Item(key, record: try reader.readSized()))
            case .commit: items.append(Item(key))
            }
        }
        self.init(action, items)
    }
}
