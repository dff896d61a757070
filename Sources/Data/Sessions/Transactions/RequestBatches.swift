internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletRESP
internal import MartletRecords

/// Sends the requests of drivers and the janitor, and gathers their replies. A large batch is
/// spread over several passes of the loop. Confined to its loop.
final class RequestBatches {
    struct Item {
        let key: ObjectKey
        let operation: Operation
    }

    /// On whose behalf a batch runs.
    struct Sender {
        var session = RequestNumber.ownSession
        var consistency = ConsistencyOverride()
        /// See `Request.allowanceMs`.
        var allowanceMs: UInt32 = 0
        /// Added to the timeout as well, without excusing a stall.
        var extraMs: UInt32 = 0
        /// Unless 0, its requests are optimistic reads.
        var stableSinceNs: UInt64 = 0
        /// Reads whose replies exceed this together get an error. The default is `stageBytesMax`.
        var replyBytesMax: Int?
    }

    private final class Batch {
        let items: [Item]
        let sender: Sender
        let done: ([Reply]) -> Void
        var replies: [Reply]
        var sentCount = 0
        var answeredCount = 0
        var replyBytes = 0
        var isSending = false
        /// Nil unless it is paced.
        var window: RequestWindow?

        init(_ items: [Item], _ sender: Sender, done: @escaping ([Reply]) -> Void) {
            (self.items, self.sender, self.done) = (items, sender, done)
            replies = Array(repeating: TransactionStep.busy, count: items.count)
        }
    }

    /// A few milliseconds of work.
    private static let ofPassMax = 1024
    private static let bytesOfOne = 4096
    /// Of one batch.
    private static let inFlightMax = 2048
    /// Shorter replies are kept in any case: they may be errors or statuses.
    private static let droppedSizeMin = 1024

    private unowned let desk: ClientDesk
    private var tickets: [(batch: Batch, index: Int)?] = []
    private var freeTickets: [UInt32] = []
    private var unsent = FIFO<Batch>()
    private var budget = RequestBatches.ofPassMax

    init(_ desk: ClientDesk) { self.desk = desk }

    /// `done` gets the replies in the order of the items. Those on one key run in that order. After
    /// a `begin` has failed, the unsent ones count as busy.
    ///
    /// - Parameter isPaced: whether the items load values of unknown size: see `RequestWindow`.
    func send(
        _ items: [Item], for sender: Sender, isPaced: Bool = false,
        done: @escaping ([Reply]) -> Void
    ) {
        let batch = Batch(items, sender, done: done)
        if isPaced { batch.window = RequestWindow() }
        sendPart(of: batch)
    }

    /// The same for requests with the same quorums.
    func send(
        _ requests: [KeyRequest], for sender: Sender = Sender(), done: @escaping ([Reply]) -> Void
    ) {
        var sender = sender
        if let own = requests.first?.consistency {
            sender.consistency = sender.consistency.overridden(by: own)
        }
        send(
            requests.map { Item(key: $0.objectKey, operation: $0.operation) }, for: sender,
            done: done)
    }

    private func sendPart(of batch: Batch) {
        let (desk, host, wanted) = (desk, desk.host, batch.sender.consistency)
        let common = desk.hasKeyspaces ? nil : desk.rules.resolve(wanted)
        let nowNs = desk.loop.now.monotonicNs
        batch.isSending = true
        while batch.sentCount < batch.items.count, budget > 0,
            batch.sentCount - batch.answeredCount
                < min(
                    Self.inFlightMax,
                    batch.window?.size(answered: batch.answeredCount, nowNs: nowNs) ?? .max)
        {
            let (item, ticket) = (
                batch.items[batch.sentCount], freeTickets.popLast() ?? UInt32(tickets.count)
            )
            if ticket == tickets.count { tickets.append(nil) }
            tickets[Int(ticket)] = (batch, batch.sentCount)
            batch.sentCount += 1
            budget -= 1 + item.operation.payloadSize / Self.bytesOfOne
            let number = RequestNumber.batched(
                loop: desk.index, session: batch.sender.session, ticket: ticket)
            var request = Request(
                origin: .client(number.rawValue), key: item.key, operation: item.operation,
                consistency: common ?? desk.rules.resolve(wanted, for: item.key.bytes))
            request.allowanceMs = batch.sender.allowanceMs
            if batch.sender.stableSinceNs != 0 {
                request.kind = .optimisticRead(sinceNs: batch.sender.stableSinceNs)
            }
            request.consistency.timeoutMs += batch.sender.allowanceMs + batch.sender.extraMs
            host.submit(request)
        }
        guard batch.sentCount == batch.items.count else { return unsent.append(batch) }
        batch.isSending = false
        if batch.answeredCount == batch.items.count { batch.done(batch.replies) }
    }

    func complete(_ ticket: UInt32, _ reply: Reply) {
        guard Int(ticket) < tickets.count, let (batch, index) = tickets[Int(ticket)].take() else {
            return invariant(false, "a request was answered twice")
        }
        freeTickets.append(ticket)
        batch.replies[index] = reply
        batch.answeredCount += 1
        if reply.isError {
            if case .begin = batch.items[index].operation.transactionStep?.kind,
                StepFailure(reply).cause != .busy
            {
                batch.answeredCount += batch.items.count - batch.sentCount
                batch.sentCount = batch.items.count
            }
        } else if batch.items.count > 1, case let size = reply.memorySize,
            size >= Self.droppedSizeMin
        {
            batch.replyBytes += size
            if case let sizeMax = batch.sender.replyBytesMax ?? desk.stageBytesMax,
                batch.replyBytes > sizeMax
            {
                batch.replies[index] =
                    batch.items[index].operation.substitute(for: reply, sizeMax: sizeMax) ?? reply
            }
        }
        if batch.answeredCount == batch.items.count, !batch.isSending { batch.done(batch.replies) }
    }

    /// Sends more, and returns whether another pass is needed.
    func endPass() -> Bool {
        budget = Self.ofPassMax
        for _ in 0..<unsent.count where budget > 0 {
            if let batch = unsent.popFirst() { sendPart(of: batch) }
        }
        return budget < Self.ofPassMax
    }
}

extension KeyRequest {
    var objectKey: ObjectKey {
        guard let database else { fatalError("a request names no database") }
        return ObjectKey(key, in: database)
    }
}
