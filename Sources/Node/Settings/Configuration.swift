public import MartletCommands
public import MartletLogging
public import MartletPlacement
public import MartletPlatform

/// The value of every setting at one moment: a plain value that each thread keeps a copy of.
///
/// The fields only hold: what a setting is called, how it is written, its bounds, its default and
/// its manual are in the table, `Setting.all`, and nowhere else.
public struct Configuration: Sendable, Equatable {
    // Addresses.
    public internal(set) var listeners: [ListenAddress] = []
    public internal(set) var unixSocketPermissions = 0
    public internal(set) var peerListen = SocketAddress(host: "", port: 0)
    public internal(set) var adminListen = SocketAddress(host: "", port: 0)
    public internal(set) var sentinelListen: SocketAddress?
    public internal(set) var advertise: SocketAddress?
    public internal(set) var peerAdvertise: SocketAddress?
    public internal(set) var adminAdvertise: SocketAddress?
    public internal(set) var sentinelAdvertise: SocketAddress?

    // Security.
    public internal(set) var password = Secret("")
    var passwordFile = ""
    public internal(set) var clusterSecret = Secret("")
    var clusterSecretFile = ""
    public internal(set) var alternateClusterSecret = Secret("")
    var alternateClusterSecretFile = ""
    public internal(set) var isProtected = false
    public internal(set) var allowsFlush = false
    public internal(set) var isRecoveringACL = false
    public internal(set) var aclLogEntriesMax = 0
    public internal(set) var auditLogPath = ""

    // TLS.
    public internal(set) var tls = TLSMode.no
    public internal(set) var tlsCertificateFile = ""
    public internal(set) var tlsKeyFile = ""
    public internal(set) var tlsPassphrase = Secret("")
    public internal(set) var tlsPassphraseFile = ""
    public internal(set) var tlsCAFile = ""
    public internal(set) var tlsClientCAFile = ""
    public internal(set) var tlsClientAuthentication = TLSMode.yes
    public internal(set) var tlsProtocols = TLSProtocols.both
    public internal(set) var tlsPeerName = ""

    // Cluster.
    public internal(set) var join: [SocketAddress] = []
    public internal(set) var isFounding = false
    /// Of a cluster that this node founds; nil for the highest level.
    public internal(set) var featureLevel: Int?
    public internal(set) var recovery = RecoveryMode.off
    public internal(set) var joinsAsNew = false
    public internal(set) var restore = ""
    public internal(set) var restoresKeys = true
    public internal(set) var restoreCluster = ""
    public internal(set) var backupDestination = ""
    public internal(set) var backupPeriodSeconds = 0
    public internal(set) var backupsKept = 0
    public internal(set) var snapshotPeriodSeconds = 0
    public internal(set) var snapshotAgeSeconds = 0
    public internal(set) var snapshotFreePercent = 0
    public internal(set) var s3Endpoint = ""
    public internal(set) var s3Region = ""
    public internal(set) var s3CredentialsFile = ""
    public internal(set) var s3CAFile = ""
    public internal(set) var zone = ""
    public internal(set) var weight = 0
    public internal(set) var partitions = 0
    public internal(set) var shards: Int?
    public internal(set) var rebalance = RebalanceMode.auto
    public internal(set) var rebalanceSettleMs = 0
    public internal(set) var isClusterMode = false
    public internal(set) var sentinelName = ""
    public internal(set) var probePeriodMs = 0

    // Replication.
    public internal(set) var n = 0
    public internal(set) var consistencyMode = ConsistencyMode.ordered
    public internal(set) var pipelineOrder = PipelineOrder.connection
    public internal(set) var r = Quorum.quorum
    public internal(set) var w = Quorum.quorum
    public internal(set) var pr = 0
    public internal(set) var pw = 0
    public internal(set) var dw = 0
    /// Nil for `auto`.
    var chosenTimeoutMs: Int?
    public internal(set) var stallWaitMs: Int?
    public internal(set) var clockDriftMsMax = 0
    public internal(set) var contextActorsMax = 0
    public internal(set) var hintBytesMax = 0
    public internal(set) var hintAgeSecondsMax = 0
    public internal(set) var journalBytesMax = 0
    public internal(set) var antiEntropySeconds = 0
    public internal(set) var scrubSeconds = 0
    public internal(set) var purgeRestSeconds = 0

    // Regions.
    public internal(set) var region = ""
    public internal(set) var isWitness = false
    public internal(set) var wanCompression = Compression.none
    /// Nil for no limit.
    public internal(set) var wanRateMax: Int?

    // Storage.
    public internal(set) var dataDirectory = ""
    public internal(set) var walSync = SyncPolicy.always
    /// Nil for `auto`: see `memoryBytes`.
    var memory: Int?
    public internal(set) var objectCachePercent = 0
    public internal(set) var memtablePercent = 0
    public internal(set) var compression = Compression.lz4
    public internal(set) var backgroundThreads: Int?
    public internal(set) var diskFloorBytes = 0

    // Clients.
    public internal(set) var clientsMax = 0
    public internal(set) var idleTimeoutSeconds = 0
    public internal(set) var keepaliveSeconds = 0
    public internal(set) var drainTimeoutMs = 0
    public internal(set) var valueBytesMax = 0
    public internal(set) var collectionBytesMax = 0
    public internal(set) var commandBytesMax = 0
    public internal(set) var clientOutputBytesMax = 0
    public internal(set) var clientMemoryBytesMax = 0
    public internal(set) var scriptTimeLimitMs = 0
    public internal(set) var scriptMemoryBytesMax = 0

