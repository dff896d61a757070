internal import MartletCommands
internal import MartletInjection
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement

extension Request.Kind {
    /// What the stages other than `execute` ask about a kind.
    struct Traits: OptionSet {
        let rawValue: UInt8

        /// Its own quorums say whom it asks, and it takes a lock only if it meets one.
        static let isUnlocked = Traits(rawValue: 1)
        static let locksKey = Traits(rawValue: 2)
        static let opensBranch = Traits(rawValue: 4)
        static let continuesBranch = Traits(rawValue: 8)
        static let sharesProposals = Traits(rawValue: 16)
        static let streamsReply = Traits(rawValue: 32)
        /// It needs its key's loop, but not its object.
        static let isHosted = Traits(rawValue: 64)
    }

    @inline(__always) var traits: Traits {
        switch self {
        case .plain: [.isUnlocked, .sharesProposals]
        case .streamedRead: [.isUnlocked, .streamsReply]
        case .optimisticRead: []
        case .stateDependent: [.locksKey, .sharesProposals]
        case .begin: [.locksKey, .opensBranch]
        case .step: [.continuesBranch]
        case .transaction: [.isHosted]
        }
    }
}

extension Request {
    @inline(__always) var locksKey: Bool { kind.traits.contains(.locksKey) }
    @inline(__always) var opensBranch: Bool { kind.traits.contains(.opensBranch) }
    @inline(__always) var continuesBranch: Bool { kind.traits.contains(.continuesBranch) }
    @inline(__always) var streamsReply: Bool { kind.traits.contains(.streamsReply) }
    @inline(__always) var isHosted: Bool { kind.traits.contains(.isHosted) }
    @inline(__always) var isTransactionStep: Bool { opensBranch || continuesBranch }
    @inline(__always) var isBlindWrite: Bool {
        kind.traits.contains(.isUnlocked) && operation.kind == .blindWrite
    }

    /// - Parameter hasLocks: whether the proposal has those of a locking round.
    @inline(__always)
    func sharesProposal(hasLocks: Bool) -> Bool {
        kind.traits.contains(.sharesProposals) && (hasLocks || !locksKey)
            && operation.engineOperation == nil
    }

    /// Sets the request's kind, and the quorums that its key demands.
    @inline(__always)
    mutating func classify(_ context: inout ShardContext) {
        if context.routing.regions.areSeveral { adaptToRegions(&context) }
        if let step = operation.transactionStep {
            kind = if case .begin = step.kind { .begin } else { .step }
        } else if ticket?.isRetry == true || operation.isSettlement {
            (kind, isRecovery) = (.stateDependent, true)
        } else if operation.isTransaction {
            kind = .transaction
        } else {
            lockIfOrdered(context)
        }
        if context.routing.mayHaveStrictKeys { requirePrimariesIfStrict(&context) }
    }

    @inline(__always)
    mutating func lockIfOrdered(_ context: borrowing ShardContext) {
        guard operation.kind == .readModifyWrite, operation.readsReplicas, !isTransactionStep,
            context.isOrdered(key) || operation.alwaysLocks
        else { return }
        kind = .stateDependent
    }

    /// No fallback node counts for a strict key, unless a read or a `SET` has lowered its quorum.
    @inline(never)
    private mutating func requirePrimariesIfStrict(_ context: inout ShardContext) {
        guard context.routing.isStrict(key) else { return }
        let primaries = context.routing.replicas(of: key).primaries
        guard kind.traits.contains(.isUnlocked) else {
            return consistency.raise([.r, .pr, .w, .pw], toMajorityOf: primaries)
        }
        if injected(.strictReadsFallBack) { return }
        guard operation.mayRunInBlock, !context.routing.isFollowing else { return }
        if readsMajority(of: primaries) { consistency.raise([.pr], toMajorityOf: primaries) }
        if writesMajority(of: primaries) { consistency.raise([.pw], toMajorityOf: primaries) }
    }

    private func readsMajority(of primaries: Int) -> Bool {
        2 * consistency.bounded(by: primaries).r > primaries
    }

    /// Whether it is refused while a majority of its key's primaries is gone.
    @inline(never)
    func needsMajority(of replicas: ReplicaSet, _ context: borrowing ShardContext) -> Bool {
        if isRecovery { return true }
        if injected(.runsWithoutMajority) { return false }
        // Its `pr` asks for every acknowledged write, and only a majority of both sets can tell
        // whether an intent is one.
        if replicas.nextPrimaries != nil, operation.kind == .read,
            2 * consistency.bounded(by: replicas.primaries).pr > replicas.primaries
        {
            return true
        }
        guard context.atomicity(of: key) != .available else { return false }
        if stableSinceNs != nil || claim?.mayWrite == false {
            return readsMajority(of: replicas.primaries)
        }
        if case .eviction = origin { return false }
        // A reinsertion that is refused loses its element.
        return opensBranch
            || !continuesBranch && operation.kind == .readModifyWrite && operation.readsReplicas
                && !operation.isReinsertion
    }

    /// Whether its round must lock a majority, and its write must be a proposal.
    @inline(__always)
    func locksMajority(of replicas: ReplicaSet, _ context: borrowing ShardContext) -> Bool {
        context.usesMajorities(replicas)
            && (context.isOrdered(key) || operation.alwaysLocks || isRecovery
                || context.routing.isFollowing && opensBranch)
    }

    /// Whether it is a `SET` that must not be concurrent with any other write of its key.
    @inline(__always)
    func isOrderedAssignment(among replicas: ReplicaSet, _ context: borrowing ShardContext) -> Bool
    {
        isBlindWrite && operation.engineOperation == nil && writesMajority(of: replicas.primaries)
            && context.isOrdered(key)
    }
}

extension Consistency {
    /// The same with at least a majority for r and w, and for dw unless that is 0: a majority that
    /// has lost a proposal rules it out, whatever the others have synced.
    @inline(__always)
    func withMajorities(of replicas: ReplicaSet) -> Consistency {
        var result = among(replicas.primaries)
        let count = max(replicas.primaries, replicas.otherPrimaries)
        if 2 * min(result.r, result.w) <= count { result.raise([.r, .w], toMajorityOf: count) }
        if result.dw > 0 { result.raise([.dw], toMajorityOf: count) }
        return result
    }

    /// Whether a write needs the same acknowledgements under both. A moving partition has two sets
    /// of replicas, and quorums that are equal in one can differ in the other.
    @inline(__always)
    func writesLike(_ other: Consistency, in replicas: ReplicaSet) -> Bool {
        func areEqual(among count: Int) -> Bool {
            let (left, right) = (bounded(by: count), other.bounded(by: count))
            return (left.w, left.pw, left.dw) == (right.w, right.pw, right.dw)
        }
        return isEach == other.isEach && areEqual(among: replicas.primaries)
            && areEqual(among: replicas.otherPrimaries)
    }

    mutating func raise(_ names: [Quorums.Name], toMajorityOf primaries: Int) {
        var quorums = quorums
        for name in names where 2 * (quorums[name]?.count(of: primaries) ?? 0) <= primaries {
            quorums[name] = .quorum
        }
        self = replaced(by: quorums)
    }
}

extension Request {
    /// The reply to a linearizable read is held until a quorum has confirmed the leader.
    @inline(never)
    func mayBeAnsweredAtOnce(_ context: inout ShardContext) -> Bool {
        operation.kind == .read && !context.routing.access(to: key).isLogged
    }
}
