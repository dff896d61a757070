internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// The writes of one or more commands on a key, which are made on a private copy and stored only
/// once a majority has accepted them.
///
/// Its `WriteRound` has the record and the replies, and takes over when it is chosen.
struct Proposal: InFlight {
    /// Bounds the work of one round, and what is repeated if it is refused.
    static let (commandsMax, payloadSizeMax) = (1024, 256 << 10)

    var staged: StagedObject
    /// Pinned.
    let handle: CacheHandle
    /// The command that made its first write. The others are the round's attached commands.
    let first: PendingCommand
    var votes: Votes
    /// The round that has taken its locks; 0 if it has only its own replica.
    let lockRound: UInt64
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

    @inline(__always)
    init(
        _ staged: StagedObject, _ handle: CacheHandle, first: PendingCommand, _ locks: HeldLocks,
        needsLock: Bool, _ context: borrowing ShardContext
    ) {
        (self.staged, self.handle, self.first, lockRound) = (staged, handle, first, locks.round)
        let hasBallot = !locks.ballot.isZero
        votes = Votes(
            locks.replicas, locked: locks.places, needsLock: needsLock,
            storesOwn: hasBallot && context.settings.acknowledgesDurable)
        guard hasBallot else {
            terms = nil
            return
        }
        let (scope, versions) = (context.scope(of: first.request.key), staged.base.versions)
        invariant(
            locks.ballot > versions[scope], "a ballot is not above the version that it builds on")
        terms = .init(
            ballot: locks.ballot, scope: scope, base: versions[scope],
            isDirect: !locks.replicas.isMajority(locks.places))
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

    /// Gives the staged object its version, once all commands are evaluated.
    @inline(__always)
    mutating func stamp(_ context: borrowing ShardContext) {
        guard let terms, !staged.isAdopted else { return }
        staged.stamp(receipts.version(at: terms.ballot, in: terms.scope, context))
    }
}

/// The proposals that are being drafted or are in flight, at most one for each key.
struct Proposals: Sendable {
    var table = KeyTable<Proposal>()
    /// Numbers the messages.
    var lastSequence: UInt64 = 0
    var received = ReceivedSequences()
    /// See `ShardSettings.reportsProposals`.
    var reports: [ProposalReport] = []

    @inline(__always) var isEmpty: Bool { table.isEmpty }

    /// Whether this replica has promised the key to a proposal of its own.
    @inline(__always)
    func blocks(_ key: ObjectKey) -> Bool {
        if injected(.acceptsBesideOwnProposal) { return false }
        return table.contains(key)
    }
}
