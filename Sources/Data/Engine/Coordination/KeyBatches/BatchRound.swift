internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// One `KeyBatch` on its way to the same peers: a phase of a transaction, or the reads of a
/// multi-key command.
///
/// Invariant: every peer that has responded has served every member that is left. A member that
/// meets anything unusual leaves, and continues with the messages and rounds of a single key.
struct BatchRound: InFlight {
    enum Work: Sendable {
        /// The entry is pinned.
        case check(CacheHandle)
        /// The entry is pinned, and locked here in this round's name.
        case lock(CacheHandle)
        /// The intent is stored here.
        case prepare(Reply)
        /// The write is stored here. Only the peers still have these locks.
        case commit(StoredWrite, HeldLocks)

        var handle: CacheHandle? {
            switch self {
            case .check(let handle), .lock(let handle): handle
            case .prepare, .commit: nil
            }
        }

        var reply: Reply? {
            switch self {
            case .check, .lock: nil
            case .prepare(let reply): reply
            case .commit(let write, _): write.reply
            }
        }
    }

    struct Member: InFlight {
        var command: PendingCommand
        let replicas: ReplicaSet
        let work: Work
    }

    /// What the members of a round have in common, besides their peers.
    struct Terms: Equatable, Sendable {
        /// With times by this node's clock.
        let action: KeyBatch.Action
        let peerCount: Int
        /// How many of the peers must serve a member before it is answered.
        let needed: Int
    }

    let terms: Terms
    let peers: [NodeNumber]
    let startedNs: UInt64
    /// When its members leave, so that they have time left on their own.
    var dueNs = UInt64.max
    /// Nil once it has left. The item of the same index is its part of the message.
    var members: [Member?] = []
    var items: [KeyBatch.Item] = []
    var view: PlacementView
    /// The bytes of its records.
    var size = 0
    /// The last write batch that has changed a member's key or intent here.
    var batch: UInt64 = 0
    /// By index in `peers`.
    var awaited: PlaceSet
    /// What its locks promise, once it is sent; zero for nothing.
    var ballot = Ballot.zero
    var isSent = false
    /// Only a commit goes on after that, until every peer has responded.
    var isAnswered = false

    var isCheck: Bool { if case .check = terms.action { true } else { false } }
    var isCommit: Bool { if case .commit = terms.action { true } else { false } }

    var wantsDurability: Bool {
        switch terms.action {
        case .check, .lock: false
        case .prepare(_, let wantsDurability), .commit(_, let wantsDurability): wantsDurability
        }
    }

    @inline(__always)
    fileprivate mutating func add(
        _ member: consuming Member, _ item: consuming KeyBatch.Item, size: Int, batch: UInt64
    ) {
        if member.replicas.view.fence > view.fence { view = member.replicas.view }
        let timeoutMs = member.command.request.consistency.timeoutMs
        dueNs = min(dueNs, member.command.arrivedNs + UInt64(timeoutMs) * 500_000)
        (self.size, self.batch) = (self.size + size, max(self.batch, batch))
        items.append(item)
        members.append(consume member)
    }

    /// Answers the steps that have stored something, once that is safe here too. Returns how many.
    mutating func acknowledge(_ replies: inout Replies, _ context: inout ShardContext) -> Int {
        let isDurable = context.settings.acknowledgesDurable || wantsDurability
        let hold = context.batches.left(of: Hold(batch: batch, isDurable: isDurable))
        var count = 0
        for index in members.indices {
            members[index]?.update { member in
                guard let reply = member.work.reply else { return }
                replies.respond(to: member.command.request.origin, reply, after: hold, &context)
                count += 1
            }
        }
        isAnswered = true
        return count
    }

    var awaitedNodes: [NodeNumber] { peers.indices.filter(awaited.contains).map { peers[$0] } }
}

/// The batch rounds of a shard, with their totals.
struct BatchRounds: Sendable {
    private static let sizeMax = 256 << 10
    /// How many of the latest unsent rounds a key may join.
    private static let candidatesMax = 8

    var rounds = FlightTable<BatchRound>(.batch)
    /// The rounds that keys may still join. They are sent at the end of the pass.
    var unsent: [UInt64] = []
    /// The commands that have left a round before they ran. They start again at the same time.
    var returned: [PendingCommand] = []
    /// Of the members without a reply.
    var commandCount = 0
    /// Of all rounds.
    private(set) var (keyCount, bytes) = (0, 0)
    /// The peers that have another number of shards than this node. Looked up and never iterated.
    var shardCounts: [NodeNumber: Int] = [:]

    @inline(__always) var isDue: Bool { !unsent.isEmpty || !returned.isEmpty }

    /// An unsent round on these terms whose peers hold the key, each in one shard with the others.
    @inline(__always)
    mutating func round(
        on terms: BatchRound.Terms, for replicas: ReplicaSet, _ partitioning: Partitioning
    ) -> UInt64? {
        for id in unsent.suffix(Self.candidatesMax).reversed() {
            let fits = rounds.update(id) { [shardCounts] round in
                round.items.count < KeyBatch.itemsMax && round.size < Self.sizeMax
                    && round.terms == terms
                    && round.peers.allSatisfy { node in
                        guard replicas.primaryPlace(of: node) != nil else { return false }
                        guard !shardCounts.isEmpty, let count = shardCounts[node] else {
                            return true
                        }
                        let first = Position(rawValue: round.items[0].key.position)
                        return partitioning.shard(of: replicas.partition, among: count)
                            == partitioning.shard(
                                of: partitioning.partition(of: first), among: count)
                    }
            }
            if fits == true { return id }
        }
        return nil
    }

    /// A member must be added before anything else happens.
    mutating func open(
        _ terms: BatchRound.Terms, with peers: [NodeNumber], view: PlacementView, _ now: Now
    ) -> UInt64 {
        invariant(peers.count == terms.peerCount, "a batch lacks a peer")
        var round = BatchRound(
            terms: terms, peers: peers, startedNs: now.monotonicNs, view: view,
            awaited: PlaceSet(first: peers.count))
        round.members.reserveCapacity(16)
        round.items.reserveCapacity(16)
        let id = rounds.insert(round)
        unsent.append(id)
        return id
    }

    /// - Parameter size: of the key's record.
    /// - Parameter batch: the last write batch that concerns the key.
    @inline(__always)
    mutating func add(
        _ member: consuming BatchRound.Member, _ item: consuming KeyBatch.Item, to id: UInt64,
        size: Int = 0, batch: UInt64
    ) {
        (commandCount, keyCount, bytes) = (commandCount + 1, keyCount + 1, bytes + size)
        rounds[existing: id].add(member, item, size: size, batch: batch)
    }

    mutating func remove(_ id: UInt64) -> BatchRound {
        guard let round = rounds.remove(id) else { fatalError("a batch round has ended twice") }
        (keyCount, bytes) = (keyCount - round.items.count, bytes - round.size)
        return round
    }

    /// The rounds whose writes some replica may lack.
    var commitCount: Int { rounds.ids.count { rounds.look($0) { $0?.isCommit == true } } }

    func isCommitting(in positions: ClosedRange<Position>, startedNs: UInt64) -> Bool {
        rounds.ids.compactMap { rounds[$0] }.filter(\.isCommit).flatMap(\.members).contains {
            $0.map {
                $0.command.arrivedNs <= startedNs && $0.replicas.positions.overlaps(positions)
            }
                == true
        }
    }
}
