internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRESP

/// The replies to the forwarded writes that a key's version includes.
///
/// They are part of the head, so whoever evaluates a ticket again finds its receipt. The client's
/// node *releases* one with a later ticket. From then on the head only says that no earlier ticket
/// may run.
struct Receipts: Sendable, Equatable {
    enum Finding: Equatable {
        /// The command has not taken effect.
        case absent
        /// In RESP3.
        case reply([UInt8])
        /// It has not taken effect, and must not.
        case ruledOut
        /// Its receipt, if it had one, is gone.
        case forgotten
    }

    private struct Entry: Equatable {
        let number: UInt64
        let connection: UInt32
        /// Empty if the command was ruled out.
        var reply: [UInt8]
    }

    /// One run of a client's node.
    private struct Origin: Equatable {
        let node: NodeNumber
        let run: UInt32
        var releasedBelow: UInt64 = 0
        /// Of its latest ticket.
        var issuedMs: UInt64 = 0
        var entries: [Entry] = []
    }

    /// A client's node releases a larger one at once.
    static let keptReplySizeMax = 4096
    /// The scope of a linearizable key's receipts. Its ballots count the key's pops.
    static let logScope: UInt8 = 63

    /// How long a silent origin is remembered.
    private static let keptMs: UInt64 = 600_000
    private static let (originsMax, entriesMax) = (128, 8192)
    /// Stands for a reply that was too large to keep. No reply begins with it.
    private static let lostReply: [UInt8] = [0]

    private var origins: [Origin] = []
    /// No forgotten origin had a later ticket.
    private var forgottenMs: UInt64 = 0

    init() {}

    /// Also finds the reply in another scope, since the key's scope or mode may have changed.
    func find(_ ticket: Ticket, orIn versions: Versions, besides scope: UInt8, nowMs: UInt64)
        -> Finding
    {
        let own = find(ticket)
        guard own == .absent else { return own }
        for other in versions.receipted where other.scope != scope {
            let finding = Receipts(decoding: other.receipts, nowMs: nowMs).find(ticket)
            if case .reply = finding { return finding }
        }
        return own
    }

    func find(_ ticket: Ticket) -> Finding {
        let origin = origins.first { $0.node == ticket.origin && $0.run == ticket.run }
        if let reply = origin?.entries.last(where: { $0.number == ticket.number })?.reply {
            return reply.isEmpty ? .ruledOut : reply == Self.lostReply ? .forgotten : .reply(reply)
        }
        var releasedBelow = origin?.releasedBelow ?? 0
        if injected(.ignoresReleases) { releasedBelow = 0 }
        guard ticket.number >= releasedBelow, ticket.issuedMs > forgottenMs else {
            return .forgotten
        }
        if injected(.retryOvertakesWrite) { return .absent }
        let isOvertaken = origin?.entries.contains {
            $0.connection == ticket.connection && $0.number > ticket.number
        }
        return isOvertaken == true ? .ruledOut : .absent
    }

    /// The reply to a retry that is not evaluated: see `Doubt.verdict`. Nil if it is.
    ///
    /// - Parameter watermarkMs: of the key's partition. A purge takes a tombstone's receipts with
    ///   it.
    mutating func verdict(on ticket: Ticket, _ finding: Finding, mayRun: Bool, watermarkMs: UInt64)
        -> Reply?
    {
        switch finding {
        case .reply(let bytes): return .array([Reply(betweenNodes: bytes)])
        case .forgotten: return .array([CoordinationError.abandoned])
        case .absent where ticket.issuedMs <= watermarkMs:
            return .array([CoordinationError.abandoned])
        case .absent where mayRun: return nil
        case .absent, .ruledOut:
            add(ticket, reply: [])
            return .null
        }
    }

    mutating func record(_ reply: Reply, for ticket: Ticket) {
        var bytes: [UInt8] = []
        ReplyEncoder.betweenNodes.encode(reply, into: &bytes)
        add(ticket, reply: bytes)
    }

    /// The version that carries them.
    mutating func version(at ballot: Ballot, in scope: UInt8, _ context: borrowing ShardContext)
        -> Versions.Version
    {
        prune(nowMs: context.now.wallMs, sizeMax: context.settings.recordSizeMax / 8)
        return .init(scope: scope, ballot: ballot, receipts: encoded())
    }

