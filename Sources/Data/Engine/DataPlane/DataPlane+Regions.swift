internal import MartletCommands
public import MartletEssentials
public import MartletPeerProtocol
internal import MartletPlacement
public import MartletRecords
internal import MartletReplication

/// What one shard has yet to deliver to a replica in another region.
public struct RemoteBacklog: Sendable, Equatable {
    public let node: NodeNumber
    /// Writes in flight, hints, and the writes that anti-entropy has to deliver.
    public var records = 0
    public var bytes = 0
    /// The age of the oldest write that the node is not known to have; 0 if there is none.
    public var lagMs: UInt64 = 0
}

extension DataPlane {
    /// For a key of any shard, by what this one knows of the members.
    public mutating func locate(_ key: ObjectKey) -> KeyPlace {
        let replicas = context.routing.replicas(of: key)
        var place = KeyPlace()
        place.primaryCount = replicas.primaries
        place.shard = context.routing.partitioning.shard(
            of: replicas.partition, among: context.settings.shards)
        guard !replicas.isHeldHere else { return place }
        (place.isHeldHere, place.primaries) = (false, replicas.nodes[..<replicas.primaries])
        if replicas.primaries > 1,
            replicas.isMajority(context.routing.peers(in: replicas, asFitAs: .serving))
        {
            place.home = context.routing.home(among: replicas)
        }
        return place
    }

    /// For a key of any shard, by what this one can reach.
    public mutating func reach(ofWriteTo key: ObjectKey, _ consistency: Consistency) -> WriteReach {
        var reach = WriteReach()
        guard context.routing.regions.areSeveral else { return reach }
        var request = Request(
            origin: .client(0), key: key, operation: .set([]), consistency: consistency)
        request.adaptToRegions(&context)
        let replicas = context.routing.replicas(of: key)
        let unreached = context.routing.unreachedPlaces(of: replicas)
        reach.isGlobal = context.routing.regions.reach(of: key).region == nil
        reach.awaitsRegions = request.regionQuorum(in: replicas) != nil
        reach.isCutOff =
            request.lacksRegion(of: replicas, context)
            || reach.isGlobal && request.writeShortfall(replicas, unreached, fallbacks: 0) != nil
        if reach.isCutOff, request.awaitsSilentReplicas(replicas, &context) {
            reach.isCutOff = false
        }
        return reach
    }

    /// Whether the message is a write to another region for which no reply waits.
    public func isAsynchronous(_ message: PeerMessage, to node: NodeNumber) -> Bool {
        guard case .write(let id, _, _, _, _, _, _, _, _) = message,
            let entry = coordination.writes.remote[id]
        else { return false }
        return entry.wait == nil && entry.pending.contains(node)
    }

    /// Writes to other regions for which no reply waits. Visits every write in flight.
    package var lingeringRemoteWrites: Int {
        coordination.writes.remote.undelivered.count { $0.wait == nil }
    }

    /// One for each member of another region. Visits every write in flight.
    public func remoteBacklogs(now: Now) -> [RemoteBacklog] {
        guard context.routing.regions.areSeveral else { return [] }
        let nodes = context.routing.members.filter(context.routing.regions.isRemote)
        var backlogs = nodes.map { node in
            let hints = store.hints.accounts.summary(of: node)
            let hintMs = hints.oldestMs.map { UInt64(max(0, now.monotonicMs - $0)) } ?? 0
            var backlog = RemoteBacklog(
                node: node, records: hints.records, bytes: hints.bytes, lagMs: hintMs)
            for partition in store.hints.accounts.dirty(of: node) {
                let account = store.hints.accounts.account(node, partition)
                // A restart has forgotten their number.
                backlog.records += max(1, account.missedRecords)
                backlog.bytes += account.missedBytes
                backlog.lagMs = max(
                    backlog.lagMs, now.wallMs - min(now.wallMs, account.dirtySinceMs))
            }
            return backlog
        }
        for entry in coordination.writes.remote.undelivered {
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

extension PeerMessage {
    /// Whether it carries a key's data for a background job, such as the copy of a collection.
    public var isBackgroundCopy: Bool {
        if case .differs(let id, _) = self { return BackgroundRequestKind(of: id) != nil }
        if case .write(let id, _, _, _, _, _, _, _, _) = self {
            return BackgroundRequestKind(of: id) != nil
        }
        return false
    }
}
