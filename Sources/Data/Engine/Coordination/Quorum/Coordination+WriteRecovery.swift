internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// Writes whose replicas fail: sloppy quorums, hints, timeouts and topology changes.
extension Coordination {
    /// - Parameter refusal: nil if the connection broke.
    mutating func noteFailure(
        ofWrite id: UInt64, at node: NodeNumber, _ refusal: PeerMessage.Refusal?,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        if let index = proposalIndex(of: id) {
            return noteFailure(ofProposalAt: index, at: node, refusal, &store, &context)
        }
        if refusal != nil, let round = writes.rounds[id], round.lockRound != 0, round.awaits(node) {
            context.send(
                .unlock(round.lockRound, PeerKey(round.key)), to: node, about: round.replicas)
        }
        // The proposal has been chosen without it.
        if refusal?.isContention == true || refusal == .fenced {
            _ = writes.rounds.update(id) { round in
                if let place = round.place(of: node) { _ = round.chosen?.unnotified.remove(place) }
            }
            return sendAsOrdinaryWrite(id, to: node, &context)
        }
        failWrite(id, at: node, isNoReplica: refusal == .notReplica, &store, &context)
    }

    /// - Parameter isNoReplica: the node says that it does not hold the key.
    mutating func failWrite(
        _ id: UInt64, at node: NodeNumber, isNoReplica: Bool = false, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        if !remoteWrites.isEmpty,
            noteRefusalInRegions(id, by: node, isNoReplica: isNoReplica, &context)
        {
            return
        }
        // A late response.
        guard let round = writes.rounds[id], let place = round.place(of: node) else { return }
        guard isNoReplica, round.replicas.primaries..<round.replicas.holders ~= place else {
            return replace(place, of: id, &store, &context)
        }
        // It knows that nobody reads from it any more, or it has yet to join and be verified.
        updateWrite(id, &store, &context) { $0.quorum.apply(.stored(by: place, isDurable: true)) }
    }

    /// Asks the next fallback to keep a hint for a failed replica. This node keeps it if the client
    /// has its reply, or no fallback is left.
    mutating func replace(
        _ place: Int, of id: UInt64, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        // It has responded or failed before.
        guard let round = writes.rounds[id], round.quorum.isPending(place) else { return }
        let (target, own) = (round.replica(at: place).target, context.routing.node)
        let newPlace = round.replicas.holders + round.fallbacks.count
        let unused = round.replicas.fallbacks.filter { round.place(of: $0) == nil }
        // A coordinating fallback comes first, so that it always stores its own write.
        let fallback = unused.contains(own) ? own : unused.first { context.routing.canReach($0) }
        // This node keeps no patch, and a fallback's chain of them should have no gap.
        let isChained =
            context.usesPages && ObjectPatch.isPatch(round.record)
            && !context.routing.canReach(target)
        if let fallback, !round.quorum.isDecided || isChained, newPlace < PlaceSet.placesMax,
            let record = round.recordForFallback(at: place, takesPatches: context.usesPages)
        {
            context.counters.sloppyWrites += 1
            var replaced = round.replicas.holderPlace(of: target) ?? place
            if injected(.countsStandInsForAll) { replaced = newPlace }
            _ = writes.rounds.update(id) { round in
                round.fallbacks.append((fallback, target))
                round.quorum.add(fallback: newPlace, for: replaced)
            }
            let wantsDurability = round.quorum.wantsDurability
            if fallback == own {
                let write = (id, wantsDurability)
                notices.post(
                    .keepHint(round.key, record: record, target: target, write: write), &context)
            } else {
                let hint = PeerMessage.hint(
                    id: id, target: target, key: PeerKey(round.key),
                    wantsDurability: wantsDurability, record: record)
                context.send(
                    hint, to: fallback, about: round.replicas, after: context.batches.holdForStores)
            }
        } else {
            var keepsHint = true
            if injected(.keepsNothingAfterAnswer) { keepsHint = false }
            if keepsHint { notices.post(round.hint(for: target), &context) }
        }
        updateWrite(id, &store, &context) { $0.quorum.apply(.failed(place)) }
    }

    /// Returns false if the node has stored a hint that may not count towards the write's quorum.
    @inline(never)
    mutating func countIfFallback(_ node: NodeNumber, in id: UInt64, _ context: inout ShardContext)
        -> Bool
    {
        writes.rounds.update(id) { round in
            guard let place = round.place(of: node), place >= round.replicas.holders,
                round.quorum.isPending(place)
            else { return true }
            let requirement = round.quorum.requirement
            let allowed = context.fallbacksAllowed(
                inQuorumOf: max(requirement.w, requirement.dw), round.key, round.replicas)
            guard round.countedFallbacks < allowed else { return false }
            round.countedFallbacks += 1
            return true
        } ?? true
    }

    /// Keeps a hint here for each replica that has not responded.
    mutating func keepHints(
        of round: WriteRound, hasTimedOut: Bool = false, _ context: inout ShardContext
    ) {
        if injected(.keepsNothingAtDeadline), hasTimedOut { return }
        for place in 0..<PlaceSet.placesMax where round.quorum.isPending(place) {
            let (node, target) = round.replica(at: place)
            guard node != context.routing.node else { continue }
            if hasTimedOut { context.noteTimeout(of: node) }
            notices.post(round.hint(for: target), &context)
        }
    }

