internal import MartletRESP

/// A message from a channel.
public struct PublishedMessage: Sendable, Hashable {
    public let channel: Key
    /// The pattern that has matched, for `psubscribe`.
    public let pattern: Key?
    public let bytes: [UInt8]

    /// The bytes as UTF-8.
    public var text: String { String(decoding: bytes, as: UTF8.self) }

    fileprivate init(_ push: MartletRESP.Reply) throws(ClientError) {
        guard case .push(let words) = push, 3...4 ~= words.count else {
            throw .unexpected("not a pub/sub message")
        }
        pattern = words.count == 4 ? try words[1].existingValue(Key.self) : nil
        channel = try words[words.count - 2].existingValue(Key.self)
        bytes = try words[words.count - 1].existingValue(Key.self).bytes
    }
}

/// The messages of a subscription, in order. Iterate over it once.
///
/// It throws `disconnected` if its connection is lost, because messages may then be missing:
/// subscribe again. It ends when its task is cancelled or the client is closed, and unsubscribes
/// when nothing refers to it or its iterator.
public struct MessageStream: AsyncSequence, Sendable {
    fileprivate final class Connection: Sendable {
        let carrier: any Carrier
        let lease: Lease

        init(_ carrier: any Carrier, _ lease: Lease) {
            self.carrier = carrier
            self.lease = lease
        }

        deinit { carrier.release(lease.id) }
    }

    public struct AsyncIterator: AsyncIteratorProtocol {
        fileprivate var connection: Connection?
        fileprivate var unread: ArraySlice<MartletRESP.Reply> = []

        public mutating func next() async throws -> PublishedMessage? {
            while unread.isEmpty, let connection {
                let command = Command(receivingOn: connection.lease)
                do throws(ClientError) {
                    let batch = try await connection.carrier.carry(command, within: .longestCall)
                    unread = try batch.items()[...]
                } catch {
                    guard error.code != .timedOut else { continue }
                    self.connection = nil
                    guard error.code == .cancelled || error.code == .closed else { throw error }
                }
            }
            return try unread.popFirst().map(PublishedMessage.init)
        }
    }

    private let connection: Connection

    init(_ carrier: any Carrier, _ lease: Lease) { connection = Connection(carrier, lease) }

    public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(connection: connection) }
}
