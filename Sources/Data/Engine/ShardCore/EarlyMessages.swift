internal import MartletEssentials
internal import MartletPeerProtocol

/// Messages from nodes with a newer topology, held until this node has it.
///
/// Every frame carries its sender's epoch, so a node that is behind fetches the topology within a
/// round trip. Requests that it would have to refuse wait for that, and so do refusals from nodes
/// that are ahead. Otherwise a flush, which nodes learn of at different times, would cost requests
/// their quorum.
struct EarlyMessages: Sendable {
    struct Waiting: Sendable {
        let message: PeerMessage
        let node: NodeNumber
        let link: LinkID
        let header: PeerFrameHeader
        let deadlineNs: UInt64

        /// The message, with what is left of its sender's timeout.
        func late(nowNs: UInt64) -> PeerMessage {
            let sinceNs = deadlineNs - EarlyMessages.timeoutNs
            return message.waited(ms: (nowNs - min(sinceNs, nowNs)) / 1_000_000)
        }
    }

    /// Many round trips. After that, other nodes can do the work.
    static let timeoutNs: UInt64 = 500_000_000

    /// In order of arrival, and so of deadline.
    private var waiting: [Waiting] = []
    /// Bytes of the values that wait.
    private var bytes = 0

    /// Holds a message for a newer topology; false if that cannot help or the queue is full.
    mutating func holds(
        _ message: PeerMessage, from node: NodeNumber, link: LinkID, _ header: PeerFrameHeader,
        _ context: inout ShardContext
    ) -> Bool {
        guard header.epoch > context.routing.epoch, hasRoom(context.settings) else { return false }
        switch message {
        case .forward(_, _, let arguments):
            // During a move, the sender may already know that this node coordinates the key.
            guard
                header.fence > context.routing.epoch
                    || arguments.count > 1 && context.routing.isTaking(arguments[1])
            else { return false }
        case .write, .check, .lock, .unlock, .chosen, .intent, .propose, .inquiry, .hint,
            .cellsWanted, .log,
            .batch:
            guard header.fence > context.routing.epoch else { return false }
        case .refused(_, .epoch): break
        case .handoff, .hintsWanted, .tree, .treeTold, .epochWanted, .execute, .wrote, .wroteBeside,
            .handedOver, .wait, .bound, .probe, .shown, .outbid, .batchServed,
            .hintsKept, .epochTold, .same, .differs, .forwarded, .executed, .refused, .control:
            return false
        }
        append(Waiting(message, from: node, link: link, header, context.now))
        return true
    }

    func hasRoom(_ settings: borrowing ShardSettings) -> Bool {
        waiting.count < settings.parkedMax && bytes < settings.parkedBytesMax
    }

    mutating func append(_ one: Waiting) {
        waiting.append(one)
        bytes += one.message.payloadSize
    }

    private struct Refusal: Hashable {
        let node: NodeNumber
        let id: UInt64
    }

    /// Takes the messages that are due, in order. Duplicate refusals are dropped: the second would
    /// refuse the retry that the first caused, although the retry runs.
    mutating func take(until nowNs: UInt64 = .max) -> [Waiting] {
        guard !waiting.isEmpty else { return [] }
        let due = waiting.prefix { $0.deadlineNs <= nowNs }
        waiting.removeFirst(due.count)
        for one in due { bytes -= one.message.payloadSize }
        invariant(bytes >= 0, "the size of held messages is negative")
        var refusals: Set<Refusal> = []
        return due.filter { one in
            guard case .refused(let id, _) = one.message else { return true }
            return refusals.insert(Refusal(node: one.node, id: id)).inserted
        }
    }
}

extension EarlyMessages.Waiting {
    /// A message that arrives now.
    init(
        _ message: PeerMessage, from node: NodeNumber, link: LinkID, _ header: PeerFrameHeader,
        _ now: Now
    ) {
        self.init(
            message: message, node: node, link: link, header: header,
            deadlineNs: now.monotonicNs + EarlyMessages.timeoutNs)
    }
}

extension PeerMessage {
    fileprivate var payloadSize: Int {
        switch self {
        case .write(_, _, _, let record, _, _, _, _, _), .hint(_, _, _, _, let record),
            .intent(_, _, _, let record, _):
            record.count
        case .propose(_, _, let write):
            write.record.count
        case .batch(_, let batch): batch.items.reduce(0) { $0 + $1.record.count }
        case .forward(_, _, let arguments): arguments.reduce(0) { $0 + $1.count }
        case .log(let message):
            if case .append(let append) = message.body {
                append.entries.reduce(0) { $0 + $1.size }
            } else {
                0
            }
        case .handoff, .hintsWanted, .tree, .treeTold, .epochWanted, .check, .lock, .unlock,
            .chosen,
            .wait, .bound, .cellsWanted, .inquiry, .probe, .shown, .outbid, .execute, .wrote,
            .wroteBeside, .batchServed,
            .handedOver, .hintsKept, .epochTold, .same, .differs, .forwarded, .executed,
            .refused, .control:
            0
        }
    }
}
