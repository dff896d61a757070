internal import MartletAdmin
internal import MartletEssentials
internal import MartletMembership

/// The metrics of regions. The label `region` names the other end, except where noted.
struct RegionMetrics {
    private let sums: [(region: String, reading: RegionReading)]
    private let state: Reachability.State
    private let node: NodeNumber

    init(_ readings: [ShardReading], _ state: Reachability.State, node: NodeNumber) {
        (sums, self.state, self.node) = (RegionReading.sum(readings), state, node)
    }

    var all: [Metric] { membership + replication + traffic }

    private var membership: [Metric] {
        let topology = state.topology
        let present = Set(state.reachable + [node])
        func members(where isCounted: (Member) -> Bool) -> [MetricSample] {
            Dictionary(grouping: topology.members, by: \.region).sorted { $0.key < $1.key }.map {
                MetricSample(Double($0.value.count(where: isCounted)), ["region": $0.key])
            }
        }
        let own = [topology.member(node)].compactMap(\.self).map {
            MetricSample(1, ["region": $0.region, "witness": $0.isWitness ? "yes" : "no"])
        }
        return [
            Metric(
                "martlet_region_info", .gauge,
                "Always 1; the labels give this node's own region and whether it is a witness.", own
            ),
            Metric(
                "martlet_region_members", .gauge, "Members of the region.", members { _ in true }),
            Metric(
                "martlet_region_members_reachable", .gauge,
                "Members of the region that this node can reach, itself included.",
                members { present.contains($0.number) }),
            .gauge(
                "martlet_scope_change_in_progress",
                "1 while a change of replication scope is in progress, else 0.",
                topology.regions.scopeChange == nil ? 0 : 1),
        ]
    }

    private var replication: [Metric] {
        [
            Metric(
                "martlet_region_lag_seconds", .gauge,
                "Age of the oldest write that this node has yet to deliver to the region.",
                sums.map { MetricSample($0.reading.flow.lagSeconds, ["region": $0.region]) }),
            Metric(
                "martlet_region_backlog_records", .gauge,
                "Writes in flight and hints that this node has for the region's replicas.",
                samples(\.flow.backlogRecords)),
            Metric(
                "martlet_region_backlog_bytes", .gauge,
                "Size of the writes and hints that this node has for the region's replicas.",
                samples(\.flow.backlogBytes)),
        ]
    }

    private var traffic: [Metric] {
        [
            Metric(
                "martlet_region_sent_bytes_total", .counter,
                "Bytes sent to the region, after compression.", samples(\.flow.sentBytes)),
            Metric(
                "martlet_region_sent_uncompressed_bytes_total", .counter,
                "Bytes sent to the region, before compression.", samples(\.uncompressedBytes)),
            Metric(
                "martlet_region_received_bytes_total", .counter, "Bytes received from the region.",
                samples(\.flow.receivedBytes)),
            Metric(
                "martlet_region_throttled_total", .counter,
                "Messages not sent to the region because of 'wan-rate-max'.", samples(\.throttled)),
        ]
    }

    private func samples(_ count: (RegionReading) -> Int) -> [MetricSample] {
        sums.map { MetricSample(Double(count($0.reading)), ["region": $0.region]) }
    }
}
