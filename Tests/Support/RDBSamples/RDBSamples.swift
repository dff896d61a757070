import MartletEssentials
import MartletObjects
import MartletRDB

func text(_ string: String) -> [UInt8] { Array(string.utf8) }

/// Bytes from hexadecimal digits; spaces are ignored.
func hex(_ digits: String) -> [UInt8] {
    let nibbles = digits.compactMap(\.hexDigitValue)
    return stride(from: 0, to: nibbles.count, by: 2).map {
        UInt8(nibbles[$0] << 4 | nibbles[$0 + 1])
    }
}

/// `bytes` as an RDB string.
func sized(_ bytes: [UInt8]) -> [UInt8] {
    guard bytes.count >= 64 else { return [UInt8(bytes.count)] + bytes }
    var result: [UInt8] = [0x80]
    result.appendBigEndian(UInt32(bytes.count))
    return result + bytes
}

func withChecksum(_ bytes: [UInt8]) -> [UInt8] {
    var result = bytes
    result.appendLittleEndian(CRC64.checksum(bytes, in: 0..<bytes.count))
    return result
}

func payload(_ body: [UInt8], version: UInt8 = 14) -> [UInt8] { withChecksum(body + [version, 0]) }

func file(_ items: [[UInt8]], header: String = "REDIS0014") -> [UInt8] {
    withChecksum(text(header) + items.joined() + [0xFF])
}

/// A type code and its value, as an item of a file.
func key(_ name: String, _ body: [UInt8]) -> [UInt8] {
    [body[0]] + sized(text(name)) + body.dropFirst()
}

/// Reads a whole file that arrives `chunkSize` bytes at a time.
func items(
    in bytes: [UInt8], chunkSize: Int = 3, valueSizeMax: Int = 1 << 20
) throws -> [RDBReader.Item] {
    var rest = bytes[...]
    var input = RDBInput {
        defer { rest = rest.dropFirst(chunkSize) }
        return Array(rest.prefix(chunkSize))
    }
    var reader = try RDBReader(&input, valueSizeMax: valueSizeMax)
    var items: [RDBReader.Item] = []
    while let item = try reader.next(from: &input) { items.append(item) }
    return items
}

/// Commands, each given as words with spaces between them, as they are in an AOF.
func aof(_ commands: String...) -> [UInt8] {
    commands.flatMap { command in
        let words = command.split(separator: " ")
        return text("*\(words.count)\r\n" + words.map { "$\($0.utf8.count)\r\n\($0)\r\n" }.joined())
    }
}

func commands(in bytes: [UInt8], sizeMax: Int = 100) throws -> [AOFCommand] {
    var (input, reader) = (RDBInput(bytes), AOFReader(commandSizeMax: sizeMax))
    var commands: [AOFCommand] = []
    while let command = try reader.next(from: &input) { commands.append(command) }
    return commands
}

