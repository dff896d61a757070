internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletRecords
internal import MartletReplication

/// The writes that stay open although a node that they were sent to is unreachable.
struct SuspendedRequests: Sendable {
    struct Request: Hashable, Sendable {
        let id: UInt64
        let node: NodeNumber
    }

    /// Whether the connection that carried it has closed.
    private var isLost: [Request: Bool] = [:]

    @inline(__always) var isEmpty: Bool { isLost.isEmpty }

    var all: [Request] { isLost.keys.sorted { ($0.id, $0.node) < ($1.id, $1.node) } }

    mutating func add(_ request: Request, isLost: Bool) {
        self.isLost[request] = isLost || self.isLost[request] == true
    }

    /// Returns whether it has to be sent again.
    @discardableResult
    mutating func remove(_ request: Request) -> Bool { isLost.removeValue(forKey: request) == true }
}

/// Waiting for replicas that are silent (`SilentMembers`), for up to `Consistency.silenceMs`.
///
/// | The command          | While its quorum needs a silent replica                  |
/// |----------------------|----------------------------------------------------------|
/// | has not started      | waits in `Line.quorum`                                   |
/// | is in a read round   | starts again, and so waits there too                     |
/// | has sent its write   | keeps its round, and sends the write again if it is lost |
///
/// None of this decides safety: it only puts off a failure.
extension Coordination {
    private static let silenceReviewNs: UInt64 = 50_000_000

    /// Whether the request is a write whose outcome would become unknown if it failed at the node.
    mutating func keepsWaiting(
        _ id: UInt64, for node: NodeNumber, _ context: inout ShardContext
    ) -> Bool {
        guard FlightKind(of: id) == .forward else {
            return writes.rounds[id]?.keepsWaiting(for: node, context) == true
        }
        return forwarding.keepsWaiting(id, for: node, &queues, context)
    }
    /// Continues what has waited for replicas that are back, or are no longer awaited.
    mutating func reviewSilence(_ context: inout ShardContext) {
        guard context.now.monotonicNs >= nextSilenceReviewNs,
            !suspended.isEmpty || queues.first(in: .quorum) != nil
        else { return }
        nextSilenceReviewNs = context.now.monotonicNs + Self.silenceReviewNs
        for request in suspended.all {
            if context.routing.canReach(request.node) {
                guard suspended.remove(request) else { continue }
                writes.resend(request.id, to: request.node, &context)
            } else if !keepsWaiting(request.id, for: request.node, &context) {
                suspended.remove(request)
                backlog.items.append(.lost(request.id, by: request.node))
            }
        }
        notices.post(.wake(.quorum), &context)
    }
}
