public import MartletEssentials

/// A write that a replica stores only if it conflicts with no other. From feature level 5 on.
public struct ProposedWrite: Sendable, Equatable {
    public var record: [UInt8]
    public var timeoutMs: UInt32
    /// Ascending on its connection, so that no duplicate is accepted after a refusal.
    public var sequence: UInt64
    /// The ID of the request that has locked the key for it; 0 for none.
    public var lock: UInt64 = 0
    public var wantsDurability = false
    /// See `PeerMessage.write`.
    public var usesReserve = false
    /// Whether only a replica that still has that lock may accept it.
    public var needsLock = false
    /// Whether its coordinator is in doubt, and sends it again.
    public var isResent = false
    /// Whether the lock stays after the acceptance, for further writes.
    /// Only release 0.4.0 sets it.
    public var keepsLock = false
    public var receipts: [Receipt] = []

    public init(record: [UInt8], timeoutMs: UInt32, sequence: UInt64) {
        (self.record, self.timeoutMs, self.sequence) = (record, timeoutMs, sequence)
    }

    // On the wire: the timeout, the sequence number and the lock (varints), a byte of flags in the
    // order of their properties, the record, and the receipts behind their count.
    func encode(into bytes: inout [UInt8]) {
        let flags: UInt8 =
            (wantsDurability ? 1 : 0) | (usesReserve ? 2 : 0) | (needsLock ? 4 : 0)
            | (isResent ? 8 : 0) | (keepsLock ? 16 : 0)
        let (timeoutMs, sequence, lock, size) = (timeoutMs, sequence, lock, record.count)
        bytes.append(addingCapacity: 1 + 4 * UInt64.varintSizeMax) { out in
            out.appendVarint(UInt64(timeoutMs))
            out.appendVarint(sequence)
            out.appendVarint(lock)
            out.append(flags)
            out.appendVarint(UInt64(size))
        }
        bytes.append(contentsOf: record)
        bytes.appendVarint(UInt64(receipts.count))
        for receipt in receipts {
            receipt.ticket.encode(into: &bytes)
            bytes.appendSized(receipt.reply)
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        guard let timeoutMs = UInt32(exactly: try reader.readVarint()) else {
            throw .invalid("timeout")
        }
        self.timeoutMs = timeoutMs
        sequence = try reader.readVarint()
        lock = try reader.readVarint()
        let flags = try reader.readByte()
        guard flags < 32 else { throw .invalid("flags") }
        (wantsDurability, usesReserve) = (flags & 1 != 0, flags & 2 != 0)
        (needsLock, isResent, keepsLock) = (flags & 4 != 0, flags & 8 != 0, flags & 16 != 0)
        record = try reader.readSized()
        for _ in 0..<(try reader.readCount()) {
            receipts.append(
                Receipt(ticket: try Ticket(from: &reader), reply: try reader.readSized()))
        }
    }
}

/// Names a forwarded command to the replicas of its key.
public struct Ticket: Sendable, Equatable {
    /// The client's node, and its ID of the request.
    public var origin: NodeNumber
    public var id: UInt64
    /// No later than its forwarding, by the receiver's monotonic clock.
    public var sinceNs: UInt64

    public init(origin: NodeNumber, id: UInt64, sinceNs: UInt64) {
        (self.origin, self.id, self.sinceNs) = (origin, id, sinceNs)
    }

    fileprivate func encode(into bytes: inout [UInt8]) {
        bytes.appendLittleEndian(origin.rawValue)
        bytes.appendVarint(id)
        bytes.appendLittleEndian(sinceNs)
    }

    fileprivate init(from reader: inout ByteReader) throws(DecodingError) {
        origin = NodeNumber(rawValue: try reader.readLittleEndian())
        id = try reader.readVarint()
        sinceNs = try reader.readLittleEndian()
    }
}

/// The reply that a forwarded command gets if its proposal succeeds.
public struct Receipt: Sendable, Equatable {
    public var ticket: Ticket
    /// In RESP3; empty if it is too large to send.
    public var reply: [UInt8]

    public init(ticket: Ticket, reply: [UInt8]) { (self.ticket, self.reply) = (ticket, reply) }
}

/// The last dot of a proposal, whose actor belongs to the coordinator.
public struct ProposalDot: Sendable, Equatable {
    public var epochMs: UInt64
    public var counter: UInt64

    public init(epochMs: UInt64, counter: UInt64) {
        (self.epochMs, self.counter) = (epochMs, counter)
    }

    fileprivate func encode(into bytes: inout [UInt8]) {
        bytes.appendVarint(epochMs)
        bytes.appendVarint(counter)
    }

    fileprivate init(from reader: inout ByteReader) throws(DecodingError) {
        epochMs = try reader.readVarint()
        counter = try reader.readVarint()
        guard epochMs < 1 << 48, counter > 0 else { throw .invalid("dot") }
    }
}

/// Asks a replica what has become of a forwarded command whose coordinator is silent.
public struct Inquiry: Sendable, Equatable {
    public var ticket: Ticket
    public var coordinator: NodeNumber
    /// Set once some replica is known to have accepted the command's proposal.
    public var dot: ProposalDot?

    public init(ticket: Ticket, coordinator: NodeNumber, dot: ProposalDot?) {
        (self.ticket, self.coordinator, self.dot) = (ticket, coordinator, dot)
    }

    // On the wire: the ticket, the coordinator (u16), and a byte that is 1 if the dot follows.
    func encode(into bytes: inout [UInt8]) {
        ticket.encode(into: &bytes)
        bytes.appendLittleEndian(coordinator.rawValue)
        bytes.append(dot == nil ? 0 : 1)
        dot?.encode(into: &bytes)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        ticket = try Ticket(from: &reader)
        coordinator = NodeNumber(rawValue: try reader.readLittleEndian())
        switch try reader.readByte() {
        case 0: dot = nil
        case 1: dot = try ProposalDot(from: &reader)
        default: throw .invalid("flag")
        }
    }
}

/// A replica's response to an `Inquiry`.
public enum Finding: Sendable, Equatable {
    /// It has not accepted the proposal, and never will.
    case fenced
    case accepted(ProposalDot, reply: [UInt8])
    /// It has the inquiry's dot, and has taken part in no write that may lack it.
    case settled
    /// It may have forgotten the receipt, or another write may conflict with the proposal.
    case unknown

    // On the wire: a byte for the case, from 0, and then its values.
    func encode(into bytes: inout [UInt8]) {
        switch self {
        case .fenced: bytes.append(0)
        case .accepted(let dot, let reply):
            bytes.append(1)
            dot.encode(into: &bytes)
            bytes.appendSized(reply)
        case .settled: bytes.append(2)
        case .unknown: bytes.append(3)
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        switch try reader.readByte() {
        case 0: self = .fenced
        case 1: self = .accepted(try ProposalDot(from: &reader), reply: try reader.readSized())
        case 2: self = .settled
        case 3: self = .unknown
        default: throw .invalid("finding")
        }
    }
}
