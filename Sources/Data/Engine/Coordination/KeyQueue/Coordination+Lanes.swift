internal import MartletCommands
internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletRecords

/// Parking lanes, and moving commands in and out of them. Nothing here runs a command.
extension Coordination {
    /// Takes a command out of its lane, for the caller to evaluate or answer.
    @inline(__always)
    mutating func dequeue(_ id: EntryID) -> PendingCommand { forwarding.dequeue(id, &queues) }

    /// Puts commands back, in their order and ahead of what their connections have sent since.
    /// Their writes lock a majority next.
    ///
    /// - Parameter line: nil to wait for the key.
    mutating func requeue(_ commands: [PendingCommand], in line: Line?) {
        for var command in commands.reversed() {
            if command.request.operation.kind == .blindWrite, command.lock.need == .none {
                command.lock.need = .behindLock
            }
            let lane = queues.prepend(command)
            switch queues[lane].wait {
            case .read, .forwardedBatch:
                fatalError("a command has overtaken a proposal of its connection")
            case .nothing, .key: queues.park(lane, line.map { .line($0) } ?? .key)
            case .line: break
            }
        }
    }

    /// Parks a lane in a line, and sets the timer that the line needs.
    mutating func park(_ lane: LaneID, in line: Line, _ context: inout ShardContext) {
        queues.park(lane, .line(line))
        switch line {
        case .nextPass, .disk:
            context.work.noteWaiting(nowNs: context.now.monotonicNs)
            heavyWork.noteWaiting(nowNs: context.now.monotonicNs)
        case .heldWrites:
            let head = queues.head(of: lane)
            queues.setTimer(of: head, atNs: queues[head].command.holdLimitNs)
        case .log: queues.setTimerToOutwait(queues.head(of: lane), context)
        case .epochGate, .ownWrite, .restart, .retry, .quorum, .doubt: break
        }
    }

    /// An intent or an expiry could not be stored, and trying again at once would spin.
    mutating func delayLanes(of key: ObjectKey, _ context: inout ShardContext) {
        guard let queue = queues.queue(of: key) else { return }
        queues.updateLocks(ofHeadsIn: queue) { $0.wasOutvoted = true }
        for lane in queues.waitingLanes(of: queue) { queues.park(lane, .line(.retry)) }
    }

    mutating func wakeRetries(_ context: inout ShardContext) {
        if queues.first(in: .retry) != nil { notices.post(.wake(.retry), &context) }
    }

    /// Starts to load the object, or the hints, that a lane's head needs. Returns false after
    /// rejecting the head.
    mutating func startLoad(
        for lane: LaneID, ofHints: Bool, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        let (head, queue) = (queues.head(of: lane), queues[lane].queue)
        let request = queues[head].command.request
        // With no load in flight, nothing would ever show that the disk has caught up.
        guard !admission.isDiskBehind || store.loads.count == 0 else {
            context.counters.diskRefusals += 1
            context.counters.overloads += 1
            replies.refuse(
                dequeue(head).request, CoordinationError.diskBehind, .overloaded, &context)
            return false
        }
        // A short command may create a large value.
        let work = HeavyWork.workload(of: request.operation, size: 0, context)
        if !ofHints { context.work.spend(work) }
        let token = storeWaiters.add(
            .queue(queue), bytes: request.operation.payloadSize, nowNs: context.now.monotonicNs
        ) { waiter in
            guard ofHints else {
                return store.load(request.key, for: waiter, from: request.origin.source, &context)
            }
            let hints = store.awaitHints(of: request.key, for: waiter, &context)
            if let hints, hints.isNew {
                notices.post(.loadHints(request.key, load: hints.load), &context)
            }
            return hints?.load
        }
        guard let token else {
            replies.refuse(
                dequeue(head).request, CoordinationError.tooManyLoads, .overloaded, &context)
            return false
        }
        queues.begin(.loading(token), on: queue)
        return true
    }

    /// Stops a load, or the wait for a write, that no lane waits for any more. A read ends by its
    /// own timeout.
    mutating func endWaitIfUnneeded(_ queue: QueueID, _ store: inout ReplicaStore) {
        guard queues[queue].waiting.count == 0 else { return }
        switch queues[queue].state {
        case .idle, .reading: return
        case .loading(let token): storeWaiters.cancel(token, &store)
        case .awaitingWrite: break
        }
        queues.endState(of: queue)
    }
}
