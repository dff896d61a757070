internal import MartletEssentials
internal import MartletObjects
internal import MartletRESP

/// The arguments of `SCAN`.
public struct ScanRequest: Sendable, Equatable {
    public var cursor: UInt64
    /// Nil matches everything.
    public var match: Glob?
    /// About how many keys to look at.
    public var count = 10
    /// As `TYPE` replies it; keys of other types are left out.
    public var type: String?

    public init(cursor: UInt64) { self.cursor = cursor }

    /// Reads a whole `SCAN` command, its name included.
    public init(arguments: [[UInt8]]) throws(CommandFailure) {
        guard arguments.count >= 2 else { throw Self.invalidCursor }
        self.init(cursor: try Self.cursor(arguments[1]))
        var index = 2
        while index < arguments.count {
            guard index + 1 < arguments.count else { throw .syntax }
            let value = arguments[index + 1]
            switch Keyword(arguments[index]) {
            case "count": count = try Self.count(value)
            case "match": match = try Self.match(value)
            case "type": type = Object.typeName(matching: value)
            default: throw .syntax
            }
            index += 2
        }
    }

    /// A parsed pattern takes about 32 times its length.
    private static let patternSizeMax = 1 << 20
    private static let invalidCursor = CommandFailure("ERR invalid cursor")

    /// Parses the value of `COUNT`.
    static func count(_ text: [UInt8]) throws(CommandFailure) -> Int {
        guard let count = Int64(decimal: text) else { throw .notAnInteger }
        guard count >= 1 else { throw .syntax }
        return Int(count)
    }

    /// Parses the value of `MATCH`; nil if it matches everything.
    static func match(_ pattern: [UInt8]) throws(CommandFailure) -> Glob? {
        guard pattern.count <= patternSizeMax else {
            throw CommandFailure(
                "ERR pattern exceeds maximum allowed size (\(patternSizeMax) bytes)")
        }
        let glob = Glob(pattern)
        guard glob.isBounded else { throw Glob.tooLong }
        return glob.matchesAll ? nil : glob
    }

    /// Reads a number as C's `strtoul` does: an empty text is zero, a minus sign negates.
    static func cursor(_ text: [UInt8]) throws(CommandFailure) -> UInt64 {
        guard let first = text.first else { return 0 }
        let isNegated = first == UInt8(ascii: "-")
        let digits = isNegated || first == UInt8(ascii: "+") ? text.dropFirst() : text[...]
        guard !digits.isEmpty else { throw invalidCursor }
        var value: UInt64 = 0
        for byte in digits {
            let digit = byte &- UInt8(ascii: "0")
            let (product, overflow) = value.multipliedReportingOverflow(by: 10)
            let (sum, carry) = product.addingReportingOverflow(UInt64(digit))
            guard digit <= 9, !overflow, !carry else { throw invalidCursor }
            value = sum
        }
        return isNegated ? 0 &- value : value
    }
}
