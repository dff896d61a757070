internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletHashing

// A cursor of `DCHANGES`. Clients store it, so never reorder or reuse. It is the hexadecimal of:
//
//     version (1) = 1, cluster (16), generation, count (varints), members, XXH3 of all that (8)
//     member   node number, epoch (varints), place
//     place    0 | 1, time in ms (varint) | 2, count (varint), a position for each journal

/// How far a consumer has read the journals of each member.
struct JournalCursor: Equatable, Sendable {
    enum Place: Equatable, Sendable {
        /// Wherever the journals end now. Only in a cursor that is being made for `$`.
        case end
        /// The member did not respond when the cursor was made, at this time.
        case since(ms: UInt64)
        /// By journal. Those that are not listed are read from their beginning.
        case positions([JournalPosition])
    }

    struct Member: Equatable, Sendable {
        let node: NodeNumber
        /// The topology epoch at which all its journals were last read to their ends.
        var epoch: UInt64
        var place: Place
    }

    private static let version: UInt8 = 1
    private static let checksumSize = 8
    /// Enough for 1,000 members with 64 shards each.
    private static let textSizeMax = 2 << 20

    let cluster: UniqueID
    /// See `ChangeStream.generation`.
    let generation: UInt64
    /// Ascending by node.
    var members: [Member]

    var text: [UInt8] {
        var bytes = [Self.version]
        cluster.encode(into: &bytes)
        bytes.appendVarint(generation)
        bytes.appendVarint(UInt64(members.count))
        for member in members {
            bytes.appendVarint(UInt64(member.node.rawValue))
            bytes.appendVarint(member.epoch)
            member.place.encode(into: &bytes)
        }
        bytes.appendBigEndian(xxh3(bytes))
        return bytes.flatMap { [Self.digits[Int($0 >> 4)], Self.digits[Int($0 & 15)]] }
    }

    private static let digits = Array("0123456789abcdef".utf8)
}

extension JournalCursor {
    init(text: [UInt8]) throws(CommandFailure) {
        do throws(DecodingError) {
            var reader = ByteReader(try Self.contents(of: text))
            try self.init(from: &reader)
            try reader.finish()
        } catch {
            throw CommandFailure(
                "ERR invalid cursor: pass '$', or a cursor exactly as DCHANGES has returned it")
        }
    }

    private static func contents(of text: [UInt8]) throws(DecodingError) -> [UInt8] {
        guard (2 * checksumSize...textSizeMax).contains(text.count), text.count % 2 == 0 else {
            throw .invalid("size")
        }
        var bytes: [UInt8] = []
        for index in stride(from: 0, to: text.count, by: 2) {
            guard let high = digits.firstIndex(of: text[index]),
                let low = digits.firstIndex(of: text[index + 1])
            else { throw .invalid("digit") }
            bytes.append(UInt8(high << 4 | low))
        }
        var checksum = ByteReader(Array(bytes.suffix(checksumSize)))
        bytes.removeLast(checksumSize)
        guard try checksum.readBigEndian(UInt64.self) == xxh3(bytes) else {
            throw .invalid("checksum")
        }
        return bytes
    }

    private init(from reader: inout ByteReader) throws(DecodingError) {
        let version = try reader.readByte()
        guard version == Self.version else { throw .unknownVersion(version) }
        cluster = try UniqueID(from: &reader)
        generation = try reader.readVarint()
        members = []
        for _ in 0..<(try reader.readCount()) {
            guard let number = UInt16(exactly: try reader.readVarint()),
                number > members.last?.node.rawValue ?? 0
            else { throw .invalid("node") }
            let (epoch, place) = (try reader.readVarint(), try Place(from: &reader))
            guard place != .end else { throw .invalid("place") }
            members.append(Member(node: NodeNumber(rawValue: number), epoch: epoch, place: place))
        }
        guard !members.isEmpty else { throw .invalid("no members") }
    }
}

extension JournalCursor.Place {
    func encode(into bytes: inout [UInt8]) {
        switch self {
        case .end: bytes.append(0)
        case .since(let ms):
            bytes.append(1)
            bytes.appendVarint(ms)
        case .positions(let positions):
            bytes.append(2)
            bytes.appendVarint(UInt64(positions.count))
            for position in positions { position.encode(into: &bytes) }
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        switch try reader.readByte() {
        case 0: self = .end
        case 1: self = .since(ms: try reader.readVarint())
        case 2:
            var positions: [JournalPosition] = []
            for _ in 0..<(try reader.readCount(max: Int(UInt16.max))) {
                positions.append(try JournalPosition(from: &reader))
            }
            self = .positions(positions)
        default: throw .invalid("place")
        }
    }
}
