internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// The conditions for running a command: bounds, barriers, turns and probes.
extension Coordination {
    /// Commands without a reply, wherever they are.
    @inline(__always)
    var commandCount: Int {
        queues.count + writes.commandCount + storeWaiters.commandCount + logs.replyCount
            + writes.remote.commandCount
            + doubts.commandCount - doubts.askedCount
    }

    /// A full shard takes only reads that it can answer at once.
    @inline(__always)
    var isFull: Bool {
        commandCount >= limits.count || writes.bytes + writes.remote.bytes >= limits.bytes
    }

    /// Commands that wait for a stall to end must leave room for those whose replicas respond.
    @inline(__always)
    var hasRoomToWait: Bool {
        2 * commandCount < limits.count
            && 2 * max(queues.bytes, writes.bytes + writes.remote.bytes) < limits.bytes
    }

    /// The commands that fill a shard may be waiting for a transaction's locks. So the steps of
    /// transactions that hold locks have as much room again. A doubt's request uses the doubt's.
    @inline(__always)
    func isFull(for request: Request) -> Bool {
        guard isFull else { return false }
        if case .recovery(1...) = request.origin { return false }
        return !request.endsTransaction || commandCount >= 2 * limits.count
            || writes.bytes + writes.remote.bytes >= limits.bytes
    }

    /// Whether a command may be queued. The count alone bounds small values, so that large ones
    /// cannot crowd them out.
    @inline(__always)
    func hasRoom(for request: Request) -> Bool {
        !isFull(for: request)
            && (queues.bytes < limits.bytes || request.operation.payloadSize < limits.smallSize)
    }

    @inline(never)
    mutating func rejectAsFull(_ request: Request, _ context: inout ShardContext) {
        replies.rejectAsFull(request, commandCount: commandCount, &context)
    }
    /// Nil if the command may be routed.
    @inline(__always)
    mutating func checkBarriers(
        of command: PendingCommand, isCleared: Bool, _ context: inout ShardContext
    ) -> Step? {
        if let suspension {
            replies.refuse(command.request, suspension, .epoch, &context)
            return .done
        }
        if !isCleared, let line = barrier(before: command.request, &context) {

            guard line == .heldWrites, context.now.monotonicNs >= command.holdLimitNs
            else { return .wait(line) }
            // A read gets what this node knows, unless it insists on the current primaries.
            let request = command.request
            if request.operation.kind == .read, request.consistency.pr == 0 { return nil }
            replies.respond(to: request.origin, CoordinationError.writesHeld, &context)
            return .done
        }
        guard writes.bytes >= limits.bytes, command.request.operation.kind != .read else {
            return nil
        }
        rejectAsFull(command.request, &context)
        return .done
    }

    /// What keeps a command from being cleared now.
    @inline(__always)
    mutating func barrier(before request: Request, _ context: inout ShardContext) -> Line? {
        if !gate.isOpen(&context) {
            gate.askIfNeeded(&context)
            return .epochGate
        }
        // Other nodes may be writing under the new placement already, so reads wait too.
        guard areWritesHeld else { return nil }
        // A branch's node holds writes itself. A step that failed here would leave the key locked.
        let hasHost =
            request.continuesBranch && forwarding.branchHost(for: request, &context) != nil
        return hasHost ? nil : .heldWrites
    }

