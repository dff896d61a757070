public import MartletEssentials

/// What nodes say to each other about keys, and the envelope for what their control planes say.
///
/// Requests travel on a connection that the sender opened, answers come back on the same one; `id`
/// ties them and means nothing to the answering side. Objects and replies are opaque here.
///
/// Requests say how long their sender goes on waiting (`patienceMs`). It counts from the arrival,
/// so that nobody's wall clock matters: a replica that comes to a request later than that drops
/// what nobody waits for, and says so (`late`).
public enum PeerMessage: Sendable, Equatable {
    /// Merge this object; answer `wrote`, or, where the sender wants to hear of it and the result
    /// has more than it has sent, `wroteBeside`. With `usesReserve`, from feature level 4 on, a
    /// replica takes it even below its disk floor. `isChosen`, from level 6 on, says that its
    /// version survives a power failure elsewhere, and `isSpare` that the other replicas suffice
    /// for its quorum.
    case write(
        id: UInt64, key: PeerKey, wantsDurability: Bool, record: [UInt8],
        patienceMs: UInt32 = unlimitedPatienceMs, wantsUncovered: Bool = false,
        usesReserve: Bool = false, isChosen: Bool = false, isSpare: Bool = false)
    /// Keep this object for `target`, which cannot be reached and is to get it later; answer
    /// `wrote`.
    case hint(
        id: UInt64, target: NodeNumber, key: PeerKey, wantsDurability: Bool, record: [UInt8])
    /// You have missed these, all of one partition: merge them; answer `handedOver`.
    case handoff(id: UInt64, entries: [HandoffEntry])
    /// Which hints do you keep of this key? Answer `hintsKept`.
    case hintsWanted(id: UInt64, key: PeerKey)
    /// A `MaintenanceRequest` about a partition; answer `treeTold`.
    case tree(id: UInt64, TreeRequest)
    /// By which topology do you serve now? Answer `epochTold`.
    case epochWanted(id: UInt64)
    /// Do you hold the object with this fingerprint? Answer `same` or `differs`. Unless
    /// `sinceNs` is 0, `same` also means that it has not changed since that time, by the receiver's
    /// monotonic clock. That needs feature level 4.
    case check(
        id: UInt64, key: PeerKey, fingerprint: UInt64, patienceMs: UInt32 = unlimitedPatienceMs,
        sinceNs: UInt64 = 0)
    /// Lock this key, and then answer as to `check`. The lock lasts until `unlock`, and at most for
    /// `patienceMs` unless it is a transaction's. From feature level 3 on.
    case lock(id: UInt64, key: PeerKey, mode: LockMode, fingerprint: UInt64, patienceMs: UInt32)
    /// Release the lock that the request with this ID has asked for. It has no response.
    case unlock(UInt64, PeerKey)
    /// Store this prepared write beside its transaction's lock; answer `wrote`. With ID 0 and no
    /// record, drop it. From feature level 4 on.
    indirect case intent(
        id: UInt64, key: PeerKey, TransactionID, record: [UInt8], wantsDurability: Bool)
    /// Accept this write and answer `wrote`; or store nothing, and answer `outbid` or `refused`.
    /// Acceptance releases its lock.
    indirect case propose(id: UInt64, key: PeerKey, ProposedWrite)
    /// Merge the intent with this ballot. It has no response. From feature level 6 on.
    case chosen(PeerKey, Ballot)
    /// Answer `batchServed`.
    indirect case batch(id: UInt64, KeyBatch)
    /// Only release 0.4.0 sends it, about a forwarded write. It is refused.
    case inquiry(id: UInt64, key: PeerKey)
    /// Answer `same` once the key is loaded and all writes so far are stored.
    case probe(id: UInt64, key: PeerKey)
    /// Send the cells of this collection that a replica with this `CellQuery` lacks; answer
    /// `differs`. From feature level 3 on.
    case cellsWanted(id: UInt64, key: PeerKey, query: [UInt8])
    /// About a blocked client, in either direction. From feature level 3 on.
    indirect case wait(WaitMessage)
    /// About a size bound. From feature level 4 on.
    indirect case bound(BoundMessage)
    /// About a partition's log, in either direction. From feature level 3 on.
    indirect case log(LogMessage)
    /// Coordinate this command; answer `forwarded`.
    indirect case forward(id: UInt64, consistency: PeerConsistency, arguments: [[UInt8]])
    /// Carry out this command, which asks about what the receiver holds; answer `executed`.
    case execute(id: UInt64, arguments: [[UInt8]])
    case wrote(id: UInt64, isDurable: Bool)
    /// It has, beside things that the write has not covered: this is what it holds now.
    /// `wasKnown`: it had heard of the write before.
    case wroteBeside(id: UInt64, isDurable: Bool, wasKnown: Bool, record: [UInt8])
    /// All but those refused are stored; so many bytes may now be under way.
    case handedOver(id: UInt64, windowBytes: UInt64, refused: [HandoffRefusal])
    case hintsKept(id: UInt64, hints: [KeptHint])
    case treeTold(id: UInt64, TreeResponse)
    case epochTold(id: UInt64, epoch: UInt64)
    /// In place of `same` or `differs`. From feature level 6 on, as is the next.
    indirect case shown(id: UInt64, ShownCopy)
    /// A proposal is refused, since the replica has promised this ballot.
    case outbid(id: UInt64, Ballot)
    /// All keys of a batch are served, except those at these indexes.
    case batchServed(id: UInt64, declined: [UInt8])
    case same(id: UInt64)
    /// The sender's own object, empty when it has none.
    case differs(id: UInt64, record: [UInt8])
    /// The answer to a forwarded command, in RESP3.
    case forwarded(id: UInt64, reply: [UInt8])
    /// The answer to a command about a node, in RESP3.
    case executed(id: UInt64, reply: [UInt8])
    case refused(id: UInt64, Refusal)
    /// A message of the control plane (Membership owns its format).
    case control([UInt8])

