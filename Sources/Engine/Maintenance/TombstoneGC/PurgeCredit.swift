internal import MartletEssentials
internal import MartletRecords

/// Purge work that deletions have paid for.
///
/// The pacer slows background work down when clients are busy, which is when tombstones are made
/// fastest. So each new tombstone also earns credit, which only purges may spend. Purging thus
/// outruns deleting at any pacer rate, and its cost falls on the load that causes it.
///
/// Confined to its shard.
struct PurgeCredit: Sendable {
    /// Who pays for a step of a purge.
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
    fileprivate mutating func earn(_ store: inout ReplicaStore) {
        let count = store.changes.tombstones.count
        if count > tombstonesCredited {
            balance = min(balance + (count - tombstonesCredited) * Self.earned, Self.balanceMax)
        }
        tombstonesCredited = count
    }

}

/// A read of own records for a purge.
struct PurgeScan: Sendable {
    let token: UInt64
    let payer: PurgeCredit.Payer
}

extension MaintenanceContext {
    /// Who pays for the next step of a purge; nil if it has to wait, at most until `wakeNs`.
    mutating func purgePayer(
        orWakeAt wakeNs: inout UInt64, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> PurgeCredit.Payer? {
        purgeCredit.earn(&store)
        if purgeCredit.balance > 0 { return .credit }
        if context.mayWorkInBackground(orWakeAt: &wakeNs) { return .pacer }
        if store.changes.tombstones.lastNs + PurgeCredit.pauseNs > context.now.monotonicNs {
            wakeNs = min(wakeNs, context.now.monotonicNs + PurgeCredit.pauseNs)
        }
        return nil
    }

    mutating func spend(
        _ cost: Int, of payer: PurgeCredit.Payer, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        purgeCredit.earn(&store)
        switch payer {
        case .credit: purgeCredit.balance -= cost
        case .pacer: context.pacer.spend(cost)
        }
    }

    /// Reads the first records of `range`; nil if that has to wait. Credit pays for longer reads: a
    /// busy loop takes long for each round trip to the disk.
    mutating func beginPurgeScan(
        _ range: KeyRange, orWakeAt wakeNs: inout UInt64, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> PurgeScan? {
        guard let payer = purgePayer(orWakeAt: &wakeNs, &store, &context) else { return nil }
        let limits = ScanLimits(entriesMax: payer == .credit ? 1024 : 256, bytesMax: 256 << 10)
        return PurgeScan(
            token: beginScan(
                from: range.from, to: range.to, limits, payer: payer, &store, &context),
            payer: payer)
    }
}
