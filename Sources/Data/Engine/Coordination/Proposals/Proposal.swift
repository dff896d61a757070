internal import MartletCommands
internal import MartletEssentials
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRESP
internal import MartletRecords

/// The writes of one or more commands on a key, which are made on a private copy and stored only
/// once a majority has accepted them.
///
/// Its `WriteRound` has the record and the replies, and takes over when it is chosen.
struct Proposal: InFlight {
    var staged: StagedObject
    /// Pinned once it is sent.
    let handle: CacheHandle
    /// The command that made its first write. The others are the round's attached commands.
    let first: PendingCommand
    var round: KeyRound
    /// Nil at feature level 5.
    let terms: ProposalTerms?
    /// The ID of its `WriteRound`.
    var id: UInt64 = 0
    var startedNs: UInt64 = 0
    /// When it last waited for a stall of the majority to end.
    var stalledNs: UInt64 = 0
    var writeCount: UInt64 = 0
    /// Of all its writes.
    var needs = WriteNeeds(.deletion, isPartial: true)
    /// The keyspace notifications of its writes, while the feed is on.
    var changes: [(origin: Request.Origin, events: [KeyEvent])] = []
    /// Those of its base, and of its forwarded commands.
    var receipts = Receipts()

    var key: ObjectKey { first.request.key }

    /// - Parameter needsLock: see `Votes`.
    @inline(__always)
    init(
        _ staged: StagedObject, _ handle: CacheHandle, first: PendingCommand, _ round: KeyRound,
        needsLock: Bool = false, _ context: borrowing ShardContext
    ) {
        (self.staged, self.handle, self.first, self.round) = (staged, handle, first, round)
        let storesOwn = !round.ballot.isZero && context.settings.acknowledgesDurable
        _ = self.round.apply(.drafted(needsLock: needsLock, storesOwn: storesOwn))
        guard !round.ballot.isZero else {
            terms = nil
            return
        }
        let (scope, versions) = (context.scope(of: first.request.key), staged.base.versions)
        invariant(
            round.ballot > versions[scope], "rule 1: a ballot is not above its base's version")
        terms = .init(
            ballot: round.ballot, scope: scope, base: versions[scope], isDirect: !round.hasMajority)
        receipts = Receipts(decoding: versions.receipts(in: scope), nowMs: context.now.wallMs)
    }

    func find(_ ticket: Ticket, _ context: borrowing ShardContext) -> Receipts.Finding {
        receipts.find(
            ticket, orIn: staged.base.versions, besides: terms?.scope ?? 0,
            nowMs: context.now.wallMs)
    }

    /// Keeps the reply as the request's receipt if it has a ticket, and returns it.
    @inline(__always)
    mutating func record(_ reply: Reply, of request: Request) -> Reply {
        if let ticket = request.ticket { receipts.record(reply, for: ticket) }
        return reply
    }

    /// False if this replica has merged a higher version, and so can no longer accept it.
    func isCurrent(_ store: inout ReplicaStore) -> Bool {
        guard let terms else { return true }
        return store.withObject(handle) { $0.versions[terms.scope] <= terms.ballot }
    }

    /// Stores it here. Returns false if this replica cannot.
    func commit(
        _ record: [UInt8], _ replies: inout Replies, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        let isBacked = terms != nil && store.isBacked(handle, context)
        guard store.commitOrMerge(staged, record: record, to: handle, &context) else {
            return false
        }
        if isBacked { store.markBacked(handle) }
        // A repair may have brought the record already, in a batch that is written.
        context.batches.noteStore()
        context.counters.writes += writeCount
        context.counters.proposedWrites += writeCount
        noteChanges(&replies, context)
        if staged.isAdopted, context.feed.isOn {
            context.emit(KeyChange(key: key, events: []), after: context.batches.holdForStores)
        }
        return true
    }

    func noteChanges(_ replies: inout Replies, _ context: borrowing ShardContext) {
        for (origin, events) in changes {
            replies.unansweredChanges[origin] = KeyChange(
                key: key, events: context.feed.wanted(events))
        }
    }
}
