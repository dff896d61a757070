internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPlacement
internal import MartletPlatform
internal import MartletRecords
internal import MartletSearch
internal import MartletStorage

/// Makes tables with damaged blocks whole again, while the node serves.
///
/// 1. Wherever a read, a scan or a merge has met damage, its table is looked through.
/// 2. The shards read the partitions concerned, from the disk, so that their trees lack what is
///    lost, and compare them with all other replicas, who give it back.
/// 3. What would come to light from older tables is fetched from the others as well: the damaged
///    block may have held its deletion.
/// 4. Once all that is durable, the blocks are given up.
/// 5. The partitions are read and compared once more: the disk may have gone on failing meanwhile.
///
/// Until it is given up, a key in such a block cannot be read, which is not the same as absent.
/// Without other replicas it stays so, and the log names the remedy. A block whose keys `FLUSHALL`
/// has deleted needs no replica. Nothing of this is stored: after a restart the damage is met
/// again.
///
/// Blocks of hints and trees are given up at once: anti-entropy makes up for a lost hint, and trees
/// are in memory. The next start counts hint accounts or trees anew. Indexes are built again.
///
/// Blocks: used by one worker at a time.
struct BlockMender: Sendable {
    private struct Damage: Sendable {
        let blocks: DamagedBlocks
        /// By their positions: they may be split before the round is over.
        let partitions: [ClosedRange<Position>]
    }

    /// Of one round; others are met again.
    private static let countMax = 16_384
    /// A round that some replica holds up begins anew after this, with what was met meanwhile.
    private static let roundNsMax: UInt64 = 600_000_000_000
    /// How long one step keeps a worker, about.
    private static let stepNs: UInt64 = 250_000_000

    private var waiting: [Damage] = []
    /// When the shards were told of these; nil where they have yet to be.
    private var toldNs: UInt64?
    private var haveActorsChanged = false
    /// The last `FLUSHALL` that the waiting blocks were checked against.
    private var flushStamp: UInt64 = 0
    private var hasNamedRemedy = false
    /// What this round has given up.
    private var mended: [Damage] = []

    /// Called about once a second.
    mutating func step(_ services: any UpkeepServices) throws(StorageError) {
        let isOverdue = toldNs.map { $0 + Self.roundNsMax < SystemClock.monotonicNs() } ?? false
        if waiting.isEmpty || isOverdue { try begin(services) }
        try dropFlushed(services)
        guard !waiting.isEmpty else { return }
        let partitions = Self.partitions(of: waiting)
        guard let toldNs else {
            services.storage.forgetCachedBlocks()
            return toldNs = services.heal(partitions, keys: [])
        }
        if !hasNamedRemedy, Self.holdsAlone(partitions, services) { nameRemedy(services) }
        let whole = services.whole(among: partitions, sinceNs: toldNs)
        let ready = try takeReady(whole, services)
        guard !ready.isEmpty else { return }
        // The only record of an event of this node may go here.
        haveActorsChanged = haveActorsChanged || services.renewActors()
        guard haveActorsChanged else { return waiting += ready }
        do throws(StorageError) {
            try services.storage.sync()
        } catch {
            services.fail(error.description)
        }
        var count = 0
        for damage in ready { count += try services.storage.giveUp(damage.blocks) }
        mended += ready
        services.log.warn(
            "dropped corrupt blocks: keys in them that no other replica had are lost",
            ["blocks": .integer(count), "left": .integer(waiting.count)])
    }

    private mutating func begin(_ services: any UpkeepServices) throws(StorageError) {
        if !mended.isEmpty, try !finish(services) { return }
        self = BlockMender()
        let partitioning = services.reachability.current.topology.partitioning
        let found = try services.storage.findDamagedBlocks(countMax: Self.countMax)
        let local = found.filter { $0.family != .objects }
        let drop = { () throws(StorageError) in try Self.drop(local, from: services.storage) }
        let losesIndexes = local.contains {
            NodeIndexes.mayHaveRecords(in: $0.family, before: $0.end)
        }
        let dropped = try losesIndexes ? services.indexes.repairing(drop) : drop()
        if dropped > 0 {
            services.log.warn(
                "dropped corrupt blocks of hints or Merkle trees; anti-entropy repairs the loss",
                ["blocks": .integer(dropped)])
        }
        waiting = found.filter { $0.family == .objects }.map { blocks in
            let positions =
                RecordKey.position(of: blocks.start)...RecordKey.position(of: blocks.end)
            let partitions = partitioning.partitions(of: positions).map(partitioning.positions(of:))
            return Damage(blocks: blocks, partitions: partitions)
        }
    }

