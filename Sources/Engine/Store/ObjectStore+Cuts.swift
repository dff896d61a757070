internal import MartletAntiEntropy
internal import MartletCausality
internal import MartletEssentials
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement

/// Up to when a partition has been purged, and what follows for objects that come along.
extension ObjectStore {
    /// Tombstones of the partition are purged up to `cutMs`, in ms since 1970.
    mutating func moveCut(of partition: PartitionID, to cutMs: UInt64, _ scope: inout Scope) {
        guard trees.moveCut(of: partition, to: cutMs) else { return }
        scope.batches.noteStore()
        passCut(of: partition, &scope)
    }

    /// The partition's watermark is not the cluster's.
    mutating func withdrawCut(of partition: PartitionID, _ scope: inout Scope) {
        if trees.withdrawCut(of: partition) { scope.batches.noteStore() }
    }

    /// Answers another replica, which has purged up to `cutMs`, whether it was further here.
    func tellCut(
        of partition: PartitionID, _ cutMs: UInt64, _ id: UInt64, _ link: LinkID,
        _ scope: inout Scope
    ) {
        // Who lacks something must not be followed: what is missing there was not purged.
        let ownMs = scope.routing.gaps.contains(partition) ? 0 : trees.whole.cutMs(of: partition)
        let told = ownMs > cutMs ? TreeAnswer.behind(cutMs: ownMs) : .differing([])
        scope.effects.append(.answer(link, .treeTold(id: id, told), after: .none))
    }

    /// Stamps to come are later than the cut, even where the clock has gone back a little: what is
    /// earlier, and missing somewhere, is taken for purged.
    func passCut(of partition: PartitionID, _ scope: inout Scope) {
        let cutMs = trees.whole.cutMs(of: partition)
        if cutMs > 0 { _ = scope.dots.accepts(Timestamp(wallMs: cutMs + 1), scope.now) }
    }

    /// Leaves out of an object what is older than the partition's cut and not known here: it was
    /// purged. Returns whether there was any.
    mutating func leaveOutPurged(of object: inout Object, slot: Int, _ scope: Scope) -> Bool {
        let partition = scope.routing.partition(of: cache[slot].key)
        let cutMs = max(trees.whole.cutMs(of: partition), scope.routing.gaps.cutMs(of: partition))
        // Where clocks were set back since, what is written now may seem older.
        guard cutMs > 0, cutMs <= scope.now.wallMs else { return false }
        return object.forgetEntries(untilMs: cutMs, notIn: look(at: slot) { $0.context })
    }

    /// Merges a node's answer to a read. A fallback answers from its hints, and those of a restored
    /// directory may hold purged values.
    mutating func merge(
        _ object: Object, _ record: [UInt8], from node: NodeNumber, for read: ReadFlight,
        _ scope: inout Scope
    ) -> PeerMessage.Refusal? {
        var object = object
        let isHint = read.replicas.isHeldHere && read.replicas.holderPlace(of: node) == nil
        let isWhole = !isHint || !leaveOutPurged(of: &object, slot: read.slot, scope)
        return merge(
            object, isWhole ? record : object.encoded(), slot: read.slot, isAnswer: true, &scope)
    }

    /// Whether the object in `slot` is as the leader of a purge has it, and nobody works on it.
    func holds(_ tombstone: PeerTombstone, slot: Int) -> Bool {
        cache[slot].isIdle
            && cache[slot].mark
                == KeyMark(value: tombstone.treeMark, isTombstone: !tombstone.livesOn)
    }
}
