internal import MartletEssentials

/// What one member's metrics say at one moment. Most count from its start: the difference of two
/// samples is its load.
struct MemberSample: Sendable {
    let epoch: Int
    let isReady: Bool
    let uptimeSeconds: Double
    let cpuSeconds: Double
    /// Nil of a node that does not tell yet.
    let processors: Double?
    /// Replicas of other members' keys included.
    let keys: Double
    /// Those that it has coordinated, and those that it was asked as a replica: what follows the
    /// partitions, wherever clients connect.
    let requests: Double
    let dataBytes: Double
    let freeBytes: Double
    let latencies: LatencyBuckets

    /// Reads the answer to `GET /v1/metrics`; nil when something is missing that all nodes tell.
    init?(_ answer: JSON) {
        let metrics = answer["metrics"]?.elements ?? []
        func samples(_ name: String) -> [JSON] {
            metrics.first { $0["name"]?.string == "martlet_" + name }?["samples"]?.elements ?? []
        }
        func value(_ name: String) -> Double? {
            let values = samples(name).compactMap { $0["value"]?.number }
            return values.isEmpty ? nil : values.reduce(0, +)
        }
        guard let epoch = value("topology_epoch"), let ready = value("ready"),
            let uptime = value("uptime_seconds"), let cpu = value("cpu_seconds_total"),
            let keys = value("keys"), let data = value("storage_table_file_bytes"),
            let free = value("disk_free_bytes"),
            let latencies = samples("command_duration_seconds").first
        else { return nil }
        self.epoch = Int(epoch)
        isReady = ready == 1
        uptimeSeconds = uptime
        cpuSeconds = cpu
        processors = value("processors")
        self.keys = keys
        requests = ["reads", "writes", "replica_reads", "replica_writes"].reduce(0) {
            $0 + (value($1 + "_total") ?? 0)
        }
        (dataBytes, freeBytes) = (data, free)
        self.latencies = LatencyBuckets(latencies)
    }

    /// Percent of the room for data that is taken. What others have on the disk is no room.
    var diskPercent: Double { 100 * dataBytes / max(1, dataBytes + freeBytes) }
}

/// What a member has done between two samples.
struct MemberLoad {
    /// Processor time that was used, and that there was; nil when that is unknown.
    let cpu: (used: Double, whole: Double)?
    let requestsPerSecond: Double
    let latencies: LatencyBuckets

    /// Nil where the member has started anew in between, or no time has passed.
    init?(from earlier: MemberSample, to later: MemberSample) {
        let seconds = later.uptimeSeconds - earlier.uptimeSeconds
        guard seconds > 0, later.cpuSeconds >= earlier.cpuSeconds,
            let latencies = later.latencies.since(earlier.latencies)
        else { return nil }
        cpu = later.processors.map { (later.cpuSeconds - earlier.cpuSeconds, seconds * $0) }
        requestsPerSecond = max(0, later.requests - earlier.requests) / seconds
        self.latencies = latencies
    }

    var cpuPercent: Double? { cpu.map { 100 * $0.used / $0.whole } }
}

/// How many commands took how long.
struct LatencyBuckets: Equatable, Sendable {
    /// Upper bounds in seconds, ascending, and how many commands were within each.
    private(set) var bounds: [Double] = []
    private(set) var within: [Double] = []
    private(set) var count = 0.0

    init() {}

    /// Reads the sample of a histogram.
    init(_ sample: JSON) {
        let pairs = sample["buckets"]?.elements.map(\.elements) ?? []
        bounds = pairs.compactMap { $0.first?.number }
        within = pairs.compactMap { $0.last?.number }
        count = sample["count"]?.number ?? 0
    }

    /// What has come since `earlier`; nil when this counts from a later start.
    func since(_ earlier: LatencyBuckets) -> LatencyBuckets? {
        guard bounds == earlier.bounds, count >= earlier.count else { return nil }
        var difference = self
        difference.count -= earlier.count
        difference.within = zip(within, earlier.within).map { $0 - $1 }
        return difference
    }

    /// Nil when the two are not divided in the same way.
    func adding(_ other: LatencyBuckets) -> LatencyBuckets? {
        guard !bounds.isEmpty else { return other }
        guard bounds == other.bounds else { return nil }
        var sum = self
        sum.count += other.count
        sum.within = zip(within, other.within).map { $0 + $1 }
        return sum
    }

    /// Milliseconds within which this part of the commands was answered, about: as if those of a
    /// bucket were spread evenly over it. 0 when there were none.
    func milliseconds(of part: Double) -> Double {
        guard count > 0 else { return 0 }
        let rank = part * count
        var (bound, below) = (0.0, 0.0)
        for (nextBound, nextBelow) in zip(bounds, within) {
            if nextBelow >= rank, nextBelow > below {
                let share = (rank - below) / (nextBelow - below)
                return 1000 * (bound + share * (nextBound - bound))
            }
            (bound, below) = (nextBound, nextBelow)
        }
        return 1000 * bound
    }
}
