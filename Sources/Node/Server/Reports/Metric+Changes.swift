internal import MartletAdmin

extension Metric {
    static func ofChanges(_ readings: [ShardReading]) -> [Metric] {
        func sum(_ value: (ShardReading) -> Int) -> Int { readings.reduce(0) { $0 + value($1) } }
        return [
            .gauge(
                "martlet_journal_bytes",
                "Size of this node's journals of changed keys; see 'journal-bytes-max'.",
                Double(sum(\.journals.bytes))),
            .counter(
                "martlet_journal_entries_total", "Key changes that this node has journaled.",
                sum(\.journals.entries)),
            .counter(
                "martlet_changes_reported_total", "Keys that DCHANGES has returned at this node.",
                sum(\.changeReads.keys)),
            .counter(
                "martlet_changes_resyncs_total",
                "DCHANGES commands that got RESYNC because their cursor may have missed a change.",
                sum(\.changeReads.resyncs)),
        ]
    }
}
