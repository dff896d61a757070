internal import MartletCommands
internal import MartletEngine
public import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Measures the traffic between regions, and how soon they converge after a cut.
///
/// Whole nodes with one shard each and n = 3, 40 ms apart one way. Keys are local. Traffic is the
/// bytes of uncompressed frames in both directions, without those of TCP and TLS.
public struct RegionStudy {
    public struct Figures: Sendable {
        public let regions: Int
        public let nodes: Int
        public let partitions: Int
        /// Of the comparison of all pairs of replicas that follows a start, when nothing differs.
        public var comparisonBytes = 0
        /// Raft, failure detection and the cluster clock; and all else.
        public var idleControlBytesPerSecond = 0
        public var idleDataBytesPerSecond = 0
        public var bytesPerWrite = 0
        /// The writes that were made during the cut, and those of them that were acknowledged.
        public var cutWrites = 0
        public var cutAcknowledged = 0
        /// From the end of the cut until all replicas have these writes; nil if they never do.
        public var convergenceMs: UInt64?
    }

    private static let value = String(repeating: "v", count: 100)
    private static let idleSeconds = 3
    private static let cutMs = 10_000
    private static let waitMsMax: UInt64 = 120_000

    private let cluster: Cluster
    private var figures: Figures
    private var random = SeededRandom(seed: 1)

    /// - Throws: where there is no such cluster.
    public init(regions: Int, nodesPerRegion: Int, partitions: Int) throws {
        let layout = RegionLayout(sizes: Array(repeating: nodesPerRegion, count: regions))
        var options = ClusterOptions(hasDetectors: true, comparesTrees: true, confirmsEpoch: true)
        (options.regions, options.nodes, options.partitions) = (
            layout, layout.nodeCount, partitions
        )
        (options.mode, options.profile) = (
            .ordered, FaultProfile(messageMs: 1, keepsOrder: true)
        )
        cluster = try Cluster(options)
        figures = Figures(regions: regions, nodes: layout.nodeCount, partitions: partitions)
    }

    private var traffic: WideArea.Traffic { cluster.wideArea?.traffic ?? WideArea.Traffic() }

    /// Nil if the replicas have not compared their data after the start.
    public mutating func run() -> Figures? {
        let hasCompared = cluster.wait(msMax: Self.waitMsMax, stepMs: 500) { [cluster] in
            cluster.shards.allSatisfy {
                $0.plane.maintenanceStatus.hasCompared(sinceNs: 0)
            }
        }
        guard hasCompared else { return nil }
        figures.comparisonBytes = traffic.data
        measureIdle()
        measureWrites()
        measureCut()
        return figures
    }

    private mutating func measureIdle() {
        let before = traffic
        cluster.wait(ms: UInt64(Self.idleSeconds) * 1000)
        figures.idleControlBytesPerSecond = (traffic.control - before.control) / Self.idleSeconds
        figures.idleDataBytesPerSecond = (traffic.data - before.data) / Self.idleSeconds
    }

    private mutating func measureWrites() {
        let before = traffic
        let numbers = write("w", count: 500, gapMs: 1)
        cluster.wait(ms: 500)
        figures.bytesPerWrite = (traffic.data - before.data) / numbers.count
    }

    private mutating func measureCut() {
        cluster.setCut(true, around: figures.regions - 1)
        let numbers = write("c", count: Self.cutMs / 10, gapMs: 10)
        cluster.wait(ms: 100)
        cluster.setCut(false, around: figures.regions - 1)
        var missing = numbers.map { cluster.clients[$0] }.filter { $0.reply == .ok }.map {
            ObjectKey($0.key)
        }
        (figures.cutWrites, figures.cutAcknowledged) = (numbers.count, missing.count)
        let startNs = cluster.timeNs
        let hasConverged = cluster.wait(msMax: Self.waitMsMax, stepMs: 50) { [cluster] in
            missing.removeAll { key in
                cluster.replicas(of: key).allSatisfy { cluster[$0].disk.records[key] != nil }
            }
            return missing.isEmpty
        }
        if hasConverged { figures.convergenceMs = (cluster.timeNs - startNs) / 1_000_000 }
    }

    /// Sets new keys through random nodes, and returns the numbers of the requests.
    private mutating func write(_ prefix: String, count: Int, gapMs: UInt64) -> [UInt64] {
        (0..<count).map { number in
            defer { cluster.wait(ms: gapMs) }
            let node = Int.random(in: 1...cluster.nodes.count, using: &random)
            return cluster.submit("SET \(prefix):\(100_000 + number) \(Self.value)", at: node)
        }
    }
}

extension RegionStudy.Figures {
    public var json: JSON {
        [
            "regions": .integer(regions), "nodes": .integer(nodes),
            "partitions": .integer(partitions),
            "comparison_bytes": .integer(comparisonBytes),
            "idle_control_bytes_per_second": .integer(idleControlBytesPerSecond),
            "idle_data_bytes_per_second": .integer(idleDataBytesPerSecond),
            "bytes_per_write": .integer(bytesPerWrite), "cut_writes": .integer(cutWrites),
            "cut_acknowledged": .integer(cutAcknowledged),
            "convergence_ms": convergenceMs.map { .exact($0) } ?? .null,
        ]
    }

    public static func table(_ all: [Self]) -> String {
        let titles = [
            "regions", "nodes", "partitions", "idle control", "idle data", "one comparison",
            "per write", "acknowledged in cut", "convergence",
        ]
        func kilobytes(_ bytes: Int) -> String { StudyTable.decimal(Double(bytes) / 1000) + " kB" }
        let rows: [[String]] = all.map { one in
            [
                "\(one.regions)", "\(one.nodes)", "\(one.partitions)",
                kilobytes(one.idleControlBytesPerSecond) + "/s",
                kilobytes(one.idleDataBytesPerSecond) + "/s", kilobytes(one.comparisonBytes),
                "\(one.bytesPerWrite) B", "\(one.cutAcknowledged) of \(one.cutWrites)",
                StudyTable.seconds(one.convergenceMs),
            ]
        }
        return StudyTable.text([titles] + rows)
    }
}
