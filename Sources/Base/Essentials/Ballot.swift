/// Orders the proposals of one key: a counter, and the node that proposes.
public struct Ballot: Hashable, Comparable, Sendable {
    /// Below every ballot in use. It is the version of a record that no ballot has written.
    public static let zero = Ballot(counter: 0, node: NodeNumber(rawValue: 0))
    /// A million proposals a second take years to get here, and leave as much room again.
    private static let counterMax: UInt64 = 1 << 47

    public let rawValue: UInt64

    @inlinable
    public init(counter: UInt64, node: NodeNumber) {
        rawValue = counter << 16 | UInt64(node.rawValue)
    }

    @inlinable public var counter: UInt64 { rawValue >> 16 }
    @inlinable public var node: NodeNumber {
        NodeNumber(rawValue: UInt16(truncatingIfNeeded: rawValue))
    }
    @inlinable public var isZero: Bool { rawValue == 0 }

    @inlinable
    public static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }

    @inlinable
    public static func == (left: Self, right: Self) -> Bool { left.rawValue == right.rawValue }

    /// On disk and on the wire: the counter and the node, as varints.
    public func encode(into bytes: inout [UInt8]) {
        bytes.appendVarint(counter)
        bytes.appendVarint(UInt64(node.rawValue))
    }

    public init(from reader: inout ByteReader) throws(DecodingError) {
        let counter = try reader.readVarint()
        guard counter < Self.counterMax, let node = UInt16(exactly: try reader.readVarint()) else {
            throw .invalid("ballot")
        }
        self.init(counter: counter, node: NodeNumber(rawValue: node))
    }
}