    // Overload.
    public internal(set) var overloadDelayMs = 0
    public internal(set) var peerQueueBytesMax = 0
    public internal(set) var backgroundRateMax = 0
    /// Nil for `auto`: see `idleStreamRate`.
    public internal(set) var streamRateMax: Int?
    var streamRateMin = 0
    public internal(set) var backgroundRateMin = 0

    // Observation.
    public internal(set) var logLevel = LogLevel.info
    public internal(set) var logFormat = LogFormat.logfmt
    public internal(set) var slowlogThresholdUs = 0
    public internal(set) var slowlogEntriesMax = 0
    public internal(set) var keyEventClasses: KeyEventClasses = []
    public internal(set) var trackedKeysMax = 0

    /// The first TCP address of `listeners`.
    public var listen: SocketAddress {
        listeners.lazy.compactMap(\.tcp).first ?? SocketAddress(host: "", port: 0)
    }

    public var requestTimeoutMs: Int { chosenTimeoutMs ?? 1000 }
    public var hasChosenTimeout: Bool { chosenTimeoutMs != nil }

    static let defaults = Configuration(resetting: Setting.all)

    /// Every setting at its default.
    public init() { self = Self.defaults }

    private init(resetting settings: [Setting]) {
        for setting in settings { setting.reset(in: &self) }
    }
}

/// When a write is on disk: before it is acknowledged, or within a period of it.
public enum SyncPolicy: Sendable, Equatable {
    case always
    case every(ms: Int)
}

/// Whether this start may go on without data that should be there.
public enum RecoveryMode: Sendable, Equatable {
    case off
    /// In its own place.
    case own
    /// In the place of the member with this number, if the directory does not say who it is.
    case member(UInt16)

    public var isWanted: Bool { self != .off }
}

/// Whether partitions move by themselves when the members change.
public enum RebalanceMode: String, CaseIterable, Sendable { case auto, manual }

/// How blocks on disk, or frames to other regions, are compressed.
public enum Compression: String, CaseIterable, Sendable { case none, lz4, zstd }

extension Configuration {
    /// How `memory` is divided, in bytes. Together they are `memory`.
    public struct MemorySplit: Sendable, Equatable {
        /// Decoded objects, over all shards.
        public let objectCache: Int
        /// Writes not yet in a table file.
        public let memtables: Int
        /// Blocks of table files, with their indexes and filters.
        public let blockCache: Int
        /// Sums of what partitions hold, which replicas compare.
        public let trees: Int
    }

    /// Of the process's cgroup, or else of the machine, when the process started.
    private static let availableBytes = min(
        ControlGroup.own.memoryBytesMax ?? .max, HostFacts.memoryBytes)
    /// What the program takes beside its caches and the clients' buffers.
    private static let programBytes = 64 << 20
    /// Larger memtables gain little, and lengthen recovery and the reserve on the disk.
    private static let automaticMemtableBytesMax = 256 << 20

    public var memoryBytes: Int { memory ?? automaticMemory(of: Self.availableBytes) }

    public var shownMemory: String { ByteSize(0...Int.max).format(memoryBytes) }

    /// Half, since the kernel's page cache needs the rest, or less if clients would not fit then.
    func automaticMemory(of bytes: Int) -> Int {
        let share = min(bytes / 2, bytes - clientMemoryBytesMax - Self.programBytes)
        return max(share >> 20, 64) << 20
    }

    public var memorySplit: MemorySplit {
        let objectCache = memoryBytes / 100 * objectCachePercent
        let memtables = min(
            memoryBytes / 100 * memtablePercent,
            memory == nil ? Self.automaticMemtableBytesMax : .max)
        let trees = memoryBytes / 32
        return MemorySplit(
            objectCache: objectCache, memtables: memtables,
            blockCache: memoryBytes - objectCache - memtables - trees, trees: trees)
    }

    /// A warning if the caches and the program itself need more than `bytes` of memory.
    ///
    /// - Parameter limit: what sets the bound, such as "the cgroup's limit".
    public func memoryWarning(within bytes: Int, of limit: String) -> String? {
        let programBytes = Self.programBytes
        guard memoryBytes + programBytes > bytes else { return nil }
        let size = ByteSize(0...Int.max)
        return "'memory' is \(size.format(memoryBytes)); with \(size.format(programBytes)) for the "
            + "program that exceeds \(limit) of \(size.format(bytes - bytes % (1 << 20))), so the kernel may "
            + "kill the node: lower 'memory', and leave room for 'client-memory' too"
    }

    /// Bytes a second at which a node without clients streams partitions.
    ///
    /// An operator who has lowered `background-rate-max` wants streams limited too.
    public var idleStreamRate: Int {
        let isLowered = backgroundRateMax < 128 << 20
        return streamRateMax ?? (isLowered ? backgroundRateMax : max(backgroundRateMax, 1 << 30))
    }

    /// The least rate of streams beside clients.
    public var busyStreamRate: Int { min(streamRateMin, idleStreamRate) }

    public var shownIdleStreamRate: String { ByteSize(0...Int.max).format(idleStreamRate) }

    /// The number of shards on a machine of `cores` cores.
    ///
    /// `auto` leaves half of the cores to fsync, compaction and the kernel's network stack; more
    /// than 16 loops would divide the object cache too finely.
    public func shardCount(cores: Int) -> Int { shards ?? min(16, max(1, cores / 2)) }

    /// The number of RocksDB's background threads on a machine of `cores` cores.
    ///
    /// One flushes while another compacts, hence never fewer than two.
    public func backgroundThreadCount(cores: Int) -> Int {
        backgroundThreads ?? min(8, max(2, cores / 2))
    }
}

/// Which of a connection's commands take effect in the order sent.
public enum PipelineOrder: String, CaseIterable, Sendable {
    case connection
    /// Only those on one key.
    case key
}
