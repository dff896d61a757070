internal import MartletClient
internal import MartletCommands
internal import MartletEssentials
internal import MartletFollowing
internal import MartletPlatform
internal import MartletRESP

/// What will not carry over from a source, as far as its servers can say without a snapshot.
struct Preflight {
    /// What replicas, the members of a Redis Cluster and the follower send among themselves.
    private static let replicationCommands = ["psync", "sync", "replconf", "trimslots", "asking"]
    /// These come with Redis 8 or Valkey 9. Only their commands and keys show that they are used.
    private static let bundledModules = [
        "vectorset", "search", "timeseries", "ReJSON", "json", "bf", "lua",
    ]
    private static let listeningNs: UInt64 = 1_000_000_000

    private let limits: ServerLimits
    private var servers: [String] = []
    private var modules: Set<String> = []
    /// How often each was served.
    private var commands: [String: Int] = [:]
    private var limitFindings: [String] = []
    private var keys = Omissions()
    private var notes: [String] = []
    /// Whether the source is to be followed by a `Scanner`.
    private(set) var scans = false

    /// `follow --check`, which also looks at every key. Returns the exit status.
    static func check(_ options: FollowOptions) async throws -> Int32 {
        guard let url = options.url else { fatalError("'follow' has no URL") }
        let source = try Source(url, options)
        let shards = try source.discover(known: [])
        let target = try await Target(options, SpoolState())
        var report = try Preflight(source, shards, target.limits)
        try report.chooseMethod(source, shards, options)
        var survey = KeySurvey(target.limits, scans: report.scans)
        for shard in shards {
            let reader = try SourceReader(source.connect(to: shard.primary))
            if report.scans { try report.inspectNotifications(source, reader.connection) }
            guard try await report.inspectAccess(source, shard.primary) else { continue }
            let selection = KeySelection(slots: shard.slots, exclusions: options.all("--exclude"))
            do {
                try await survey.inspect(reader, selection)
            } catch let error as IncompleteScan {
                report.limitFindings.append("keys that cannot be found: \(error)")
            }
        }
        report.keys = survey.refused
        report.notes.append("Decoded a sample of \(survey.decodedCount) keys.")
        try await report.inspect(target)
        report.print(asJSON: options.has("--json"))
        return report.findings.isEmpty ? 0 : 3
    }

    init(_ source: Source, _ shards: [Source.Shard], _ limits: ServerLimits) throws {
        self.limits = limits
        for shard in shards {
            let connection = try source.connect(to: shard.primary)
            let info = try connection.info("everything")
            guard info["feature_level"] == nil else {
                throw Failure.failed("the source \(shard.primary) is a Martlet node")
            }
            guard !info.isOlder(than: 6, 2) else {
                throw Failure.failed(
                    "\(shard.primary) is \(info.product), but 'follow' needs 6.2 or later")
            }
            note(info, of: shard.primary)
            try noteDatabases(of: connection, product: info.product)
            // The primaries of a Redis Cluster have the same ones.
            if shard == shards.first { try noteIndexes(of: connection) }
        }
    }

    /// For a migration that has begun.
    mutating func keepMethod(scans: Bool) { self.scans = scans }

    /// Follows as a replica if every primary allows that.
    mutating func chooseMethod(_ source: Source, _ shards: [Source.Shard], _ options: FollowOptions)
        throws
    {
        var reason = options.has("--scan") ? "--scan is given" : nil
        for shard in shards where reason == nil {
            reason = try source.refusalOfReplicas(
                by: shard.primary, psyncCommand: options.psyncCommand)
        }
        guard let reason else { return }
        scans = true
        notes.append(
            "Since \(reason), keys are copied by SCAN, DUMP and keyspace notifications. The "
                + "cluster shows no consistent state before the cut-over, whose pause lasts "
                + "as long as comparing all keys.")
        for shard in shards {
            let connection = try source.connect(to: shard.primary)
            let info = try connection.info("everything")
            guard !info.isOlder(than: 7), info["number_of_libraries"] != "0",
                try connection.callIfAllowed("FUNCTION", "DUMP") == nil
            else { continue }
            limitFindings.append("function libraries: \(shard.primary) refuses FUNCTION DUMP")
        }
    }

    private mutating func note(_ info: SourceInfo, of address: SocketAddress) {
        modules.formUnion(info.records("module").compactMap { $0.values["name"].map(String.init) })
        if info.calls.isEmpty {
            notes.append(
                "\(address) does not report which commands it has served: check that Martlet has "
                    + "those that your programs use.")
        }
        for (name, calls) in info.calls
        where calls > 0 && CommandTable.find(Array(name.utf8)) == nil
            && !Self.replicationCommands.contains(name)
            && !["cluster|", "_ft."].contains(where: name.lowercased().hasPrefix)
        {
            commands[name.uppercased().replacing("|", with: " "), default: 0] += calls
        }
        if let policy = info["maxmemory_policy"], policy != "noeviction", info["maxmemory"] != "0" {
            limitFindings.append(
                "eviction by \(policy) on \(address): the cluster evicts only within a size bound")
        }
    }

    private mutating func noteDatabases(of connection: SourceConnection, product: String) throws {
        let (address, databases) = (connection.address, try connection.databases())
        let counts = databases.compactMap(\.keyCount)
        let total = counts.isEmpty ? "an unknown number of" : "\(counts.reduce(0, +))"
        servers.append("\(address): \(product), \(total) keys")
        for database in databases where database.number >= KeySelection.databaseCount {
            guard let count = database.keyCount else { continue }
            limitFindings.append("database \(database.number) of \(address), with \(count) keys")
        }
        notes += try connection.blindSpots().map { $0 + "." }
    }

