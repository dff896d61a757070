public import MartletEssentials

/// Names a forwarded write, so that it takes effect once however many coordinators get it. From
/// feature level 6 on.
public struct Ticket: Sendable, Equatable {
    /// Ascending among those of one `run`.
    public let number: UInt64
    /// The client's node waits for no earlier ticket of this key.
    public var releasedBelow: UInt64
    /// By the clock of the client's node.
    public let issuedMs: UInt64
    /// Drawn by each shard in each run of the client's node.
    public let run: UInt32
    /// The client's connection, whose writes take effect in the order of their numbers.
    public let connection: UInt32
    public let origin: NodeNumber
    /// Whether an earlier attempt may have run.
    public var isRetry = false

    public init(
        origin: NodeNumber, run: UInt32, number: UInt64, connection: UInt32, issuedMs: UInt64
    ) {
        (self.origin, self.run, self.number, releasedBelow) = (origin, run, number, number)
        (self.connection, self.issuedMs) = (connection, issuedMs)
    }

    // On the wire: the origin (u16), the run and the connection (u32), the number, the time and
    // `releasedBelow` (varints), and a byte that is 1 for a retry.

    func encode(into bytes: inout [UInt8]) {
        bytes.appendLittleEndian(origin.rawValue)
        bytes.appendLittleEndian(run)
        bytes.appendLittleEndian(connection)
        bytes.appendVarint(number)
        bytes.appendVarint(issuedMs)
        bytes.appendVarint(releasedBelow)
        bytes.append(isRetry ? 1 : 0)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        origin = NodeNumber(rawValue: try reader.readLittleEndian())
        (run, connection) = try (reader.readLittleEndian(), reader.readLittleEndian())
        (number, issuedMs) = try (reader.readVarint(), reader.readVarint())
        (releasedBelow, isRetry) = try (reader.readVarint(), reader.readFlag())
        guard releasedBelow <= number else { throw .invalid("ticket") }
    }
}
