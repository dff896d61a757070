/// What can be stored under a key: bytes, text and numbers, and whatever says how it becomes bytes.
///
///     struct Point { var x, y: Int32 }
///
///     extension Point: StoredValue {
///         init?(storedBytes: [UInt8]) {
///             let parts = String(decoding: storedBytes, as: UTF8.self).split(separator: ",")
///             guard parts.count == 2, let x = Int32(parts[0]), let y = Int32(parts[1]) else {
///                 return nil
///             }
///             (self.x, self.y) = (x, y)
///         }
///         var storedBytes: [UInt8] { Array("\(x),\(y)".utf8) }
///     }
public protocol StoredValue: Sendable {
    /// Nil when the bytes are something else: whoever asked for this type is told by an error.
    init?(storedBytes: [UInt8])

    var storedBytes: [UInt8] { get }
}

extension Array: StoredValue where Element == UInt8 {
    public init?(storedBytes: [UInt8]) { self = storedBytes }
    public var storedBytes: [UInt8] { self }
}

extension String: StoredValue {
    public init?(storedBytes: [UInt8]) { self.init(validating: storedBytes, as: UTF8.self) }
    public var storedBytes: [UInt8] { Array(utf8) }
}

// Numbers are stored as text, so that commands such as `INCR` can count with them.

extension StoredValue where Self: LosslessStringConvertible {
    public init?(storedBytes: [UInt8]) {
        guard let text = String(storedBytes: storedBytes) else { return nil }
        self.init(text)
    }

    public var storedBytes: [UInt8] { Array(description.utf8) }
}

extension Int: StoredValue {}
extension Int32: StoredValue {}
extension Int64: StoredValue {}
extension UInt: StoredValue {}
extension UInt32: StoredValue {}
extension UInt64: StoredValue {}
extension Double: StoredValue {}

/// Stored as `true` or `false`. `1` and `0`, which other clients write, are read too.
extension Bool: StoredValue {
    public init?(storedBytes: [UInt8]) {
        switch String(storedBytes: storedBytes) {
        case "true", "1": self = true
        case "false", "0": self = false
        default: return nil
        }
    }
}
