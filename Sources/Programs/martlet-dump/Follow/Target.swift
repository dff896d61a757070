internal import MartletClient
internal import MartletEssentials
internal import MartletFollowing
internal import MartletPlatform
internal import MartletRESP

/// The cluster that follows.
struct Target: Sendable {
    /// The feature level that brought `DAPPLY`.
    private static let level = 4

    let client: Martlet
    let limits: ServerLimits
    /// The follower's.
    private let id: String
    private let base: Martlet.Configuration

    init(_ options: FollowOptions, _ state: SpoolState) async throws {
        var configuration = try options.clusterConfiguration(
            members: state.hasStarted ? state.members : [])
        // Whatever the cluster's defaults are, reads must see what transactions have written.
        configuration.consistency = Consistency(r: .quorum)
        let client = try Martlet(configuration)
        (base, self.client, id) = (configuration, client, state.id)
        let info = try await Self.info("martlet", of: client)
        guard info["cluster_id"] != nil else {
            throw Failure.failed("the server is not a Martlet node")
        }
        guard case let level = info["feature_level"].flatMap({ Int($0) }) ?? 1, level >= Self.level
        else {
            throw Failure.failed(
                "following a Redis needs feature level \(Self.level), which the cluster lacks: "
                    + "upgrade every node, then run 'martletctl upgrade finalize'")
        }
        limits = try await ServerLimits(of: client)
    }

    private static func info(_ section: String, of client: Martlet) async throws -> SourceInfo {
        do {
            return try await SourceInfo(.bulk(client.command("INFO", section, isRead: true).bytes))
        } catch let error as ClientError {
            throw Failure.failed("cannot use the cluster (see --node): \(error)")
        }
    }

    /// The ID of the cluster's follower; nil if it has none.
    func follower() async throws -> String? {
        try await Self.info("martlet", of: client)["follower"]
    }

    /// What the operator must know of the cluster's size bounds; nil if it has none.
    func boundsWarning() async throws -> String? {
        guard try await Self.info("martlet", of: client)["size_bounds"] ?? "0" != "0" else {
            return nil
        }
        return "The cluster's size bounds apply only after the cut-over. A quota that is exceeded "
            + "then refuses writes, and a cache evicts: see 'martletctl keyspace list'."
    }

    /// - Parameter action: a subcommand of `DFOLLOW`.
    func send(_ action: String, _ arguments: [[UInt8]] = []) async throws {
        _ = try await client.command(words: ["DFOLLOW", action, id] + arguments)
    }

    func save(_ record: MigrationRecord) async throws {
        try await client.insist { try await send("EXCLUDE", [Array(record.text.utf8)]) }
    }

    // MARK: Checkpoints

    /// Runs the commands if the shard's checkpoint is `from`. Returns the checkpoint afterwards.
    func apply(_ arguments: [[UInt8]] = [], shard: Int, from: Checkpoint, to: Checkpoint)
        async throws -> (hasRun: Bool, checkpoint: Checkpoint)
    {
        let head: [any StoredValue] = ["DAPPLY", "\(id):\(shard)", from.bytes, to.bytes]
        let reply = try await client.command(words: head + arguments)
        guard let checkpoint = try Checkpoint(bytes: reply.item(1).bytes) else {
            throw Failure.failed("the cluster's checkpoint is from a later release")
        }
        return (try reply.item(0).number == 1, checkpoint)
    }

    func checkpoint(of shard: Int) async throws -> Checkpoint {
        try await apply(shard: shard, from: Checkpoint(), to: Checkpoint()).checkpoint
    }

    /// Also invalidates every batch that is still on its way. Returns the new checkpoint.
    func setSealed(_ isSealed: Bool, shard: Int) async throws -> Checkpoint {
        var current = try await checkpoint(of: shard)
        for _ in 0..<100 {
            var next = current
            (next.isSealed, next.nonce) = (isSealed, .random(in: 1 ... .max))
            current = try await apply(shard: shard, from: current, to: next).checkpoint
            if current == next { return next }
        }
        throw Failure.failed("the follower keeps changing its checkpoint")
    }

    // MARK: Keys

    /// Passes the keys of a database to `body` in pages, with a client of that database.
    ///
    /// - Parameter countMax: it ends with the page that reaches this.
    func scan(
        _ database: Int, countMax: Int = .max, _ body: ([[UInt8]], Martlet) async throws -> Void
    ) async throws {
        try await withClient(of: database) { client in
            var (cursor, count) = (DatabaseReader.firstCursor, 0)
            repeat {
                let page = try await client.insist {
                    try await client.command("SCAN", cursor, "COUNT", 1000, isRead: true)
                }
                let keys = try page.item(1).list.map { try $0.bytes }
                if !keys.isEmpty { try await body(keys, client) }
                (cursor, count) = (try page.item(0).bytes, count + keys.count)
            } while cursor != DatabaseReader.firstCursor && count < countMax
        }
    }

    /// The client's connections close when `body` returns.
    func withClient(of database: Int, _ body: (Martlet) async throws -> Void) async throws {
        try await body(database == 0 ? client : Martlet(configuration(of: database)))
    }

    /// - Parameter client: of that database; nil if the cluster has none such.
    func reader(of database: UInt64, _ client: Martlet?) -> ClusterReader {
        ClusterReader(client: client, configuration: configuration(of: Int(clamping: database)))
    }

    private func configuration(of database: Int) -> Martlet.Configuration {
        var configuration = base
        configuration.database = database
        return configuration
    }

    func indexNames() async throws -> Set<[UInt8]> {
        try await Set(client.command("FT._LIST", isRead: true).list.map { try $0.bytes })
    }

    func requireEmpty() async throws {
        for database in 0..<KeySelection.databaseCount {
            try await scan(database) { keys, _ in
                throw Failure.failed(
                    "the cluster must be empty, but database \(database) has keys such as "
                        + keys[0].quoted)
            }
        }
    }
}

extension ClientError {
    /// Whether the same request may succeed later.
    var mayPass: Bool {
        isRetryable || outcome == .unknown || [.timedOut, .disconnected, .busy].contains(code)
    }

    /// Whether the cluster does not follow this migration, or not any more.
    var isNotFollower: Bool { code.rawValue == "NOFOLLOWER" }
}

extension [UInt8] {
    /// A key, for a message.
    var quoted: String {
        "'\(String(decoding: prefix(200), as: UTF8.self))\(count > 200 ? "..." : "")'".printable
    }
}
