internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletPlacement

/// Who holds a partition's purge back.
struct PurgeHold: Error {
    let node: NodeNumber
    let reason: PurgeObstacle
}

/// One request of a purge round to several nodes.
struct PurgePoll: Sendable {
    static let timeoutNs: UInt64 = 10_000_000_000

    let id: UInt64
    private(set) var waiting: [NodeNumber]
    private let deadlineNs: UInt64

    /// Sends the request. If this node is among `nodes`, the caller sees to its answer.
    init(
        _ nodes: some Sequence<NodeNumber>, about replicas: ReplicaSet,
        _ shared: inout MaintenanceContext, _ context: inout ShardContext,
        _ request: (_ id: UInt64) -> PeerMessage
    ) {
        id = shared.nextPurgeRequestID
        shared.lastPurgeRequest &+= 1
        waiting = Array(nodes)
        deadlineNs = context.now.monotonicNs + Self.timeoutNs
        let message = request(id)
        for node in waiting where node != context.routing.node {
            context.send(message, to: node, about: replicas)
        }
    }

    init(
        _ nodes: some Sequence<NodeNumber>, _ question: TreeQuestion, about replicas: ReplicaSet,
        _ shared: inout MaintenanceContext,
        _ context: inout ShardContext
    ) {
        self.init(nodes, about: replicas, &shared, &context) { .tree(id: $0, question) }
    }

    func awaits(_ id: UInt64, from node: NodeNumber) -> Bool {
        id == self.id && waiting.contains(node)
    }

    mutating func noteAnswer(from node: NodeNumber) { waiting.removeAll { $0 == node } }

    func checkTimeout(_ context: ShardContext) throws(PurgeHold) {
        guard deadlineNs <= context.now.monotonicNs, let silent = waiting.first else { return }
        throw PurgeHold(node: silent, reason: .unanswered)
    }
}

extension PurgeHold {
    /// The node has refused a request, or answered something that was not asked.
    init(_ answer: PeerMessage, from node: NodeNumber) {
        var reason = PurgeObstacle.unanswered
        if case .refused(_, .unreadable) = answer { reason = .unverified }
        if case .refused(_, .clock) = answer { reason = .clock }
        self.init(node: node, reason: reason)
    }
}
