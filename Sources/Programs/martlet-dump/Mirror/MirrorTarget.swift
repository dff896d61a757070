internal import MartletClient
internal import MartletEssentials
internal import MartletFollowing
internal import MartletHashSlots
internal import MartletObjects
internal import MartletPlatform
internal import MartletRDB
internal import MartletRESP
internal import MartletTLS

/// Where to look for a mirror's target when the server in its URL has failed over.
struct TargetServers: Equatable {
    /// Primaries and replicas.
    var addresses: [String] = []
    /// Of the primary of a target that is no cluster. Its successor must continue that history.
    var replicationID = ""
}

/// The Redis or Valkey that a mirror writes to: one server, or the primaries of a cluster.
final class MirrorTarget {
    /// A command whose second word is its key.
    typealias Write = [[UInt8]]

    private struct Primary {
        let address: String
        let info: SourceInfo
    }

    private struct Connection: Hashable {
        let address: String
        let database: Int
    }

    private static let candidatesMax = 64
    /// Of a write that must fit the target's free memory. A cache makes room for smaller ones,
    /// unless it `hasSoleCopies`.
    private static let checkedSizeMin = 4 << 20
    /// What Redis needs beside the values: for each key, and for its buffers.
    private static let (keyOverhead, marginSize) = (128, 256 << 10)
    /// A replica may be detached some time before its primary stops.
    private static let formerServerNsMax: UInt64 = 60_000_000_000

    private let configuration: Martlet.Configuration
    /// Unlike a client's connections, this one can try any database.
    private let connect: (SocketAddress) throws -> SourceConnection
    private let sourceID: String
    private var clients: [Connection: Martlet] = [:]
    private var primaries: [Primary] = []
    /// The primary, or the member of a cluster that is asked for its slots.
    private var seed: String
    /// When each was last named as a part of the target.
    private var seenNs: [String: UInt64] = [:]
    private var replicationID: String
    /// The primary of each slot; empty unless the target is a cluster.
    private var slots: [String?] = []
    private(set) var version = RDBVersion.redis5
    private var listpacks = ListpackFormat.old
    /// Whether it may have keys that exist nowhere else, and so must not evict.
    var hasSoleCopies = false

    /// - Parameter sourceID: of the cluster that is mirrored.
    init(_ url: RedisURL, _ options: MirrorOptions, sourceID: String, known: TargetServers) throws {
        (configuration, self.sourceID) = (try options.configuration(for: url), sourceID)
        var (url, tls) = (url, options.tls)
        url.password = configuration.password?.storedBytes
        if url.usesTLS { tls.set("--tls", to: "") }
        connect = { [url, client = try tls.makeClient()] in
            try SourceConnection(
                to: $0, user: url.user, password: url.password, tls: client, timeoutMs: 10_000)
        }
        (seed, replicationID) = (configuration.nodes[0], known.replicationID)
        note(known.addresses)
    }

    var servers: TargetServers {
        TargetServers(addresses: seenNs.keys.sorted(), replicationID: replicationID)
    }

    var address: String { configuration.nodes[0] }

    /// Changes when a primary restarts or is replaced, and so may have lost writes.
    var identity: String { primaries.map { $0.info["run_id"] ?? "" }.joined(separator: ",") }

    /// Reads the primaries and their versions again.
    func refresh() async throws {
        let found = try await findPrimaries()
        let nowNs = SystemClock.monotonicNs()
        seenNs = seenNs.filter { nowNs < $0.value + Self.formerServerNsMax }
        primaries = found
        let formats = found.map { Self.format(of: $0.info) }
        (version, listpacks) = formats.min { $0.0.number < $1.0.number } ?? (.redis5, .old)
        for (connection, client) in clients
        where connection.address != seed
            && !found.contains(where: { $0.address == connection.address })
        {
            clients[connection] = nil
            await client.close()
        }
    }

    /// Throws if slots have moved since `refresh`, or are moving: a scan can miss their keys.
    func requireSteadySlots() async throws {
        guard case let before = slots, !before.isEmpty else { return }
        _ = try await readSlots(at: seed)
        var isSteady = slots == before
        for primary in primaries {
            let nodes = try await call(["CLUSTER", "NODES"], at: primary.address).text ?? ""
            if nodes.contains("->-") { isSteady = false }
        }
        guard isSteady else {
            throw ClientError(.tryAgain, "the target is migrating slots", .notDone)
        }
    }

    private func note(_ addresses: [String]) {
        for address in addresses { seenNs[address] = SystemClock.monotonicNs() }
    }

