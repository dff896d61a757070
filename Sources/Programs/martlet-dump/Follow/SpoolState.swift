internal import MartletEssentials
internal import MartletFollowing
internal import MartletPlatform

/// What a spool says about its migration. Only the follower writes it, as JSON. It has no password.
struct SpoolState: Sendable, Equatable {
    /// One primary's stream: that of a single server, or of a shard of a Redis Cluster.
    struct Shard: Sendable, Equatable {
        /// Never reused, since it names the shard's checkpoint and files.
        let number: Int
        let slots: KeySelection.Slots
        var primary: SocketAddress
        /// Also former ones, which a failover may have promoted.
        var replicas: [SocketAddress] = []
        /// The number of full syncs that have begun.
        var generation = 0
        var replicationID = ""
        var snapshotOffset = 0
        /// Whether this generation's snapshot has arrived completely.
        var hasSnapshot = false
        /// For how many of the exclusions the cluster's keys have been deleted.
        var sweptCount = 0
        /// The longest gap in the stream, and so the most that a relative TTL has been extended.
        var gapMsMax = 0
        /// See `StaleKeys`. A key is listed before the checkpoint passes a command that is skipped.
        var staleKeys: [SourceKey] = []
    }

    private static let version = 1

    /// The follower's ID in the cluster's topology.
    let id: String
    var url = ""
    var options: FollowOptions.Values = [:]
    /// The client addresses of the cluster's members.
    var members: [String] = []
    var exclusions: [String] = []
    /// Whether the cluster has been found empty while it was following.
    var hasStarted = false
    /// Whether the source is followed by a `Scanner`, rather than as its replica.
    var scans = false
    var shards: [Shard] = []
    var lastNumber = 0
    /// Shards that are no longer followed, and whose checkpoints may not be sealed yet.
    var retired: [Int] = []
    var indexes: [IndexCopy] = []

    init() { id = String(UInt64.random(in: 1 << 60 ... .max), radix: 16) }

    func selection(of shard: Shard) -> KeySelection {
        KeySelection(slots: shard.slots, exclusions: exclusions)
    }

    var json: JSON {
        [
            "version": .integer(Self.version), "id": .string(id), "url": .string(url),
            "options": .object(options.sorted { $0.key < $1.key }.map { .init($0, JSON($1)) }),
            "members": JSON(members), "exclusions": JSON(exclusions), "started": .bool(hasStarted),
            "shards": .array(shards.map(\.json)), "last_number": .integer(lastNumber),
            "retired": .array(retired.map(JSON.integer)), "scans": .bool(scans),
            "indexes": .array(indexes.map(\.json)),
        ]
    }

    init?(_ json: JSON) {
        guard json["version"]?.integer == Self.version, let id = json["id"]?.string,
            let url = json["url"]?.string, let hasStarted = json["started"]?.bool,
            let lastNumber = json["last_number"]?.integer, let all = json["shards"]?.elements
        else { return nil }
        (self.id, self.url, self.hasStarted, self.lastNumber) = (id, url, hasStarted, lastNumber)
        for member in json["options"]?.members ?? [] { options[member.name] = member.value.strings }
        (members, exclusions) = (json["members"]?.strings ?? [], json["exclusions"]?.strings ?? [])
        retired = json["retired"]?.elements.compactMap(\.integer) ?? []
        scans = json["scans"]?.bool == true
        indexes = json["indexes"]?.elements.compactMap(IndexCopy.init) ?? []
        shards = all.compactMap(Shard.init)
        guard shards.count == all.count else { return nil }
    }
}

extension SpoolState.Shard {
    fileprivate var json: JSON {
        [
            "number": .integer(number), "primary": .string("\(primary)"),
            "slots": .array(slots.map { [.integer($0.lowerBound), .integer($0.upperBound)] }),
            "replicas": JSON(replicas.map(\.description)), "generation": .integer(generation),
            "replication_id": .string(replicationID), "snapshot_offset": .integer(snapshotOffset),
            "has_snapshot": .bool(hasSnapshot), "swept": .integer(sweptCount),
            "gap_ms_max": .integer(gapMsMax), "stale_keys": .array(staleKeys.map(\.json)),
        ]
    }

    fileprivate init?(_ json: JSON) {
        let names = ["number", "generation", "snapshot_offset", "swept", "gap_ms_max"]
        let numbers = names.compactMap { json[$0]?.integer }.filter { $0 >= 0 }
        let ranges = json["slots"]?.elements.map { $0.elements.compactMap(\.integer) } ?? []
        let stale = (json["stale_keys"]?.elements ?? []).map(SourceKey.init)
        guard !stale.contains(nil), numbers.count == names.count,
            ranges.allSatisfy({ $0.count == 2 && $0[0] <= $0[1] }),
            let primary = json["primary"]?.string.flatMap({ SocketAddress($0) }),
            let id = json["replication_id"]?.string, let hasSnapshot = json["has_snapshot"]?.bool
        else { return nil }
        self.init(
            number: numbers[0], slots: ranges.map { $0[0]...$0[1] }, primary: primary,
            replicas: json["replicas"]?.strings.compactMap { SocketAddress($0) } ?? [],
            generation: numbers[1], replicationID: id, snapshotOffset: numbers[2],
            hasSnapshot: hasSnapshot, sweptCount: numbers[3], gapMsMax: numbers[4],
            staleKeys: stale.compactMap(\.self))
    }
}

extension SourceKey {
    var json: JSON { [.exact(database), .string(name.percentEncoded)] }

    init?(_ json: JSON) {
        guard let database = json.elements.first?.integer.flatMap({ UInt64(exactly: $0) }),
            let name = json.elements.last?.string.flatMap({ [UInt8](percentEncoded: $0) })
        else { return nil }
        self.init(name, in: database)
    }
}

extension JSON {
    fileprivate init(_ strings: [String]) { self = .array(strings.map(JSON.string)) }

    fileprivate var strings: [String] { elements.compactMap(\.string) }
}
