internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRecords

/// All trees of a shard: those of what is stored and, where keyspaces have an n of their own, one
/// more of each partition for each share of its keys that some replica keeps.
///
/// Two replicas compare the keys that both keep, by the trees of that share. These are logged with
/// the data like the others, and counted once, when the share is new.
///
/// Confined to its shard.
struct Forest: Sendable {
    /// Of all that is stored. They have the cuts, too.
    private(set) var whole: Trees
    /// None, as a rule.
    private var shared: [Trees] = []

    init(_ partitioning: Partitioning, loop: Int, loops: Int) {
        whole = Trees(partitioning, loop: loop, loops: loops)
    }

    /// What a start has found.
    mutating func start(with found: FoundTrees, _ scope: inout Scope) {
        whole.start(with: found.whole)
        shared = []
        for id in found.shared.keys.sorted() {
            if let share = scope.routing.shares.first(where: { $0.id == id }) {
                shared.append(makeTrees(of: share, scope))
                shared[shared.count - 1].start(with: found.shared[id] ?? [])
            } else {
                let loop = scope.settings.shard
                let (from, to) = (
                    TreeLog.key(loop: loop, 0, share: id), TreeLog.key(loop: loop, .max, share: id)
                )
                scope.write(.deleteRange(.trees, from: from, to: to))
            }
        }
        follow(&scope)
    }

    /// Other keys may be kept by other replicas from now on. A log that is not kept up goes with
    /// the first store that it would miss.
    mutating func follow(_ scope: inout Scope) {
        let shares = scope.routing.shares
        for trees in shared where !shares.contains(where: { $0 == trees.share }) {
            scope.write(trees.deletion)
        }
        shared = shares.map { share in
            if let known = shared.first(where: { $0.share == share }) { return known }
            var trees = makeTrees(of: share, scope)
            trees.start(beside: whole)
            scope.batches.noteStore()
            return trees
        }
    }

    private func makeTrees(of share: KeyShare, _ scope: Scope) -> Trees {
        Trees(
            scope.routing.partitioning, loop: scope.settings.shard, loops: scope.settings.shards,
            share: share)
    }

    private func trees(of share: KeyShare?) -> Trees? {
        share == nil ? whole : shared.first { $0.share == share }
    }

    /// The tree of those keys of the partition; nil as long as it is not known.
    subscript(partition: PartitionID, share: KeyShare?) -> SumTree? { trees(of: share)?[partition] }

    /// See `Trees.estimate`.
    func estimate(of partition: PartitionID, _ share: KeyShare?) -> SumTree {
        (trees(of: share) ?? whole).estimate(of: partition)
    }

    /// From when to when the partition was read for all its trees: see `Trees.lookedOverNs`.
    func lookedOverNs(_ partition: PartitionID) -> ClosedRange<UInt64>? {
        shared.reduce(whole.lookedOverNs(partition)) { all, trees in
            guard let all, let one = trees.lookedOverNs(partition) else { return nil }
            return min(all.lowerBound, one.lowerBound)...max(all.upperBound, one.upperBound)
        }
    }

    // MARK: What all of them are told: see `Trees`

    /// Does the same to all.
    mutating func each(_ body: (inout Trees) -> Void) {
        body(&whole)
        for index in shared.indices { body(&shared[index]) }
    }

    @inline(__always)
    mutating func note(
        _ position: Position, _ name: [UInt8], from old: KeyMark, to new: KeyMark,
        _ bug: DeliberateBug = .none
    ) {
        whole.note(position, name, from: old, to: new, bug)
        guard !shared.isEmpty, bug != .sharesMissStores, let key = try? RecordKey.parseHead(name)
        else { return }
        for index in shared.indices where shared[index].share?.contains(key.bytes) ?? false {
            shared[index].note(position, name, from: old, to: new, bug)
        }
    }

    mutating func moveCut(of partition: PartitionID, to cutMs: UInt64) -> Bool {
        whole.moveCut(of: partition, to: cutMs)
    }

    mutating func withdrawCut(of partition: PartitionID) -> Bool {
        whole.withdrawCut(of: partition)
    }

    /// The partition holds what `tree` speaks of; which share has what is to be counted.
    mutating func set(_ tree: SumTree, of partition: PartitionID) {
        each { $0.set($0.share == nil || tree.total.count == 0 ? tree : nil, of: partition) }
    }

    /// Takes in what was read for counting; false where it was not for that.
    mutating func finishScan(
        _ token: UInt64, _ outcome: ScanOutcome, _ scope: inout Scope
    ) -> Bool {
        var isTaken = false
        each { isTaken = isTaken || $0.finishScan(token, outcome, &scope) }
        return isTaken
    }
}

extension [Record] {
    /// Those of the share's keys; all for nil.
    func filter(by share: KeyShare?) -> [Record] {
        guard let share else { return self }
        return filter { record in
            (try? RecordKey.parseHead(record.key)).map { share.contains($0.bytes) } ?? false
        }
    }
}

extension Scope {
    /// Adds to this pass's batch.
    mutating func write(_ change: WriteBatch.Change) {
        batches.noteStore()
        effects.append(.write(change))
    }
}
