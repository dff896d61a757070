internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRecords

/// Other coordinators' reads that have met an open intent. It may be chosen and acknowledged, so
/// they wait until it closes or is overdue.
struct ParkedChecks: Sendable {
    struct Parked: Sendable {
        let check: StoreWaiters.PeerCheck
        /// Of that intent. A later one was accepted after the read began, and need not be awaited.
        let ballot: Ballot
        let scope: UInt8
    }

    private var byKey = KeyTable<[Parked]>()
    private(set) var count = 0

    mutating func add(_ parked: Parked, on key: ObjectKey) {
        byKey.values[byKey.index(of: key) ?? byKey.insert([], for: key)].append(parked)
        count += 1
    }

    mutating func take(_ key: ObjectKey) -> [Parked] {
        guard count > 0, let index = byKey.index(of: key) else { return [] }
        count -= byKey.values[index].count
        return byKey.remove(at: index)
    }
}

/// Serving digest checks.
extension Coordination {
    /// - Parameter ignoresIntent: whether the intent that it has waited for is closed.
    mutating func serve(
        _ check: StoreWaiters.PeerCheck, ignoresIntent: Bool = false, _ handle: CacheHandle,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (id, link, kind) = (check.id, check.link, BackgroundRequestKind(of: check.id))
        var key: ObjectKey { store.withEntry(handle) { $0.key } }
        // Such a check names the time of an expiry, which a write that is not merged may have
        // averted.
        if kind == .expiry, case let key = key,
            store.acceptor.contains(key)
                || logs.hasUnappliedWrite(
                    of: key, beforeMs: KeyExpiry(of: key, word: check.fingerprint).atMs)
        {
            return context.refuse(id, .overloaded, link)
        }
        let refusal = ReplicaService.refusal(
            ofCheckBy: .init(round: id, link: link), handle, &lockService, &store, &context)
        if let refusal { return context.refuse(id, refusal, link) }
        // Its lease has ended during a load, and this replica counts as accepting its own proposal.
        if !check.ballot.isZero, proposals.blocks(key) { return context.refuse(id, .locked, link) }
        var intent: AcceptedProposal?
        var looksForIntent = kind == nil && !ignoresIntent && !store.acceptor.isEmpty
        if injected(.readsPassIntents), check.ballot.isZero { looksForIntent = false }
        if looksForIntent, case let key = key, let open = store.acceptor[key] {
            if !open.isOverdue, check.ballot.isZero {
                guard parkedChecks.count < context.settings.parkedMax else {
                    return context.refuse(id, .overloaded, link)
                }
                return parkedChecks.add(
                    .init(check: check, ballot: open.proposal.ballot, scope: open.proposal.scope),
                    on: key)
            }
            intent = store.openIntent(of: handle, &context)
        }
        ReplicaService.compare(check, showing: intent, handle: handle, &store, &context)
    }

    /// The key's intent has closed, or is overdue.
    mutating func noteSettled(
        _ key: ObjectKey, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        for parked in parkedChecks.take(key) {
            guard context.routing.replicas(of: key).isServedHere, let handle = store.peek(key)
            else {
                context.refuse(parked.check.id, .locked, parked.check.link)
                continue
            }
            let isClosed = store.withObject(handle) {
                $0.versions.closes(parked.ballot, in: parked.scope, of: key, context)
            }
            serve(parked.check, ignoresIntent: isClosed, handle, &store, &context)
        }
        if lockService.keyLocks.contains(key) { grantLocks(on: key, &store, &context) }
        wakeAfterWrite(of: key, &store, &context)
    }
}
