internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// The proposals that this replica has accepted, and does not know to be chosen: its *intents*.
///
/// A key has at most one, which is stored beside its record and never merged unless it is chosen.
/// It is *open* until the key's version reaches its ballot, and the batch that stores that version
/// deletes it. docs/internals/ballots.md has the protocol.
struct Acceptor: Sendable {
    /// An intent's record, decoded.
    enum Contents: Sendable {
        case whole(Delta)
        indirect case patch(ObjectPatch)

        var head: Object {
            switch self {
            case .whole(let delta): delta.head
            case .patch(let patch): patch.head
            }
        }
    }

    struct Intent: Sendable {
        let proposal: AcceptedProposal
        let proposer: NodeNumber
        /// Nil after a restart, and once they are taken.
        fileprivate var contents: Contents?
        /// Of the topology at its arrival; 0 after a restart.
        fileprivate let epoch: UInt64
        fileprivate let acceptedNs: UInt64
        /// From when on the acceptance counts.
        var hold = Hold.none
        /// When an earlier run has accepted it, in ms since 1970; nil if this one has.
        var restoredFromMs: UInt64?
        /// When its notice is overdue, and after that, when it is next to be finished.
        fileprivate var dueNs: UInt64
        /// Whether commands no longer wait for its notice, and lock the key instead.
        fileprivate(set) var isOverdue = false
    }

    /// How a replica answers a proposal.
    enum Verdict: Equatable {
        case accept
        /// It has accepted or merged this very proposal.
        case known
        case outbid(Ballot)
        /// A direct proposal lacks something that the replica has.
        case conflict
    }

    /// How long a notice may take; for a global key, more than any round trip.
    private static let (noticeNs, remoteNoticeNs): (UInt64, UInt64) = (100_000_000, 500_000_000)
    private static let finishNs: UInt64 = 900_000_000
    private static let finishedAtOnceMax = 256
    private static let countMax = 1 << 18
    private static let shownSizeMax = 4096

    var promises = Promises()
    /// The keys whose intents have closed, become overdue, or may be stored by now.
    var settled = Outbox<ObjectKey>()
    private var intents = KeyTable<Intent>()
    /// The keys whose grants wait until their intents are stored.
    private var unstored = KeyTable<Void>()
    private var bytes = 0

    @inline(__always) var isEmpty: Bool { intents.isEmpty }
    var keys: [ObjectKey] { intents.keys }
    var hasOverdue: Bool { intents.values.contains(where: \.isOverdue) }

    /// Moves wait for the intents that can be finished. The majority that others lack may need a
    /// move first.
    func oldestEpoch(_ context: ShardContext) -> UInt64 {
        var (context, oldest) = (context, context.routing.epoch)
        if injected(.movesPastIntents) { return oldest }
        for index in intents.keys.indices where intents.values[index].epoch < oldest {
            let replicas = context.routing.replicas(of: intents.keys[index])
            var isMergedAlone = context.routing.isMajorityLost(replicas)
            if injected(.movesPastLastIntent) { isMergedAlone = false }
            guard !replicas.isUnverified, context.hasMajority(replicas) || isMergedAlone else {
                continue
            }
            oldest = intents.values[index].epoch
        }
        return oldest
    }
    func isFull(_ settings: borrowing ShardSettings) -> Bool {
        intents.count >= Self.countMax || bytes >= 2 * settings.writeBytesMax
    }

    @inline(__always)
    func contains(_ key: ObjectKey) -> Bool { !isEmpty && intents.contains(key) }

    @inline(__always)
    subscript(key: ObjectKey) -> Intent? {
        isEmpty ? nil : intents.index(of: key).map { intents.values[$0] }
    }

    /// Whether the key's locks wait, in which case `settled` names it later.
    ///
    /// A grant shows the intent, and so has to wait until that is stored. It also waits for the
    /// notice if showing the record, or adopting it, would cost more.
    mutating func delaysGrants(on key: ObjectKey, _ context: borrowing ShardContext) -> Bool {
        guard let intent = self[key] else { return false }
        if !intent.isOverdue,
            intent.proposal.record.count > Self.shownSizeMax || context.isGlobal(key)
        {
            return true
        }
        guard !context.batches.isReached(intent.hold) else { return false }
        if !unstored.contains(key) { unstored.insert((), for: key) }
        return true
    }
    /// More batches are written or durable.
    @inline(__always)
    mutating func noteStored(_ context: inout ShardContext) {
        guard !unstored.isEmpty else { return }
        for key in exchange(&unstored, with: KeyTable()).keys { settled.post(key, &context) }
    }

    /// Whether a key at these positions has an intent from `startedNs` or earlier.
    func hasIntent(in positions: ClosedRange<Position>, startedNs: UInt64) -> Bool {
        intents.keys.indices.contains {
            positions.contains(intents.keys[$0].position)
                && intents.values[$0].acceptedNs <= startedNs
        }
    }

    // MARK: Accepting

    /// - Parameter version: of the replica's copy, in the proposal's scope.
    func judge(_ terms: ProposalTerms, on key: ObjectKey, version: Ballot, hasLock: Bool)
        -> Verdict
    {
        let open = isEmpty ? nil : intents.index(of: key).map { intents.values[$0].proposal.ballot }
        if terms.ballot == version || terms.ballot == open { return .known }
        var promised = max(version, open ?? .zero, promises.highest(at: key.position))
        if injected(.ignoresPromises) { promised = max(version, open ?? .zero) }
        // A direct proposal asks for a new promise, unless its lock here is that promise.
        let isPromised = terms.ballot == promised && (hasLock || !terms.isDirect)
        guard terms.ballot > promised || isPromised else { return .outbid(promised) }
        guard terms.isDirect else { return .accept }
        if injected(.directBesideIntent) { return .accept }
        return open == nil && version <= terms.base ? .accept : .conflict
    }

