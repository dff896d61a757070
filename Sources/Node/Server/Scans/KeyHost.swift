internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlatform
internal import MartletRESP
internal import MartletRecords
internal import MartletSettings

/// What reading many keys needs of the shard whose client asks for them.
protocol KeyHost: AnyObject {
    var loop: EventLoop { get }
    var number: NodeNumber { get }
    var topology: Topology { get }
    var configuration: Configuration { get }
    var rules: ConsistencyRules { get }
    /// How many loops this node has.
    var shardCount: Int { get }

    /// Whether it is known how far the other members are.
    var isEpochConfirmed: Bool { get }
    func canReach(_ node: NodeNumber) -> Bool

    /// Reads a page of what this node holds, on a worker. One that is damaged is none.
    func readHeld(_ scan: PageScan, done: @escaping (ScanAnswer) -> Void)
    /// What this node has counted, on all its loops.
    func countHeld(_ done: @escaping (KeyCount) -> Void)
    /// Has another node carry out a command that reads only; nil where there is no answer in time.
    func ask(
        _ node: NodeNumber, _ words: [[UInt8]], timeoutMs: UInt64, done: @escaping (Reply?) -> Void)
    /// Runs a command on the key, like a client's.
    func run(
        _ operation: Operation, on key: ObjectKey, _ consistency: Consistency,
        done: @escaping (Reply) -> Void)
}
