internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// Running a lane's commands on another node, a batch at a time.
///
/// A write runs at most once. It goes to a second coordinator only if the first has refused it, or
/// as the retry of its `Ticket`. It carries a deadline on the coordinator's clock (`ClockBounds`),
/// before which it is not given up.
///
/// Refused commands keep their place in the lane, and go with the next batch. If a later command
/// has run meanwhile, they fail instead.
///
/// The methods that can end a batch return its lane if they have, for the caller to advance.
extension Forwarding {

    /// Sends the front of the lane to one node. Returns false after rejecting the head.
    mutating func forwardBatch(
        of lane: LaneID, _ conditions: NodeConditions, _ logs: inout PartitionLogs,
        _ queues: inout KeyQueues, _ replies: inout Replies, _ context: inout ShardContext
    ) -> Bool {
        let head = queues.head(of: lane)
        guard
            let node = coordinator(
                for: head, queues[lane].batch.coordinator, conditions, &logs, &queues, &context)
        else {
            if queues[head].forward == 0 { context.counters.forwards += 1 }
            let lackedSpace = requests.look(queues[head].forward) { $0?.lackedSpace ?? false }
            let command = dequeue(head, &queues)
            if lackedSpace, command.request.operation.kind != .read {
                replies.respond(to: command.request.origin, CoordinationError.diskFull, &context)
            } else {
                replies.rejectUnasked(command, mayHaveRun: false, &context)
            }
            return false
        }
        queues.park(lane, .forwardedBatch)
        queues[batchOf: lane].openPass = context.pass
        var next: EntryID? = head
        while let id = next, queues[lane].batch.inFlightCount < ForwardedBatch.countMax,
            queues.isCleared(id), !hasRefused(queues[id].forward, node)
        {
            queues[batchOf: lane].inFlightCount += 1
            send(id, to: node, &queues, &context)
            next = queues.next(after: id)
        }
        invariant(queues[lane].batch.inFlightCount > 0, "a batch is empty")
        return true
    }

    /// Adds the lane's new last command to the batch, if this pass has begun that batch.
    mutating func extendBatch(
        of lane: LaneID, with id: EntryID, _ conditions: NodeConditions,
        _ logs: inout PartitionLogs, _ queues: inout KeyQueues, _ context: inout ShardContext
    ) {
        if injected(.forwardsOutOfOrder), race(id, conditions, &logs, &queues, &context) { return }
        let (batch, first) = (queues[lane].batch, queues[queues.head(of: lane)].forward)
        guard batch.openPass == context.pass, batch.inFlightCount < ForwardedBatch.countMax,
            batch.inFlightCount == queues[lane].commands.count - 1,
            let node = requests.look(first, { $0?.last?.node }),
            context.routing.canReach(node)
        else { return }
        queues[batchOf: lane].inFlightCount += 1
        send(id, to: node, &queues, &context)
    }

    private mutating func coordinator(
        for id: EntryID, _ preferred: NodeNumber?, _ conditions: NodeConditions,
        _ logs: inout PartitionLogs, _ queues: inout KeyQueues, _ context: inout ShardContext
    ) -> NodeNumber? {
        if let host = branchHost(for: queues[id].command.request, &context) { return host }
        if let partition = loggedPartition(of: id, &logs, &queues, &context) {
            return logs.presumedLeader(of: partition, conditions, &context)
        }
        return bestReplica(for: id, preferred, except: nil, &queues, &context)
    }

    private mutating func secondCoordinator(
        for id: EntryID, besides slow: NodeNumber, _ logs: inout PartitionLogs,
        _ queues: inout KeyQueues, _ context: inout ShardContext
    ) -> NodeNumber? {
        if let host = branchHost(for: queues[id].command.request, &context) { return host }
        // A second node would run for leader.
        guard loggedPartition(of: id, &logs, &queues, &context) == nil else { return nil }
        return bestReplica(for: id, nil, except: slow, &queues, &context)
    }

