public import MartletPlacement

/// A key and its place on the ring, hashed once for its whole way through the node.
public struct ObjectKey: Hashable, Sendable {
    public let position: Position
    public let bytes: [UInt8]

    public init(_ bytes: [UInt8], in database: Database = .zero) {
        self.position = Position(of: bytes, in: database)
        self.bytes = bytes
    }

    /// - Parameter position: where a record of the key lies, and so not worked out anew.
    public init(position: Position, bytes: [UInt8]) {
        self.position = position
        self.bytes = bytes
    }

    /// Hashes the key again.
    public var database: Database { position.database(of: bytes.span) }

    public static func == (left: ObjectKey, right: ObjectKey) -> Bool {
        left.position == right.position && left.bytes == right.bytes
    }

    /// The position is a hash already.
    public func hash(into hasher: inout Hasher) { hasher.combine(position.rawValue) }
}
