public import MartletEssentials
public import MartletRESP

// What a session exchanges with the holder of a `ReplySource`. On the wire from feature level 4 on.

/// Names a `ReplySource`. A coordinator sends it in place of the reply.
public struct ReplyHandle: Sendable {
    public let node: NodeNumber
    public let shard: Int
    public let token: [UInt8]

    public init(node: NodeNumber, shard: Int, token: [UInt8]) {
        (self.node, self.shard, self.token) = (node, shard, token)
    }

    /// Nil for any other reply.
    public init?(_ reply: Reply) {
        guard case .push(let items) = reply, items.count == 3, case .integer(let node) = items[0],
            case .integer(let shard) = items[1], case .bulk(let token) = items[2], shard >= 0,
            let number = UInt16(exactly: node)
        else { return nil }
        self.init(node: NodeNumber(rawValue: number), shard: Int(shard), token: token)
    }

    /// No command or script can reply with a push that starts with a number.
    public var encoded: Reply {
        .push([.integer(Int64(node.rawValue)), .integer(Int64(shard)), .bulk(token)])
    }
}

/// Where the next part of a reply starts.
public struct ReplyCursor: Sendable {
    let version: RESPVersion
    /// Until the header is produced, parts are empty and only count elements.
    var hasHeader = false
    var position = 0
    /// The elements that have been counted and not produced, in the units of the header.
    var remaining = 0

    public init(version: RESPVersion) { self.version = version }

    init?(_ bytes: [UInt8]) {
        var reader = ByteReader(bytes)
        guard let fields = try? (0..<4).map({ _ in try reader.readLittleEndian(UInt64.self) }),
            fields.allSatisfy({ $0 < 1 << 48 }),
            let version = RESPVersion(rawValue: UInt8(clamping: fields[0]))
        else { return nil }
        self.version = version
        (hasHeader, position, remaining) = (fields[1] != 0, Int(fields[2]), Int(fields[3]))
    }

    var encoded: [UInt8] {
        [Int(version.rawValue), hasHeader ? 1 : 0, position, remaining].reduce(into: []) {
            $0.appendLittleEndian(UInt64($1))
        }
    }
}

/// Some bytes of a reply, in the client's protocol version.
public struct ReplyPart: Sendable {
    public var bytes: [UInt8]
    public var next: ReplyCursor

    public var isLast: Bool { next.hasHeader && next.remaining == 0 }

    var encoded: Reply { .array([.bulk(bytes), .bulk(next.encoded)]) }
}

extension ReplyPart {
    /// Nil for any other response.
    public init?(_ reply: Reply) {
        guard case .array(let items) = reply, items.count == 2, case .bulk(let bytes) = items[0],
            case .bulk(let cursor) = items[1], let next = ReplyCursor(cursor)
        else { return nil }
        self.init(bytes: bytes, next: next)
    }
}

/// A request to the shard that holds a `ReplySource`. It may be repeated.
public struct ReplySourceRequest: Sendable {
    /// What to do with the source.
    public enum Action: Sendable {
        case read(ReplyCursor)
        case renew
        case release
    }

    private static let name = Array("martlet.part".utf8)

    public let shard: Int
    public let token: [UInt8]
    public let action: Action

    public init(_ action: Action, _ handle: ReplyHandle) {
        (shard, token, self.action) = (handle.shard, handle.token, action)
    }

    /// Nil for any other request of a peer.
    public init?(arguments: [[UInt8]]) {
        guard arguments.count == 4, arguments[0] == Self.name,
            let shard = Int64(decimal: arguments[1]), shard >= 0
        else { return nil }
        (self.shard, token) = (Int(shard), arguments[2])
        action =
            arguments[3].isEmpty ? .renew : ReplyCursor(arguments[3]).map(Action.read) ?? .release
    }

    public var arguments: [[UInt8]] {
        let last: [UInt8] =
            switch action {
            case .read(let cursor): cursor.encoded
            case .renew: []
            case .release: [0]
            }
        return [Self.name, [UInt8](decimal: Int64(shard)), token, last]
    }
}
