internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// This node's copy of a key that a write command has left as it was.
struct UnchangedCopy {
    let object: Object
    /// Until the copy counts towards a quorum.
    let hold: Hold
}

/// Sending writes to the replicas of other regions, and waiting for a `RegionQuorum`.
///
/// The coordinator keeps the hints of remote replicas itself. A fallback node's would count towards
/// the local quorum, which the other local primaries could then contradict.
extension Coordination {
    /// Gives a command the quorums that its key's scope needs. Repeating it changes nothing, unless
    /// the topology has changed.
    @inline(never)
    static func adaptToRegions(_ request: inout Request, _ context: inout ShardContext) {
        let regions = context.routing.regions
        let reach = regions.reach(of: request.key)
        if reach.region != nil, regions.isJoining, request.key.database != .system {
            // This region's clients must find their writes here once it serves.
            request.consistency = request.consistency.inEachRegion(of: regions.n)
        }
        if injected(.keepsNumbersAcrossRegions) { return }
        guard reach.region == nil else { return }
        request.consistency = request.consistency.spanning(
            context.routing.replicaCount, eachRegionHaving: regions.n)
    }

    /// Sends the write of a round that has just started.
    @inline(never)
    mutating func sendToRegions(
        _ id: UInt64, after hold: Hold, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard let round = writes.rounds[id], let remote = round.replicas.remote else {
            fatalError("a write in one region was sent to others")
        }
        var quorum = round.regionQuorum
        if injected(.answersEachLocally) { quorum = nil }
        let hasRoom = hasRoomForRemoteWrite(context)
        var entry = RemoteWrites.Entry(
            key: round.key, record: round.record, replicas: round.replicas,
            sentNs: context.now.monotonicNs, pending: [])
        let message = PeerMessage.write(
            id: id, key: PeerKey(round.key), wantsDurability: round.quorum.wantsDurability,
            record: round.record, patienceMs: RemoteWrites.timeoutMs, usesReserve: round.usesReserve
        )
        for node in remote.nodes {
            // While a reply waits for it, a write is bounded by the commands in flight.
            guard hasRoom || quorum != nil, context.routing.canReach(node) else {
                keepHint(of: entry, for: node, &context)
                continue
            }
            entry.pending.append(node)
            context.send(message, to: node, about: round.replicas, after: hold)
        }
        if let quorum {
            let nodes = round.replicas.nodes[..<round.replicas.holders] + remote.nodes
            entry.wait = RemoteWrites.Wait(
                quorum: quorum, outcome: .unknown, deadlineNs: round.deadlineNs,
                failureSubject: round.failureSubject, silenceMs: round.silenceMs, message: message,
                pending: nodes.filter { context.expects($0, forMs: round.silenceMs) },
                silent: nodes.filter { context.awaits($0, forMs: round.silenceMs) })
        }
        if quorum != nil || !entry.pending.isEmpty { remoteWrites.insert(entry, id: id) }
        if injected(.countsRemoteHints) { countHint(of: id, entry, &store, &context) }
    }

    /// Replies to a write command that has changed nothing, once the regions have what it has seen.
    ///
    /// That may be a write which only this region has, such as the client's own first attempt. So
    /// the object is sent as it is, under no new dot. A replica that misses it needs no hint.
    @inline(never)
    mutating func confirmInRegions(
        _ copy: UnchangedCopy, then reply: Reply, to request: Request, deadlineNs: UInt64,
        _ replicas: ReplicaSet, _ context: inout ShardContext
    ) {
        let (object, hold) = (copy.object, copy.hold)
        var remote = replicas.remote
        if injected(.skipsRegionsIfUnchanged) { remote = nil }
        let own = context.routing.node
        guard let remote, let quorum = request.regionQuorum(in: replicas),
            remote.shortfall(of: quorum, counting: { $0 == own }) != nil
        else { return respond(to: request.origin, reply, after: hold, &context) }
        // A driver would take a refusal to mean that its commit record does not exist.
        let outcome: ErrorOutcome = request.operation.isDecision ? .unknown : .notDone
        if let missing = context.routing.regionShortfall(of: replicas, quorum) {
            let error = CoordinationError.noRegionQuorum(missing, outcome)
            return rejectForQuorum(request.origin, error, &context)
        }
        let record = Self.record(confirming: object, context)
        guard !object.isCorrupt else {
            return rejectForQuorum(request.origin, CoordinationError.unreadable, &context)
        }
        let (id, nowNs) = (remoteWrites.unusedID(), context.now.monotonicNs)
        let asked = remote.members(of: quorum).filter { $0 != own && context.routing.canReach($0) }
        let deadlineNs = context.atLeastATick(deadlineNs)
        // A full disk must not fail a command that adds nothing.
        let message = PeerMessage.write(
            id: id, key: PeerKey(request.key), wantsDurability: request.consistency.dw > 0,
            record: record, patienceMs: context.remainingMs(until: deadlineNs),
            usesReserve: remote.shortfall(of: quorum) { !context.fullPeers.low.contains($0) } != nil
        )
        let wait = RemoteWrites.Wait(
            quorum: quorum, outcome: outcome, deadlineNs: deadlineNs, failureSubject: nil,
            silenceMs: request.consistency.silenceMs, message: message, pending: asked,
            stored: [own], recipients: .init(origin: request.origin, reply: reply, arrivedNs: nowNs)
        )
        for node in asked { context.send(message, to: node, about: replicas, after: hold) }
        remoteWrites.insert(
            .init(
                key: request.key, record: record, replicas: replicas, sentNs: nowNs, pending: [],
                wait: wait), id: id)
        remoteWrites.commandCount += 1
    }