    /// The number of the request that it answers; nil for requests, and for answers to those that
    /// `requestID` does not count. Each counted request gets one answer, or its connection ends.
    public var answeredID: UInt64? {
        switch self {
        case .wrote(let id, _), .wroteBeside(let id, _, _, _), .same(let id), .differs(let id, _),
            .forwarded(let id, _), .shown(let id, _), .outbid(let id, _), .refused(let id, _),
            .handedOver(let id, _, _), .treeTold(let id, _), .batchServed(let id, _):
            id == 0 ? nil : id
        case .write, .hint, .handoff, .hintsWanted, .tree, .epochWanted, .check, .forward, .execute,
            .lock, .unlock, .chosen, .intent, .propose, .inquiry, .probe, .cellsWanted, .wait,
            .bound, .log,
            .batch, .hintsKept, .epochTold, .executed, .control:
            nil
        }
    }

    /// Of requests that are wanted whenever they come, such as repairs.
    public static let unlimitedPatienceMs = UInt32.max

    /// The number under which an answer is awaited; nil for messages that want none.
    public var requestID: UInt64? {
        switch self {
        case .write(let id, _, _, _, _, _, _, _, _), .check(let id, _, _, _, _),
            .forward(let id, _, _), .hint(let id, _, _, _, _), .handoff(let id, _),
            .tree(let id, _), .propose(let id, _, _), .inquiry(let id, _), .probe(let id, _),
            .lock(let id, _, _, _, _), .cellsWanted(let id, _, _), .intent(let id, _, _, _, _),
            .batch(let id, _):
            id == 0 ? nil : id
        case .unlock, .chosen, .wait, .bound, .log, .hintsWanted, .epochWanted, .execute, .wrote,
            .wroteBeside, .handedOver, .hintsKept, .treeTold, .batchServed,
            .epochTold, .same, .differs, .shown, .outbid, .forwarded, .executed, .refused, .control:
            nil
        }
    }

    /// How long the sender waits for the answer, from the request's arrival on; 0: no longer.
    public var patienceMs: UInt32 {
        switch self {
        case .write(_, _, _, _, let patienceMs, _, _, _, _), .check(_, _, _, let patienceMs, _),
            .lock(_, _, _, _, let patienceMs):
            patienceMs
        case .forward(_, let consistency, _): consistency.timeoutMs
        case .propose(_, _, let write): write.timeoutMs
        case .unlock, .chosen, .intent, .inquiry, .probe, .shown, .outbid, .cellsWanted, .wait,
            .bound, .log, .hint,
            .handoff, .hintsWanted, .tree, .treeTold, .epochWanted, .execute, .wrote, .wroteBeside,
            .batch, .batchServed,
            .handedOver, .hintsKept, .epochTold, .same, .differs, .forwarded, .executed,
            .refused, .control:
            Self.unlimitedPatienceMs
        }
    }

    /// The same request after it has waited for `ms` at the receiver.
    public func waited(ms: UInt64) -> PeerMessage {
        guard ms > 0, patienceMs != Self.unlimitedPatienceMs else { return self }
        let left = UInt32(clamping: UInt64(patienceMs) - min(ms, UInt64(patienceMs)))
        switch self {
        case .write(
            let id, let key, let wantsDurability, let record, _, let wantsUncovered,
            let usesReserve, let isChosen, let isSpare):
            return .write(
                id: id, key: key, wantsDurability: wantsDurability, record: record,
                patienceMs: left, wantsUncovered: wantsUncovered, usesReserve: usesReserve,
                isChosen: isChosen, isSpare: isSpare)
        case .check(let id, let key, let fingerprint, _, let sinceNs):
            return .check(
                id: id, key: key, fingerprint: fingerprint, patienceMs: left, sinceNs: sinceNs)
        case .lock(let id, let key, let mode, let fingerprint, _):
            return .lock(
                id: id, key: key, mode: mode, fingerprint: fingerprint,
                patienceMs: left)
        case .propose(let id, let key, var write):
            write.timeoutMs = left
            return .propose(id: id, key: key, write)
        case .forward(let id, var consistency, let arguments):
            consistency.timeoutMs = left
            return .forward(id: id, consistency: consistency, arguments: arguments)
        case .unlock, .chosen, .intent, .inquiry, .probe, .shown, .outbid, .cellsWanted, .wait,
            .bound, .log, .hint,
            .handoff, .hintsWanted, .tree, .treeTold, .epochWanted, .execute, .wrote, .wroteBeside,
            .batch, .batchServed,
            .handedOver, .hintsKept, .epochTold, .same, .differs, .forwarded, .executed,
            .refused, .control:
            return self
        }
    }

