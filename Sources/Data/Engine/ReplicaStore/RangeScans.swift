internal import MartletRecords

/// Background reads of the objects family, a chunk at a time. `RecordKind` tells the records apart.
struct RangeScans: Sendable {
    /// What the caller pays when a scan begins. Otherwise many could begin at once, and their
    /// results would keep clients waiting in one pass.
    static let advanceCost = 64 << 10

    private var lastToken: UInt64 = 0

    /// Returns the token of the result, which includes everything stored so far.
    mutating func begin(
        from start: [UInt8], to end: [UInt8], _ limits: ScanLimits, _ context: inout ShardContext
    ) -> UInt64 {
        lastToken += 1
        context.effects.append(
            .scan(
                from: start, to: end, limits, ReadToken(.objects, lastToken),
                after: context.batches.holdForStores))
        return lastToken
    }

    /// What is left to pay for a result, in the pacer's unit. It may be negative.
    static func remainingCost(of records: [Record]) -> Int {
        records.reduce(-advanceCost) { $0 + $1.key.count + $1.value.count + Pacer.recordCost }
    }
}
