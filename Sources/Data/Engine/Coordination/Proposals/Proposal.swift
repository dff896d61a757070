internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletPeerProtocol
internal import MartletPlacement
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
    /// Those of its forwarded commands, with times by this node's clock.
    var receipts: [Receipt] = []

    var key: ObjectKey { first.request.key }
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
