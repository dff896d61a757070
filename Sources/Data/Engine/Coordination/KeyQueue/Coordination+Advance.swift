internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// The path of every command, from its arrival until it is evaluated, rejected or waiting.
///
/// `attempt` takes a command through its stages, and runs it or says what it needs. If it needs
/// something, `wait` starts that and parks the command's lane. Whatever ends the wait calls
/// `advance`, which attempts the head again.
extension Coordination {
    /// The result of an attempt to run a command.
    enum Step {
        /// It was evaluated or rejected.
        case done
        case wait(Line)
        case load(ofHints: Bool)
        case awaitWrite
        case read(CacheHandle, ReplicaSet)
        /// A `SET` has found its key locked, or any command has found a transaction on it.
        case lock(CacheHandle, ReplicaSet)
        /// It is proposed without a locking round of its own.
        case propose(DirectWrite)
        case forward
    }

    /// What a lane has gained by waiting.
    struct Turn {
        /// The pinned entry that it has waited for.
        var handle: CacheHandle?
        /// The next command runs in this pass, however large its value is.
        var isGranted = false
    }

    /// Takes a command from a client or a forwarding peer.
    @inline(__always)
    mutating func receive(
        _ request: consuming Request, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        if !participant.branches.isEmpty, takeStep(request, &store, &context) { return }
        // A loop that has just stalled is behind only until the gate opens again.
        if admission.isLoopBehind, gate.isOpen(&context), !request.endsTransaction {
            context.counters.delayRefusals += 1
            context.counters.overloads += 1
            return replies.refuse(request, CoordinationError.loopBehind, .overloaded, &context)
        }
        if request.operation.kind == .readModifyWrite { request.allowForPayload() }
        submit(request, &store, &context)
    }

    /// Runs a command at once if it can, without touching a queue, and queues it otherwise.
    mutating func submit(
        _ request: consuming Request, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        request.classify(&context)
        if isFull(for: request), !request.mayBeAnsweredAtOnce(&context) {
            return rejectAsFull(request, &context)
        }
        if !hasRoomToWait { request.consistency.stallMs = 0 }
        lastSequence += 1
        start(
            PendingCommand(
                request: request, arrivedNs: context.now.monotonicNs, sequence: lastSequence),
            &store, &context)
    }

    /// The same for a command that has been admitted, and is in no queue.
    mutating func start(
        _ command: consuming PendingCommand, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        defer { closeFallbackCopy(&store) }
        // A transaction must not wait for another while it holds other keys.
        if command.request.isTransactionStep,
            locks.rejectIfBusy(command.request, &logs, &replies, &context)
        {
            return
        }
        if let lane = queues.lane(for: command.request) {
            return join(lane, with: command, &store, &context)
        }
        let step = attempt(command, isCleared: false, Turn(), &store, &context)
        if case .done = step { return }
        if case .propose(let write) = step {
            return proposeAtOnce(write, for: command, from: nil, &store, &context)
        }
        guard hasRoom(for: command.request) else { return rejectAsFull(command.request, &context) }
        let (origin, lane) = (command.request.origin, queues.openLane(for: command.request))
        queues.clear(lane, through: queues.add(consume command, to: lane))
        guard wait(lane, for: step, &store, &context) else { return queues.close(lane) }
        throttleIfPostponed(origin, in: lane, &context)
    }

    /// Queues a command behind others of its connection.
    @inline(never)
    private mutating func join(
        _ lane: LaneID, with command: PendingCommand, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let (request, wait) = (command.request, queues[lane].wait)
        invariant(wait != .nothing, "a lane was left without anything to wait for")
        invariant(
            queues[lane].commands.last.map { queues[$0].command.sequence < command.sequence }
                != false, "a lane's commands are out of order")
        if injected(.overtakesWaiting), overtakeKeyWait(command, wait, &store, &context) { return }
        if injected(.overtakesInTurns), overtakeTurn(command, wait, &store, &context) { return }

        guard hasRoom(for: request) else { return rejectAsFull(request, &context) }
        let areAllCleared = queues[lane].commands.last.map { queues.isCleared($0) } ?? false
        let id = queues.add(command, to: lane)
        throttleIfPostponed(request.origin, in: lane, &context)
        guard areAllCleared, barrier(before: request, &context) == nil else { return }
        queues.clear(lane, through: id)
        if wait == .forwardedBatch {
            return forwarding.extendBatch(of: lane, with: id, conditions, &logs, &queues, &context)
        }
        // It may run without a lookup of its own, which the statistics count for each command.
        if context.routing.replicas(of: request.key).isHeldHere {
            if let handle = store.find(request.key, &context), store.arePagesCold(context.now) {
                prefetches.prefetchPages(for: command, handle, &store, &context)
            }
        } else if case .reading = queues[queues[lane].queue].state {
            context.counters.fallbackCommands += 1
        }
    }