    /// Nil if this primary coordinates the command, although it is not fit.
    @inline(never)
    mutating func deferToFitterPeer(
        _ command: PendingCommand, _ replicas: ReplicaSet, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Step? {
        let request = command.request
        // A transaction's later steps belong to its branch.
        guard !request.continuesBranch else { return nil }
        if store.leavesToPeers(request.key, replicas, &context) {
            guard request.mayBeForwarded else {
                replies.refuse(request, CoordinationError.catchingUp, .unreadable, &context)
                return .done
            }
        } else {
            guard request.mayBeForwarded, command.hasFitterPeer(among: replicas, &context) else {
                return nil
            }
        }
        // Another coordinator would not see a write that this node has yet to replicate.
        let connection = ConnectionKey(request.origin, request.key)
        guard ownWrites.contains(connection) || writes.isUnanswered(connection) else {
            return .forward
        }
        ownWrites.insert(connection)
        return .wait(.ownWrite)
    }

    /// A node whose clock is wrong, or not yet compared, coordinates nothing; other replicas may.
    @inline(never)
    mutating func refuseForClock(_ request: Request, _ context: inout ShardContext) -> Step {
        if clockJudgement.isWrong { context.counters.clockRefusals += 1 }
        let text = "\(clockJudgement.defect ?? ""): it cannot coordinate requests"
        replies.refuse(request, .error("CLOCK", .notDone, text), .clock, &context)
        return .done
    }

    /// Whether the command waits for the cluster's clock to follow a step, since a deadline that it
    /// set now would be wrong. A step of all clocks first looks like a defect of this node's.
    func awaitsClock(_ command: PendingCommand, _ now: Now) -> Bool {
        guard let clockSoundUntilNs else { return false }
        let waitMs: UInt64 =
            clockJudgement == .unknown ? 5000 : command.outlastsStall(now) ? 500 : 0
        // The refusal must come before the timeout, whose error would not name the cause.
        return now.monotonicNs < clockSoundUntilNs + waitMs * 1_000_000
            && now.monotonicNs + 30_000_000 < command.deadlineNs
    }

    // MARK: Heavy work

    /// Stops reading from a client whose new command waits for a turn: what it has sent after that
    /// costs nothing while it stays in the socket.
    @inline(__always)
    mutating func throttleIfPostponed(
        _ origin: Request.Origin, in lane: LaneID, _ context: inout ShardContext
    ) {
        guard case .line(let line) = queues[lane].wait, line == .nextPass || line == .disk else {
            return
        }
        context.counters.postponements += 1
        if case .client(let number) = origin { context.effects.append(.heldBack(number)) }
    }

    // MARK: Probes

    /// Nil if the command need not wait for a probe: see `FailedWrites`.
    ///
    /// - Parameter replicas: nil for a linearizable key.
    @inline(never)
    mutating func probeQuorum(
        before command: PendingCommand, _ handle: CacheHandle, _ replicas: ReplicaSet?,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Step? {
        let (request, nowMs) = (command.request, context.now.wallMs)
        guard request.operation.kind == .readModifyWrite, request.claim?.mayWrite != false,
            !request.operation.isReinsertion,
            context.space.allows(.reserve),
            let subject = FailedWrites.subject(of: request, replicas),
            let state = replies.failedWrites[subject],
            store.withObject(handle, { $0.needsCollections && !$0.isExpired(nowMs: nowMs) })
        else { return nil }
        if case .confirmed = state { return nil }
        if locks.rejectIfBusy(request, &logs, &replies, &context) { return .done }
        if state == .failed(command: command.sequence) {
            replies.rejectForQuorum(request.origin, CoordinationError.stillFailing, &context)
            return .done
        }
        // A probe would take the dots that an open branch has reserved.
        guard case .failed = state, !participant.branches.contains(request.key), !isFull else {
            return .wait(.retry)
        }
        var probe = command
        probe.request.origin = .probe(subject: subject)
        guard let replicas else {
            replies.failedWrites.beginProbe(
                of: subject, for: command.sequence, nowNs: context.now.monotonicNs)
            logs.probe(probe, handle, &store, &context)
            return .wait(.retry)
        }
        return sendProbe(probe, of: subject, handle, replicas, &store, &context)
            ? .wait(.retry) : nil
    }

    /// Returns false if a probe cannot tell more than `WriteOutlook` does.
    private mutating func sendProbe(
        _ probe: PendingCommand, of subject: UInt64, _ handle: CacheHandle, _ replicas: ReplicaSet,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        var needs = WriteNeeds(.probe, of: probe.request.operation)
        // It takes the path of a pop, also on a single node.
        needs.consumes = true
        let size = store.withObject(handle) { $0.payloadSize }
        guard
            WriteOutlook(probe.request, needs, size: size, replicas, &context).unreachableError
                == nil,
            WriteOutlook.hasSpace(for: probe.request, needs, size: size, &context)
        else { return false }
        replies.failedWrites.beginProbe(
            of: subject, for: probe.sequence, nowNs: context.now.monotonicNs)
        context.counters.writes += 1
        let (record, _) = store.apply(.probe, to: handle, &context)
        let stored = StoredWrite(
            record: record, reply: .ok, needs: needs, size: size,
            unreached: context.routing.unreachedPlaces(of: replicas))
        writes.send(stored, for: probe, handle, replicas, &replies, &store, &context)
        return true
    }
}