/// One value in each encoding, with its type code.
enum RDBSamples {
    static func ziplist(count: UInt16, _ entries: String) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.appendLittleEndian(UInt32(hex(entries).count + 11))
        bytes.appendLittleEndian(UInt32(0))
        bytes.appendLittleEndian(count)
        return sized(bytes + hex(entries) + [0xFF])
    }

    static func listpack(count: UInt16, _ entries: [UInt8]) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.appendLittleEndian(UInt32(entries.count + 7))
        bytes.appendLittleEndian(count)
        return sized(bytes + entries + [0xFF])
    }

    static func listpack(count: UInt16, _ entries: String) -> [UInt8] {
        listpack(count: count, hex(entries))
    }

    static func document(cbor: [UInt8]) -> [UInt8] {
        hex("07 81 45e25238df912c04 05") + sized(cbor) + [0]
    }

    private static func list(_ words: String) -> [[UInt8]] {
        words.split(separator: " ").map { Array($0.utf8) }
    }

    private static let pair = Value.hash([HashField(name: [0x61], value: [0x62])])
    static let expiring = Value.hash([
        HashField(name: [0x61], value: [0x62], deadlineMs: 5), HashField(name: [0x63], value: []),
    ])
    private static let scores = Value.sortedSet([
        ScoredMember(member: [0x62], score: -.infinity), ScoredMember(member: [0x61], score: 1.5),
    ])
    private static let expiringListpack = listpack(count: 6, "816102 816202 0501 816302 8001 0001")

    static let values = others + streams

    private static let others: [(body: [UInt8], value: Value)] = [
        (hex("00 c0 ff"), .string(text("-1"))),
        (hex("00 c1 0080"), .string(text("-32768"))),
        (hex("00 c2 70110100"), .string(text("70000"))),
        (hex("00 c3 05 0c 0061 e00200"), .string(text("aaaaaaaaaaaa"))),
        (hex("00 81 0000000000000001 61"), .string([0x61])),
        (hex("01 02 0161 0161"), .list(list("a a"))),
        (hex("02 02 0161 c007"), .set(list("a 7"))),
        (hex("03 02 0161 03312e35 0162 ff"), scores),
        (hex("04 01 0161 0162"), pair),
        (hex("05 02 0161 000000000000f83f 0162 000000000000f0ff"), scores),
        ([9] + sized(hex("01 0161 01 02 62 0000 ff")), pair),
        ([9] + sized(hex("fe fe01000000 61 01 00 62 ff")), pair),
        (
            [10]
                + ziplist(
                    count: 9,
                    """
                    000161 03400162 fe04000000 8000000001 63 0bf1 02fe80 03c0ff7f 04f0000080
                    05d000000080 06e0ffffffffffffff7f
                    """),
            .list(list("a b c 0 -128 32767 -8388608 -2147483648 9223372036854775807"))
        ),
        ([11] + sized(hex("02000000 02000000 feff 0100")), .set(list("-2 1"))),
        ([11] + sized(hex("08000000 01000000 0000000001000000")), .set(list("4294967296"))),
        ([12] + ziplist(count: 4, "000162 03042d696e66 060161 0303312e35"), scores),
        ([13] + ziplist(count: 0xFFFF, "000161 030162"), pair),
        ([14, 2] + ziplist(count: 0, "") + ziplist(count: 1, "00fd"), .list(list("12"))),
        ([16] + listpack(count: 2, "816102 816202"), pair),
        ([17] + listpack(count: 4, "816202 842d696e6605 816102 83312e3504"), scores),
        (
            hex("12 02 01 0161 02")
                + listpack(
                    count: 8,
                    """
                    7f01 dfff02 e0016203 f0010000006306 f1008003 f200008004 f30000008005
                    f4000000000000008009
                    """),
            .list(list("a 127 -1 b c -32768 -8388608 -2147483648 -9223372036854775808"))
        ),
        ([20] + listpack(count: 2, "816102 0701"), .set(list("a 7"))),
        (hex("16 02 05 0161 0162 00 0163 00"), expiring),
        ([23] + expiringListpack, expiring),
        (hex("18 0500000000000000 02 01 0161 0162 00 0163 00"), expiring),
        (hex("19 0500000000000000") + expiringListpack, expiring),
        (hex("1d 00") + listpack(count: 1, "816102") + listpack(count: 2, "0701 816202"), pair),
        (hex("1d 01 01 0161") + listpack(count: 2, "0701 816202"), pair),
        (hex("1f 00") + listpack(count: 1, "816102") + hex("0162"), pair),
        (hex("1f 01 01 0161 0162"), pair),
        (
            document(cbor: hex("83 a1 6161 f93e00 d854 42 cd34 20")),
            .document(DocumentValue(root: text(#"[{"a":1.5},[0.3],-1]"#)))
        ),
    ]

    private static let time = String(repeating: "00", count: 8)
    private static let entryID = "0000000000000005 0000000000000007"
    /// One node with the entry 5-7 and a deleted one, then the length and the last ID.
    private static let stream = """
        01 10 \(entryID) 28 28000000 0f00 0101 0101 0101 816602 0001 \
        0201 0001 0001 817602 0401 0301 0001 0101 817702 0401 ff 01 0507
        """
    /// One pending entry, and the start of one consumer.
    private static let pending = "01 \(entryID) \(time) 01 01 0163 \(time)"
    /// The counters, and a group up to its consumer's first time.
    private static let stream2 = "\(stream) 0507 0000 01 01 0167 0507 01 \(pending)"
    private static let stream3 = "\(stream2) \(time) 01 \(entryID)"
    private static let producers = "4064 4064 01 0170 01 0169 0507 01 00"

    /// - Parameter isReleased: whether the pending entry has no consumer.
    private static func streamValue(isReleased: Bool = false) -> Value {
        let id = StreamID(ms: 5, sequence: 7)
        let names = (isReleased ? [[]] : []) + [text("c")]
        let group = StreamValue.Group(
            StreamGroup(name: text("g"), lastDeliveredID: id, entriesRead: 1),
            consumers: names.map { StreamConsumer(name: $0, seenMs: 0) },
            pending: [PendingEntry(id: id, consumer: names[0], deliveredMs: 0, deliveryCount: 1)])
        let entry = StreamEntry(id: id, fields: [text("f"), text("v")])
        return .stream(StreamValue(entries: [entry], groups: [group]))
    }

    private static let streams: [(body: [UInt8], value: Value)] = [
        (hex("0f \(stream) 01 0167 0507 \(pending) 01 \(entryID)"), streamValue()),
        (hex("13 \(stream2) 01 \(entryID)"), streamValue()),
        (hex("15 \(stream3)"), streamValue()),
        (hex("1a \(stream3) \(producers)"), streamValue()),
        (hex("1b \(stream2) \(time) 00 01 \(entryID) \(producers)"), streamValue(isReleased: true)),
    ]

    static let unsupported: [(body: [UInt8], type: String)] = [
        (hex("1c 02 01 01 00 03 0178 01 01 \(time)"), "array"),
        (
            hex("07 81bde72da2bb1eb400 0101 0202 03 00000000 04 \(time) 05 0165 00"),
            "module type vectorset"
        ),
    ]
}
