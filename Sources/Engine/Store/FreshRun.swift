internal import AntiEntropy
internal import Membership
internal import Objects
internal import Placement
internal import Records

/// What a chunk for a partition that this node is getting has stored of one segment, in order.
///
/// Where the segment's leaf speaks of that and nothing else, the disk has no later key of it. So
/// nearly all of a partition is taken in without a read before each write, which costs as much
/// again.
struct FreshRun: Sendable {
    fileprivate var sum = KeySum.zero
    /// Of the last record, and where its segment begins.
    fileprivate var last: (position: Position, segment: Position)?
    /// Whether the key that was looked for last was known to be new.
    fileprivate var isNew = false
}

extension ObjectStore {
    /// The slot of the next key of a chunk; nil where it has to be read first.
    mutating func find(_ key: ObjectKey, in run: inout FreshRun, _ scope: inout Scope) -> Int? {
        run.isNew = false
        if let slot = find(key, &scope) { return slot }
        let partition = scope.routing.partition(of: key)
        guard let transfer = scope.routing.transfer(of: partition), transfer.isCopying,
            transfer.newcomer == scope.routing.node, !parked.isAwaited(key),
            let (segment, sum) = trees.leaf(at: key.position, of: partition)
        else { return nil }
        if run.last?.segment != segment || run.last?.position ?? key.position >= key.position {
            run.sum = .zero
        }
        run.last = (key.position, segment)
        guard sum == run.sum || scope.bug == .takesMovedForNew else { return nil }
        run.isNew = true
        return openNew(key, &scope)
    }

    /// What was found last is merged.
    mutating func extend(_ run: inout FreshRun, slot: Int) {
        if run.isNew { run.sum.replace(.none, with: cache[slot].mark) }
    }
}