    /// The fittest primary, or else fallback, that has not refused the command. Among equals that
    /// is the fastest, but the first for a write that is proposed: coordinators that alternate
    /// need a locking round each.
    private mutating func bestReplica(
        for id: EntryID, _ preferred: NodeNumber?, except slow: NodeNumber?,
        _ queues: inout KeyQueues, _ context: inout ShardContext
    ) -> NodeNumber? {
        let key = queues[id].command.request.key
        let replicas = context.routing.replicas(of: key)
        var order = latencies.order(of: replicas, from: 0, doesFade: true, &context)
        if order.count == 0, context.isSloppy(key, replicas) {
            for place in context.routing.reachableFallbacks(of: replicas) { order.append(place) }
        }
        let isBegin = queues[id].command.request.opensBranch
        var preferred = preferred
        if preferred == nil, queues[id].command.request.operation.kind != .read,
            context.routing.usesBallots, context.isOrdered(key), !context.isGlobal(key)
        {
            preferred = latencies.firstPrompt(of: replicas, context)
        }
        var best: (node: NodeNumber?, fitness: Fitness) = (nil, .unreachable)
        for index in 0..<order.count {
            let node = replicas.nodes[order[index]]
            guard node != slow, !hasRefused(queues[id].forward, node) else { continue }
            var fitness = context.routing.fitness(of: node)
            if isBegin, branchHosts.isFull(node, nowNs: context.now.monotonicNs) {
                fitness = max(fitness, .noSpace)
            }
            if fitness < best.fitness || fitness == best.fitness && node == preferred {
                best = (node, fitness)
            }
        }
        return best.node
    }

    /// The command's partition, if its key is linearizable.
    @inline(__always)
    private mutating func loggedPartition(
        of id: EntryID, _ logs: inout PartitionLogs, _ queues: inout KeyQueues,
        _ context: inout ShardContext
    ) -> PartitionID? {
        guard !logs.all.isEmpty, case let key = queues[id].command.request.key,
            context.routing.access(to: key).isLogged
        else { return nil }
        return context.routing.partition(of: key)
    }

    /// The reachable node that has the branch, if the request is a step of this node's transaction.
    @inline(__always)
    func branchHost(for request: Request, _ context: inout ShardContext) -> NodeNumber? {
        guard request.isTransactionStep, let host = branchHosts.host(for: request)
        else { return nil }
        return context.routing.canReach(host) ? host : nil
    }

    private mutating func send(
        _ id: EntryID, to node: NodeNumber, _ queues: inout KeyQueues, _ context: inout ShardContext
    ) {
        if queues[id].forward == 0 {
            context.counters.forwards += 1
            hedgeBudget.noteRead()
            queues.setForward(requests.insert(ForwardRequest(entry: id)), of: id)
        }
        let (request, number) = (queues[id].command.request, queues[id].forward)
        let (nowNs, deadlineNs) = (context.now.monotonicNs, queues[id].command.deadlineNs)
        let replicas = context.routing.replicas(of: request.key)
        var consistency = request.consistency.forPeer(
            primaries: replicas.otherPrimaries == replicas.primaries ? replicas.primaries : nil,
            spansRegions: replicas.remote != nil, timeoutMs: context.remainingMs(until: deadlineNs))
        // Reads are numbered too: a duplicate would show what was written after it.
        lastSequence += 1
        consistency.sequence = lastSequence
        var (endsNs, ticket) = (nowNs, Ticket?.none)
        if request.operation.kind != .read {
            // Leaves time for a second coordinator, and caps the cost of a broken connection.
            let endNs = queues[id].command.attemptEndNs(context.now)
            let leftNs = endNs - min(nowNs, endNs)
            let portionNs = min(leftNs - leftNs / 4, 5_000_000_000)
            // Zero has always passed. The refusal brings a reading of the node's clock.
            let remoteNs = context.peerClocks.leastNs(node, nowNs: nowNs)
            consistency.beginByNs = remoteNs.map { $0 + portionNs } ?? 0
            if remoteNs != nil { endsNs += portionNs }
            if request.ticket == nil, requests.look(number, { $0?.mayHaveReceipt == true }),
                Self.wantsReceipt(request, at: node, replicas, &context)
            {
                ticket = tickets.issue(for: request, context)
            }
            consistency.ticket = request.ticket ?? ticket
        }
        _ = requests.update(number) { forward in
            forward.earlier = forward.last
            forward.last = .init(node: node, atNs: nowNs)
            (forward.endsNs, forward.ticket) = (endsNs, ticket)
        }
        var operation =
            request.stableSinceNs.map {
                // By that node's clock, the time is no later than the command's start.
                OptimisticRead.operation(
                    request.operation,
                    sinceNs: context.peerClocks.leastNs(node, atNs: $0, nowNs: nowNs))
            }
            ?? request.operation
        if request.streamsReply { operation = StreamedRead.wrap(operation) }
        let message = PeerMessage.forward(
            id: number | (request.consistency.leavesUseUnchanged ? ForwardRequest.noTouch : 0),
            consistency: consistency,
            arguments: KeyRequest(
                key: request.key.bytes, operation: operation, database: request.key.database
            ).forwardedArguments)
        context.send(message, to: node, about: replicas)
        _ = latencies.noteRequest(to: node, nowNs: nowNs)
        if id == queues.head(of: queues[id].lane) { scheduleHedge(of: id, nowNs: nowNs, &queues) }
    }