    /// Runs a lane's commands until one has to wait, and closes the lane if none is left.
    mutating func advance(
        _ lane: LaneID, _ turn: Turn = Turn(), _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        invariant(queues[lane].batch.inFlightCount == 0, "a lane runs past its forwarded batch")
        defer { closeFallbackCopy(&store) }
        queues.park(lane, .nothing)
        var turn = turn
        while let head = queues[lane].commands.first {
            // The key's scope may have changed while the command waited.
            if context.routing.regions.areSeveral {
                queues.update(head) { $0.adaptToRegions(&context) }
            }
            let (command, isCleared) = (queues[head].command, queues.isCleared(head))
            // If the head meets a barrier, parking the lane revokes this.
            if !isCleared {
                queues.clear(lane, through: areWritesHeld ? head : queues[lane].commands.last)
            }
            let step = attempt(command, isCleared: isCleared, turn, &store, &context)
            if injected(.loadsChangeOrder), turn.handle != nil { reorder(lane, after: step) }
            if wait(lane, for: step, &store, &context) { return }

            turn.isGranted = false
        }
        queues.close(lane)
    }

    /// Advances the lanes that wait for the key, except those that a read in flight serves.
    ///
    /// - Parameter endsState: what the queue was waiting for has happened.
    mutating func wake(
        _ queue: QueueID, endsState: Bool = true, _ turn: Turn, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        var (turn, count) = (turn, queues[queue].waiting.count)
        if endsState { queues.endState(of: queue) }
        // Lanes that wait again go to the end, so the order is the same afterwards.
        while count > 0, let lane = queues[queue].waiting.first {
            count -= 1
            if case .read = queues[lane].wait {
                queues.park(lane, queues[lane].wait)
            } else {
                advance(lane, turn, &store, &context)
                turn.isGranted = false
            }
        }
    }

    /// Advances every lane in the line once.
    mutating func wake(_ line: Line, _ store: inout ReplicaStore, _ context: inout ShardContext) {
        for _ in 0..<queues.count(in: line) {
            guard let lane = queues.first(in: line) else { return }
            locks.recheckBusySteps(in: lane, leaving: line, &logs, &queues, &context)
            advance(lane, Turn(), &store, &context)
        }
    }

    /// Advances the lanes that have waited for a write of the key.
    mutating func wakeAfterWrite(
        of key: ObjectKey, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard let queue = queues.queue(of: key) else { return }
        let (handle, endsState) = (store.peek(key), queues[queue].state == .awaitingWrite)
        if let handle { store.pin(handle) }
        wake(queue, endsState: endsState, Turn(handle: handle), &store, &context)
        if let handle { store.unpin(handle) }
        endWaitIfUnneeded(queue, &store)
    }
    /// Starts what the lane's head needs, and parks the lane. Returns false if the head has left
    /// the lane instead.
    private mutating func wait(
        _ lane: LaneID, for step: Step, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        let queue = queues[lane].queue
        let isIdle = queues[queue].state == .idle
        switch step {
        case .done:
            _ = dequeue(queues.head(of: lane))
            return false
        case .propose(let write):
            proposeAtOnce(write, for: dequeue(queues.head(of: lane)), from: lane, &store, &context)
            return false
        case .wait(let line):
            park(lane, in: line, &context)
            return true
        case .forward:
            return forwarding.forwardBatch(of: lane, conditions, &logs, &queues, &replies, &context)
        case .lock(let handle, let replicas):
            let head = queues.head(of: lane)
            if locks.meetsTransaction(queues[head].command) {
                locks.queueBehindTransaction(head, &queues, &context)
            } else {
                queues[lockOf: head].need = .behindLock
            }
            if isIdle { return startRead(for: lane, handle, replicas, &store, &context) }
        case .read(let handle, let replicas):
            if locks.keyLocks.claimCount > 0 {
                locks.extendWaitOfClaim(queues.head(of: lane), context.now, &queues)
            }
            if isIdle { return startRead(for: lane, handle, replicas, &store, &context) }
        case .load(let ofHints):
            if isIdle, !startLoad(for: lane, ofHints: ofHints, &store, &context) { return false }
        case .awaitWrite:
            if isIdle { queues.begin(.awaitingWrite, on: queue) }
        }
        queues.park(lane, .key)
        return true
    }
}

// MARK: Injected bugs

extension Coordination {
    private mutating func overtakeKeyWait(
        _ command: PendingCommand, _ wait: KeyLane.Wait, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        guard wait.isForKey,
            case .done = attempt(command, isCleared: false, Turn(), &store, &context)
        else { return false }
        return true
    }

    private mutating func overtakeTurn(
        _ command: PendingCommand, _ wait: KeyLane.Wait, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        guard wait == .line(.nextPass),
            case .done = attempt(command, isCleared: false, Turn(isGranted: true), &store, &context)
        else { return false }
        return true
    }

    private mutating func reorder(_ lane: LaneID, after step: Step) {
        if case .wait(.nextPass) = step { queues.swapFirstTwo(in: lane) }
    }
}
