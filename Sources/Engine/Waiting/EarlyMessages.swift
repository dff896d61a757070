internal import MartletEssentials
internal import MartletPeerProtocol

/// What comes from nodes that go by a later topology than this one.
///
/// Every frame tells its sender's epoch, so a node that is behind asks for the topology at once and
/// has it a round trip later. What it would have to refuse until then waits for that, and so do
/// refusals by those who are ahead: with the topology, what they refused begins anew. Without this
/// a flush, which some hear of sooner than others, would leave requests without their quorum.
///
/// Confined to its shard.
struct EarlyMessages: Sendable {
    struct Waiting: Sendable {
        let message: PeerMessage
        let node: NodeNumber
        let link: LinkID
        let header: PeerFrameHeader
        let deadlineNs: UInt64

        /// The message, with what is left of its sender's patience.
        func late(nowNs: UInt64) -> PeerMessage {
            let sinceNs = deadlineNs - EarlyMessages.patienceNs
            return message.waited(ms: (nowNs - min(sinceNs, nowNs)) / 1_000_000)
        }
    }

    /// Many round trips; past that the topology may be far away, and others can do the work.
    static let patienceNs: UInt64 = 500_000_000

    /// In the order in which they came, hence also of their deadlines.
    private var waiting: [Waiting] = []
    /// Bytes of the values that wait.
    private(set) var bytes = 0

    var count: Int { waiting.count }

    /// Lets a message wait for a later topology; false where that cannot help it, or too much
    /// waits.
    mutating func holds(
        _ message: PeerMessage, from node: NodeNumber, link: LinkID, _ header: PeerFrameHeader,
        _ scope: inout Scope
    ) -> Bool {
        guard header.epoch > scope.routing.epoch, waiting.count < scope.settings.parkedMax,
            bytes < scope.settings.parkedBytesMax
        else { return false }
        switch message {
        case .forward(_, _, let arguments):
            // Where all keys are on their way, the sender may know that this one coordinates now.
            guard
                header.fence > scope.routing.epoch
                    || arguments.count > 1 && scope.routing.isTaking(arguments[1])
            else { return false }
        case .write, .check, .hint:
            guard header.fence > scope.routing.epoch else { return false }
        case .refused(_, .epoch): break
        case .handoff, .hintsWanted, .tree, .treeTold, .epochWanted, .execute, .wrote, .wroteBeside,
            .handedOver,
            .hintsKept, .epochTold, .same, .differs, .forwarded, .executed, .refused, .control:
            return false
        }
        append(
            Waiting(
                message: message, node: node, link: link, header: header,
                deadlineNs: scope.now.monotonicNs + Self.patienceNs))
        return true
    }

    mutating func append(_ one: Waiting) {
        waiting.append(one)
        bytes += one.message.payloadSize
    }

    private struct Refusal: Hashable {
        let node: NodeNumber
        let id: UInt64
    }

    /// Takes those that came so long ago, in their order. A refusal that came twice is taken once:
    /// the second would refuse what is sent anew because of the first, and run as well.
    mutating func take(until nowNs: UInt64 = .max) -> [Waiting] {
        guard !waiting.isEmpty else { return [] }
        let due = waiting.prefix { $0.deadlineNs <= nowNs }
        waiting.removeFirst(due.count)
        for one in due { bytes -= one.message.payloadSize }
        var refusals: Set<Refusal> = []
        return due.filter { one in
            guard case .refused(let id, _) = one.message else { return true }
            return refusals.insert(Refusal(node: one.node, id: id)).inserted
        }
    }
}

extension PeerMessage {
    /// Bytes of the values that it brings along.
    fileprivate var payloadSize: Int {
        switch self {
        case .write(_, _, _, let record, _, _), .hint(_, _, _, _, let record): record.count
        case .forward(_, _, let arguments): arguments.reduce(0) { $0 + $1.count }
        case .handoff, .hintsWanted, .tree, .treeTold, .epochWanted, .check, .execute, .wrote,
            .wroteBeside,
            .handedOver, .hintsKept, .epochTold, .same, .differs, .forwarded, .executed,
            .refused, .control:
            0
        }
    }
}