    /// Whether the request runs as a proposal with a ballot if `node` coordinates it, or is a pop
    /// in a partition log.
    private static func wantsReceipt(
        _ request: Request, at node: NodeNumber, _ replicas: ReplicaSet,
        _ context: inout ShardContext
    ) -> Bool {
        // A decision can be repeated as it is.
        guard context.routing.usesBallots, request.key.database != .system, !request.isRecovery
        else { return false }
        if context.routing.access(to: request.key).isLogged {
            return request.operation.carriesElements
        }
        guard context.isOrdered(request.key), replicas.primaries > 1, context.hasMajority(replicas),
            replicas.primaryPlace(of: node) != nil
        else { return false }
        return request.continuesBranch
            ? request.operation.transactionStep?.kind == .commit(record: nil)
            : request.isHosted || request.locksKey && !request.opensBranch
                || request.isOrderedAssignment(among: replicas, context)
    }

    /// The lane of a write whose outcome a retry can learn, if `node` owes its reply; nil for any
    /// node.
    func laneOfTicketed(_ responseID: UInt64, at node: NodeNumber?, _ queues: inout KeyQueues)
        -> LaneID?
    {
        let entry = requests.look(responseID & ~ForwardRequest.noTouch) { forward -> EntryID? in
            guard let forward, forward.ticket != nil, let last = forward.last,
                last.node == node ?? last.node
            else { return nil }
            return forward.entry
        }
        return entry.map { queues[$0].lane }
    }

    /// Takes the writes with tickets out of a batch whose coordinator is silent. Any of them may
    /// have run, so the commands before the last must not, and the reads after it start again.
    mutating func takeTicketed(
        from lane: LaneID, _ queues: inout KeyQueues, _ replies: inout Replies,
        _ context: inout ShardContext
    )
        -> (taken: [(PendingCommand, Doubt.Subject, mayRun: Bool)], hasBatchEnded: Bool)
    {
        let (ids, nowNs) = (queues.commands(in: lane), context.now.monotonicNs)
        let ticketed = ids.filter { laneOfTicketed(queues[$0].forward, at: nil, &queues) != nil }
        let others =
            ids.filter {
                isInFlight(queues[$0].forward) && queues[$0].command.request.operation.kind != .read
            }.count - ticketed.count
        let (passed, last) = (
            queues[lane].batch.passedSequence,
            ticketed.map { queues[$0].command.sequence }.max() ?? 0
        )
        var taken: [(PendingCommand, Doubt.Subject, mayRun: Bool)] = []
        for id in ids {
            let (command, number) = (queues[id].command, queues[id].forward)
            let (wasInFlight, isRead) = (
                isInFlight(number), command.request.operation.kind == .read
            )
            let ticket = wasInFlight ? requests.update(number) { $0.ticket.take() } ?? nil : nil
            guard ticket != nil || isRead || !wasInFlight else { continue }
            if wasInFlight {
                stopWaiting(for: number, nowNs: nowNs)
                queues[batchOf: lane].inFlightCount -= 1
            }
            if let ticket {
                branchHosts.forget(command.request)
                let subject = Doubt.Subject.forward(
                    ticket, endsNs: requests[number]?.endsNs ?? nowNs)
                taken.append(
                    (dequeue(id, &queues), subject, others == 0 && command.sequence > passed))
            } else if command.sequence < last {
                rejectAsOvertaken(dequeue(id, &queues).request.origin, &replies, &context)
            } else if wasInFlight {
                renumber(number, of: id, &queues)
            }
        }
        (queues[batchOf: lane].passedSequence, queues[batchOf: lane].openPass) = (
            max(passed, last), nil
        )
        return (taken, laneIfBatchHasEnded(lane, &queues) != nil)
    }

