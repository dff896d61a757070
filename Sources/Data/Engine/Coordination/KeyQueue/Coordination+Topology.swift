internal import MartletEssentials
internal import MartletInjection
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// A connection and a key.
struct ConnectionKey: Hashable, Sendable {
    let source: RequestSource
    let key: ObjectKey

    init(_ origin: Request.Origin, _ key: ObjectKey) {
        source = origin.source
        self.key = key
    }
}

/// Topology changes and flushes. They reset the states of queues; commands stay where they are,
/// and are routed again when their lanes restart. Forwarded batches go on, since only their
/// coordinators know the outcome.
extension Coordination {
    /// Ends the rounds, loads and transactions that the change concerns. No command runs until
    /// `restart`, so that the store can drop its data in between.
    mutating func interrupt(
        _ change: Routing.Change, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {

        if change.isFlush {
            backlog.discardWrites()
            giveUpDoubts(&store, &context)
            for id in queues.allLanes.flatMap(queues.commands(in:)) {
                queues.update(id) { $0.expireIfTicketed() }
            }
        }

        forwarding.forgetRefusals()
        participant.interrupt(change, &locks, &store, &context)
        logs.interrupt(change, &queues, &replies, &context)
        if injected(.keepsOldReplicas), !change.isFlush { return }
        for key in proposer.keys {
            conclude(proposer.interrupt(key, change, &writes, &replies, &store, &context), &context)
        }
        for round in writes.interrupt(change, &replies, &store, &context) {
            backlog.items.append(.interrupted(round))
        }
        interruptReads(where: { change.concerns($0.replicas) }, &store, &context)
        interruptQueues(where: change.concerns, &store, &context)
    }

    /// Runs the interrupted lanes: as many as one pass may, and the rest in later passes.
    mutating func restart(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        if !writes.undone.isEmpty {
            for command in writes.takeUndone(&replies, &context) { requeue(command, &context) }
        }
        var budget = suspension == nil ? context.settings.endingsMax : .max
        let lanes = queues.first(in: .restart) == nil ? [] : queues.allLanes
        for lane in lanes where queues[lane].wait == .line(.restart) {
            guard budget > 0 else {
                park(lane, in: .nextPass, &context)
                continue
            }
            budget -= queues[lane].commands.count
            advance(lane, Turn(), &store, &context)
        }
        drainBacklog(&store, &context)
    }

    /// Puts a command whose round was undone ahead of those that its connection has sent since.
    private mutating func requeue(_ command: PendingCommand, _ context: inout ShardContext) {
        var command = command
        command.request.expireIfTicketed()
        command.request.classify(&context)
        if command.request.locksKey, !command.request.opensBranch { command.lock.need = .none }
        let lane = queues.prepend(command)
        if queues[lane].wait != .forwardedBatch { queues.park(lane, .line(.restart)) }
    }

    private mutating func interruptQueues(
        where isConcerned: (Position) -> Bool, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        for lane in queues.allLanes {
            let (queue, wait) = (queues[lane].queue, queues[lane].wait)
            guard wait.isForKey || wait == .line(.nextPass) || wait == .line(.disk),
                isConcerned(queues[queue].key.position)
            else { continue }
            queues.park(lane, .line(.restart))
            endWaitIfUnneeded(queue, &store)
        }
    }

    private mutating func interruptReads(
        where isConcerned: (ReadRound) -> Bool, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        reads.discardDetached(where: isConcerned, nowNs: context.now.monotonicNs)
        for id in reads.ids(where: isConcerned) {
            conclude(reads.end(id, .interrupted, &store, &context), &store, &context)
        }
    }

    // MARK: Moves

    /// Follows a step of a move, after which this node may no longer be a primary of some keys.
    mutating func followMove(
        _ change: Routing.Change, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        forwarding.forgetRefusals()
        guard !change.demoted.isEmpty else { return }
        let demoted = context.routing.change(of: change.demoted)
        stopCoordinating(where: demoted.concerns, &store, &context)
    }

    /// Commands on these keys may be forwarded from now on. Their new coordinator would not see a
    /// write that this node has yet to replicate, so that write's connection waits for it.
    mutating func stopCoordinating(
        where isConcerned: (Position) -> Bool, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        participant.branches.shortenLeases(where: { isConcerned($0.key.position) }, context.now)
        interruptReads(where: { isConcerned($0.key.position) }, &store, &context)
        interruptQueues(where: isConcerned, &store, &context)
        for write in writes.unanswered
        where isConcerned(write.key.position) && !context.routing.replicas(of: write.key).isHeldHere
        {
            if case .client = write.source { ownWrites.insert(write) }
        }
        restart(&store, &context)
    }

    /// Releases the connections whose writes have been answered. Called every tick.
    mutating func reviewOwnWrites(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        guard !ownWrites.isEmpty else { return }
        ownWrites.formIntersection(writes.unanswered)
        wake(.ownWrite, &store, &context)
    }
}

extension Request {
    /// A retry may have answered its client, and a flush removes the receipt that says so.
    fileprivate mutating func expireIfTicketed() { if ticket != nil { beginByNs = 0 } }
}
