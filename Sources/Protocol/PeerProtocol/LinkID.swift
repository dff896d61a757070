/// A connection that a peer opened to this node. The server numbers them; responses go back on it.
public struct LinkID: RawRepresentable, Hashable, Sendable {
    public let rawValue: UInt64

    public init(rawValue: UInt64) { self.rawValue = rawValue }
}
