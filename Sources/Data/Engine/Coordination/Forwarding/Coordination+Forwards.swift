internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletInjection
internal import MartletPeerProtocol
internal import MartletRESP
internal import MartletRecords

/// The responses to forwarded commands, and going on without a coordinator that has fallen silent.
///
/// A read goes to another. A write with a ticket becomes a `Doubt`, and is retried. Any other write
/// has an unknown outcome unless the coordinator still replies.
extension Coordination {
    mutating func finishForward(
        _ id: UInt64, _ reply: [UInt8], from node: NodeNumber, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        if injected(.takesEarlierAttemptsReply), resolveByLateReply(id, reply, &context) { return }
        guard
            let lane = forwarding.finishForward(id, reply, from: node, &queues, &replies, &context)
        else { return }
        advance(lane, Turn(), &store, &context)
    }

    /// - Parameter refusal: nil if the command may have run.
    mutating func failForward(
        _ id: UInt64, at node: NodeNumber, _ refusal: PeerMessage.Refusal?,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        if refusal == nil || refusal == .fenced,
            let lane = forwarding.laneOfTicketed(id, at: node, &queues)
        {
            return doubtBatch(of: lane, &store, &context)
        }
        guard let entry = forwarding.failForward(id, at: node, refusal, &logs, &queues, &context),
            let lane = forwarding.recall(entry, &queues, &replies, &context)
        else { return }
        advance(lane, Turn(), &store, &context)
    }
    /// Probes coordinators that are slow to reply, and takes commands back from silent ones.
    mutating func reviewForwards(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        for number in forwarding.requests.ids {
            guard let forward = forwarding.requests[number], let attempt = forward.last else {
                continue
            }
            let isSlow = context.now.monotonicNs >= attempt.atNs + StalledPeers.silenceNs
            if isSlow {
                stalledPeers.probe(
                    attempt.node, about: queues[forward.entry].command.request.key, &context)
            }
            guard !abandonRead(number, forward, &store, &context),
                isSlow || queues[forward.entry].command.request.continuesBranch,
                stalledPeers.contains(attempt.node)
            else { continue }
            if forward.ticket != nil {
                failForward(number, at: attempt.node, nil, &store, &context)
            } else {
                abandonStep(number, of: forward.entry, attempt, &store, &context)
            }
        }
    }

    /// Turns the writes with tickets that the lane has in flight into doubts.
    mutating func doubtBatch(
        of lane: LaneID, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (taken, hasEnded) = forwarding.takeTicketed(from: lane, &queues, &replies, &context)
        for (command, subject, mayRun) in taken {
            context.counters.inquiries += 1
            // A transaction's state is with its coordinator, so a retry only looks for its receipt.
            let operation =
                mayRun && !command.request.continuesBranch && !command.request.isHosted
                ? command.request.operation : Settlement.operation
            doubts.add(
                Doubt(subject, askedBy: operation, [.init(command: command, reply: .null)]))
        }
        if hasEnded { advance(lane, Turn(), &store, &context) }
    }

    /// Ends a read's attempt at a stalled node, and returns whether it had one. While that is in
    /// flight the read is not sent again, also if its other coordinator asks for more time.
    private mutating func abandonRead(
        _ number: UInt64, _ forward: ForwardRequest, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        guard forward.earlier != nil || !stalledPeers.isEmpty,
            case let request = queues[forward.entry].command.request,
            request.operation.kind == .read, !request.isTransactionStep,
            !context.routing.access(to: request.key).isLogged
        else { return false }
        for case let attempt? in [forward.earlier, forward.last]
        where context.now.monotonicNs >= attempt.atNs + StalledPeers.silenceNs {
            stalledPeers.probe(attempt.node, about: request.key, &context)
            let replicas = context.routing.replicas(of: request.key)
            guard stalledPeers.contains(attempt.node),
                replicas.isMajority(context.routing.peers(in: replicas, asFitAs: .noSpace))
            else { continue }
            failForward(number, at: attempt.node, nil, &store, &context)
            return true
        }
        return false
    }

    /// Lets a transaction continue without a stalled node, as if its connection had broken.
    private mutating func abandonStep(
        _ number: UInt64, of entry: EntryID, _ attempt: ForwardRequest.Attempt,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (request, node) = (queues[entry].command.request, attempt.node)
        guard context.now.monotonicNs >= attempt.atNs + UInt64(request.allowanceMs) * 1_000_000,
            request.operation.isDecision || request.isRecovery
                || request.operation.transactionStep?.mayBeRepeated == true,
            !context.routing.access(to: request.key).isLogged,
            case let replicas = context.routing.replicas(of: request.key),
            replicas.isMajority(context.routing.peers(in: replicas, asFitAs: .noSpace))
        else { return }
        guard request.opensBranch else {
            return failForward(number, at: node, nil, &store, &context)
        }
        // That node may yet open a branch, so it gets the release, and the transaction a new ID.
        forwarding.branchHosts.expect(request, at: node)
        var reply: [UInt8] = []
        ReplyEncoder.betweenNodes.encode(TransactionStep.lost, into: &reply)
        finishForward(number, reply, from: node, &store, &context)
    }
}

// MARK: Injected bugs
extension Coordination {
    private mutating func resolveByLateReply(
        _ id: UInt64, _ reply: [UInt8], _ context: inout ShardContext
    ) -> Bool {
        guard !forwarding.requests.holds(id), let doubt = doubts.numbers.first else { return false }
        notices.post(.verdict(doubt, .array([Reply(betweenNodes: reply)])), &context)
        return true
    }
}