    // MARK: Responses

    mutating func finishForward(
        _ responseID: UInt64, _ bytes: [UInt8], from node: NodeNumber, _ queues: inout KeyQueues,
        _ replies: inout Replies, _ context: inout ShardContext
    ) -> LaneID? {
        let (number, nowNs) = (responseID & ~ForwardRequest.noTouch, context.now.monotonicNs)
        // A late response.
        guard isInFlight(number),
            let (id, askedNs, other) = requests.update(
                number, { ($0.entry, $0.remove(node), $0.last) })
        else { return nil }
        if let askedNs {
            latencies.noteResponse(node, askedNs: askedNs, nowNs: nowNs)
            if let other, other.atNs < askedNs { context.counters.hedgesWon += 1 }
        }
        if other == nil, isReadBehindRefusal(id, &queues, context.now) {
            renumber(number, of: id, &queues)
            return recall(id, &queues, &replies, &context)
        }
        let reply = Reply(betweenNodes: bytes)
        if queues[id].command.request.isTransactionStep {
            branchHosts.note(reply, to: queues[id].command.request, from: node, nowNs: nowNs)
        }
        replies.respond(to: queues[id].command.request.origin, reply, &context)
        if bytes.count > Receipts.keptReplySizeMax,
            requests.look(number, { $0?.ticket != nil })
                || queues[id].command.request.ticket != nil,
            !queues[id].command.request.isHosted
                || ForwardedTransaction.Result(success: reply)?.hasReceipt == true
        {
            replies.notices.post(.releaseReceipts(queues[id].command.request.key), &context)
        }
        queues[batchOf: queues[id].lane].coordinator = node
        return leaveBatch(id, mayHaveRun: true, &queues, &replies, &context)
    }

    /// Whether the command is a read that has overtaken a refused one. Repeating the read spares
    /// that one an error.
    private func isReadBehindRefusal(_ id: EntryID, _ queues: inout KeyQueues, _ now: Now) -> Bool {
        let head = queues.head(of: queues[id].lane)
        guard head != id, !isInFlight(queues[head].forward) else { return false }
        let request = queues[id].command.request
        return request.operation.kind == .read && !request.streamsReply
            && !request.isTransactionStep && queues[head].command.outlastsStall(now)
    }

    private mutating func renumber(_ number: UInt64, of id: EntryID, _ queues: inout KeyQueues) {
        guard let recalled = requests.remove(number) else { return }
        queues.setForward(requests.insert(recalled), of: id)
    }

    /// Returns the command if that was its last attempt in flight. Call `recall` next.
    ///
    /// - Parameter refusal: nil if the connection broke, so that the command may have run.
    mutating func failForward(
        _ responseID: UInt64, at node: NodeNumber, _ refusal: PeerMessage.Refusal?,
        _ logs: inout PartitionLogs, _ queues: inout KeyQueues, _ context: inout ShardContext
    ) -> EntryID? {
        let (number, nowNs) = (responseID & ~ForwardRequest.noTouch, context.now.monotonicNs)
        // A late or repeated refusal.
        guard var forward = requests[number], let sentNs = forward.remove(node) else { return nil }
        if let ticket = forward.ticket.take() {
            tickets.close(ticket, of: queues[forward.entry].command.request.key)
        }
        latencies.noteResponse(node, askedNs: nil, nowNs: nowNs)
        let (id, lane) = (forward.entry, queues[forward.entry].lane)
        let command = queues[id].command
        forward.isLost = refusal == nil && command.request.operation.kind != .read
        if command.request.operation.transactionStep?.mayBeRepeated == true {
            forward.isLost = false
        }
        // A transaction's keys stay locked meanwhile, and a late decision cannot undo another.
        if command.request.operation.isDecision || command.request.isRecovery {
            forward.endsNs = nowNs
        }
        if injected(.forwardsTwice) { forward.isLost = false }
        if !forward.isInFlight {
            // The node's clock was not known well, or this node's topology was too old.
            let mayRetry = (refusal == .late || refusal == .epoch) && !forward.wasLate
            if refusal == .noReceipt {
                forward.mayHaveReceipt = false
            } else if refusal == .locked {
                // A round on a global key can take longer than one timeout, and serves only the
                // commands that were there at its start.
                let ms = context.settings.extensionMs
                queues.extendTimeouts(
                    in: lane, by: context.isGlobal(command.request.key) ? 4 * ms : ms, context.now)
            } else if refusal == .late, command.outlastsStall(context.now),
                nowNs >= sentNs + StalledPeers.silenceNs
            {
                // The node has stalled, and may be the only one that can run it later.
                forward.wasLate = false
            } else if mayRetry {
                forward.wasLate = true
            } else {
                if let partition = loggedPartition(of: id, &logs, &queues, &context) {
                    logs.all[partition.index].choice.noteRefusal(by: node, nowNs: nowNs)
                } else {
                    forward.refusedBy.append(node)
                    if refusal == .diskFull { forward.lackedSpace = true }
                }
                branchHosts.forget(command.request)
            }
        }
        _ = requests.update(number) { $0 = forward }
        // A hedged read is still in flight at another node.
        guard forward.last == nil else { return nil }
        // With a new ID, a duplicate of this refusal cannot refuse the next attempt. Nor can a
        // read's late reply answer it, which may lack a write that was refused before it.
        if refusal != nil || command.request.operation.kind == .read {
            renumber(number, of: id, &queues)
        }
        return id
    }

