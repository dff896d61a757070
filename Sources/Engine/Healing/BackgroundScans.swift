internal import MartletRecords

/// Reading own records in the background, a chunk at a time.
extension Scope {
    /// Paid before it is known what a scan finds: many that began at once would be looked at in one
    /// pass, and clients would wait for it.
    private static let scanCost = 64 << 10

    /// Returns the scan's token. To be called where background work may go on.
    mutating func beginScan(
        from start: [UInt8], to end: [UInt8], _ limits: ScanLimits,
        _ payer: PurgeCredit.Payer = .pacer
    ) -> UInt64 {
        lastScan += 1
        spend(Self.scanCost, of: payer)
        effects.append(
            .scan(
                from: start, to: end, limits, ReadToken(.objects, lastScan),
                after: batches.holdForStores))
        return lastScan
    }

    /// What a scan has found is looked at now.
    mutating func pay(for records: [Record], _ payer: PurgeCredit.Payer = .pacer) {
        spend(records.cost - Self.scanCost, of: payer)
    }
}

extension [Record] {
    /// What reading and looking at them costs, as the pacer counts.
    fileprivate var cost: Int {
        reduce(0) { $0 + $1.key.count + $1.value.count + Pacer.recordCost }
    }
}
