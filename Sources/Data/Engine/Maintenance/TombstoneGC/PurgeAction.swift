internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletRecords

/// What a `PurgeRound` has decided to do. `TombstoneGC` carries it out.
enum PurgeAction: Sendable {
    /// Send the request to all of these nodes, which may include this one.
    case poll(PurgeRequest, [NodeNumber])
    /// Have anti-entropy compare the partition now.
    case compareTrees
    case compareSums(with: NodeNumber, SegmentGrid, Exchange.Step, SumTree)
    case compareKeys(with: NodeNumber, PurgeComparison.Part, [Record])
    case push(to: NodeNumber, PurgeComparison.Part, [HandoffEntry])
    case cancelComparison(with: NodeNumber)
    /// Read the range if that can be paid for now, for the comparison with a peer or, with nil, for
    /// the deletion.
    case scan(KeyRange, for: NodeNumber?)
}

/// The node that keeps a partition from being purged, and why.
struct PurgeBlocker: Error {
    let node: NodeNumber
    let reason: PurgeObstacle
}

extension PurgeBlocker {
    /// The node has refused a request, or its response does not answer it.
    init(_ response: PeerResponse) {
        var reason = PurgeObstacle.unanswered
        if response.message.refusal == .unreadable { reason = .unverified }
        if response.message.refusal == .clock { reason = .clock }
        self.init(node: response.node, reason: reason)
    }
}
