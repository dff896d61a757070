internal import MartletAdmin
internal import MartletEngine
internal import MartletMembership
internal import MartletPlacement

extension Metric {
    /// One sample for each size bound. Either its `prefix` or its `database` is empty.
    static func ofBounds(_ readings: [ShardReading]) -> [Metric] {
        let all = readings.flatMap(\.bounds)
        func samples(_ value: (SizeBound, [BoundStatistics]) -> Int) -> [MetricSample] {
            (readings.first?.bounds ?? []).map(\.bound).map { bound in
                // Two prefixes that are not UTF-8 must not get the same label.
                let prefix = bound.scope.prefix
                return MetricSample(
                    Double(value(bound, all.filter { $0.bound.scope == bound.scope })),
                    [
                        "prefix": String(validating: prefix, as: UTF8.self) ?? "\(prefix)",
                        "database": bound.scope.database?.description ?? "",
                    ])
            }
        }
        return [
            Metric(
                "martlet_keyspace_size_bytes", .gauge,
                "Size of keys and values in a bounded keyspace or database, before replication.",
                samples { $1.reduce(0) { $0 + $1.bytes } }),
            Metric(
                "martlet_keyspace_size_max_bytes", .gauge,
                "The 'size-max' of a keyspace or database.", samples { bound, _ in bound.sizeMax }),
            Metric(
                "martlet_keyspace_evictions_total", .counter,
                "Keys of a bounded keyspace or database that this node has evicted.",
                samples { $1.reduce(0) { $0 + $1.evictions } }),
        ]
    }
}
