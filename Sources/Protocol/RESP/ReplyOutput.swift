internal import MartletEssentials

/// Replies on their way to a socket: small ones gathered, large values as they are.
///
/// A large value is not copied: however many clients are sent it, its bytes are in memory once.
public struct ReplyOutput: Sendable {
    /// Values from this size on are kept apart; below, a copy costs less than a system call.
    static let sharedSizeMin = 64 << 10
    /// Room that is kept for the next replies.
    private static let idleCapacityMax = 64 << 10

    private var full: [[UInt8]] = []
    @usableFromInline var fullSize = 0
    @usableFromInline var open: [UInt8] = []

    public init() {}

    @inlinable public var count: Int { fullSize + open.count }
    public var isEmpty: Bool { open.isEmpty && full.isEmpty }

    /// Hands the pieces to `write`, in order, and is empty after it.
    public mutating func take(_ write: ([UInt8]) -> Void) {
        if !full.isEmpty {
            for piece in full { write(piece) }
            full = []
            fullSize = 0
        }
        write(open)
        open.removeAll(keepingCapacity: open.capacity <= Self.idleCapacityMax)
    }

    fileprivate mutating func append(shared content: [UInt8]) {
        full.append(open)
        full.append(content)
        fullSize += open.count + content.count
        open = []
    }
}

extension ReplyEncoder {
    /// Appends `reply` to what is to be sent.
    public func encode(_ reply: Reply, into output: inout ReplyOutput) {
        switch reply {
        case .bulk(let content) where content.count >= ReplyOutput.sharedSizeMin:
            Self.appendNumber("$", Int64(content.count), into: &output.open)
            output.append(shared: content)
            Self.appendASCII("\r\n", into: &output.open)
        case .array(let items) where items.contains(where: \.isLarge):
            Self.appendNumber("*", Int64(items.count), into: &output.open)
            for item in items { encode(item, into: &output) }
        case .simple, .error, .integer, .bulk, .null, .nullArray, .array, .map, .set, .push,
            .double, .boolean, .bigNumber, .verbatim, .pairs, .keyed, .decimal, .versioned:
            encode(reply, into: &output.open)
        }
    }
}

extension Reply {
    fileprivate var isLarge: Bool {
        switch self {
        case .bulk(let content): content.count >= ReplyOutput.sharedSizeMin
        case .array(let items): items.contains(where: \.isLarge)
        case .simple, .error, .integer, .null, .nullArray, .map, .set, .push, .double, .boolean,
            .bigNumber, .verbatim, .pairs, .keyed, .decimal, .versioned:
            false
        }
    }

    /// Bytes of memory that it takes, about.
    public var memorySize: Int {
        switch self {
        case .bulk(let content), .verbatim(let content): Self.overhead + content.count
        case .simple(let text), .error(let text), .bigNumber(let text), .decimal(let text):
            Self.overhead + text.utf8.count
        case .array(let items), .map(let items), .set(let items), .push(let items),
            .pairs(let items), .keyed(let items), .versioned(let items):
            items.reduce(Self.overhead) { $0 + $1.memorySize }
        case .integer, .null, .nullArray, .double, .boolean: Self.overhead
        }
    }

    /// The bytes of its bulk strings, and the number of values at all levels below it.
    public var extent: (bytes: Int, values: Int) {
        switch self {
        case .bulk(let content), .verbatim(let content): (content.count, 0)
        case .array(let items), .map(let items), .set(let items), .push(let items),
            .pairs(let items), .keyed(let items), .versioned(let items):
            items.reduce(into: (bytes: 0, values: items.count)) { total, item in
                let extent = item.extent
                total.bytes += extent.bytes
                total.values += extent.values
            }
        case .simple, .error, .bigNumber, .decimal, .integer, .null, .nullArray, .double, .boolean:
            (0, 0)
        }
    }

    private static let overhead = 32
}
