internal import MartletInjection
internal import MartletMembership
internal import MartletObjects
internal import MartletRecords

/// The rules of merging and writing.
extension ShardContext {
    /// Returns whether `object` has changed.
    @inline(__always)
    func merge(_ other: Object, into object: inout Object) -> Bool {
        if injected(.expiresUnseenIncrements) { return object.mergeAtLevel4(other, nowMs: nil) }
        return object.merge(other)
    }

    /// Whether another replica may write the key concurrently with a write of this node.
    ///
    /// - Parameter isLocked: whether the write is a proposal or a transaction's.
    mutating func mayRace(on key: ObjectKey, isLocked: Bool) -> Bool {
        guard isLocked else { return !routing.allReplicas(of: key).isSole }
        return routing.regions.areSeveral || routing.hasUnreachable || !isOrdered(key)
    }
}

extension ShardContext {
    /// The replicas that agree on the key: see `Versions`.
    @inline(__always)
    func scope(of key: ObjectKey) -> UInt8 {
        routing.regions.areSeveral
            ? routing.regions.reach(of: key).region ?? 0 : routing.regions.home
    }
}
