internal import MartletCausality
internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Resolving `Doubts`, by requests that pass through the queues like any other.
///
/// A deadline only answers the client: a command that is given up takes effect once, or never.
extension Coordination {
    /// Asks about the doubts, and answers the commands that have waited long enough.
    mutating func reviewDoubts(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        for number in doubts.numbers {
            guard let doubt = doubts[number] else { continue }
            let replicas = context.routing.replicas(of: doubt.key)
            let isExpected = context.expectsMajority(
                of: replicas, forMs: doubt.consistency.silenceMs)
            let mayWait = suspension == nil && (isExpected || !isLeaving)
            let nowNs = context.now.monotonicNs
            let late = doubts.removeMembers(of: number) {
                !mayWait || doubt.mayGiveUp($0, isHopeless: !isExpected, nowNs: nowNs)
            }
            for command in late { giveUp(command, &context) }
            if !late.isEmpty { notices.post(.wake(.doubt), &context) }
            if doubts[number]?.members.isEmpty == true {
                end(doubts.remove(number), verdict: .unknown, &store, &context)
            } else if isExpected, var request = doubts.ask(number, context) {
                request.ticket = request.ticket.map {
                    forwarding.tickets.releasing($0, of: doubt.key)
                }
                submit(request, &store, &context)
            }
        }
    }

    mutating func noteVerdict(
        _ reply: Reply, on number: UInt64, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        // It was given up.
        guard let verdict = doubts[number]?.verdict(of: reply) else { return }
        guard verdict != .open else { return doubts.noteUnanswered(number) }
        let doubt = doubts.remove(number)
        var repeated: [PendingCommand] = []
        for member in doubt.members {
            let request = member.command.request
            switch (verdict, doubt.subject) {
            case (.chosen, _): replies.respond(to: request.origin, member.reply, &context)
            case (.reply(let reply), _): replies.respond(to: request.origin, reply, &context)
            case (.unknown, _), (.open, _): giveUp(member.command, &context)
            case (.lost, _) where request.continuesBranch:
                replies.respond(to: request.origin, TransactionStep.lost, &context)
            case (.lost, .forward):
                replies.respond(to: request.origin, CoordinationError.overtaken, &context)
            case (.lost, .proposal):
                replies.unansweredChanges[request.origin] = nil
                repeated.append(member.command)
            }
        }
        requeue(repeated, in: .doubt)
        if verdict == .lost, case .proposal(let dot) = doubt.subject,
            context.settings.reportsProposals
        {
            proposer.reports.append(.lost(doubt.key, dot))
        }
        end(doubt, verdict: verdict, &store, &context)
    }

    /// A flush has removed what would tell.
    mutating func giveUpDoubts(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        for doubt in doubts.noteFlush().map({ doubts.remove($0) }) {
            for member in doubt.members {
                replies.respond(
                    to: member.command.request.origin, CoordinationError.abandoned, &context)
            }
            end(doubt, verdict: .unknown, &store, &context)
        }
    }

    private mutating func giveUp(_ command: PendingCommand, _ context: inout ShardContext) {
        let request = command.request
        // The client's node goes on asking, through another coordinator.
        if request.ticket != nil, case .peer = request.origin {
            replies.emitChange(of: request.origin, hasFailed: true, after: .none, &context)
            return replies.refuse(request, CoordinationError.abandoned, .fenced, &context)
        }
        replies.rejectWithoutMajority(
            command, context.routing.replicas(of: request.key),
            mayHaveRun: request.operation.kind != .read, &context)
    }

    private mutating func end(
        _ doubt: Doubt, verdict: Doubt.Verdict, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        switch doubt.subject {
        case .forward(let ticket, _): forwarding.tickets.close(ticket, of: doubt.key)
        case .proposal(let dot):
            if verdict == .unknown { context.counters.proposalsAbandoned += 1 }
            // A peer that has run the settlement may reply before this replica has the write.
            let isMerged = store.peek(doubt.key).map { handle in
                store.withObject(handle) { $0.context.contains(dot) }
            }
            if verdict == .lost || verdict == .chosen && isMerged == true {
                store.dots.noteDecided(dot, of: doubt.key)
            } else {
                store.dots.retireUndecided(of: doubt.key)
            }
        }
        notices.post(.wake(.doubt), &context)
    }

    /// Releases this node's receipts at once, since a large one would burden the key's writes.
    mutating func releaseReceipts(
        of key: ObjectKey, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        var request = Request.settlement(of: key, context)
        var ticket = forwarding.tickets.issue(for: request, context)
        forwarding.tickets.close(ticket, of: key)
        ticket.isRetry = true
        request.ticket = ticket
        submit(request, &store, &context)
    }

    /// A pop of this node's client has left a partition log.
    ///
    /// - Parameter reply: nil if its leader cannot tell whether it is committed.
    mutating func noteLoggedPop(
        _ command: PendingCommand, _ reply: Reply?, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        var command = command
        guard let ticket = command.request.ticket.take() else {
            fatalError("the pop has no ticket")
        }
        guard let reply else {
            return doubts.add(
                Doubt(
                    .forward(ticket, endsNs: 0), askedBy: command.request.operation,
                    [.init(command: command, reply: .null)]))
        }
        forwarding.tickets.close(ticket, of: command.request.key)
        if reply.memorySize > Receipts.keptReplySizeMax {
            releaseReceipts(of: command.request.key, &store, &context)
        }
    }
}