    /// - Parameter reply: empty to rule the command out.
    mutating func add(_ ticket: Ticket, reply: [UInt8]) {
        if injected(.keepsNoReceipts) { return }
        let index =
            origins.firstIndex { $0.node == ticket.origin && $0.run == ticket.run } ?? origins.count
        if index == origins.count { origins.append(Origin(node: ticket.origin, run: ticket.run)) }
        origins[index].issuedMs = max(origins[index].issuedMs, ticket.issuedMs)
        if ticket.releasedBelow > origins[index].releasedBelow {
            origins[index].releasedBelow = ticket.releasedBelow
            origins[index].entries.removeAll { $0.number < ticket.releasedBelow }
        }
        guard ticket.number >= origins[index].releasedBelow else { return }
        origins[index].entries.append(
            Entry(number: ticket.number, connection: ticket.connection, reply: reply))
    }

    /// Forgets old origins, and whatever exceeds the bounds.
    ///
    /// - Parameter sizeMax: of all replies.
    mutating func prune(nowMs: UInt64, sizeMax: Int) {
        while let oldest = origins.indices.min(by: { origins[$0].issuedMs < origins[$1].issuedMs }),
            origins[oldest].issuedMs < nowMs - min(nowMs, Self.keptMs)
                || origins.count > Self.originsMax
                || origins.reduce(0, { $0 + $1.entries.count }) > Self.entriesMax
        {
            forgottenMs = max(forgottenMs, origins.remove(at: oldest).issuedMs)
        }
        var room = sizeMax
        for index in origins.indices {
            for place in origins[index].entries.indices {
                let size = origins[index].entries[place].reply.count
                if size > room {
                    origins[index].entries[place].reply = Self.lostReply
                } else {
                    room -= size
                }
            }
        }
    }

    // On disk and on the wire, as varints unless a width is given. `forgottenMs`, and for each
    // origin its node, its run (u32), `releasedBelow`, `issuedMs` and the number of its entries. An
    // entry is its number less `releasedBelow`, its connection, and its reply behind its length.

    func encoded() -> [UInt8] {
        guard forgottenMs > 0 || !origins.isEmpty else { return [] }
        var bytes: [UInt8] = []
        bytes.reserveCapacity(64)
        bytes.appendVarint(forgottenMs)
        for origin in origins {
            bytes.appendVarint(UInt64(origin.node.rawValue))
            bytes.appendLittleEndian(origin.run)
            bytes.appendVarint(origin.releasedBelow)
            bytes.appendVarint(origin.issuedMs)
            bytes.appendVarint(UInt64(origin.entries.count))
            for entry in origin.entries {
                bytes.appendVarint(entry.number - origin.releasedBelow)
                bytes.appendVarint(UInt64(entry.connection))
                bytes.appendSized(entry.reply)
            }
        }
        return bytes
    }

    /// Malformed bytes count as receipts that were all forgotten at `nowMs`.
    init(decoding bytes: [UInt8], nowMs: UInt64) {
        guard !bytes.isEmpty else { return }
        var reader = ByteReader(bytes)
        do throws(DecodingError) {
            forgottenMs = try reader.readVarint()
            while !reader.isAtEnd { origins.append(try Self.readOrigin(from: &reader)) }
        } catch {
            (origins, forgottenMs) = ([], nowMs)
        }
    }

    private static func readOrigin(from reader: inout ByteReader) throws(DecodingError) -> Origin {
        var origin = Origin(
            node: NodeNumber(rawValue: UInt16(truncatingIfNeeded: try reader.readVarint())),
            run: try reader.readLittleEndian(), releasedBelow: try reader.readVarint(),
            issuedMs: try reader.readVarint())
        for _ in 0..<(try reader.readCount()) {
            let (number, overflows) = origin.releasedBelow.addingReportingOverflow(
                try reader.readVarint())
            guard !overflows else { throw .invalid("number of a receipt") }
            origin.entries.append(
                Entry(
                    number: number, connection: UInt32(truncatingIfNeeded: try reader.readVarint()),
                    reply: try reader.readSized()))
        }
        return origin
    }
}