    /// For a large collection it is an empty patch. A replica that lacks its base fetches that.
    private static func record(confirming object: Object, _ context: borrowing ShardContext)
        -> [UInt8]
    {
        guard !ReplicaStore.isCheapToSend(object, context),
            let none = CellChanges(from: Object(), to: Object())
        else { return object.encoded() }
        return ObjectPatch.encode(outline: object.outline(), base: object.context, none)
    }

    private func hasRoomForRemoteWrite(_ context: borrowing ShardContext) -> Bool {
        remoteWrites.count < context.settings.lingeringMax && remoteWrites.bytes <= limits.bytes / 4
    }

    /// No reply waits for the write any more, so the bounds of all other remote writes apply.
    private mutating func endWait(_ id: UInt64, _ context: inout ShardContext) {
        guard let entry = remoteWrites[id] else { fatalError("a wait has outlived its write") }
        let hasRoom = hasRoomForRemoteWrite(context)
        for node in entry.pending where !hasRoom { keepHint(of: entry, for: node, &context) }
        remoteWrites.update(id) { entry in
            entry.wait = nil
            if !hasRoom { entry.pending = [] }
        }
    }

    private mutating func keepHint(
        of entry: RemoteWrites.Entry, for node: NodeNumber, _ context: inout ShardContext
    ) {
        guard !context.routing.isLost(node) else { return }
        notices.post(.hint(of: entry.key, record: entry.record, for: node), &context)
    }

    /// A replica has stored the write, or has failed. Returns whether it is a remote one.
    @inline(never)
    mutating func noteInRegions(
        _ id: UInt64, isStored: Bool, by node: NodeNumber, _ context: inout ShardContext
    ) -> Bool {
        if !isStored, let entry = remoteWrites[id], entry.pending.contains(node) {
            keepHint(of: entry, for: node, &context)
        }
        let isSilent =
            !isStored && context.awaits(node, forMs: remoteWrites[id]?.wait?.silenceMs ?? 0)
        let found = remoteWrites.update(id) { entry in
            entry.pending.removeAll { $0 == node }
            entry.wait?.silent.removeAll { $0 == node }
            if isSilent, entry.wait?.pending.contains(node) == true {
                entry.wait?.silent.append(node)
            } else if let index = entry.wait?.pending.firstIndex(of: node) {
                entry.wait?.pending.remove(at: index)
                if isStored { entry.wait?.stored.append(node) }
            }
            return (entry.wait != nil, entry.replicas.remote?.nodes.contains(node) == true)
        }
        guard let (isAwaited, isRemote) = found else { return false }
        if isAwaited { reviewWait(id, &context) }
        return isRemote
    }

    /// A node has refused the write. Returns whether it is a remote replica.
    ///
    /// - Parameter isNoReplica: it does not hold the key. For a move's companion that counts as
    ///   stored, as it does in the round.
    @inline(never)
    mutating func noteRefusalInRegions(
        _ id: UInt64, by node: NodeNumber, isNoReplica: Bool, _ context: inout ShardContext
    ) -> Bool {
        let isExcused = isNoReplica && remoteWrites[id]?.replicas.remote?.companion == node
        return noteInRegions(id, isStored: isExcused, by: node, &context)
    }

