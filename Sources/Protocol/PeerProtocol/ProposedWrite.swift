public import MartletEssentials

/// A write that a replica accepts only if it conflicts with no other.
public struct ProposedWrite: Sendable, Equatable {
    public var record: [UInt8]
    public var timeoutMs: UInt32
    /// Unique on its connection, so that no duplicate is accepted after a refusal.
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
    /// Nil at feature level 5, where a replica merges what it accepts.
    public var terms: ProposalTerms?
    /// Set if the record is a transaction's, which only its decision can choose. `lock` is then the
    /// lock that it asks for. From feature level 6 on.
    public var prepare: DirectPrepare?

    public init(record: [UInt8], timeoutMs: UInt32, sequence: UInt64) {
        (self.record, self.timeoutMs, self.sequence) = (record, timeoutMs, sequence)
    }

    // On the wire: the timeout, the sequence number and the lock (varints), a byte of flags in the
    // order of their properties, and the record. With the flags 32, and 64 if it is direct, the
    // ballot, the scope (a byte) and the base follow, and with 128 too the claim and the digest
    // (u64). Otherwise a count of receipts does, which only release 0.4.0 sends and uses.

    func encode(into bytes: inout [UInt8]) {
        let kind: UInt8 = terms.map { prepare != nil ? 224 : $0.isDirect ? 96 : 32 } ?? 0
        let flags: UInt8 =
            (wantsDurability ? 1 : 0) | (usesReserve ? 2 : 0) | (needsLock ? 4 : 0)
            | (isResent ? 8 : 0) | (keepsLock ? 16 : 0) | kind
        let (timeoutMs, sequence, lock, size) = (timeoutMs, sequence, lock, record.count)
        bytes.append(addingCapacity: 1 + 4 * UInt64.varintSizeMax) { out in
            out.appendVarint(UInt64(timeoutMs))
            out.appendVarint(sequence)
            out.appendVarint(lock)
            out.append(flags)
            out.appendVarint(UInt64(size))
        }
        bytes.append(contentsOf: record)
        guard let terms else { return bytes.append(0) }
        terms.ballot.encode(into: &bytes)
        bytes.append(terms.scope)
        terms.base.encode(into: &bytes)
        guard let prepare else { return }
        prepare.claim.encode(into: &bytes)
        bytes.appendLittleEndian(prepare.fingerprint)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        guard let timeoutMs = UInt32(exactly: try reader.readVarint()) else {
            throw .invalid("timeout")
        }
        self.timeoutMs = timeoutMs
        sequence = try reader.readVarint()
        lock = try reader.readVarint()
        let flags = try reader.readByte()
        guard flags < 64 || flags & 96 == 96 else { throw .invalid("flags") }
        (wantsDurability, usesReserve) = (flags & 1 != 0, flags & 2 != 0)
        (needsLock, isResent, keepsLock) = (flags & 4 != 0, flags & 8 != 0, flags & 16 != 0)
        record = try reader.readSized()
        guard flags & 32 != 0 else {
            try reader.skipReceipts()
            return
        }
        terms = ProposalTerms(
            ballot: try Ballot(from: &reader), scope: try reader.readByte(),
            base: try Ballot(from: &reader), isDirect: flags & 64 != 0)
        guard flags & 128 != 0 else { return }
        prepare = DirectPrepare(
            claim: try TransactionClaim(from: &reader), fingerprint: try reader.readLittleEndian())
    }
}

/// What a transaction's intent carries if no locking round has come before it.
public struct DirectPrepare: Sendable, Equatable {
    public let claim: TransactionClaim
    /// The digest of the copy on which its commands have run.
    public let fingerprint: UInt64

    public init(claim: TransactionClaim, fingerprint: UInt64) {
        (self.claim, self.fingerprint) = (claim, fingerprint)
    }
}
/// The response to a check or a lock of a replica that has more to show than its copy.
public struct ShownCopy: Sendable, Equatable {
    /// What it has promised instead of the lock's ballot, which was too low; otherwise zero.
    public var raised: Ballot
    public var intent: AcceptedProposal?
    /// As in `differs`; nil for `same`.
    public var record: [UInt8]?

    public init(raised: Ballot, intent: AcceptedProposal?, record: [UInt8]?) {
        (self.raised, self.intent, self.record) = (raised, intent, record)
    }

    // On the wire: the ballot, and then each of the others behind a byte that is 1 if it is there.

    func encode(into bytes: inout [UInt8]) {
        raised.encode(into: &bytes)
        bytes.append(intent == nil ? 0 : 1)
        intent?.encode(into: &bytes)
        bytes.append(record == nil ? 0 : 1)
        if let record { bytes.appendSized(record) }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        raised = try Ballot(from: &reader)
        intent = try reader.readFlag() ? try AcceptedProposal(from: &reader) : nil
        record = try reader.readFlag() ? try reader.readSized() : nil
    }
}
