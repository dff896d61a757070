internal import MartletCommands
internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletRecords

/// The steps of branches that wait for a worker, or for a pass of the loop that has room for them.
///
/// Steps do not go through their key's queue, where they would wait behind the commands that their
/// own lock holds up.
///
/// Invariant: while a key has a step here, its later ones join it. Confined to its shard.
struct DeferredSteps: Sendable {
    private struct Waiting: Sendable {
        var steps: [Request] = []
        /// When the sender of forwarded steps must hear that they wait.
        var refusalNs = UInt64.max
    }

    /// The keys of `waiting`, in order of arrival.
    private var keys: [ObjectKey] = []
    /// Looked up and never iterated.
    private var waiting: [ObjectKey: Waiting] = [:]

    @inline(__always) var isEmpty: Bool { keys.isEmpty }

    func contains(_ key: ObjectKey) -> Bool { !isEmpty && waiting[key] != nil }

    func firstKey(where isReady: (ObjectKey) -> Bool) -> ObjectKey? { keys.first(where: isReady) }

    mutating func append(_ step: Request, _ context: borrowing ShardContext) {
        if waiting[step.key] == nil { keys.append(step.key) }
        waiting[step.key, default: Waiting()].steps.append(step)
        guard case .peer = step.origin, waiting[step.key]?.refusalNs == .max else { return }
        waiting[step.key]?.refusalNs = context.deadlineNs(timeoutMs: step.consistency.timeoutMs / 2)
    }

    mutating func take(of key: ObjectKey) -> [Request] {
        guard let index = keys.firstIndex(of: key) else { return [] }
        return waiting.removeValue(forKey: keys.remove(at: index))?.steps ?? []
    }

    /// Refuses forwarded steps in time, so that their sender allows more and sends them again.
    mutating func tick(_ replies: inout Replies, _ context: inout ShardContext) {
        for key in keys where waiting[key]?.refusalNs ?? .max <= context.now.monotonicNs {
            for step in take(of: key) {
                if case .peer = step.origin {
                    replies.refuse(step, CoordinationError.lockTimeout, .locked, &context)
                } else {
                    append(step, context)
                }
            }
        }
    }
}