    /// The round has been decided. Returns whether the reply is now up to the other regions.
    @inline(never)
    mutating func waitsForRegions(
        _ id: UInt64, _ recipients: WriteRound.Recipients, isAcknowledged: Bool,
        _ context: inout ShardContext
    ) -> Bool {
        guard remoteWrites[id]?.wait != nil else { return false }
        guard isAcknowledged else {
            endWait(id, &context)
            return false
        }

        remoteWrites.update(id) { $0.wait?.recipients = recipients }
        remoteWrites.commandCount += 1 + recipients.attached.count
        reviewWait(id, &context)
        return true
    }

    /// Replies if the regions have their quorum, or cannot get it any more.
    private mutating func reviewWait(_ id: UInt64, _ context: inout ShardContext) {
        guard let entry = remoteWrites[id], let wait = entry.wait, let recipients = wait.recipients,
            let remote = entry.replicas.remote
        else { return }
        let missing = remote.shortfall(of: wait.quorum, counting: wait.stored.contains)
        if missing != nil, context.now.monotonicNs < wait.deadlineNs,
            remote.shortfall(of: wait.quorum, counting: (wait.stored + wait.pending).contains)
                == nil
        {
            return
        }
        endWait(id, &context)
        remoteWrites.commandCount -= 1 + recipients.attached.count
        guard let missing else { return acknowledge(recipients, &context) }
        if let subject = wait.failureSubject {
            replies.failedWrites.noteFailure(of: subject, nowNs: context.now.monotonicNs)
        }
        let error = CoordinationError.noRegionQuorum(missing, wait.outcome)
        for origin in recipients.origins { rejectForQuorum(origin, error, &context) }
    }

    /// Times out waits, and turns the oldest writes into hints if they cannot be acknowledged. A
    /// reply goes on waiting until its own deadline.
    mutating func tickRegions(_ context: inout ShardContext) {
        guard !remoteWrites.isEmpty || !remoteWrites.waiting.isEmpty else { return }
        let nowNs = context.now.monotonicNs
        for id in exchange(&remoteWrites.waiting, with: []) {
            guard let entry = remoteWrites[id], let wait = entry.wait else { continue }
            for node in wait.silent where context.routing.canReach(node) {
                remoteWrites.update(id) { $0.wait?.silent.removeAll { $0 == node } }
                context.send(
                    wait.message, to: node, about: entry.replicas,
                    after: context.batches.holdForStores)
            }
            for node in wait.pending
            where node != context.routing.node && !context.routing.canReach(node) {
                _ = noteInRegions(id, isStored: false, by: node, &context)
            }
            if nowNs >= wait.deadlineNs { reviewWait(id, &context) }
            if remoteWrites[id]?.wait != nil { remoteWrites.waiting.append(id) }
        }
        for _ in 0..<max(1, context.settings.endingsMax / 2) {
            guard let id = remoteWrites.oldestID, let entry = remoteWrites[id] else { return }
            let isLate = nowNs >= entry.sentNs + UInt64(RemoteWrites.timeoutMs) * 1_000_000
            guard isLate || !entry.pending.contains(where: context.routing.canReach) else { return }
            for node in entry.pending {
                if isLate { context.noteTimeout(of: node) }
                keepHint(of: entry, for: node, &context)
            }
            remoteWrites.update(id) { $0.pending = [] }
        }
    }

    /// Ends the waits that a topology change concerns. After a flush nothing is left to deliver.
    mutating func interruptRemoteWrites(_ change: Routing.Change, _ context: inout ShardContext) {
        for (id, entry) in remoteWrites.all where change.concerns(entry.replicas) {
            if let recipients = entry.wait?.recipients {
                remoteWrites.commandCount -= 1 + recipients.attached.count
                for origin in recipients.origins {
                    respond(to: origin, CoordinationError.abandoned, &context)
                }
            }
            if change.isFlush {
                remoteWrites.update(id) { ($0.wait, $0.pending) = (nil, []) }
            } else if entry.wait != nil {
                endWait(id, &context)
            }
        }
    }
}

// MARK: Injected bugs

extension Coordination {
    private mutating func countHint(
        of id: UInt64, _ entry: RemoteWrites.Entry, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard entry.pending.count < entry.replicas.remote?.nodes.count ?? 0,
            let node = writes.rounds[id]?.awaitedPrimaries(except: context.routing.node).first
        else { return }
        fakeAck(of: id, by: node, &store, &context)
    }
}
