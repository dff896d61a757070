internal import Essentials
internal import HashSlots

/// One command as it goes to a node, and where it had best go.
struct Command: Sendable {
    /// In the protocol's form: an array of bulk strings.
    let bytes: [UInt8]
    /// The slot of its key: the nodes that hold it have no need to hand the command on.
    let slot: UInt16?
    /// The node that is preferred among all, when the caller has divided work among nodes.
    let node: Endpoint?
    /// It changes nothing: sending it twice does no harm.
    let isRead: Bool

    init(_ words: [[UInt8]], key: [UInt8]? = nil, node: Endpoint? = nil, isRead: Bool = false) {
        bytes = Self.encode(words)
        slot = key.map { HashSlots.slot(of: $0) }
        self.node = node
        self.isRead = isRead
    }

    /// Its first word, in capitals.
    var name: String {
        let lines = bytes.prefix(64).split(separator: UInt8(ascii: "\n"))
        return lines.count > 2
            ? String(decoding: lines[2].dropLast(), as: UTF8.self).uppercased() : ""
    }

    static func encode(_ words: [[UInt8]]) -> [UInt8] {
        var bytes: [UInt8] = []
        // A mark, at most twenty digits and two line ends for each word, which few words need.
        bytes.reserveCapacity(words.reduce(16) { $0 + $1.count + 16 })
        func append(_ mark: Unicode.Scalar, _ number: Int) {
            bytes.append(UInt8(ascii: mark))
            bytes.appendDecimal(Int64(number))
            bytes.append(contentsOf: [UInt8(ascii: "\r"), UInt8(ascii: "\n")])
        }
        append("*", words.count)
        for word in words {
            append("$", word.count)
            bytes.append(contentsOf: word)
            bytes.append(contentsOf: [UInt8(ascii: "\r"), UInt8(ascii: "\n")])
        }
        return bytes
    }
}
