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
        _ nodes: some Sequence<NodeNumber>, about replicas: ReplicaSet, _ scope: inout Scope,
        _ request: (_ id: UInt64) -> PeerMessage
    ) {
        id = scope.nextPurgeRequestID
        scope.lastPurgeRequest &+= 1
        waiting = Array(nodes)
        deadlineNs = scope.now.monotonicNs + Self.timeoutNs
        let message = request(id)
        for node in waiting where node != scope.routing.node {
            scope.send(message, to: node, about: replicas)
        }
    }

    init(
        _ nodes: some Sequence<NodeNumber>, _ question: TreeQuestion, about replicas: ReplicaSet,
        _ scope: inout Scope
    ) {
        self.init(nodes, about: replicas, &scope) { .tree(id: $0, question) }
    }

    func awaits(_ id: UInt64, from node: NodeNumber) -> Bool {
        id == self.id && waiting.contains(node)
    }

    mutating func noteAnswer(from node: NodeNumber) { waiting.removeAll { $0 == node } }

    func checkTimeout(_ scope: Scope) throws(PurgeHold) {
        guard deadlineNs <= scope.now.monotonicNs, let silent = waiting.first else { return }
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

extension Scope {
    /// The id that the next `PurgePoll` gets.
    var nextPurgeRequestID: UInt64 { QuestionKind.purge.id(lastPurgeRequest &+ 1) }
}

extension ReplicaSet {
    /// The position by which requests about the whole partition are routed.
    var firstPosition: UInt64 { positions.lowerBound.rawValue }
}

/// Record keys from one on, up to another.
struct KeyRange: Sendable, Equatable {
    let from: [UInt8]
    let to: [UInt8]
}
