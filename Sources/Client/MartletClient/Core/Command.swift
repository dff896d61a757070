internal import MartletEssentials
internal import MartletHashSlots

/// One command as it goes to a node, or several that go together, and where it had best go.
struct Command: Sendable {
    /// In the protocol's form: an array of bulk strings.
    let bytes: [UInt8]
    /// The slot of its key: the nodes that hold it have no need to hand the command on.
    let slot: UInt16?
    /// The node that is preferred among all, when the caller has divided work among nodes.
    var node: Endpoint?
    /// It changes nothing: sending it twice does no harm.
    let isRead: Bool
    /// Neither does it with an idempotency token.
    var hasToken = false
    /// How many commands a pipeline has: it is answered by the array of their replies.
    private(set) var pipelined: Int?
    /// How many stored values the reply can hold.
    var valueCount = 0
    /// Set if it needs a connection of its own.
    var lease: Lease?
    /// An error that the caller handles, so that it is not retried.
    var finalCode: ClientError.Code?
    /// Nothing is sent: it is answered by the messages that its lease's connection has received.
    private(set) var receives = false
    private let firstWord: [UInt8]

    /// - Parameter options: of a `DCALL` around it; none for the command by itself.
    init(
        _ words: [[UInt8]], options: [[UInt8]] = [], key: [UInt8]? = nil, node: Endpoint? = nil,
        isRead: Bool = false
    ) {
        bytes = Self.encode(options.isEmpty ? words : Self.call(options) + words)
        slot = key.map { MartletHashSlots.slot(of: $0) }
        firstWord = words.first ?? []
        valueCount = CommandShape.valueCount(of: words)
        self.node = node
        self.isRead = isRead
    }

    /// A read of all keys of the cluster. It keeps the name of the command behind `DGLOBAL`.
    init(global words: [[UInt8]]) {
        bytes = Self.encode([Array("DGLOBAL".utf8)] + words)
        (slot, node, isRead, firstWord) = (nil, nil, true, words.first ?? [])
    }

    init(
        pipeline bytes: [UInt8], count: Int, node: Endpoint?, isRead: Bool, slot: UInt16? = nil,
        name: String = "PIPELINE"
    ) {
        self.bytes = bytes
        self.node = node
        self.isRead = isRead
        (self.slot, pipelined, firstWord) = (slot, count, Array(name.utf8))
    }

    init(receivingOn lease: Lease) {
        (bytes, slot, isRead, firstWord, receives) = ([], nil, true, [], true)
        self.lease = lease
        self.lease?.role = .later
    }

    /// Its first word, in capitals.
    var name: String { String(decoding: firstWord.prefix(64), as: UTF8.self).uppercased() }

    /// The words before a command that has options of its own.
    static func call(_ options: [[UInt8]]) -> [[UInt8]] {
        [Array("DCALL".utf8)] + options + [Array("DO".utf8)]
    }

    static func encode(_ words: [[UInt8]]) -> [UInt8] {
        var bytes: [UInt8] = []
        // A mark, at most twenty digits and two line ends for each word, which few words need.
        bytes.reserveCapacity(words.reduce(16) { $0 + $1.count + 16 })
        bytes.appendHead("*", words.count)
        for word in words { bytes.appendWord(word) }
        return bytes
    }
}

extension [UInt8] {
    mutating func appendHead(_ mark: Unicode.Scalar, _ number: Int) {
        // A mark, at most twenty digits, and the end of the line.
        append(addingCapacity: 23) { line in
            line.append(UInt8(ascii: mark))
            line.appendDecimal(Int64(number))
            line.append(UInt8(ascii: "\r"))
            line.append(UInt8(ascii: "\n"))
        }
    }

    mutating func appendWord(_ word: [UInt8]) {
        appendHead("$", word.count)
        append(contentsOf: word)
        append(UInt8(ascii: "\r"))
        append(UInt8(ascii: "\n"))
    }
}
