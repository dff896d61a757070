internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletInjection
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// The `ForwardedTransaction`s that the sessions of this loop are running.
///
/// Their tickets stay here. A retry may have ruled one out, and only the key's receipts say so. A
/// purge therefore waits for them, and after a flush they can no longer commit.
struct HostedTransactions: Sendable {
    private struct Hosted: InFlight {
        let request: Request
        let startedNs: UInt64
        var hasMetFlush = false
    }

    private var running = FlightTable<Hosted>()

    @inline(__always) var isEmpty: Bool { running.count == 0 }

    /// Passes the request to the sessions, or declines it.
    @inline(never)
    mutating func start(
        _ request: Request, _ replicas: ReplicaSet, _ replies: inout Replies,
        _ context: inout ShardContext
    ) {
        guard !replies.rejectIfTooLate(request, &context) else { return }
        // Without a ticket, another node could not learn the outcome.
        guard replicas.isServedHere, request.mayBeForwarded || request.ticket != nil else {
            return replies.respond(to: request.origin, ForwardedTransaction.declined, &context)
        }
        let number = running.insert(Hosted(request: request, startedNs: context.now.monotonicNs))
        context.effects.append(.runTransaction(request, number: number))
    }

    mutating func finish(
        _ number: UInt64, _ reply: Reply, _ replies: inout Replies, _ context: inout ShardContext
    ) {
        guard let request = running.remove(number)?.request else {
            fatalError("a forwarded transaction has ended twice")
        }
        guard request.ticket != nil, reply.errorLine?.outcome == .unknown else {
            return replies.respond(to: request.origin, reply, &context)
        }
        // The client's node goes on asking.
        replies.refuse(request, reply, .fenced, &context)
    }

    /// Nil if the transaction must not commit.
    func ticket(of number: UInt64) -> Ticket? {
        running.look(number) { $0?.hasMetFlush == false ? $0?.request.ticket : nil }
    }

    mutating func noteFlush() {
        if injected(.hostsPastFlush) { return }
        for number in running.ids { _ = running.update(number) { $0.hasMetFlush = true } }
    }

    /// Whether one with a ticket at these positions has started at `startedNs` or earlier.
    func hasTicket(in positions: ClosedRange<Position>, startedNs: UInt64) -> Bool {
        running.least {
            $0.request.ticket != nil && positions.contains($0.request.key.position)
                ? $0.startedNs : .max
        } <= min(startedNs, .max - 1)
    }
}
