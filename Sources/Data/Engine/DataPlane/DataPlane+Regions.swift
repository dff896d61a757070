public import MartletEssentials

/// What one shard has yet to deliver to a replica in another region.
public struct RemoteBacklog: Sendable, Equatable {
    public let node: NodeNumber
    /// Writes in flight, and hints.
    public var records = 0
    public var bytes = 0
    /// The age of the oldest write that the node is not known to have; 0 if there is none.
    public var lagMs: UInt64 = 0
}

extension DataPlane {
    /// Writes to other regions for which no reply waits. Visits every write in flight.
    package var lingeringRemoteWrites: Int {
        coordination.remoteWrites.all.count { $0.entry.wait == nil }
    }

    /// One for each member of another region. Visits every write in flight.
    public func remoteBacklogs(now: Now) -> [RemoteBacklog] {
        guard context.routing.regions.areSeveral else { return [] }
        let nodes = context.routing.members.filter(context.routing.regions.isRemote)
        var backlogs = nodes.map { node in
            let hints = store.hints.accounts.summary(of: node)
            let hintMs = hints.oldestMs.map { UInt64(max(0, now.monotonicMs - $0)) } ?? 0
            let droppedMs = store.hints.accounts.dirty(of: node).map {
                now.wallMs - min(now.wallMs, store.hints.accounts.account(node, $0).dirtySinceMs)
            }
            return RemoteBacklog(
                node: node, records: hints.records, bytes: hints.bytes,
                lagMs: droppedMs.reduce(hintMs, max))
        }
        for (_, entry) in coordination.remoteWrites.all {
            let ageMs = (now.monotonicNs - min(now.monotonicNs, entry.sentNs)) / 1_000_000
            for index in entry.pending.compactMap(nodes.firstIndex) {
                backlogs[index].records += 1
                backlogs[index].bytes += entry.record.count
                backlogs[index].lagMs = max(backlogs[index].lagMs, ageMs)
            }
        }
        return backlogs
    }
}
