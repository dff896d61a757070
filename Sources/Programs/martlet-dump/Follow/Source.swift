internal import MartletClient
internal import MartletFollowing
internal import MartletPlatform
internal import MartletRESP
internal import MartletTLS

/// The Redis that is followed: how to connect to its servers, and which of them are primaries.
struct Source: Sendable {
    /// A primary as it is now.
    struct Shard: Equatable {
        var slots: KeySelection.Slots
        let primary: SocketAddress
        let replicas: [SocketAddress]
    }

    /// Of the servers that one search tries.
    private static let candidatesMax = 64

    let url: RedisURL
    private let tls: TLSClient?
    private let assumedStopped: [String]

    init(_ url: RedisURL, _ options: FollowOptions) throws {
        var url = url
        let environment = ProgramEnvironment.all
        url.password =
            try url.password
            ?? Secrets.clientPassword(
                variable: environment["MARTLET_SOURCE_PASSWORD"],
                fileVariable: environment["MARTLET_SOURCE_PASSWORD_FILE"]
            ).flatMap { $0.isEmpty ? nil : Array($0.utf8) }
        self.url = url
        assumedStopped = options.all("--assume-stopped")
        tls = try options.sourceTLS(isEnabled: url.usesTLS).makeClient()
    }

    var address: SocketAddress { SocketAddress(host: url.host, port: url.port) }

    func connect(to address: SocketAddress, timeoutMs: UInt64 = 60_000) throws -> SourceConnection {
        try SourceConnection(
            to: address, user: url.user, password: url.password, tls: tls, timeoutMs: timeoutMs)
    }

    /// The current primaries, ascending by slot.
    ///
    /// Without Redis Cluster, it is the server that continues the known stream. Only if there is
    /// none is it the one that the URL leads to, which means a full sync.
    ///
    /// - Parameter first: a server to ask in place of the URL's.
    func discover(known: [SpoolState.Shard], first: SocketAddress? = nil) throws -> [Shard] {
        var candidates = [first ?? address] + known.map(\.primary)
        var trustedCount = candidates.count
        candidates += known.flatMap(\.replicas)
        var (tried, problems, fallback) = ([SocketAddress](), [any Error](), Shard?.none)
        while !candidates.isEmpty, tried.count < Self.candidatesMax {
            let (candidate, isTrusted) = (candidates.removeFirst(), trustedCount > 0)
            if isTrusted { trustedCount -= 1 }
            guard !tried.contains(candidate) else { continue }
            tried.append(candidate)
            do {
                let connection = try connect(to: candidate, timeoutMs: 5000)
                let info = try connection.info()
                if try connection.isCluster(info) { return try clusterShards(connection) }
                if let primary = info.primary {
                    candidates.insert(primary, at: 0)
                    if isTrusted { trustedCount += 1 }
                    continue
                }
                let shard = Shard(
                    slots: KeySelection.allSlots, primary: candidate, replicas: info.replicas)
                let id = known.first?.replicationID ?? ""
                if id.isEmpty || info.continues(id) { return [shard] }
                if isTrusted, fallback == nil { fallback = shard }
            } catch {
                problems.append(error)
            }
        }
        if let fallback { return [fallback] }
        throw problems.first ?? SourceOutage(description: "\(address) has no primary")
    }

    /// Throws if a failover may have left two primaries, since clients may write to either. A Redis
    /// Cluster's slot map decides that by itself.
    func requireSolePrimary(_ primary: SourceConnection, of shard: SpoolState.Shard) throws {
        let info = try primary.info()
        guard try !primary.isCluster(info) else { return }
        for server in [address] + shard.replicas
        where server != primary.address && !info.replicas.contains(server) {
            guard let other = try infoUnlessStopped(of: server), other.isPrimary,
                other["run_id"] != info["run_id"],
                server == address || other.continues(info.replicationID)
            else { continue }
            throw Failure.failed(
                "the follower follows \(primary.address), but \(server) is a primary too: make "
                    + "the one that clients do not use a replica, or stop it")
        }
    }

