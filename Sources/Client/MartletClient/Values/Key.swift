/// The name of a value: any bytes, most often text.
///
/// Written as a string, `"cart:\(customer)"`. Keys that have the same text in braces, as in
/// `{42}:cart` and `{42}:orders`, are kept by the same nodes.
public struct Key: Sendable, Hashable {
    public let bytes: [UInt8]

    public init(_ bytes: [UInt8]) { self.bytes = bytes }
    public init(_ text: String) { bytes = Array(text.utf8) }
}

extension Key: ExpressibleByStringInterpolation {
    public init(stringLiteral text: String) { self.init(text) }
}

extension Key: CustomStringConvertible {
    public var description: String { String(decoding: bytes, as: UTF8.self) }
}

extension Key: StoredValue {
    public init?(storedBytes: [UInt8]) { self.init(storedBytes) }
    public var storedBytes: [UInt8] { bytes }
}