    mutating func wakeWrite(
        _ id: UInt64, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard let round = writes.rounds[id] else { fatalError("the write has ended") }
        let nowNs = context.now.monotonicNs
        if nowNs >= (round.isAnswered ? round.timeoutNs : round.deadlineNs) {
            if let index = proposalIndex(of: id) {
                return abandon(proposals.table.remove(at: index), &store, &context)
            }
            keepHints(of: round, hasTimedOut: true, &context)
            return updateWrite(id, &store, &context) { $0.quorum.apply(.deadlinePassed) }
        }
        // It waits for a stall or beyond the wheel, or the wait for reports is over.
        writes.schedule(id, context)
        if round.isHeld, nowNs >= round.heldUntilNs {
            reviewReports(of: id, mayWait: false, &store, &context)
        }
    }

    mutating func reject(
        _ recipients: WriteRound.Recipients, _ shortfall: WriteQuorum.Shortfall,
        _ context: inout ShardContext
    ) {
        let reads = recipients.attached.map(\.command).map {
            ($0.request.origin, $0.arrivedNs, $0.request.operation.kind != .read)
        }
        for (origin, arrivedNs, mayHaveRun) in [(recipients.origin, recipients.arrivedNs, true)]
            + reads
        {
            let reply = CoordinationError.noQuorum(
                shortfall.stored, of: shortfall.required,
                arePrimaries: shortfall.kind == .primaries,
                ns: context.now.monotonicNs - arrivedNs, mayHaveRun: mayHaveRun)
            rejectForQuorum(origin, reply, &context)
        }
    }

    // MARK: Topology changes

    /// Ends the writes that the change concerns.
    mutating func interruptWrites(
        _ change: Routing.Change, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        for id in writes.rounds.ids
        where writes.rounds.look(id, { $0.map { change.concerns($0.replicas) } ?? false }) {
            if let index = proposalIndex(of: id) {
                interrupt(
                    proposals.table.remove(at: index), isFlush: change.isFlush, &store, &context)
                continue
            }
            let round = writes.remove(id)
            if !change.isFlush { backlog.items.append(.interrupted(round)) }
            guard !round.isAnswered else {
                writes.lingeringCount -= 1
                continue
            }
            writes.commandCount -= round.commandCount
            if let handle = round.recipients.handle { endOverwrite(id, handle, &store, &context) }
            // It is chosen once this replica has stored it.
            if round.chosen != nil, !change.isFlush, round.regionQuorum == nil,
                !round.quorum.wantsDurability
            {
                acknowledge(round.recipients, after: context.batches.holdForStores, &context)
                continue
            }
            undo(round, isDropped: change.isFlush, &context)
        }
    }

    private mutating func interrupt(
        _ proposal: Proposal, isFlush: Bool, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        if proposal.terms != nil, !isFlush { return abandon(proposal, &store, &context) }
        let round = writes.remove(proposal.id)
        writes.commandCount -= round.commandCount

        if isFlush {
            end(proposal, mayBeMerged: true, &store, &context)
        } else {
            drop(proposal, isStored: false, &store, &context)
        }
        undo(round, isDropped: isFlush, &context)
    }

    /// A write that a flush has dropped everywhere runs again; any other has an unknown outcome.
    /// The attached reads run again in both cases. See `RecentReplies` for the exception.
    mutating func undo(_ round: WriteRound, isDropped: Bool, _ context: inout ShardContext) {
        for one in round.recipients.attached {
            guard !one.writes || isDropped && round.replay != nil else {
                recentReplies.note(to: one.command)
                respond(to: one.command.request.origin, CoordinationError.abandoned, &context)
                continue
            }
            if one.writes {
                replies.unansweredChanges[one.command.request.origin] = nil
                replies.repeated.insert(one.command.request.origin)
            }
            undone.append(one.command)
        }
        guard isDropped, let command = round.command else {
            let origin = round.recipients.origin
            recentReplies.note(to: origin, on: round.key.position, sequence: round.sequence)
            return respond(to: origin, CoordinationError.abandoned, &context)
        }
        replies.unansweredChanges[command.request.origin] = nil
        replies.repeated.insert(command.request.origin)
        undone.append(command)
    }

    @inline(never)
    mutating func noteFailedWrite(_ id: UInt64, _ now: Now) {
        guard let subject = writes.rounds[id]?.failureSubject else { return }
        replies.failedWrites.noteFailure(of: subject, nowNs: now.monotonicNs)
    }
}

extension CoordinationNotice {
    /// How this node remembers that `target` has missed a write.
    static func hint(of key: ObjectKey, record: [UInt8], for target: NodeNumber) -> Self {
        !ObjectPatch.isPatch(record)
            ? .keepHint(key, record: record, target: target, write: nil)
            : .missedWrite(key, target: target, bytes: record.count)
    }
}

extension WriteRound {
    fileprivate func hint(for target: NodeNumber) -> CoordinationNotice {
        .hint(of: key, record: record, for: target)
    }

    /// What a fallback keeps for a failed place. It gets a large collection whole only if the
    /// quorum depends on that.
    fileprivate func recordForFallback(at place: Int, takesPatches: Bool) -> [UInt8]? {
        guard ObjectPatch.isPatch(record) else { return record }
        var without = quorum
        if let whole, fitsHint, case .reject = without.apply(.failed(place)) {
            return whole.object.encoded()
        }
        let record = record
        return takesPatches && !Object.isOutline(record: record.span) ? record : nil
    }
}
