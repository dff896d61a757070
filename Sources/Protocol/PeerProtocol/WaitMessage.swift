internal import MartletEssentials

/// What a blocked client's node and a key's home say to each other about that client.
///
/// No message is acknowledged, and any may be lost: a registration is a lease that its node renews.
public struct WaitMessage: Sendable, Equatable {
    /// On the wire. Never reorder or reuse.
    public enum Step: UInt8, Sendable {
        /// To the home: a new waiter. The response is `admitted` or `queued`.
        case join = 1
        /// To the home: the waiter is still there.
        case renew = 2
        /// To the home: the waiter has had its turn and found nothing.
        case pass = 3
        /// To the home: the waiter has gone, with or without an element.
        case leave = 4
        /// From the home: the new waiter may try the key.
        case admitted = 5
        /// From the home: whatever the key holds is for older waiters.
        case queued = 6
        /// From the home: the waiter is to try the key, and then send `pass` or `leave`.
        case turn = 7
    }

    /// What the key must hold for the waiter to proceed.
    public enum Want: Sendable, Hashable {
        case list
        case sortedSet
        /// A stream entry with a greater ID.
        case entry(afterMs: UInt64, sequence: UInt64)
        /// A stream entry that this consumer group has not been delivered.
        case group([UInt8])
    }

    public var step: Step
    /// Unique among the blocked commands of its node.
    public let waiter: UInt64
    public let key: PeerKey
    public let want: Want
    /// When it began to wait, by the cluster clock: its place at a home that does not know it.
    public let sinceMs: UInt64

    public init(
        _ step: Step, waiter: UInt64, key: PeerKey, want: Want, sinceMs: UInt64
    ) {
        self.step = step
        self.waiter = waiter
        self.key = key
        self.want = want
        self.sinceMs = sinceMs
    }

    public var isFromHome: Bool { step.rawValue >= Step.admitted.rawValue }

    /// Another message about the same waiter and key.
    public func with(_ step: Step) -> WaitMessage {
        var message = self
        message.step = step
        return message
    }

    /// The waiter stands in the place of a request's ID.
    func encode(into bytes: inout [UInt8]) {
        bytes.appendVarint(waiter)
        bytes.append(step.rawValue)
        key.encode(into: &bytes)
        want.encode(into: &bytes)
        bytes.appendVarint(sinceMs)
    }

    init(waiter: UInt64, from reader: inout ByteReader) throws(DecodingError) {
        guard let step = Step(rawValue: try reader.readByte()) else { throw .invalid("wait step") }
        let key = try PeerKey(from: &reader)
        self.init(
            step, waiter: waiter, key: key, want: try Want(from: &reader),
            sinceMs: try reader.readVarint())
    }
}

// A kind, then its fields. On the wire. Never reorder or reuse.
extension WaitMessage.Want {
    fileprivate func encode(into bytes: inout [UInt8]) {
        switch self {
        case .list: bytes.append(0)
        case .sortedSet: bytes.append(1)
        case .entry(let ms, let sequence):
            bytes.append(2)
            bytes.appendVarint(ms)
            bytes.appendVarint(sequence)
        case .group(let name):
            bytes.append(3)
            bytes.appendSized(name)
        }
    }

    fileprivate init(from reader: inout ByteReader) throws(DecodingError) {
        switch try reader.readByte() {
        case 0: self = .list
        case 1: self = .sortedSet
        case 2: self = .entry(afterMs: try reader.readVarint(), sequence: try reader.readVarint())
        case 3: self = .group(try reader.readSized())
        default: throw .invalid("type of a wait")
        }
    }
}
