internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// Knows in which partitions this node may retire the actors of its earlier runs, and which marks
/// of removals it may reclaim.
///
/// A purge round proves that all replicas have every write from before it began. The second round
/// that ends during this run has begun during it, and so after the last write of those actors.
struct ActorRetirement: Sendable {
    /// The partitions with collections that many actors have written, or that have marks. Their
    /// leaders run rounds even without tombstones. Looked up and never iterated, like `proofs`.
    var aged: Set<PartitionID> = []
    /// The topology that the proofs are for.
    private var epoch: UInt64 = 0
    /// The watermarks of the last round, and of the one before it or 0.
    private var proofs: [PartitionID: (lastMs: UInt64, stableMs: UInt64)] = [:]

    mutating func noteRound(of partition: PartitionID, watermarkMs: UInt64, _ routing: Routing) {
        if exchange(&epoch, with: routing.epoch) != routing.epoch { proofs = [:] }
        let lastMs = proofs[partition]?.lastMs ?? 0
        if watermarkMs > lastMs { proofs[partition] = (watermarkMs, lastMs) }
    }

    func isProven(_ partition: PartitionID, _ routing: borrowing Routing) -> Bool {
        epoch == routing.epoch && proofs[partition]?.stableMs ?? 0 > 0
    }

    /// Every replica had the events up to this time before the last round began. So that round has
    /// brought this replica all writes that were concurrent with them.
    @inline(__always)
    private func stableMs(of key: ObjectKey, _ routing: borrowing Routing) -> UInt64 {
        guard !proofs.isEmpty, epoch == routing.epoch else { return 0 }
        return proofs[routing.partition(of: key)]?.stableMs ?? 0
    }

    /// - Parameter isLocked: see `ShardContext.mayRace`.
    @inline(__always)
    func rules(
        for mutation: Mutation, on entry: inout CacheEntry, isLocked: Bool,
        _ context: inout ShardContext
    ) -> WriteRules {

        // A plain `SET` of a string leaves nothing.
        if case .assign(_, _, ifAbsent: false) = mutation, !entry.object.needsCollections {
            return .level5(mayRace: false)
        }
        return .level5(
            mayRace: context.mayRace(on: entry.key, isLocked: isLocked),
            stableMs: stableMs(of: entry.key, context.routing))
    }

    /// Retires actors of a collection that this node is about to write, after a read of a majority.
    @inline(never)
    func apply(to object: inout Object, of key: ObjectKey, _ context: inout ShardContext) {
        var isProven = isProven(context.routing.partition(of: key), context.routing)
        if injected(.retiresActorsEarly) { isProven = true }
        guard isProven else { return }
        object.retireActors(
            of: context.settings.node, beforeEpochMs: context.settings.trustHorizonMs)
        for entry in object.context.entries
        where context.routing.departed.contains(entry.actor.node) {
            object.retireActors(of: entry.actor.node, beforeEpochMs: .max)
        }
    }
}
