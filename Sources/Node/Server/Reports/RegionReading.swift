internal import MartletAdmin
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership

/// What a node, or one of its shards, has yet to deliver to another region and has sent there.
struct RegionReading: Sendable {
    var flow = RegionFlow()
    var uncompressedBytes = 0
    var throttled = 0

    /// By region, without the shard's own.
    static func all(of shard: Shard) -> [String: RegionReading] {
        var readings = shard.wan.traffic.mapValues { RegionReading($0.counts) }
        for backlog in shard.dataPlane.remoteBacklogs(now: shard.now) {
            guard let region = shard.topology.member(backlog.node)?.region else { continue }
            var flow = RegionFlow()
            flow.lagSeconds = Double(backlog.lagMs) / 1000
            (flow.backlogRecords, flow.backlogBytes) = (backlog.records, backlog.bytes)
            readings[region]?.flow.add(flow)
        }
        return readings
    }

    /// The node's, in the order of the regions' names.
    static func sum(_ shards: [ShardReading]) -> [(region: String, reading: RegionReading)] {
        var sums: [String: RegionReading] = [:]
        for (region, reading) in shards.flatMap(\.regions) {
            sums[region, default: RegionReading()].add(reading)
        }
        return sums.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
    }

    private mutating func add(_ other: RegionReading) {
        flow.add(other.flow)
        uncompressedBytes += other.uncompressedBytes
        throttled += other.throttled
    }
}

extension RegionReading {
    fileprivate init(_ counts: WANTraffic.Counts) {
        self.init(uncompressedBytes: counts.uncompressedBytes, throttled: counts.throttled)
        (flow.sentBytes, flow.receivedBytes) = (counts.sentBytes, counts.receivedBytes)
        (flow.sendRate, flow.receiveRate) = (counts.sendRate, counts.receiveRate)
    }
}
