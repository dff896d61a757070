internal import MartletEssentials
public import MartletObjects
public import MartletRESP

/// What cluster-wide jobs filter and measure of a key.
public struct KeyFacts: Sendable, Equatable {
    /// What `MEMORY USAGE` adds to the size of a value. It is about the same for every key.
    static let overhead = 64

    /// As `TYPE` replies it.
    public let type: String
    /// As `MEMORY USAGE` replies it.
    public let size: Int
    /// In milliseconds since 1970.
    public let expiryMs: UInt64?
    /// The value, if it is a string that holds a finite number.
    public let number: Double?

    /// Of a key that has yet to be read.
    public static let unknown = KeyFacts()

    private init() { (type, size, expiryMs, number) = ("none", 0, nil, nil) }

    /// Nil if the key has no value. The object may be an outline.
    public init?(_ object: borrowing Object, nowMs: UInt64) {
        guard object.isLive(nowMs: nowMs) else { return nil }
        let string = object.collectionType == nil ? object.visible(nowMs: nowMs)?.bytes : nil
        type = object.typeName
        size = Self.overhead + (object.needsCollections ? object.payloadSize : string?.count ?? 0)
        expiryMs = object.deadlineMs
        number = string.flatMap(Self.number(in:))
    }

    /// Parses the reply to `operation`; nil for any other reply.
    public init?(_ reply: Reply) {
        guard case .array(let fields) = reply, fields.count == 4, case .bulk(let name) = fields[0],
            case .integer(let size) = fields[1], size >= 0
        else { return nil }
        (type, self.size) = (String(decoding: name, as: UTF8.self), Int(size))
        expiryMs = if case .integer(let ms) = fields[2] { UInt64(clamping: ms) } else { nil }
        number = if case .bulk(let text) = fields[3] { Self.number(in: text) } else { nil }
    }

    /// Reads a key's facts, or replies null.
    public static let operation = Operation("martlet.facts")

    static func reply(_ input: EvaluationInput) -> Reply {
        var text = Reply.null
        if input.typeName == "string", case .string(let bytes) = input.contents,
            number(in: bytes) != nil
        {
            text = .bulk(bytes)
        }
        return .array([
            .bulk(input.typeName), .integer(Int64(input.size + overhead)),
            input.expiryMs.map { .integer(Int64(clamping: $0)) } ?? .null, text,
        ])
    }

    private static func number(in text: [UInt8]) -> Double? {
        guard text.count <= 40, let first = text.first,
            UInt8(ascii: "+")...UInt8(ascii: "9") ~= first
        else { return nil }
        if let whole = Int64(decimal: text) { return Double(whole) }
        guard text.allSatisfy({ $0 <= UInt8(ascii: "9") || $0 | 0x20 == UInt8(ascii: "e") }) else {
            return nil
        }
        return Double(argument: text).flatMap { $0.isFinite ? $0 : nil }
    }
}