    /// Gives up the blocks that were written before the last `FLUSHALL`.
    private mutating func dropFlushed(_ services: any UpkeepServices) throws(StorageError) {
        let latest = services.reachability.current.topology.flushStamp
        guard !waiting.isEmpty, latest > flushStamp, services.storage.spaceState != .exhausted,
            let written = services.writtenFlushStamp(), written >= latest
        else { return }
        try services.storage.flush()
        let deleted = Set(try services.storage.deletedBlocks(among: waiting.map(\.blocks)))
        var count = 0
        for blocks in deleted { count += try services.storage.giveUp(blocks) }
        mended += waiting.filter { deleted.contains($0.blocks) }
        waiting.removeAll { deleted.contains($0.blocks) }
        flushStamp = written
        guard count > 0 else { return }
        services.log.warn(
            "dropped corrupt blocks that held only deleted keys", ["blocks": .integer(count)])
    }

    /// Whether no other member has any keys of one of these partitions.
    private static func holdsAlone(
        _ partitions: [ClosedRange<Position>], _ services: any UpkeepServices
    ) -> Bool {
        let topology = services.reachability.current.topology
        guard let node = topology.member(id: services.nodeID)?.number else { return false }
        return partitions.flatMap(topology.partitioning.partitions(of:)).contains {
            topology.isSole(node, of: topology.holding(of: $0).replicas)
        }
    }

    /// Whether the blocks hide keys that only this node has, and that a recovery would save. In a
    /// keyspace with n = 1 that can be so although the partition has other replicas.
    private static func hidesSoleCopies(
        _ damage: Damage, _ services: any UpkeepServices
    ) throws(StorageError) -> Bool {
        let topology = services.reachability.current.topology
        guard let node = topology.member(id: services.nodeID)?.number,
            damage.partitions.flatMap(topology.partitioning.partitions(of:))
                .flatMap(topology.replicaSets(of:))
                .contains(where: { topology.isSole(node, of: $0) })
        else { return false }
        let blocks = damage.blocks
        return try services.storage.salvageableKey(from: blocks.start, to: blocks.end) { name in
            topology.replicas(ofRecord: name).map { topology.isSole(node, of: $0) } ?? false
        } != nil
    }

    /// Once a round.
    private mutating func nameRemedy(_ services: any UpkeepServices) {
        guard !exchange(&hasNamedRemedy, with: true) else { return }
        services.log.error(
            "no other replica can repair a corrupt SST file: backups fail and disk space is not "
                + "reclaimed until this node is restarted once with '--recover yes'", [:])
    }

    /// Gives up blocks of hints and trees; returns how many they were.
    static func drop(
        _ all: [DamagedBlocks], from storage: any StorageEngine
    ) throws(StorageError) -> Int {
        guard !all.isEmpty else { return 0 }
        let facts = NodeFacts(storage: storage)
        storage.forgetCachedBlocks()
        var count = 0
        for blocks in all {
            var hidden: [[UInt8]]
            repeat {
                var batch = WriteBatch()
                batch.put(NodeFactKey.recount(blocks.family), [], in: .meta)
                // The blocks may hold the deletions of hints that were delivered long ago.
                hidden = try storage.hiddenKeys(behind: blocks)
                for key in hidden { batch.delete(key, in: blocks.family) }
                try facts.write(batch)
            } while !hidden.isEmpty
            count += try storage.giveUp(blocks)
        }
        for blocks in all {
            _ = try storage.rewrite(blocks.family, from: blocks.start, to: blocks.end)
        }
        return count
    }

    private static func partitions(of all: [Damage]) -> [ClosedRange<Position>] {
        Set(all.flatMap(\.partitions)).sorted { $0.lowerBound < $1.lowerBound }
    }

    /// False where some loop is too busy to hear of it.
    private func finish(_ services: any UpkeepServices) throws(StorageError) -> Bool {
        services.storage.forgetCachedBlocks()
        let partitions = Self.partitions(of: mended)
        guard services.heal(partitions, keys: []) != nil else { return false }
        // Merged with what was given back, a table lies elsewhere on the disk, and has another
        // name: backups would go on using the damaged copy that they have under this one.
        var tables = Set(waiting.map(\.blocks.table))
        for blocks in mended.map(\.blocks) where tables.insert(blocks.table).inserted {
            _ = try services.storage.rewrite(.objects, from: blocks.start, to: blocks.end)
        }
        return true
    }

    /// Takes out those in whose blocks nothing is that is not elsewhere by now.
    private mutating func takeReady(
        _ whole: Set<ClosedRange<Position>>, _ services: any UpkeepServices
    ) throws(StorageError) -> [Damage] {
        let endNs = SystemClock.monotonicNs() + Self.stepNs
        var (ready, left, later): ([Damage], [Damage], [Damage]) = ([], [], [])
        for damage in waiting {
            guard whole.isSuperset(of: damage.partitions), SystemClock.monotonicNs() < endNs else {
                left.append(damage)
                continue
            }
            let hidden = try services.storage.hiddenKeys(behind: damage.blocks)
            let isSole = try Self.hidesSoleCopies(damage, services)
            if isSole { nameRemedy(services) }
            if hidden.isEmpty, !isSole {
                ready.append(damage)
            } else {
                _ = services.heal([], keys: Array(Set(hidden.compactMap(RecordKey.owner(of:)))))
                later.append(damage)
            }
        }
        waiting = left + later
        return ready
    }
}
