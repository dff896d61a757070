internal import MartletCommands
internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletJobs
internal import MartletMembership
internal import MartletPlacement
internal import MartletSearch
internal import MartletSessions

/// What a simulated cluster is like.
struct ClusterOptions {
    var nodes = 3
    var n = 3
    var shards = 1
    var partitions = 64
    /// What the nodes' settings say.
    var consistency = Consistency(r: 2, w: 2, timeoutMs: 1000)
    /// Most scenarios are about replication, which locks would hide.
    var mode = ConsistencyMode.available
    /// Failure domains, dealt out in turn; 0 for none.
    var zones = 0
    /// `wal-sync always`; else synced every second, and when somebody asks.
    var acknowledgesDurable = true
    var cacheBytesMax = 1 << 20
    var contextActorsMax = 50
    var driftMsMax: UInt64 = 60_000
    var seed: UInt64 = 1
    var profile = FaultProfile.calm
    /// Whether failure detectors run: their messages carry epochs, too, and so change the order
    /// in which nodes learn of a topology.
    var hasDetectors = false
    /// Whether replicas compare what they hold by themselves.
    var comparesTrees = false
    /// How long tombstones stay at least, in ms.
    var purgeRestMs = 60_000
    /// Of each shard.
    var hintBytesMax = 1 << 30
    /// Commands wait at a node that was away until it knows how far others are.
    var confirmsEpoch = false
    var hintAgeMsMax: UInt64 = 7 * 86_400_000
    /// Of each shard: requests under way, and events that wait for the disk.
    var inFlightMax = 65_536
    var parkedMax = 65_536
    /// Inputs that may wait for a loop when a client's command of another is to join them.
    var mailboxMax = 65_536
    var valueSizeMax = 16 << 20
    /// Nil for the default.
    var plainStringSizeMax: Int?
    /// Throughout the run.
    var isAtHighestLevel: Bool { builds == nil && featureLevel == .highest }
    /// Of each shard; nil for the engine's own.
    var bounds = Bounds()
    var queries = QueryLimits()
    var jobs = JobSettings()
    /// What a record costs a job's worker.
    var jobRecordNs: UInt64 = 0
    /// Work that has waited for longer keeps new work away (`overload-delay`); 0: none does.
    var waitMsMax = 0
    /// Nodes 1 to this one vote at first.
    var voters = 1
    /// Whether the others have become voters before the run begins.
    var startsFormed = true
    var controlTickMs = ControlPlane.tickMs
    /// Whether a shard without work gets only some of its ticks, as on a busy machine.
    var skipsIdleTicks = false
    var control = ControlPlane.Settings()
    /// The highest feature level of each node's first build; nil for a run without upgrades.
    var builds: [FeatureLevel]?
    /// The level at which the cluster is founded.
    var featureLevel = FeatureLevel.highest
    /// The cluster's default, from feature level 6 on.
    var atomicity = Keyspace.Atomicity.majority

    /// Otherwise nodes store a record per cell, as release 0.2.0 did. Read at each start.
    var usesPages = true
    /// Whether nodes learn at once that a peer is full, or only by its refusals.
    var announcesSpace = false
    /// Whether a node looks for its unfinished transactions after a crash.
    var recoversTransactions = true
    /// The setting `notify-keyspace-events`.
    var keyEventClasses: KeyEventClasses = []
    /// Nil for a cluster of one region.
    var regions: RegionLayout?

    var sessionSettings: SessionSettings {
        var settings = SessionSettings()
        (settings.consistencyMode, settings.valueBytesMax) = (mode, valueSizeMax)
        settings.requestTimeoutMs = Int(consistency.timeoutMs)
        if let count = bounds.bulkKeys { settings.bulkKeysMax = count }
        return settings
    }

    /// Bounds that are far away in a server; nil leaves them there.
    struct Bounds {
        var writeBytes: Int?
        var parkedBytes: Int?
        var lingering: Int?
        var siblings: Int?
        var tokenExceptions: Int?
        var streamBytes: Int?
        /// Whether one missing key is worth a stream, and one key in a leaf worth locating.
        var streamsRefills = false
        var locatesKeys = false
        /// How long a stream's file may take to be rewritten and ingested, as a large one does.
        var ingestionMs: Int?
        /// How long the sweeper leaves an expired value alone.
        var expiryGraceMs: UInt64?
        var guessesWildly = false
        /// Whether leaves of trees become finer at once, counted record by record.
        var refinesTrees = false
        /// What a pass goes through of values of any size.
        var heavyWork: Int?
        /// Requests that may end in a pass.
        var endings: Int?
        /// Of a collection that is one record.
        var inlineCells: Int?
        /// Of the elements that a loop processes without a worker.
        var loopBytes: Int?
        /// Of one step in which a collection is copied.
        var stepBytes: Int?
        /// Of one write's record.
        var recordBytes: Int?
        /// Of a bulk command that is atomic.
        var bulkKeys: Int?
    }
}
