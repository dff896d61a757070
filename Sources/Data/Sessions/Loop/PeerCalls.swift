public import MartletEssentials
internal import MartletPeerProtocol
internal import MartletRESP

/// Commands that this shard's clients had another member carry out, and that are not answered yet.
///
/// For what a node must be asked and not a key's replicas, such as SCAN and PUBLISH. Confined to
/// its shard.
public final class PeerCalls {
    /// Learns whether a request has succeeded, which may be up to `lateNs` after its deadline.
    typealias Outcome = (lateNs: UInt64, done: (Bool) -> Void)

    private struct Call {
        let node: NodeNumber
        var deadlineNs: UInt64
        /// Nil once it has been called.
        var done: ((Reply?) -> Void)?
        let outcome: Outcome?
    }

    /// Calls in flight at once. Each stands for a command of a client of ours.
    private static let callsMax = 1 << 17

    private var calls: [UInt64: Call] = [:]
    private var lastID: UInt64 = 0
    /// No call times out earlier.
    private var firstDeadlineNs = UInt64.max

    /// Has `node` carry out a command. `done` gets the reply, or nil when there will be none.
    ///
    /// - Parameter send: sends the message; false where it cannot.
    /// - Returns: false if nothing was sent; then `done` is not called.
    func start(
        _ arguments: [[UInt8]], on node: NodeNumber, deadlineNs: UInt64,
        send: (PeerMessage) -> Bool, done: @escaping (Reply?) -> Void, outcome: Outcome? = nil
    ) -> Bool {
        lastID += 1
        guard calls.count < Self.callsMax, send(.execute(id: lastID, arguments: arguments)) else {
            return false
        }
        calls[lastID] = Call(node: node, deadlineNs: deadlineNs, done: done, outcome: outcome)
        firstDeadlineNs = min(firstDeadlineNs, deadlineNs)
        return true
    }

    /// A request whose response will be ignored.
    func unanswered(_ arguments: [[UInt8]]) -> PeerMessage {
        lastID += 1
        return .execute(id: lastID, arguments: arguments)
    }

    public func answered(_ id: UInt64, _ bytes: [UInt8], by node: NodeNumber) {
        guard calls[id]?.node == node else { return }
        var parser = ReplyParser()
        parser.append(bytes)
        if case .reply(let reply) = parser.next() { end(id, reply) } else { end(id, nil) }
    }

    /// The connection to `node` broke.
    func fail(_ node: NodeNumber) { for id in ids(where: { $0.node == node }) { end(id, nil) } }

    func ticked(nowNs: UInt64) {
        guard firstDeadlineNs <= nowNs else { return }
        for id in ids(where: { $0.deadlineNs <= nowNs }) {
            guard let lateNs = calls[id]?.outcome?.lateNs, let done = calls[id]?.done.take() else {
                end(id, nil)
                continue
            }
            calls[id]?.deadlineNs += lateNs
            done(nil)
        }
        firstDeadlineNs = calls.values.lazy.map(\.deadlineNs).min() ?? .max
    }

    private func ids(where matches: @escaping (Call) -> Bool) -> [UInt64] {
        calls.lazy.filter { matches($0.value) }.map(\.key).sorted()
    }

    private func end(_ id: UInt64, _ reply: Reply?) {
        guard let call = calls.removeValue(forKey: id) else { return }
        call.outcome?.done(reply?.isError == false)
        call.done?(reply)
    }
}