    /// Keeps a failed command for the next batch, unless it may have run or has been overtaken.
    mutating func recall(
        _ id: EntryID, _ queues: inout KeyQueues, _ replies: inout Replies,
        _ context: inout ShardContext
    ) -> LaneID? {
        let lane = queues[id].lane
        queues[batchOf: lane].openPass = nil
        if requests.look(queues[id].forward, { $0?.isLost == true }) {
            return expireForward(id, &queues, &replies, &context)
        } else if queues[id].command.sequence < queues[lane].batch.passedSequence {
            rejectAsOvertaken(queues[id].command.request.origin, &replies, &context)
            return leaveBatch(id, mayHaveRun: false, &queues, &replies, &context)
        } else {
            queues[batchOf: lane].inFlightCount -= 1
            return laneIfBatchHasEnded(lane, &queues)
        }
    }

    /// Times out a command in flight. A lost write ends as soon as it can no longer start.
    mutating func expireForward(
        _ id: EntryID, _ queues: inout KeyQueues, _ replies: inout Replies,
        _ context: inout ShardContext
    ) -> LaneID? {
        let command = queues[id].command
        guard let forward = requests[queues[id].forward] else {
            fatalError("the command was not forwarded")
        }
        let dueNs = min(command.deadlineNs, forward.isLost ? forward.endsNs : .max)
        guard context.now.monotonicNs >= dueNs else {
            queues.setTimer(of: id, atNs: dueNs)
            return nil
        }
        for case let attempt? in [forward.last, forward.earlier] {
            context.noteTimeout(of: attempt.node)
        }
        replies.rejectUnasked(command, mayHaveRun: true, &context)
        return leaveBatch(
            id, mayHaveRun: command.request.operation.kind != .read, &queues, &replies, &context)
    }

    /// Removes an answered command. If it may have run, the refused ones before it must not.
    private mutating func leaveBatch(
        _ id: EntryID, mayHaveRun: Bool, _ queues: inout KeyQueues, _ replies: inout Replies,
        _ context: inout ShardContext
    ) -> LaneID? {
        let (lane, nowNs) = (queues[id].lane, context.now.monotonicNs)
        let head = queues.head(of: lane)
        if mayHaveRun {
            var next: EntryID? = head
            while let earlier = next, earlier != id {
                next = queues.next(after: earlier)
                guard !isInFlight(queues[earlier].forward) else { continue }
                rejectAsOvertaken(dequeue(earlier, &queues).request.origin, &replies, &context)
            }
            let passed = max(queues[lane].batch.passedSequence, queues[id].command.sequence)
            queues[batchOf: lane].passedSequence = passed
        }
        stopWaiting(for: queues[id].forward, nowNs: nowNs)
        _ = dequeue(id, &queues)
        queues[batchOf: lane].inFlightCount -= 1
        if let first = queues[lane].commands.first, first != head {
            scheduleHedge(of: first, nowNs: nowNs, &queues)
        }
        return laneIfBatchHasEnded(lane, &queues)
    }

    private func laneIfBatchHasEnded(_ lane: LaneID, _ queues: inout KeyQueues) -> LaneID? {
        guard queues[lane].batch.inFlightCount == 0 else { return nil }
        queues.clear(lane, through: nil)
        return lane
    }

