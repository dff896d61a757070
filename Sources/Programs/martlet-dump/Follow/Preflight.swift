internal import MartletClient
internal import MartletCommands
internal import MartletEssentials
internal import MartletFollowing
internal import MartletPlatform
internal import MartletRESP

/// What will not carry over from a source, as far as its servers can say without a snapshot.
struct Preflight {
    /// What replicas, the members of a Redis Cluster and the follower send among themselves.
    private static let replicationCommands = ["psync", "sync", "replconf"]

    private let limits: ServerLimits
    private var servers: [String] = []
    private var modules: Set<String> = []
    /// How often each was served.
    private var commands: [String: Int] = [:]
    private var limitFindings: [String] = []
    private var keys = Omissions()

    /// `follow --check`, which also looks at every key. Returns the exit status.
    static func check(_ options: FollowOptions) async throws -> Int32 {
        guard let url = options.url else { fatalError("'follow' has no URL") }
        let source = try Source(url, options)
        let shards = try source.discover(known: [])
        let target = try await Target(options, SpoolState())
        var report = try Preflight(source, shards, target.limits)
        for shard in shards {
            try await report.inspectKeys(
                source.connect(to: shard.primary),
                KeySelection(slots: shard.slots, exclusions: options.all("--exclude")))
        }
        report.print(asJSON: options.has("--json"))
        return report.findings.isEmpty ? 0 : 3
    }

    init(_ source: Source, _ shards: [Source.Shard], _ limits: ServerLimits) throws {
        self.limits = limits
        for shard in shards {
            let info = try source.connect(to: shard.primary).info("everything")
            guard info["feature_level"] == nil else {
                throw Failure.failed("the source \(shard.primary) is a Martlet node")
            }
            guard !info.isOlder(than: 6, 2) else {
                throw Failure.failed(
                    "\(shard.primary) is \(info.product), but 'follow' needs 6.2 or later")
            }
            note(info, of: shard.primary)
        }
    }

    private mutating func note(_ info: SourceInfo, of address: SocketAddress) {
        let keyCount = info.databases.reduce(0) { $0 + $1.keyCount }
        servers.append("\(address): \(info.product), \(keyCount) keys")
        // Valkey's Lua engine is a module.
        modules.formUnion(
            info.records("module").compactMap { $0.values["name"].map(String.init) }
                .filter { $0 != "lua" })
        for (name, values) in info.records("cmdstat_")
        where CommandTable.find(Array(name.utf8)) == nil && !Self.replicationCommands.contains(name)
            && !name.hasPrefix("cluster|")
        {
            guard let calls = values["calls"].flatMap({ Int($0) }), calls > 0 else { continue }
            commands[name.uppercased().replacing("|", with: " "), default: 0] += calls
        }
        for (number, count) in info.databases where number >= KeySelection.databaseCount {
            limitFindings.append("database \(number) of \(address), with \(count) keys")
        }
        if let policy = info["maxmemory_policy"], policy != "noeviction", info["maxmemory"] != "0" {
            limitFindings.append(
                "eviction by \(policy) on \(address): the cluster evicts only within a size bound")
        }
    }

    private mutating func inspectKeys(_ connection: SourceConnection, _ selection: KeySelection)
        async throws
    {
        let types = ["string", "list", "set", "zset", "hash", "stream", "none"]
        for (database, _) in try connection.info("keyspace").databases {
            try await connection.scan(database) { page in
                let names = page.filter(selection.includes)
                try connection.send(
                    names.flatMap { [["TYPE", $0], ["STRLEN", $0], ["MEMORY", "USAGE", $0]] })
                for name in names {
                    guard case .simple(let type) = try connection.receive("TYPE") else { continue }
                    let length = try connection.receiveAny().integerValue ?? 0
                    let usage = try connection.receive("MEMORY").integerValue ?? 0
                    if !types.contains(type) {
                        keys.note("module type \(type)", name: name)
                    } else if length > limits.valueSizeMax || name.count > KeyRequest.keySizeMax
                        || type != "string" && usage > limits.collectionSizeMax
                    {
                        keys.note(Applier.tooLarge, name: name)
                    }
                }
            }
        }
    }

    private var findings: [String] {
        modules.sorted().map { "module \($0): its commands, keys and indexes" }
            + commands.sorted { $0.key < $1.key }.map {
                "command \($0), which Martlet lacks: served \($1) \($1 == 1 ? "time" : "times")"
            } + limitFindings + keys.lines.map { "keys, " + $0.dropFirst("Skipped ".count) }
    }

    func print(asJSON: Bool) {
        guard !asJSON else {
            let json: JSON = [
                "sources": .array(servers.map(JSON.string)),
                "will_not_carry_over": .array(findings.map(JSON.string)),
                "value_bytes_max": .integer(limits.valueSizeMax),
                "collection_bytes_max": .integer(limits.collectionSizeMax),
            ]
            return CommandLineTool.write(json.text + "\n")
        }
        var lines = servers.map { "Source \($0)." }
        lines.append(
            "Limits: databases 0 to \(KeySelection.databaseCount - 1), keys of "
                + "\(KeyRequest.keySizeMax) bytes, strings and elements of \(limits.valueSizeMax) "
                + "bytes, collections of \(limits.collectionSizeMax) bytes.")
        lines.append("Never copied: users, settings, cached scripts and pub/sub messages.")
        lines.append(findings.isEmpty ? "Nothing else was found." : "Will not carry over:")
        lines += findings.map { "  " + $0 }
        CommandLineTool.write(lines.map { $0.printable + "\n" }.joined())
    }
}