    private mutating func noteIndexes(of connection: SourceConnection) throws {
        guard let indexes = try connection.indexes() else {
            return limitFindings.append("search indexes: \(connection.address) refuses FT._LIST")
        }
        for index in indexes {
            if let refusal = index.refusal {
                limitFindings.append("index \(index.name.quoted): \(refusal)")
            } else {
                notes.append("The definition of the index \(index.name.quoted) is copied.")
            }
        }
    }

    // MARK: Only for --check

    private mutating func inspect(_ target: Target) async throws {
        if let warning = try await target.boundsWarning() { notes.append(warning) }
        do {
            _ = try await target.checkpoint(of: 0)
        } catch let error as ClientError where !error.isNotFollower {
            limitFindings.append("all keys: the cluster refuses DAPPLY (\(error))")
        } catch is ClientError {
            // The user may run it, and is not the follower yet.
        }
        do {
            if try await target.follower() == nil { try await target.requireEmpty() }
        } catch Failure.failed(let reason) {
            limitFindings.append("all keys: \(reason)")
        }
    }

    /// Returns whether the keys can be read.
    private mutating func inspectAccess(_ source: Source, _ address: SocketAddress) async throws
        -> Bool
    {
        let connection = try source.connect(to: address)
        if try connection.callIfAllowed("CONFIG", "GET", "min-replicas-to-write") == nil {
            notes.append(
                "\(address) refuses CONFIG: stop its writers, and cut over with --no-fence."
            )
        }
        guard let reason = try await source.refusalOfReads(by: address, withOffsets: !scans) else {
            return true
        }
        limitFindings.append("keys that have to be read or verified: \(reason)")
        return false
    }

    /// Nothing is written to the source, so without `CONFIG` only its own writers can show this.
    private mutating func inspectNotifications(_ source: Source, _ connection: SourceConnection)
        throws
    {
        let address = connection.address
        let advice =
            "Only repeated passes find its changes. For less lag, set notify-keyspace-events to EA."
        let subscription = try source.connect(to: address)
        guard try Listener.subscribe(subscription) else {
            return notes.append(
                "\(address) refuses PSUBSCRIBE. Only repeated passes find its changes.")
        }
        let setting = try connection.callIfAllowed("CONFIG", "GET", "notify-keyspace-events")
        if let flags = setting?.elements.last?.bulkText {
            let areOn = flags.contains("A") && flags.contains(where: "EK".contains)
            let state = areOn ? "are on." : "are off, or only partly on. " + advice
            return notes.append("The keyspace notifications of \(address) \(state)")
        }
        let before = try connection.info("everything").writeMark
        let endNs = SystemClock.monotonicNs() + Self.listeningNs
        while SystemClock.monotonicNs() < endNs {
            guard try subscription.receiveAny(withinMs: 100) == nil else {
                return notes.append("The keyspace notifications of \(address) are arriving.")
            }
        }
        let isWritten = try connection.info("everything").writeMark.hasWrites(since: before)
        notes.append(
            isWritten == true
                ? "\(address) receives writes, but sends no keyspace notifications. " + advice
                : "\(address) is idle, so it is unknown whether it sends keyspace notifications.")
    }

    // MARK: The report

    private var allNotes: [String] {
        // Valkey's Lua engine is a module.
        modules.filter { Self.bundledModules.contains($0) && $0 != "lua" }.sorted().map {
            "The built-in module \($0) matters only if its commands or keys are listed."
        } + notes
    }

    private var findings: [String] {
        modules.subtracting(Self.bundledModules).sorted()
            .map { "module \($0): its commands, keys and indexes" }
            + commands.sorted { $0.key < $1.key }.map {
                "command \($0), which Martlet lacks: served \($1) \($1 == 1 ? "time" : "times")"
            } + limitFindings + keys.lines.map { "keys, " + $0.dropFirst("Skipped ".count) }
    }

    func print(asJSON: Bool) {
        guard !asJSON else {
            let json: JSON = [
                "sources": .array(servers.map(JSON.string)),
                "will_not_carry_over": .array(findings.map(JSON.string)),
                "method": .string(scans ? "scan" : "replication"),
                "notes": .array(allNotes.map(JSON.string)),
                "value_bytes_max": .integer(limits.valueSizeMax),
                "string_bytes_max": .integer(limits.stringSizeMax),
                "collection_bytes_max": .integer(limits.collectionSizeMax),
            ]
            return CommandLineTool.write(json.text + "\n")
        }
        var lines = servers.map { "Source \($0)." }
        lines.append(
            "Limits: databases 0 to \(KeySelection.databaseCount - 1), keys of "
                + "\(KeyRequest.keySizeMax) bytes, strings of \(limits.stringSizeMax) bytes, "
                + "elements of \(limits.valueSizeMax) bytes, "
                + "collections of \(limits.collectionSizeMax) bytes.")
        lines.append("Never copied: users, settings, cached scripts and pub/sub messages.")
        lines += allNotes
        lines.append(findings.isEmpty ? "Nothing else was found." : "Will not carry over:")
        lines += findings.map { "  " + $0 }
        CommandLineTool.write(lines.map { $0.printable + "\n" }.joined())
    }
}