    private mutating func rejectAsOvertaken(
        _ origin: Request.Origin, _ replies: inout Replies, _ context: inout ShardContext
    ) {
        context.counters.overloads += 1
        replies.respond(to: origin, CoordinationError.overtaken, &context)
    }

    /// Whether the command is a write whose outcome would become unknown if it failed at the silent
    /// node now. One with a ticket has its own way to recover a lost response.
    func keepsWaiting(
        _ id: UInt64, for node: NodeNumber, _ queues: inout KeyQueues,
        _ context: borrowing ShardContext
    ) -> Bool {
        guard context.routing.state(of: node).isLinked, let forward = requests[id],
            forward.ticket == nil
        else { return false }
        let request = queues[forward.entry].command.request
        return request.operation.kind != .read && !request.operation.isDecision
            && !request.isRecovery
            && request.operation.transactionStep?.mayBeRepeated != true
            && context.awaits(node, forMs: request.consistency.silenceMs)
    }
    // MARK: Hedging

    /// Only a read at the head of its lane is hedged: two coordinators would make a write twice.
    private mutating func scheduleHedge(of head: EntryID, nowNs: UInt64, _ queues: inout KeyQueues)
    {
        let number = queues[head].forward
        guard queues[head].command.request.operation.kind == .read,
            let node = requests.look(number, { $0?.last?.node })
        else { return }
        let slowNs = latencies.slowNs(of: node)
        hedgeTimes.schedule(number, atNs: nowNs + slowNs, nowNs: nowNs)
    }

    /// Asks a second coordinator for a slow read, if its whole batch only reads.
    mutating func hedgeForward(
        _ number: UInt64, _ logs: inout PartitionLogs, _ queues: inout KeyQueues,
        _ context: inout ShardContext
    ) {
        guard let forward = requests[number] else { fatalError("the command has ended") }
        let (id, lane) = (forward.entry, queues[forward.entry].lane)
        // It has been refused, hedged or passed since this was scheduled.
        guard let slow = forward.last?.node, forward.earlier == nil, forward.refusedBy.isEmpty,
            queues.head(of: lane) == id,
            queues[id].command.sequence > queues[lane].batch.passedSequence
        else { return }
        var (batch, next) = ([EntryID](), EntryID?.some(id))
        while let member = next, batch.count < queues[lane].batch.inFlightCount {
            if isInFlight(queues[member].forward) { batch.append(member) }
            next = queues.next(after: member)
        }
        guard batch.allSatisfy({ queues[$0].command.request.operation.kind == .read }),
            let node = secondCoordinator(for: id, besides: slow, &logs, &queues, &context)
        else { return }
        let nowNs = context.now.monotonicNs
        guard hedgeBudget.spend() else {
            context.counters.hedgesDenied += 1
            let retryNs = nowNs + PeerLatencies.hedgeRetryNs
            return hedgeTimes.schedule(number, atNs: retryNs, nowNs: nowNs)
        }
        context.counters.hedges += 1
        // The later reads might show less than this one, so they wait for the next batch. New IDs
        // make their responses late.
        for other in batch.dropFirst() {
            stopWaiting(for: queues[other].forward, nowNs: nowNs)
            if let recalled = requests.remove(queues[other].forward) {
                queues.setForward(requests.insert(recalled), of: other)
            }
        }
        queues[batchOf: lane].inFlightCount = 1
        queues[batchOf: lane].openPass = nil
        send(id, to: node, &queues, &context)
    }

    /// Takes a command out of its lane, with what is kept here about it.
    @inline(__always)
    mutating func dequeue(_ id: EntryID, _ queues: inout KeyQueues) -> PendingCommand {
        if queues[id].forward != 0 {
            discard(queues[id].forward, on: queues[id].command.request.key)
        }
        return queues.remove(id)
    }
}

// MARK: Injected bugs

extension Forwarding {
    private mutating func race(
        _ id: EntryID, _ conditions: NodeConditions, _ logs: inout PartitionLogs,
        _ queues: inout KeyQueues, _ context: inout ShardContext
    ) -> Bool {
        guard let node = coordinator(for: id, nil, conditions, &logs, &queues, &context) else {
            return false
        }
        queues[batchOf: queues[id].lane].inFlightCount += 1
        send(id, to: node, &queues, &context)
        return true
    }
}
