internal import MartletEssentials
internal import MartletRecords

/// Purge work that deletions have paid for.
///
/// The pacer slows background work down when clients are busy, which is when tombstones are made
/// fastest. So each new tombstone also earns credit, which only purges may spend. Purging thus
/// outruns deleting at any pacer rate, and its cost falls on the load that causes it.
struct PurgeCredit: Sendable {
    /// Who pays for a step of background work.
    enum Payer: Sendable { case credit, pacer }

    /// Comparing, finding, confirming and deleting one tombstone takes up to eight steps on
    /// records, so a round runs four times as fast as tombstones are made.
    private static let earned = 32 * Pacer.recordCost
    /// Bounds what one pass of the loop spends: a few milliseconds.
    private static let balanceMax = 4096 * Pacer.recordCost
    fileprivate static let pauseNs: UInt64 = 1_000_000

    /// In the pacer's unit. Negative after a step that cost more than was left.
    fileprivate var balance = 0
    private var tombstonesCredited = 0

    /// Credits the tombstones that were stored since the last call.
    fileprivate mutating func earn(tombstones count: Int) {
        balance = min(balance + (count - tombstonesCredited) * Self.earned, Self.balanceMax)
        tombstonesCredited = count
    }
}

/// A range scan in flight, and who pays for its result.
struct BackgroundScan: Sendable {
    let token: ReadToken
    let payer: PurgeCredit.Payer
}

/// Paying for background work.
extension ReplicaStore {
    /// Who pays for the next step of a purge; nil if it has to wait, at most until `wakeNs`.
    mutating func purgePayer(orWakeAt wakeNs: inout UInt64, _ context: inout ShardContext)
        -> PurgeCredit.Payer?
    {
        purgeCredit.earn(tombstones: changes.tombstones.count)
        if purgeCredit.balance > 0 { return .credit }
        if context.mayWorkInBackground(orWakeAt: &wakeNs) { return .pacer }
        if changes.tombstones.lastNs + PurgeCredit.pauseNs > context.now.monotonicNs {
            wakeNs = min(wakeNs, context.now.monotonicNs + PurgeCredit.pauseNs)
        }
        return nil
    }

    mutating func spend(_ cost: Int, of payer: PurgeCredit.Payer, _ pacer: inout Pacer) {
        purgeCredit.earn(tombstones: changes.tombstones.count)
        switch payer {
        case .credit: purgeCredit.balance -= cost
        case .pacer: pacer.spend(cost)
        }
    }

    /// Reads the first records of `range`. Call it only when the payer allows background work.
    mutating func beginScan(
        of range: KeyRange, _ limits: ScanLimits, payer: PurgeCredit.Payer = .pacer,
        _ context: inout ShardContext
    ) -> BackgroundScan {
        spend(RangeScans.advanceCost, of: payer, &context.pacer)
        let number = scans.begin(from: range.from, to: range.to, limits, &context)
        return BackgroundScan(token: ReadToken(.objects, number), payer: payer)
    }

    mutating func pay(for records: [Record], of scan: BackgroundScan, _ pacer: inout Pacer) {
        spend(RangeScans.remainingCost(of: records), of: scan.payer, &pacer)
    }
}
