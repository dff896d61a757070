internal import MartletEssentials
internal import MartletInjection
internal import MartletRecords
internal import MartletReplication

/// When fallback nodes count towards a quorum.
///
/// Two quorums are sure to meet only at primaries. So for an ordered key, a fallback node counts
/// only in place of a primary that is gone, and never towards the majority while the others can
/// still form one. Slow, full and lagging primaries are not gone. Fallback nodes store hints either
/// way.
extension ShardContext {
    /// Whether any number of fallback nodes may count, and one may coordinate. That never holds for
    /// a global key, since a cut between regions looks like the loss of one from both sides.
    func isSloppy(_ key: ObjectKey, _ replicas: ReplicaSet) -> Bool {
        if injected(.globalKeysFallBack), isGlobal(key) { return true }
        return !isGlobal(key) && (!isOrdered(key) || routing.isMajorityGone(replicas))
    }

    /// How many fallback nodes may count towards a quorum of `size`.
    func fallbacksAllowed(inQuorumOf size: Int, _ key: ObjectKey, _ replicas: ReplicaSet) -> Int {
        guard !isSloppy(key, replicas) else { return .max }
        let present = routing.countPresent(PlaceSet(first: replicas.primaries), of: replicas)
        return max(0, size - max(present, replicas.primaries / 2 + 1))
    }

    /// The places of the fallback nodes that a read quorum of `size` may ask.
    func fallbacksToRead(inQuorumOf size: Int, _ key: ObjectKey, _ replicas: ReplicaSet) -> [Int] {
        let allowed = fallbacksAllowed(inQuorumOf: size, key, replicas)
        return Array(routing.reachableFallbacks(of: replicas).prefix(allowed))
    }

    /// Whether a quorum of `size` is out of reach only until some disconnected primaries either
    /// return or turn out to be gone. A stopped process refuses the next connection within
    /// milliseconds.
    @inline(never)
    func awaitsVerdict(onQuorumOf size: Int, _ key: ObjectKey, _ replicas: ReplicaSet) -> Bool {
        guard !replicas.fallbacks.isEmpty, !isGlobal(key), !isSloppy(key, replicas) else {
            return false
        }
        let reached =
            replicas.primaries
            - routing.unreachedPlaces(of: replicas).count(below: replicas.primaries)
        return reached < size - fallbacksAllowed(inQuorumOf: size, key, replicas)
    }

    func isGlobal(_ key: ObjectKey) -> Bool { routing.regions.areSeveral && !isLocal(key) }
}

extension Routing {
    /// Whether the primaries that are not gone are no majority. During a move, of either set.
    func isMajorityGone(_ replicas: ReplicaSet) -> Bool {
        func lacksMajority(_ places: PlaceSet) -> Bool {
            2 * countPresent(places, of: replicas) <= places.count
        }
        return lacksMajority(PlaceSet(first: replicas.primaries))
            || replicas.nextPrimaries.map(lacksMajority) == true
    }

    fileprivate func countPresent(_ places: PlaceSet, of replicas: ReplicaSet) -> Int {
        (0..<replicas.holders).count { places.contains($0) && !isGone(replicas.nodes[$0]) }
    }
}