    /// Why a replica did not do what it was asked. On the wire. Never reorder or reuse.
    public enum Refusal: UInt8, Sendable, Equatable {
        /// One side works with a topology that was replaced by one that moves keys.
        case epoch = 1
        /// The stamp is further ahead of the replica's clock than `hlc-drift-max` allows.
        case clock = 2
        case diskFull = 3
        case overloaded = 4
        case corrupt = 5
        /// Not a replica of this key in the topology both know.
        case notReplica = 6
        /// It came to the request after the sender's patience; the request was not carried out.
        case late = 7
        /// The replica's own copy of the object cannot be read.
        case unreadable = 8
        /// The node is about to end, and coordinates nothing new.
        case leaving = 9
        /// A lock may not wait for a transaction's, or a transaction's for another lock. From
        /// feature level 4 on also: a transaction has the key, so ask again.
        case locked = 10
        /// A proposal has not seen the replica's copy. From feature level 5 on, as are the rest.
        case conflict = 11
        /// The replica already has a proposal's record, which it may not have accepted.
        case merged = 12
        /// The coordinator cannot tell whether a command with a ticket has run, so retry it.
        case fenced = 13
        /// A forwarded command has not run, and can have no receipt: send it without a ticket.
        case noReceipt = 14
        /// A transaction that is still running or being recovered has the key.
        case busy = 15
        /// The replica is about to get the partition as a stream, and takes only the writes that
        /// need it. From feature level 6 on.
        case refilling = 16
    }
}

/// A key with its position, so that nobody hashes it twice.
public struct PeerKey: Sendable, Equatable {
    public var position: UInt64
    public var bytes: [UInt8]

    public init(position: UInt64, bytes: [UInt8]) {
        self.position = position
        self.bytes = bytes
    }
}

/// One of the objects that a holder of hints hands over.
public struct HandoffEntry: Sendable, Equatable {
    public var key: PeerKey
    public var record: [UInt8]

    public init(key: PeerKey, record: [UInt8]) {
        self.key = key
        self.record = record
    }

    /// In bytes, on the wire, but for the lengths.
    public var size: Int { 8 + key.bytes.count + record.count }
}

/// A hint as its holder tells an admin of it.
public struct KeptHint: Sendable, Equatable {
    public var target: NodeNumber
    public var record: [UInt8]

    public init(target: NodeNumber, record: [UInt8]) {
        self.target = target
        self.record = record
    }
}

/// Which of a handoff's objects was not stored, and why.
public struct HandoffRefusal: Sendable, Equatable {
    /// Counted from 0, as they were sent.
    public var index: Int
    public var reason: PeerMessage.Refusal

    public init(index: Int, reason: PeerMessage.Refusal) {
        self.index = index
        self.reason = reason
    }
}

/// The numbers under which a forwarded command is to be coordinated. In the place of one may stand
/// 0x81 for a majority of the replicas, or 0x82 for all.
public struct PeerConsistency: Sendable, Equatable {
    public var r: UInt8
    public var w: UInt8
    public var pr: UInt8
    public var pw: UInt8
    public var dw: UInt8
    /// What is left of the client's patience; 0: nothing.
    public var timeoutMs: UInt32
    /// Unless 0, the sender has release 0.4.0 and would inquire about the command. It is refused.
    public var receiptWindowMs: UInt32 = 0
    /// Set if the command may write only by a proposal, which then records a receipt.
    public var ticket: Ticket?
    /// Greater than that of every write handed over before on the connection: none is carried out
    /// twice. 0 for what only reads.
    public var sequence: UInt64 = 0
    /// By the receiver's monotonic clock, in ns: from then on a write must not be begun, since its
    /// sender has given it up.
    public var beginByNs: UInt64 = .max

    public init(r: UInt8, w: UInt8, pr: UInt8, pw: UInt8, dw: UInt8, timeoutMs: UInt32) {
        self.r = r
        self.w = w
        self.pr = pr
        self.pw = pw
        self.dw = dw
        self.timeoutMs = timeoutMs
    }
}
