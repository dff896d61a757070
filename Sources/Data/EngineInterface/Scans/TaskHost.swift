public import MartletCommands
public import MartletEssentials
public import MartletMembership
public import MartletPlacement
public import MartletRESP
public import MartletRecords

/// The I/O, time and threads of work that reads many keys on many nodes: jobs and queries. The
/// server and the simulator each provide them.
///
/// Every callback runs on the host's loop.
public protocol TaskHost: AnyObject {
    var number: NodeNumber { get }
    var topology: Topology { get }
    var rules: ConsistencyRules { get }
    var now: Now { get }
    /// Whether the topology is known to be current.
    var isEpochConfirmed: Bool { get }
    func canReach(_ node: NodeNumber) -> Bool

    func after(ms: UInt64, _ work: @escaping () -> Void)
    /// Sends a request to another node. The reply is nil if none comes in time.
    func ask(
        _ node: NodeNumber, _ words: [[UInt8]], timeoutMs: UInt64, done: @escaping (Reply?) -> Void)
    /// Runs a command on the key, like a client's.
    func run(
        _ operation: Operation, on key: ObjectKey, _ consistency: Consistency,
        done: @escaping (Reply) -> Void)
    /// Must precede a read of this node's store: see `ClientDesk.gatherPendingKeys`.
    func gatherPendingKeys(
        in positions: ClosedRange<Position>, done: @escaping ([ObjectKey]?) -> Void)
    /// Runs `work` on a worker. The result is nil if too much work waits.
    func compute<Value: Sendable>(
        _ work: @escaping @Sendable () -> Value, done: @escaping (Value?) -> Void)
}

extension TaskHost {
    /// Like `ask`, but `done` never runs before this returns.
    public func askLater(
        _ node: NodeNumber, _ words: [[UInt8]], timeoutMs: UInt64, done: @escaping (Reply?) -> Void
    ) {
        var hasReturned = false
        ask(node, words, timeoutMs: timeoutMs) { [unowned self] reply in
            if hasReturned { done(reply) } else { after(ms: 0) { done(reply) } }
        }
        hasReturned = true
    }
}
