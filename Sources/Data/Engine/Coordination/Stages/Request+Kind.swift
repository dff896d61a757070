internal import MartletCommands
internal import MartletInjection
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

extension Request {
    /// Sets the request's kind, and the quorums that its key demands.
    @inline(__always)
    mutating func classify(_ context: inout ShardContext) {
        if context.routing.regions.areSeveral { Coordination.adaptToRegions(&self, &context) }
        if let step = operation.transactionStep {
            kind = if case .begin = step.kind { .begin } else { .step }
        } else if ticket?.isRetry == true || operation.isSettlement {
            (kind, isRecovery) = (.stateDependent, true)
        } else if operation.kind == .readModifyWrite, operation.readsReplicas,
            context.isOrdered(key) || operation.alwaysLocks
        {
            kind = .stateDependent
        }
        if context.routing.mayHaveStrictKeys { requirePrimariesIfStrict(&context) }
    }

    /// No fallback node counts for a strict key, unless a read or a `SET` has lowered its quorum.
    @inline(never)
    private mutating func requirePrimariesIfStrict(_ context: inout ShardContext) {
        guard context.routing.isStrict(key) else { return }
        let primaries = context.routing.replicas(of: key).primaries
        guard kind == .plain || kind == .streamedRead else {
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
        guard context.atomicity(of: key) != .available else { return false }
        if stableSinceNs != nil || kind == .begin && claim?.mayWrite == false {
            return readsMajority(of: replicas.primaries)
        }
        if case .eviction = origin { return false }
        // A reinsertion that is refused loses its element.
        return kind == .begin
            || kind != .step && operation.kind == .readModifyWrite && operation.readsReplicas
                && !operation.isReinsertion
    }
}

extension Request {
    /// Whether it is a `SET` that must not be concurrent with any other write of its key.
    @inline(__always)
    func isOrderedAssignment(among replicas: ReplicaSet, _ context: borrowing ShardContext) -> Bool
    {
        kind == .plain && operation.kind == .blindWrite && operation.engineOperation == nil
            && writesMajority(of: replicas.primaries) && context.isOrdered(key)
    }
}

extension Consistency {
    /// The same with at least a majority for r and w.
    @inline(__always)
    func withMajorities(of replicas: ReplicaSet) -> Consistency {
        var result = among(replicas.primaries)
        if 2 * min(result.r, result.w) <= max(replicas.primaries, replicas.otherPrimaries) {
            result.raise([.r, .w], toMajorityOf: max(replicas.primaries, replicas.otherPrimaries))
        }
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