    /// Stores the proposal as the key's intent, in place of an earlier one.
    mutating func accept(
        _ proposal: AcceptedProposal, _ contents: consuming Contents?, of key: ObjectKey,
        from proposer: NodeNumber,
        _ context: inout ShardContext
    ) {
        promises.promise(proposal.ballot, at: key.position, &context)
        if let index = intents.index(of: key) {
            let earlier = intents.remove(at: index).proposal
            invariant(
                earlier.ballot < proposal.ballot, "rule 2: an intent has replaced a higher one")
            bytes -= earlier.record.count
        }
        context.write(
            BallotRecords.storing(
                .init(
                    key: key, flushStamp: context.routing.flushStamp.rawValue,
                    acceptedMs: context.clock.latestStamp(context.now).wallMs, proposer: proposer,
                    proposal: proposal)))
        context.work.noteStored(bytes: proposal.record.count)
        let waitNs = context.isGlobal(key) ? Self.remoteNoticeNs : Self.noticeNs
        insert(
            Intent(
                proposal: proposal, proposer: proposer, contents: contents,
                epoch: context.routing.epoch, acceptedNs: context.now.monotonicNs,
                hold: Hold(
                    batch: context.batches.open, isDurable: context.settings.acknowledgesDurable),
                dueNs: context.now.monotonicNs + waitNs), for: key)
    }

    private mutating func insert(_ intent: consuming Intent, for key: ObjectKey) {
        bytes += intent.proposal.record.count
        intents.insert(intent, for: key)
    }

    mutating func restore(_ records: BallotRecords, _ context: inout ShardContext) {
        promises.restore(ceiling: records.ceiling)
        for found in records.intents
        where context.isOfThisShard(context.routing.partition(of: found.key)) {
            var isKept = found.flushStamp == context.routing.flushStamp.rawValue
            if injected(.forgetsAcceptances) { isKept = false }
            insert(
                Intent(
                    proposal: found.proposal, proposer: found.proposer, contents: nil, epoch: 0,
                    acceptedNs: 0, restoredFromMs: found.acceptedMs, dueNs: 0,
                    isOverdue: true), for: found.key)
            if !isKept { drop(found.key, &context) }
        }
    }

    // MARK: Closing

    /// What to merge if the key's intent has this ballot. Moving the contents out spares their
    /// copy.
    @inline(__always)
    mutating func takeContents(at ballot: Ballot, of key: ObjectKey) -> (
        contents: Contents?, record: [UInt8], proposer: NodeNumber
    )? {
        guard let index = intents.index(of: key), intents.values[index].proposal.ballot == ballot
        else { return nil }
        return (
            intents.values[index].contents.take(), intents.values[index].proposal.record,
            intents.values[index].proposer
        )
    }
    /// Deletes the key's intent if a copy with these versions has closed it.
    mutating func close(_ key: ObjectKey, by versions: Versions, _ context: inout ShardContext) {
        guard let index = intents.index(of: key) else { return }
        let (ballot, scope) = (
            intents.values[index].proposal.ballot, intents.values[index].proposal.scope
        )
        if versions.closes(ballot, in: scope, of: key, context) { drop(at: index, &context) }
    }

    mutating func drop(_ key: ObjectKey, _ context: inout ShardContext) {
        if let index = intents.index(of: key) { drop(at: index, &context) }
    }

    private mutating func drop(at index: Int, _ context: inout ShardContext) {
        let key = intents.keys[index]
        bytes -= intents.remove(at: index).proposal.record.count
        context.write(BallotRecords.deleting(intentOf: key))
        settled.post(key, &context)
    }

    /// Drops the intents of keys that have moved away.
    mutating func dropMoved(_ context: inout ShardContext) {
        for key in intents.keys where !context.routing.allReplicas(of: key).isStoredHere {
            drop(key, &context)
        }
    }

    /// A flush has removed all records, and their versions with them.
    mutating func dropAll(_ context: inout ShardContext) {
        for key in intents.keys { drop(key, &context) }
        promises.forgetAll()
    }

    // MARK: Time

    /// Marks the intents that are overdue. Returns the keys whose intents this replica must finish.
    mutating func review(_ context: inout ShardContext) -> [ObjectKey] {
        let nowNs = context.now.monotonicNs - min(context.now.monotonicNs, context.diskAllowanceNs)
        var due: [ObjectKey] = []
        for index in intents.keys.indices
        where intents.values[index].dueNs <= nowNs && due.count < Self.finishedAtOnceMax {
            let key = intents.keys[index]
            intents.values[index].dueNs = nowNs + Self.finishNs
            let replicas = context.routing.replicas(of: key)

            if !exchange(&intents.values[index].isOverdue, with: true) {
                settled.post(key, &context)
            } else if !replicas.isUnverified {
                due.append(key)
            }
        }
        return due
    }
}

extension Versions {
    /// Whether a copy with these versions has the proposal with that ballot, or has ruled it out.
    /// The key's scope may have changed since.
    @inline(__always)
    func closes(
        _ ballot: Ballot, in scope: UInt8, of key: ObjectKey, _ context: borrowing ShardContext
    ) -> Bool {
        ballot <= self[scope] || ballot <= self[context.scope(of: key)]
    }
}
