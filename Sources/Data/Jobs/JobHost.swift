public import MartletCommands
public import MartletEngineInterface
public import MartletEssentials
public import MartletMembership
public import MartletRESP
public import MartletRecords

/// The I/O, time and threads that jobs need. The server and the simulator each provide them.
///
/// Every callback runs on the host's loop.
public protocol JobHost: AnyObject {
    var number: NodeNumber { get }
    var topology: Topology { get }
    var rules: ConsistencyRules { get }
    var now: Now { get }
    /// The setting `value-max`.
    var valueSizeMax: Int { get }
    /// Whether the topology is known to be current.
    var isEpochConfirmed: Bool { get }
    func canReach(_ node: NodeNumber) -> Bool

    func after(ms: UInt64, _ work: @escaping () -> Void)
    /// Sends a request to another node's `JobBoard`. The reply is nil if none comes in time.
    func ask(
        _ node: NodeNumber, _ words: [[UInt8]], timeoutMs: UInt64, done: @escaping (Reply?) -> Void)
    /// Runs a command on the key, like a client's.
    func run(
        _ operation: Operation, on key: ObjectKey, _ consistency: Consistency,
        done: @escaping (Reply) -> Void)
    /// Fills the page with this node's records, on a thread that yields to clients. The result is
    /// nil if they cannot be read, or are not verified.
    func read(_ page: JobPage, done: @escaping (JobPage?) -> Void)
    /// Runs `work` on such a thread. The result is nil if too much work waits.
    func compute<Value: Sendable>(
        _ work: @escaping @Sendable () -> Value, done: @escaping (Value?) -> Void)
    func startScript(_ source: [UInt8], arguments: [[UInt8]], replyBytesMax: Int)
        throws(CommandFailure) -> any JobScript
}

/// A Lua script in progress.
public protocol JobScript: AnyObject {
    /// - Parameter reply: to the call of the last step.
    func resume(with reply: Reply?) -> JobScriptStep
}

/// Why a `JobScript` has stopped.
public enum JobScriptStep: Sendable {
    case call([[UInt8]])
    /// It has used up a time slice.
    case yielded
    case ended(Reply)
}

/// What the simulator changes about jobs.
public struct JobSettings: Sendable {
    /// The records of one page: some milliseconds of a worker's time.
    public var pageRecordsMax = 10_000
    /// The quorums, beyond those of the node and the keyspaces.
    public var consistency = ConsistencyOverride()

    public init() {}
}

extension Reply {
    /// An error after which the page is run again.
    static func retry(_ cause: String) -> Reply { .error("TRYAGAIN", .notDone, cause) }

    /// Whether it is an error of the cluster, rather than of the job itself.
    var isTransient: Bool {
        ["TRYAGAIN", "NOQUORUM", "OVERLOADED", "CLUSTERDOWN", "CLOCK"].contains(errorLine?.code)
    }
}
