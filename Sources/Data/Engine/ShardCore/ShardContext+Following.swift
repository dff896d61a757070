internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRecords

// What changes while the cluster follows a Redis: see `Topology.follower`.

extension ShardContext {
    /// The time that TTLs are compared with.
    @inline(__always)
    var ttlClockMs: UInt64 { ttlClockMs(at: now.wallMs) }

    @inline(__always)
    func ttlClockMs(at wallMs: UInt64) -> UInt64 { routing.isFollowing ? 0 : wallMs }
}

extension Routing {
    @inline(__always) var mayHaveStrictKeys: Bool { isFollowing || !keyspaces.isEmpty }

    func isStrict(_ key: ObjectKey) -> Bool {
        isFollowing || key.database != .system && keyspaces.isStrict(key.bytes)
    }
}
