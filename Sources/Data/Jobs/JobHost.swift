public import MartletCommands
public import MartletEngineInterface
public import MartletRESP

/// What jobs need of their node.
public protocol JobHost: TaskHost {
    /// The setting `value-max`.
    var valueSizeMax: Int { get }

    /// Fills the page with this node's records, on a worker. The result is nil if they cannot be
    /// read.
    func read(_ page: JobPage, done: @escaping (JobPage?) -> Void)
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
