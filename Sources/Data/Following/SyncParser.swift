internal import MartletEssentials

/// Bytes that a Redis primary cannot have sent.
public struct ReplicationError: Error, Equatable, CustomStringConvertible {
    public let description: String

    init(_ description: String) { self.description = description }
}

/// Separates what a primary sends after `PSYNC` into its reply, the snapshot and the stream.
///
///     +CONTINUE [replication ID]            stream
///     +FULLRESYNC replication-ID offset     $size      snapshot          stream
///                                           $EOF:mark  snapshot, mark    stream
///
/// Empty lines keep the connection alive until the snapshot begins. After a mark, the primary sends
/// nothing until the replica has acknowledged it. At most one line or one mark is buffered.
public struct SyncParser: Sendable {
    public enum Event: Sendable, Equatable {
        case refused(String)
        /// The ID is that of the primary, which a failover changes.
        case continued(id: String?)
        case restarted(id: String, offset: Int)
        case snapshot([UInt8])
        case snapshotEnded
        case stream([UInt8])
    }

    private enum State {
        case reply, header, stream
        case sized(remaining: Int)
        case marked([UInt8])
    }

    private static let lineSizeMax = 1024
    /// Of a replication ID and of a mark.
    private static let tokenSize = 40
    /// Leaves room for all that can follow.
    private static let offsetMax = Int.max / 2

    private var state = State.reply
    private var pending: [UInt8] = []

    public init() {}

    public mutating func parse(_ bytes: [UInt8]) throws(ReplicationError) -> [Event] {
        var (events, rest) = ([Event](), bytes[...])
        while !rest.isEmpty {
            switch state {
            case .reply, .header:
                guard let line = try takeLine(from: &rest), !line.isEmpty else { continue }
                if let event = try interpret(line) { events.append(event) }
                if case .refused = events.last { return events }
            case .sized(let remaining):
                let part = rest.prefix(remaining)
                rest = rest.dropFirst(part.count)
                events.append(.snapshot(Array(part)))
                state = part.count < remaining ? .sized(remaining: remaining - part.count) : .stream
                if part.count == remaining { events.append(.snapshotEnded) }
            case .marked(let mark):
                var data = pending + rest
                pending = Array(data.suffix(mark.count))
                data.removeLast(pending.count)
                guard pending == mark else { return events + [.snapshot(data)] }
                state = .stream
                return events + [.snapshot(data), .snapshotEnded]
            case .stream: return events + [.stream(Array(rest))]
            }
        }
        return events
    }

    private mutating func takeLine(from rest: inout ArraySlice<UInt8>) throws(ReplicationError)
        -> [UInt8]?
    {
        while let byte = rest.popFirst() {
            guard byte != UInt8(ascii: "\n") else {
                defer { pending = [] }
                return pending.last == UInt8(ascii: "\r") ? pending.dropLast() : pending
            }
            guard pending.count < Self.lineSizeMax else { throw .init("a line is too long") }
            pending.append(byte)
        }
        return nil
    }

    private mutating func interpret(_ line: [UInt8]) throws(ReplicationError) -> Event? {
        let text = String(decoding: line, as: UTF8.self)
        if line[0] == UInt8(ascii: "-") { return .refused(String(text.dropFirst())) }
        guard case .reply = state else {
            if line.starts(with: "$EOF:".utf8), line.count == 5 + Self.tokenSize {
                state = .marked(line.suffix(Self.tokenSize))
            } else if line[0] == UInt8(ascii: "$"), let size = Int(text.dropFirst()), size > 0 {
                state = .sized(remaining: size)
            } else {
                throw .init("expected the size of a snapshot")
            }
            return nil
        }
        let words = text.split(separator: " ").map(String.init)
        let id = words.dropFirst().first
        if id?.utf8.count ?? Self.tokenSize == Self.tokenSize {
            if words.first == "+CONTINUE", words.count <= 2 {
                state = .stream
                return .continued(id: id)
            }
            if words.first == "+FULLRESYNC", words.count == 3, let id, let offset = Int(words[2]),
                (0...Self.offsetMax).contains(offset)
            {
                state = .header
                return .restarted(id: id, offset: offset)
            }
        }
        throw .init("unexpected reply to PSYNC: '\(text.prefix(100))'".printable)
    }
}