    /// Asks the last seed, then the URL's server, and then the others that are known.
    private func findPrimaries() async throws -> [Primary] {
        var (candidates, tried) = ([seed, address] + servers.addresses, [String]())
        var problem: (any Error)?
        while !candidates.isEmpty, tried.count < Self.candidatesMax {
            let candidate = candidates.removeFirst()
            guard !tried.contains(candidate) else { continue }
            tried.append(candidate)
            let server: Primary
            var addresses: [String] = []
            do {
                server = try await primary(at: candidate)
                guard server.info["cluster_id"] != sourceID else {
                    throw Failure.failed(
                        "the target is a node of the cluster that is to be mirrored")
                }
                if server.info.isCluster { addresses = try await readSlots(at: candidate) }
            } catch let error as ClientError {
                problem = problem ?? error
                continue
            }
            if let primary = server.info.primary, !server.info.isCluster {
                candidates.insert("\(primary)", at: 0)
                guard replicationID.isEmpty else { continue }
                throw Failure.failed(
                    "the target \(candidate) is a replica: name its primary, \(primary), in the URL"
                )
            }
            let isKnown = candidate == address || candidate == seed
            if !addresses.isEmpty, isKnown || replicationID.isEmpty {
                adopt(seed: candidate)
                var found: [Primary] = []
                for address in addresses { found.append(try await primary(at: address)) }
                return found
            }
            guard !server.info.isCluster,
                isKnown || !replicationID.isEmpty && server.info.continues(replicationID)
            else { continue }
            adopt(seed: candidate)
            (slots, replicationID) = ([], server.info.replicationID)
            note([candidate] + server.info.replicas.map(\.description))
            return [server]
        }
        throw problem
            ?? ClientError(
                .tryAgain, "the target \(address) has no known primary to fail over to",
                .notDone)
    }

    private func adopt(seed new: String) {
        if new != seed { RedisMirror.report("continuing with \(new) in place of \(seed)") }
        seed = new
    }

    private func primary(at address: String) async throws -> Primary {
        let info = try await call(["INFO"], at: address).bytes
        return Primary(address: address, info: SourceInfo(.bulk(info)))
    }

    /// Returns the primaries' addresses, ascending.
    private func readSlots(at seed: String) async throws -> [String] {
        slots = Array(repeating: nil, count: slotCount)
        var addresses: Set<String> = []
        for range in try await call(["CLUSTER", "SLOTS"], at: seed).list {
            let (first, last) = (try range.item(0).number, try range.item(1).number)
            guard 0 <= first, first <= last, last < slotCount else {
                throw Failure.failed("the target's CLUSTER SLOTS has an invalid range")
            }
            let servers = try range.list.dropFirst(2).map { server in
                // Without a host, it is the one that was asked.
                let host =
                    try server.item(0).text.flatMap {
                        $0.isEmpty ? nil : $0.contains(":") ? "[\($0)]" : $0
                    } ?? String(seed[..<(seed.lastIndex(of: ":") ?? seed.endIndex)])
                return "\(host):\(try server.item(1).number)"
            }
            guard let primary = servers.first else { continue }
            note(servers)
            for slot in Int(first)...Int(last) { slots[slot] = primary }
            addresses.insert(primary)
        }
        return addresses.sorted()
    }

    private static func format(of info: SourceInfo) -> (RDBVersion, ListpackFormat) {
        func isAtLeast(_ field: String, _ version: Int...) -> Bool {
            let found = (info[field] ?? "").split(separator: ".").compactMap { Int($0) }
            return !found.lexicographicallyPrecedes(version)
        }
        // Redis 8.8 and later agree on the listpacks of this version only.
        if isAtLeast("redis_version", 8, 8) { return (.redis88, .new) }
        let version: RDBVersion =
            isAtLeast("valkey_version", 9)
            ? .valkey9
            : isAtLeast("redis_version", 7, 4)
                ? .redis74 : isAtLeast("redis_version", 7) ? .redis7 : .redis5
        return (version, isAtLeast("valkey_version", 9, 1) ? .new : .old)
    }

    // MARK: Keys

    /// The command that replaces `key` by `value` in one step.
    func replacement(of key: [UInt8], by value: SpooledValue, deadlineMs: UInt64?) async throws
        -> Write
    {
        if let whole = value.last, case .string = whole {
            return whole.command(writing: key, deadlineMs: deadlineMs)
        }
        var payload = DumpPayloadWriter(value.outline, version: version, listpacks: listpacks)
        try await value.forEachPart { payload.append($0, at: $1) }
        let words: [any StoredValue] = [
            "RESTORE", key, "\(deadlineMs ?? 0)", payload.finish(), "REPLACE", "ABSTTL",
        ]
        return words.map(\.storedBytes)
    }

    /// Each key may occur once.
    func write(_ writes: [Write], in database: Int) async throws {
        let groups = Dictionary(grouping: writes) {
            slots.isEmpty ? seed : slots[Int(slot(of: $0[1]))]
        }
        for (address, writes) in groups {
            guard let address else {
                throw ClientError(.clusterDown, "a slot of the target has no primary", .notDone)
            }
            let budget = budget(of: address)
            for writes in budget.groups(of: writes, size: Self.size) {
                if hasSoleCopies || Self.size(of: writes[0]) > Self.checkedSizeMin {
                    try await requireRoom(for: writes, at: address)
                }
                var pipeline = Pipeline()
                for words in writes { try pipeline.command(words: words) }
                let responses = try await client(address, database).execute(pipeline)
                for case (let words, .error(let error)) in zip(writes, responses) {
                    throw failure(error, writing: Key(words[1]))
                }
            }
        }
    }

