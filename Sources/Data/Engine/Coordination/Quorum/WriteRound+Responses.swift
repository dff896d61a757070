internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletReplication

/// What a write does about each replica's response or failure.
extension WriteRound {
    typealias Progress = (outcome: WriteQuorum.Effect, isHeld: Bool, isSettled: Bool)

    func message(id: UInt64, timeoutMs: UInt32, isSpare: Bool = false) -> PeerMessage {
        .write(
            id: id, key: PeerKey(key), wantsDurability: quorum.wantsDurability, record: record,
            patienceMs: timeoutMs, usesReserve: usesReserve, isChosen: isChosen, isSpare: isSpare)
    }

    /// The primaries that the quorum can do without, each by itself: see
    /// `ReplicaStore.awaitsRefill`.
    @inline(__always)
    func sparePlaces(_ context: borrowing ShardContext) -> PlaceSet {
        guard context.routing.usesBallots, replicas.holders == replicas.primaries else {
            return PlaceSet()
        }
        var serving = PlaceSet()
        for place in 0..<replicas.primaries
        where context.routing.fitness(of: replicas.nodes[place]) == .serving {
            serving.insert(place)
        }
        let (all, requirement) = (PlaceSet(first: replicas.primaries), quorum.requirement)
        let surplus = serving.count - max(requirement.w, requirement.pw, requirement.dw)
        return surplus > 0 ? all : surplus == 0 ? all.subtracting(serving) : PlaceSet()
    }

    @inline(__always)
    mutating func progress(_ outcome: WriteQuorum.Effect) -> Progress {
        if outcome == .acknowledge, !reports.isEmpty { isHeld = true }
        return (outcome, isHeld, quorum.isSettled)
    }

    /// Counts the node.
    @inline(__always)
    mutating func noteStored(
        by node: NodeNumber, isDurable: Bool, report: Report?, _ context: inout ShardContext
    ) -> WriteQuorum.Effect {
        guard let place = place(of: node) else { return .none }
        if quorum.isPending(place) {
            if place >= replicas.holders {
                let size = max(quorum.requirement.w, quorum.requirement.dw)
                guard countedFallbacks < context.fallbacksAllowed(inQuorumOf: size, key, replicas)
                else {
                    return quorum.apply(.failed(place))
                }
                countedFallbacks += 1
            }
            if let report {
                reports.append(report)
            } else if place < replicas.primaries, node != context.routing.node {
                plainAcknowledgements += 1
            }
        }
        return quorum.apply(.stored(by: place, isDurable: isDurable))
    }

    /// Sends a hint for a failed place to the next fallback. Returns what this node has to keep.
    mutating func replace(_ place: Int, as id: UInt64, _ context: inout ShardContext)
        -> CoordinationNotice?
    {
        let (target, own, newPlace) = (
            replica(at: place).target, context.routing.node, replicas.holders + fallbacks.count
        )
        let unused = replicas.fallbacks.filter { self.place(of: $0) == nil }
        // A coordinating fallback comes first, so that it always stores its own write.
        let fallback = unused.contains(own) ? own : unused.first { context.routing.canReach($0) }
        // This node keeps no patch, and a fallback's chain of them should have no gap.
        let isChained =
            context.usesPages && ObjectPatch.isPatch(record) && !context.routing.canReach(target)
        guard let fallback, !quorum.isDecided || isChained, newPlace < PlaceSet.placesMax,
            let kept = recordForFallback(at: place, takesPatches: context.usesPages)
        else {
            if injected(.keepsNothingAfterAnswer) { return nil }
            return .hint(of: key, record: record, for: target)
        }
        context.counters.sloppyWrites += 1
        var replaced = replicas.holderPlace(of: target) ?? place
        if injected(.countsStandInsForAll) { replaced = newPlace }
        fallbacks.append((fallback, target))
        quorum.add(fallback: newPlace, for: replaced)
        guard fallback != own else {
            return .keepHint(key, record: kept, target: target, write: (id, quorum.wantsDurability))
        }
        let hint = PeerMessage.hint(
            id: id, target: target, key: PeerKey(key), wantsDurability: quorum.wantsDurability,
            record: kept)
        context.send(hint, to: fallback, about: replicas, after: context.batches.holdForStores)
        return nil
    }

    /// What a fallback keeps for a failed place. It gets a large collection whole only if the
    /// quorum depends on that.
    private func recordForFallback(at place: Int, takesPatches: Bool) -> [UInt8]? {
        guard ObjectPatch.isPatch(record) else { return record }
        var without = quorum
        if let whole, fitsHint, case .reject = without.apply(.failed(place)) {
            return whole.object.encoded()
        }
        let record = record
        return takesPatches && !Object.isOutline(record: record.span) ? record : nil
    }

    /// Whether its outcome would become unknown if it failed at the silent node now.
    func keepsWaiting(for node: NodeNumber, _ context: ShardContext) -> Bool {
        guard !isAnswered, replicas.holderPlace(of: node) != nil,
            context.awaits(node, forMs: silenceMs)
        else { return false }
        // A proposal has its own way to recover a lost response.
        guard !isProposed else { return context.routing.state(of: node).isLinked }
        return context.fallbacksAllowed(inQuorumOf: quorum.requirement.w, key, replicas) == 0
            || !replicas.fallbacks.contains {
                place(of: $0) == nil && context.expects($0, forMs: 0)
            }
    }

    /// In `ordered` mode, a replica that is not known to be stalled has as long as for a lock.
    func reportWaitNs(_ context: ShardContext) -> UInt64 {
        let awaited = awaitedPrimaries(except: context.routing.node)
        guard context.isOrdered(key),
            !awaited.contains(where: { context.routing.state(of: $0).isStalled })
        else { return IncompleteOverwrite.reportWaitNs }
        let timeoutMs = context.remainingMs(until: deadlineNs)
        return max(
            IncompleteOverwrite.reportWaitNs, ShardContext.replicaWaitNs(timeoutMs: timeoutMs))
    }
}
