internal import MartletAdmin
internal import MartletEngine

/// What the node refuses because it has too much to do, and how it holds background work back.
struct OverloadMetrics {
    private let readings: [ShardReading]
    private let total: ShardFigures

    init(_ readings: [ShardReading], total: ShardFigures) {
        self.readings = readings
        self.total = total
    }

    var all: [Metric] { refusals + states }

    private var refusals: [Metric] {
        [
            Metric(
                "martlet_overload_refusals_total", .counter,
                "Requests rejected by load shedding, by cause.",
                total.overloadRefusals.map { MetricSample(Double($0.count), ["cause": $0.cause]) })
        ]
    }

    private var states: [Metric] {
        [
            Metric(
                "martlet_shard_behind", .gauge,
                "1 while the shard sheds load because its event loop or the disk lags, else 0.",
                perShard { $0.isLoopBehind || $0.isDiskBehind ? 1 : 0 }),
            Metric(
                "martlet_write_bytes_in_flight", .gauge,
                "Size of the writes that some replica has not acknowledged.",
                perShard { Double($0.figures.writeBytes) }),
            Metric(
                "martlet_background_share", .gauge,
                "Current rate of background work as a fraction of its maximum.",
                perShard(\.pacerShare)),
        ]
    }

    private func perShard(_ value: (ShardReading) -> Double) -> [MetricSample] {
        readings.enumerated().map { index, reading in
            MetricSample(value(reading), ["shard": "\(index)"])
        }
    }
}
