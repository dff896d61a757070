internal import MartletInjection
internal import MartletMembership
internal import MartletPlacement
internal import MartletRecords

extension Routing {
    /// Whether the key's commands go through its partition's log.
    ///
    /// While its mode changes it is *draining*: only transactions that have locked it go on, in the
    /// former mode.
    func access(to key: ObjectKey) -> (isLogged: Bool, isDraining: Bool) {
        let isLogged = linearizable.contains(key.bytes, in: key.database, keyspaces)
        let wasLogged = linearizable.formerlyContained(key.bytes, in: key.database) ?? isLogged
        return (wasLogged, wasLogged != isLogged)
    }

    /// The epoch since which a change of modes or scopes waits for replicas to be found equal.
    var comparingSince: UInt64? {
        let modes = linearizable.change.flatMap { $0.stage == .comparing ? $0.since : nil }
        let scopes = regions.scopeChange.flatMap { $0.stage == .comparing ? $0.since : nil }
        return modes.map { max($0, scopes ?? 0) } ?? scopes
    }

    /// Whether this node may have forgotten promises and entries of the partition's log.
    func doubtsLog(of partition: PartitionID) -> Bool {
        if injected(.countsRestoredReplica) { return false }
        return unverified.withholds(partition) && unverified.awaitsLog(partition)
    }
}
