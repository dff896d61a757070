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

    /// Whether this node may have forgotten promises and entries of the partition's log.
    func doubtsLog(of partition: PartitionID) -> Bool {
        if injected(.countsRestoredReplica) { return false }
        return unverified.withholds(partition) && unverified.awaitsLog(partition)
    }
}