    /// A sparse string counts with its zeros, which the target stores.
    private static func size(of write: Write) -> Int {
        let string = write[0] == "RESTORE".storedBytes ? DumpPayload.stringSize(in: write[3]) : nil
        return write.reduce(string ?? 0) { $0 + $1.count }
    }

    private func budget(of address: String) -> ReadBudget {
        ReadBudget(freeBytes: primaries.first { $0.address == address }?.info.freeBytes)
    }

    /// While a `RESTORE` runs, the server holds its payload, the new value and the old one.
    private func requireRoom(for writes: [Write], at address: String) async throws {
        let writes = writes.filter { $0[0] != "DEL".storedBytes }
        guard let write = writes.first,
            primaries.first(where: { $0.address == address })?.info.freeBytes != nil
        else { return }
        let info = try await primary(at: address).info
        let needed = writes.reduce(Self.marginSize) {
            $0 + Self.keyOverhead + Self.size(of: $1) * ($1[0] == "SET".storedBytes ? 1 : 2)
        }
        guard let free = info.freeBytes, free < needed, info["maxmemory_policy"] != "noeviction"
        else { return }
        throw Failure.failed(
            "writing \(write[1].quoted) needs \(needed) bytes at the target \(address), which "
                + "would evict other keys: raise its maxmemory, or use --exclude")
    }

    /// Each key's type, and its size in the target's memory. Nil if the user may not ask.
    func describe(_ keys: [Key], in database: Int) async throws -> [Key: (type: String, size: Int)]?
    {
        var found: [Key: (type: String, size: Int)] = [:]
        let groups = Dictionary(grouping: keys) {
            slots.isEmpty ? seed : slots[Int(slot(of: $0.bytes))]
        }
        for (address, keys) in groups {
            var pipeline = Pipeline()
            for key in keys {
                try pipeline.command(words: ["TYPE", key], isRead: true)
                try pipeline.command(words: ["MEMORY", "USAGE", key, "SAMPLES", 0], isRead: true)
            }
            let responses = try await client(address ?? seed, database).execute(pipeline).pairs
            for (key, (type, size)) in zip(keys, responses) {
                if let error = type.error ?? size.error {
                    if error.code == .invalid || error.code.rawValue == "NOPERM" { return nil }
                    throw failure(error, writing: key)
                }
                found[key] = (type.text ?? "", size == .null ? 0 : Int(try size.number))
            }
        }
        return found
    }

    /// Those that may have keys.
    func databases() throws -> Set<Int> { try Set(primaries.flatMap(databases(of:))) }

    /// By `INFO` at the last `refresh`. If that lists none, the server is asked for each.
    private func databases(of primary: Primary) throws -> [Int] {
        guard primary.info.keyCount == nil, let address = SocketAddress(primary.address) else {
            return primary.info.databases.map { Int(clamping: $0.number) }
        }
        do {
            return try connect(address).databases().filter { $0.keyCount != 0 }
                .map { Int(clamping: $0.number) }
        } catch let outage as SourceOutage {
            throw ClientError(.disconnected, "\(outage)", .notDone)
        }
    }

    /// Passes the names of all keys that match to `take`, a page at a time.
    func scan(_ database: Int, matching pattern: String, take: ([Key]) async throws -> Void)
        async throws
    {
        for primary in primaries where try databases(of: primary).contains(database) {
            var (cursor, count) = (DatabaseReader.firstCursor, ReadBudget.firstNameCount)
            repeat {
                let page = try await call(
                    ["SCAN", cursor, "COUNT", count, "MATCH", pattern],
                    at: primary.address, in: database)
                count = budget(of: primary.address).nameCount(after: count, size: page.size)
                try await take(page.item(1).list.map { Key(try $0.bytes) })
                cursor = try page.item(0).bytes
            } while cursor != DatabaseReader.firstCursor
        }
    }

    // MARK: Connections

    private func client(_ address: String, _ database: Int) throws -> Martlet {
        let connection = Connection(address: address, database: database)
        if let known = clients[connection] { return known }
        var configuration = configuration
        (configuration.nodes, configuration.database) = ([address], database)
        let made = try Martlet(configuration)
        clients[connection] = made
        return made
    }

    /// In a pipeline, which the client sends unchanged.
    private func call(_ words: [any StoredValue], at address: String, in database: Int = 0)
        async throws -> Response
    {
        var pipeline = Pipeline()
        try pipeline.command(words: words, isRead: true)
        let client = try client(address, database).with(timeout: .seconds(10))
        let response = try await client.execute(pipeline)[0]
        if let error = response.error { throw failure(error, writing: nil) }
        return response
    }

    private func failure(_ error: ClientError, writing key: Key?) -> ClientError {
        var advice = ""
        if error.code.rawValue == "NOREPLICAS" {
            advice = " After a cut-over, run 'CONFIG SET min-replicas-to-write 0' there."
        } else if error.message.hasSuffix("Bad data format") {
            advice = ". A JSON document needs the RedisJSON module there, or --exclude."
        }
        let subject = key.map { "'\($0.bytes.prefix(200).percentEncoded)' at " } ?? ""
        return ClientError(
            error.code, "\(subject)the target \(address): \(error.message)\(advice)", error.outcome)
    }
}
