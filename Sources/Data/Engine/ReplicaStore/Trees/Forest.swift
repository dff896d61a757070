public import MartletAntiEntropy
internal import MartletEssentials
internal import MartletInjection
public import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// All Merkle trees of a shard: one per partition for all keys, and, if keyspaces differ in n, one
/// more for each share of the keys that some replica keeps.
///
/// Two replicas compare the keys that both keep by that share's trees. These are logged like the
/// others, and counted once when the share is new.
struct Forest: Sendable {
    /// The trees of all keys. They also hold the purge watermarks.
    var whole: Trees
    /// Usually empty.
    private var shared: [Trees] = []

    init(_ partitioning: Partitioning, loop: Int, loops: Int) {
        whole = Trees(partitioning, loop: loop, loops: loops)
    }

    mutating func start(with found: FoundTrees, _ context: inout ShardContext) {
        whole.start(with: found.whole)
        shared = []
        for id in found.shared.keys.sorted() {
            if let share = context.routing.shares.first(where: { $0.id == id }) {
                shared.append(makeTrees(of: share, context))
                shared[shared.count - 1].start(with: found.shared[id] ?? [])
            } else {
                let loop = context.settings.shard
                let (from, to) = (
                    TreeLog.key(loop: loop, 0, share: id), TreeLog.key(loop: loop, .max, share: id)
                )
                context.write(.deleteRange(.trees, from: from, to: to))
            }
        }
        follow(&context)
    }

    /// Follows a change of shares. An obsolete log is deleted before it can miss a write.
    mutating func follow(_ context: inout ShardContext) {
        let shares = context.routing.shares
        for trees in shared where !shares.contains(where: { $0 == trees.share }) {
            context.write(trees.deletion)
        }
        shared = shares.map { share in
            if let known = shared.first(where: { $0.share == share }) { return known }
            var trees = makeTrees(of: share, context)
            trees.start(beside: whole)
            context.batches.noteStore()
            return trees
        }
    }

    private func makeTrees(of share: KeyShare, _ context: ShardContext) -> Trees {
        Trees(
            context.routing.partitioning, loop: context.settings.shard,
            loops: context.settings.shards,
            share: share)
    }

    /// Nil while the tree is unknown.
    subscript(partition: PartitionID, share: KeyShare?) -> SumTree? {
        guard share != nil else { return whole[partition] }
        return shared.indices.first { shared[$0].share == share }.flatMap { shared[$0][partition] }
    }

    /// Whether the tree may leave out records that cannot be read, so that it can equal the tree of
    /// a replica that has never had them.
    func isLossy(_ partition: PartitionID, _ share: KeyShare?) -> Bool {
        whole.lossy.contains(partition)
            || shared.contains { $0.share == share && $0.lossy.contains(partition) }
    }

    /// Whether the partition has keys that are not the share's; nil as long as that is not known.
    func hasKeys(in partition: PartitionID, outside share: KeyShare?) -> Bool? {
        guard let share else { return false }
        guard let index = shared.indices.first(where: { shared[$0].share == share }),
            let all = whole[partition]?.total.count, let own = shared[index][partition]?.total.count
        else { return nil }
        return all != own
    }

    /// See `Trees.estimate`.
    func estimate(of partition: PartitionID, _ share: KeyShare?) -> SumTree {
        (shared.first { $0.share == share } ?? whole).estimate(of: partition)
    }

    /// The span of the last scrubs of all the partition's trees: see `Trees.scrubbedNs`.
    func scrubbedNs(_ partition: PartitionID) -> ClosedRange<UInt64>? {
        shared.reduce(whole.scrubbedNs(partition)) { all, trees in
            guard let all, let one = trees.scrubbedNs(partition) else { return nil }
            return min(all.lowerBound, one.lowerBound)...max(all.upperBound, one.upperBound)
        }
    }

    // MARK: Updates of all trees

    mutating func each(_ body: (inout Trees) -> Void) {
        body(&whole)
        for index in shared.indices { body(&shared[index]) }
    }

    @inline(__always)
    mutating func note(
        _ position: Position, _ name: [UInt8], from old: KeyMark, to new: KeyMark
    ) {
        whole.note(position, name, from: old, to: new)
        if injected(.sharesMissStores), new != .none { return }
        guard !shared.isEmpty else { return }
        guard case .head(let key) = RecordKind(of: name) else {
            fatalError("trees count keys by their heads")
        }
        for index in shared.indices where shared[index].share?.contains(key.bytes) ?? false {
            shared[index].note(position, name, from: old, to: new)
        }
    }

}

extension [Record] {
    /// The records in the share; all for nil.
    func filter(by share: KeyShare?) -> [Record] {
        guard let share else { return self }
        return filter { $0.objectKey.map { share.contains($0.bytes) } ?? false }
    }
}

/// What counting a partition has found.
enum TreeFinding: Sendable {
    case corruptRecord(name: [UInt8])
    /// The disk has fewer records than the tree counted.
    case recordsLost(PartitionID)
    /// Every record was read after corruption was reported.
    case scrubbed(PartitionID)
    /// Contexts name members that have left.
    case departedActors(PartitionID)
    /// A value was dropped as expired, perhaps too early.
    case droppedValue(ObjectKey, Object)
    /// The key has expired, or the expiry index may lack it.
    case expiring(ExpiryEntry)
}

extension ReplicaStore {
    /// Continues counting, as far as the pacer allows.
    mutating func tickTrees(_ wakeNs: inout UInt64, _ context: inout ShardContext) {
        trees.each { $0.tick(&wakeNs, &scans, &context) }
    }
}

extension TreeLog.Format {
    public init(_ level: FeatureLevel) { self = level >= .sixth ? .level6 : .level5 }
}
