public import MartletPlacement

/// The node's settings that sessions use; docs/configuration.md describes each. The server sets all
/// of them, and the simulator starts from these values.
public struct SessionSettings: Sendable {
    public var consistencyMode = ConsistencyMode.ordered
    /// Whether `pipeline-order` is `connection`.
    public var ordersKeys = true
    public var requestTimeoutMs = 1000
    public var clockDriftMsMax = 60_000
    public var isClusterMode = false
    public var allowsFlush = false

    public var passwordDigest: [UInt8]?
    /// Whether `cluster-secret` is empty.
    public var lacksClusterSecret = false
    public var isRecoveringACL = false
    public var requiresTLS = false
    public var idleTimeoutSeconds = 0

    public var valueBytesMax = 16 << 20
    /// The most keys of a bulk load or read that is atomic. Only the simulator lowers it.
    public var bulkKeysMax: Int?
    public var commandBytesMax = 64 << 20
    public var replyBytesMax = 64 << 20
    public var clientOutputBytesMax = 64 << 20
    public var clientMemoryBytesMax = 256 << 20
    public var scriptMemoryBytesMax = 128 << 20
    public var scriptTimeLimitMs = 5000
    public var trackedKeysMax = 1_000_000

    public var aclLogEntriesMax = 128
    public var slowlogEntriesMax = 128
    public var slowlogThresholdUs = -1

    public init() {}
}