    private func infoUnlessStopped(of server: SocketAddress) throws -> SourceInfo? {
        guard !assumedStopped.contains("\(server)") else { return nil }
        do {
            return try connect(to: server, timeoutMs: 5000).info()
        } catch let outage as SourceOutage where outage.isRefusal {
            return nil
        } catch {
            throw Failure.failed(
                "\(server) may have become a primary, and cannot be queried (\(error)): make sure "
                    + "that no client writes to it, and add '--assume-stopped \(server)'")
        }
    }

    private func clusterShards(_ connection: SourceConnection) throws -> [Shard] {
        guard try SourceInfo(connection.call("CLUSTER", "INFO"))["cluster_state"] == "ok" else {
            throw connection.outage("the Redis Cluster is down")
        }
        var shards: [Shard] = []
        let rows = try connection.call("CLUSTER", "SLOTS").elements.map(\.elements)
        for row in rows.sorted(by: { $0.first?.integerValue ?? 0 < $1.first?.integerValue ?? 0 }) {
            let servers = row.dropFirst(2).map(\.elements).compactMap { server -> SocketAddress? in
                guard server.count >= 2,
                    let port = server[1].integerValue.flatMap(UInt16.init(exactly:))
                else { return nil }
                let host = server[0].bulkText ?? ""
                return SocketAddress(
                    host: host.isEmpty ? connection.address.host : host, port: port)
            }
            guard let primary = servers.first, let first = row[0].integerValue,
                let last = row[1].integerValue, first <= last
            else { throw connection.outage("unexpected reply to CLUSTER SLOTS") }
            if let index = shards.firstIndex(where: { $0.primary == primary }) {
                shards[index].slots.append(first...last)
            } else {
                let replicas = servers.dropFirst().sorted { "\($0)" < "\($1)" }
                shards.append(Shard(slots: [first...last], primary: primary, replicas: replicas))
            }
        }
        guard !shards.isEmpty else { throw connection.outage("the Redis Cluster has no slots") }
        return shards
    }

    /// Whether a primary of a Redis Cluster is moving keys to or from another one.
    static func isMigratingSlots(_ connection: SourceConnection) throws -> Bool {
        guard try connection.isCluster(connection.info("cluster")) else { return false }
        let nodes = try connection.call("CLUSTER", "NODES").bulkText ?? ""
        return nodes.contains("->-") || nodes.contains("-<-")
    }

    /// Why the server would refuse a replica; nil if it would not.
    func refusalOfReplicas(by address: SocketAddress, psyncCommand: String) throws -> String? {
        let connection = try connect(to: address)
        guard try connection.callIfAllowed("REPLCONF", "capa", "psync2") != nil else {
            return "\(address) refuses REPLCONF"
        }
        // Without these, a cut-over could not tell that the last write has arrived.
        let info = try connection.info("replication")
        guard !info.replicationID.isEmpty, info["master_repl_offset"] != nil else {
            return "\(address) reports no replication offset"
        }
        // A server that allows it still starts no sync, because a reply is pending and the offset
        // is no number.
        try connection.send([["PING"], [psyncCommand, "?", "probe"]])
        _ = try connection.receiveAny()
        guard case .error(let text) = try connection.receiveAny() else { return nil }
        if text.contains("pending output") || text.contains("not an integer") { return nil }
        if let outage = connection.problem(text, of: "PSYNC") as? SourceOutage { throw outage }
        return "\(address) refuses PSYNC"
    }

    /// Why the server's keys cannot be listed or read; nil if they can.
    func refusalOfReads(by address: SocketAddress, withOffsets: Bool) async throws -> String? {
        let (reader, key) = (try SourceReader(connect(to: address)), Array("martlet-dump".utf8))
        do {
            for database in try reader.connection.databases() {
                try reader.connection.select(database.number)
            }
            try reader.connection.call("SCAN", 0, "COUNT", 1)
            _ = try reader.types(of: [key])
            _ = try reader.connection.missing(among: [key], in: 0)
            try await reader.read([key], in: 0, withOffsets: withOffsets) { _ in }
        } catch Failure.failed(let reason) {
            return reason
        } catch is SourceOutage {
            // The key is in a slot of another primary, which is checked after the permissions.
        }
        return nil
    }
}
