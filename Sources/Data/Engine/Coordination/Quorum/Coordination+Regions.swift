internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// Sending writes to the replicas of other regions, and waiting for them under `w=EACH`.
///
/// The coordinator keeps the hints of remote replicas itself. A fallback node's would count towards
/// the local quorum, which the other local primaries could then contradict.
extension Coordination {
    /// Gives a new command the quorums that its key's scope needs.
    @inline(never)
    static func adaptToRegions(_ request: inout Request, _ context: inout ShardContext) {
        let regions = context.routing.regions
        let reach = regions.reach(of: request.key)
        if reach.region != nil, regions.isJoining, request.key.database != .system {
            // This region's clients must find their writes here once it serves.
            var each = Quorums()
            each.w = .each
            if request.consistency.quorums.w == .all { each.pw = .all }
            request.consistency = request.consistency.replaced(by: each)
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
        var needsEach = round.needsEachRegion
        if injected(.answersEachLocally) { needsEach = false }
        let hasRoom =
            remoteWrites.count < context.settings.lingeringMax
            && remoteWrites.bytes <= limits.bytes / 4
        var entry = RemoteWrites.Entry(
            key: round.key, record: round.record, replicas: round.replicas,
            sentNs: context.now.monotonicNs, pending: [])
        let message = PeerMessage.write(
            id: id, key: PeerKey(round.key), wantsDurability: round.quorum.wantsDurability,
            record: round.record, patienceMs: RemoteWrites.timeoutMs, usesReserve: round.usesReserve
        )
        for node in remote.nodes {
            // `w=EACH` is bounded by the commands in flight.
            guard hasRoom || needsEach, context.routing.canReach(node) else {
                keepHint(of: entry, for: node, &context)
                continue
            }
            entry.pending.append(node)
            context.send(message, to: node, about: round.replicas, after: hold)
        }
        if needsEach {
            let local = round.replicas.nodes[..<round.replicas.holders].filter {
                $0 == context.routing.node || context.routing.canReach($0)
            }
            entry.wait = RemoteWrites.Wait(
                deadlineNs: round.deadlineNs, pending: local + entry.pending)
        }
        if needsEach || !entry.pending.isEmpty { remoteWrites.insert(entry, id: id) }
        if injected(.countsRemoteHints), entry.pending.count < remote.nodes.count {
            for node in round.awaitedPrimaries(except: context.routing.node).prefix(1) {
                noteWritten(id, by: node, isDurable: true, &store, &context)
            }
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
        let found = remoteWrites.update(id) { entry in
            entry.pending.removeAll { $0 == node }
            if let index = entry.wait?.pending.firstIndex(of: node) {
                entry.wait?.pending.remove(at: index)
                if isStored { entry.wait?.stored.append(node) }
            }
            return (entry.wait != nil, entry.replicas.remote?.nodes.contains(node) == true)
        }
        guard let (isAwaited, isRemote) = found else { return false }
        if isAwaited { reviewWait(id, &context) }
        return isRemote
    }

    /// The round has been decided. Returns whether the reply is now up to the other regions.
    @inline(never)
    mutating func waitsForRegions(
        _ id: UInt64, _ recipients: WriteRound.Recipients, isAcknowledged: Bool,
        _ context: inout ShardContext
    ) -> Bool {
        let waits = remoteWrites.update(id) { entry in
            if isAcknowledged { entry.wait?.recipients = recipients } else { entry.wait = nil }
            return entry.wait != nil
        }
        guard waits == true else { return false }
        remoteWrites.commandCount += 1 + recipients.reads.count
        reviewWait(id, &context)
        return true
    }

    /// Replies if every region has its majority, or one cannot get it any more.
    private mutating func reviewWait(_ id: UInt64, _ context: inout ShardContext) {
        guard let entry = remoteWrites[id], let wait = entry.wait, let recipients = wait.recipients,
            let remote = entry.replicas.remote
        else { return }
        let missing = remote.shortfall(counting: wait.stored.contains)
        if missing != nil, context.now.monotonicNs < wait.deadlineNs,
            remote.shortfall(counting: { wait.stored.contains($0) || wait.pending.contains($0) })
                == nil
        {
            return
        }
        remoteWrites.update(id) { $0.wait = nil }
        remoteWrites.commandCount -= 1 + recipients.reads.count
        guard let missing else { return acknowledge(recipients, &context) }
        let error = CoordinationError.noRegionQuorum(missing.count, of: missing.required, .unknown)
        for origin in [recipients.origin] + recipients.reads.map(\.command.request.origin) {
            rejectForQuorum(origin, error, &context)
        }
    }

    /// Times out waits, and turns the oldest writes into hints if they cannot be acknowledged.
    mutating func tickRegions(_ context: inout ShardContext) {
        guard !remoteWrites.isEmpty || !remoteWrites.waiting.isEmpty else { return }
        let nowNs = context.now.monotonicNs
        for id in exchange(&remoteWrites.waiting, with: []) {
            guard let wait = remoteWrites[id]?.wait else { continue }
            for node in wait.pending
            where node != context.routing.node && !context.routing.canReach(node) {
                _ = noteInRegions(id, isStored: false, by: node, &context)
            }
            if nowNs >= wait.deadlineNs { reviewWait(id, &context) }
            if remoteWrites[id]?.wait != nil { remoteWrites.waiting.append(id) }
        }
        for _ in 0..<context.settings.endingsMax / 2 {
            guard let id = remoteWrites.oldestID, let entry = remoteWrites[id], entry.wait == nil
            else { return }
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
                remoteWrites.commandCount -= 1 + recipients.reads.count
                undone += recipients.reads.map(\.command)
                respond(to: recipients.origin, CoordinationError.abandoned, &context)
            }
            remoteWrites.update(id) { entry in
                entry.wait = nil
                if change.isFlush { entry.pending = [] }
            }
        }
    }
}
