internal import MartletRESP

/// What a node answers to a command that was sent in its own words.
public enum Response: Sendable, Hashable {
    case null
    case integer(Int64)
    case double(Double)
    case boolean(Bool)
    /// A value, or a text such as `OK`.
    case bytes([UInt8])
    case array([Response])
    /// Keys and values in turn.
    case map([Response])
    /// One part of the answer is an error. Where all of it is one, it is thrown.
    case error(ClientError)

    init(_ reply: MartletRESP.Reply) {
        switch reply {
        case .null, .nullArray: self = .null
        case .integer(let value): self = .integer(value)
        case .double(let value): self = .double(value)
        case .boolean(let value): self = .boolean(value)
        case .bulk(let bytes), .verbatim(let bytes): self = .bytes(bytes)
        case .simple(let text), .bigNumber(let text), .decimal(let text):
            self = .bytes(Array(text.utf8))
        case .array(let items), .set(let items), .push(let items), .pairs(let items),
            .versioned(let items):
            self = .array(items.map(Response.init))
        case .map(let items), .keyed(let items): self = .map(items.map(Response.init))
        case .error(let text): self = .error(ClientError(node: text, isRead: false))
        }
    }

    /// The reply to one command of several, whose error is not thrown.
    init(_ reply: MartletRESP.Reply, isRead: Bool) {
        guard case .error(let text) = reply else {
            self.init(reply)
            return
        }
        self = .error(ClientError(node: text, isRead: isRead))
    }

    /// The text of `bytes`; nil for all else.
    public var text: String? {
        if case .bytes(let bytes) = self { String(decoding: bytes, as: UTF8.self) } else { nil }
    }

    /// The elements of an array; nil for all else.
    public var items: [Response]? {
        if case .array(let items) = self { items } else { nil }
    }

    /// The value behind `key` in a map; nil when there is none.
    public subscript(key: String) -> Response? {
        guard case .map(let items) = self else { return nil }
        return stride(from: 0, to: items.count - 1, by: 2).first { items[$0].text == key }
            .map { items[$0 + 1] }
    }
}
