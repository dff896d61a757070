public import MartletEssentials

// On the wire, and ballots and entries also on disk. Never reorder or reuse. Numbers are varints.
//
//     ballot     epoch, round, node (2, little-endian)
//     entry      0 | 1, key, record (sized) | 2, key, transaction ID
//     message    kind (in the place of a request's ID), position (8, little-endian), fields
//
// Fields come in the order of their declarations. Flags are the bits of one byte, which precedes a
// digest (8, little-endian) and says by its highest bit whether there is one.

extension LogBallot {
    public func encode(into bytes: inout [UInt8]) {
        bytes.appendVarint(epoch)
        bytes.appendVarint(round)
        bytes.appendLittleEndian(node.rawValue)
    }

    public init(from reader: inout ByteReader) throws(DecodingError) {
        let (epoch, round) = (try reader.readVarint(), try reader.readIndex())
        self.init(
            epoch: epoch, round: round, node: NodeNumber(rawValue: try reader.readLittleEndian()))
    }
}

extension LogEntry {
    public func encode(into bytes: inout [UInt8]) {
        switch self {
        case .empty: bytes.append(0)
        case .write(let key, let record):
            bytes.append(1)
            key.encode(into: &bytes)
            bytes.appendSized(record)
        case .intent(let key, let id):
            bytes.append(2)
            key.encode(into: &bytes)
            id.encode(into: &bytes)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodingError) {
        switch try reader.readByte() {
        case 0: self = .empty
        case 1: self = .write(try PeerKey(from: &reader), record: try reader.readSized())
        case 2: self = .intent(try PeerKey(from: &reader), try TransactionID(from: &reader))
        default: throw .invalid("log entry")
        }
    }
}

extension LogMessage {
    func encode(into bytes: inout [UInt8]) {
        func begin(_ kind: UInt8, _ ballot: LogBallot) {
            bytes.append(kind)
            bytes.appendLittleEndian(position)
            ballot.encode(into: &bytes)
        }
        switch body {
        case .canvass: begin(1, .none)
        case .canvassed(let promised): begin(2, promised)
        case .prepare(let ballot): begin(3, ballot)
        case .promise(let promise):
            begin(4, promise.ballot)
            promise.accepted.encode(into: &bytes)
            bytes.appendVarint(promise.base)
            bytes.append(entries: promise.entries)
            bytes.appendVarint(promise.counter)
            bytes.append(flags: promise.isDoubtful, digest: nil)
        case .append(let append):
            begin(5, append.ballot)
            bytes.appendVarint(append.round)
            bytes.appendVarint(append.base)
            bytes.appendVarint(append.commit)
            bytes.appendVarint(append.previous)
            bytes.append(entries: append.entries)
            bytes.appendVarint(append.counter)
            bytes.appendVarint(append.settledEpoch)
            bytes.append(
                flags: append.wantsSync, append.wantsDigest, append.isSpaceLow, digest: nil)
        case .acknowledgement(let ack):
            begin(6, ack.ballot)
            bytes.appendVarint(ack.round)
            bytes.appendVarint(ack.stored)
            bytes.appendVarint(ack.applied)
            bytes.appendVarint(ack.base)
            bytes.appendVarint(ack.settledEpoch)
            bytes.append(flags: ack.hasGap, ack.isDoubtful, digest: ack.digest)
        case .rejection(let promised): begin(7, promised)
        }
    }

    init(kind: UInt64, from reader: inout ByteReader) throws(DecodingError) {
        let position: UInt64 = try reader.readLittleEndian()
        let ballot = try LogBallot(from: &reader)
        let body: Body =
            switch kind {
            case 1: .canvass
            case 2: .canvassed(promised: ballot)
            case 3: .prepare(ballot)
            case 4: .promise(try Promise(ballot, from: &reader))
            case 5: .append(try Append(ballot, from: &reader))
            case 6: .acknowledgement(try Acknowledgement(ballot, from: &reader))
            case 7: .rejection(promised: ballot)
            default: throw .invalid("log message")
            }
        self.init(position: position, body)
    }
}

extension LogMessage.Promise {
    fileprivate init(_ ballot: LogBallot, from reader: inout ByteReader) throws(DecodingError) {
        self.init()
        (self.ballot, accepted) = (ballot, try LogBallot(from: &reader))
        (base, entries) = (try reader.readIndex(), try reader.readLogEntries())
        counter = try reader.readIndex()
        isDoubtful = try reader.readFlags().flags & 1 != 0
    }
}

extension LogMessage.Append {
    fileprivate init(_ ballot: LogBallot, from reader: inout ByteReader) throws(DecodingError) {
        self.init()
        (self.ballot, round) = (ballot, try reader.readIndex())
        (base, commit) = (try reader.readIndex(), try reader.readIndex())
        (previous, entries) = (try reader.readIndex(), try reader.readLogEntries())
        (counter, settledEpoch) = (try reader.readIndex(), try reader.readVarint())
        let flags = try reader.readFlags().flags
        (wantsSync, wantsDigest, isSpaceLow) = (flags & 1 != 0, flags & 2 != 0, flags & 4 != 0)
        guard base <= commit, commit <= previous + UInt64(entries.count) else {
            throw .invalid("indices of a log")
        }
    }
}

extension LogMessage.Acknowledgement {
    fileprivate init(_ ballot: LogBallot, from reader: inout ByteReader) throws(DecodingError) {
        self.init()
        (self.ballot, round) = (ballot, try reader.readIndex())
        (stored, applied) = (try reader.readIndex(), try reader.readIndex())
        (base, settledEpoch) = (try reader.readIndex(), try reader.readVarint())
        let (flags, digest) = try reader.readFlags()
        (hasGap, isDoubtful, self.digest) = (flags & 1 != 0, flags & 2 != 0, digest)
    }
}

extension [UInt8] {
    fileprivate mutating func append(entries: [LogEntry]) {
        appendVarint(UInt64(entries.count))
        for entry in entries { entry.encode(into: &self) }
    }

    fileprivate mutating func append(
        flags first: Bool, _ second: Bool = false, _ third: Bool = false, digest: UInt64?
    ) {
        let flags: UInt8 = (first ? 1 : 0) | (second ? 2 : 0) | (third ? 4 : 0)
        append(digest == nil ? flags : flags | 0x80)
        if let digest { appendLittleEndian(digest) }
    }
}

extension ByteReader {
    /// Bounded, so that adding to it cannot overflow.
    fileprivate mutating func readIndex() throws(DecodingError) -> UInt64 {
        let number = try readVarint()
        guard number < 1 << 61 else { throw .invalid("index of a log") }
        return number
    }

    fileprivate mutating func readLogEntries() throws(DecodingError) -> [LogEntry] {
        var entries: [LogEntry] = []
        for _ in 0..<(try readCount()) { entries.append(try LogEntry(from: &self)) }
        return entries
    }

    fileprivate mutating func readFlags() throws(DecodingError) -> (flags: UInt8, digest: UInt64?) {
        let flags = try readByte()
        return (flags, flags & 0x80 == 0 ? nil : try readLittleEndian(UInt64.self))
    }
}
