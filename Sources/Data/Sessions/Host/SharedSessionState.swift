internal import MartletAccessControl

/// A value that several loops use, one at a time.
public protocol Protected<Value>: AnyObject, Sendable {
    associatedtype Value

    func withLock<Result: Sendable, Failure: Error>(_ body: (inout Value) throws(Failure) -> Result)
        throws(Failure) -> Result
}

/// Supplies mutexes in the server. The simulator has one thread, and needs none.
public protocol LockProvider: Sendable {
    func protect<Value: Sendable>(_ value: Value) -> any Protected<Value>
}

/// What the sessions of all loops of a node share.
public final class SharedSessionState: Sendable {
    public let users: NodeUsers
    public let channels: ChannelHub
    public let trackedKeys: TrackedKeys
    public let scripts: any Protected<ScriptTable>
    public let functions: any Protected<FunctionCatalog>
    let denials: any Protected<DenialLog>
    let monitors: MonitorFeed
    let slowlog: Slowlog
    let feedLeases: FeedLeases
    let locks: any LockProvider

    public init(_ locks: any LockProvider) {
        self.locks = locks
        users = NodeUsers(locks)
        channels = ChannelHub(locks)
        trackedKeys = TrackedKeys(locks)
        scripts = locks.protect(ScriptTable())
        functions = locks.protect(FunctionCatalog())
        denials = locks.protect(DenialLog())
        monitors = MonitorFeed(locks)
        slowlog = Slowlog(locks)
        feedLeases = FeedLeases(locks)
    }
}
