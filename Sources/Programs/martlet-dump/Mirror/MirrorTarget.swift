internal import MartletClient
internal import MartletEssentials
internal import MartletHashSlots
internal import MartletObjects
internal import MartletPlatform
internal import MartletRDB

/// The Redis or Valkey that a mirror writes to: one server, or the primaries of a cluster.
final class MirrorTarget {
    /// A command whose second word is its key.
    typealias Write = [[UInt8]]

    private struct Primary {
        let address: String
        let info: [String: String]
    }

    private struct Connection: Hashable {
        let address: String
        let database: Int
    }

    private static let scanCount = 1000

    private let configuration: Martlet.Configuration
    private let sourceID: String
    private var clients: [Connection: Martlet] = [:]
    private var primaries: [Primary] = []
    /// The primary of each slot; empty unless the target is a cluster.
    private var slots: [String?] = []
    private(set) var version = RDBVersion.redis5
    private var listpacks = ListpackFormat.old

    /// - Parameter sourceID: of the cluster that is mirrored.
    init(_ configuration: Martlet.Configuration, sourceID: String) {
        (self.configuration, self.sourceID) = (configuration, sourceID)
    }

    var address: String { configuration.nodes[0] }

    /// Changes when a primary restarts or is replaced, and so may have lost writes.
    var identity: String { primaries.map { $0.info["run_id"] ?? "" }.joined(separator: ",") }

    /// Reads the primaries and their versions again.
    func refresh() async throws {
        let seed = try await primary(at: address)
        guard seed.info["cluster_id"] != sourceID else {
            throw Failure.failed("the target is a node of the cluster that is to be mirrored")
        }
        var found = [seed]
        slots = []
        if seed.info["cluster_enabled"] == "1" {
            found = []
            for address in try await readSlots() { found.append(try await primary(at: address)) }
        }
        primaries = found
        let formats = found.map { Self.format(of: $0.info) }
        (version, listpacks) = formats.min { $0.0.number < $1.0.number } ?? (.redis5, .old)
        for (connection, client) in clients
        where connection.address != address
            && !found.contains(where: { $0.address == connection.address })
        {
            clients[connection] = nil
            await client.close()
        }
    }

    /// Throws if slots have moved since `refresh`, or are moving: a scan can miss their keys.
    func requireSteadySlots() async throws {
        guard case let before = slots, !before.isEmpty else { return }
        _ = try await readSlots()
        var isSteady = slots == before
        for primary in primaries {
            let nodes = try await call(["CLUSTER", "NODES"], at: primary.address).text ?? ""
            if nodes.contains("->-") { isSteady = false }
        }
        guard isSteady else {
            throw ClientError(.tryAgain, "the target is migrating slots", .notDone)
        }
    }

    private func primary(at address: String) async throws -> Primary {
        var info: [String: String] = [:]
        for line in try await call(["INFO"], at: address).text?.split(whereSeparator: \.isNewline)
            ?? []
        {
            let parts = line.split(separator: ":", maxSplits: 1).map(String.init)
            if parts.count == 2 { info[parts[0]] = parts[1] }
        }
        return Primary(address: address, info: info)
    }

    /// Returns the primaries' addresses, ascending.
    private func readSlots() async throws -> [String] {
        slots = Array(repeating: nil, count: slotCount)
        var addresses: Set<String> = []
        for range in try await call(["CLUSTER", "SLOTS"], at: address).list {
            let (first, last) = (try range.item(0).number, try range.item(1).number)
            let (host, port) = (try range.item(2).item(0).text, try range.item(2).item(1).number)
            guard 0 <= first, first <= last, last < slotCount else {
                throw Failure.failed("the target's CLUSTER SLOTS has an invalid range")
            }
            // Without a host, it is the one that was asked.
            let name =
                host.flatMap { $0.isEmpty ? nil : $0.contains(":") ? "[\($0)]" : $0 }
                ?? String(address[..<(address.lastIndex(of: ":") ?? address.endIndex)])
            let primary = "\(name):\(port)"
            for slot in Int(first)...Int(last) { slots[slot] = primary }
            addresses.insert(primary)
        }
        return addresses.sorted()
    }

    private static func format(of info: [String: String]) -> (RDBVersion, ListpackFormat) {
        func isAtLeast(_ field: String, _ version: Int...) -> Bool {
            let found = (info[field] ?? "").split(separator: ".").compactMap { Int($0) }
            return !found.lexicographicallyPrecedes(version)
        }
        let isNew = isAtLeast("valkey_version", 9, 1) || isAtLeast("redis_version", 8, 8)
        let version: RDBVersion =
            isAtLeast("valkey_version", 9)
            ? .valkey9
            : isAtLeast("redis_version", 7, 4)
                ? .redis74 : isAtLeast("redis_version", 7) ? .redis7 : .redis5
        return (version, isNew ? .new : .old)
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
            slots.isEmpty ? address : slots[Int(slot(of: $0[1]))]
        }
        for (address, writes) in groups {
            guard let address else {
                throw ClientError(.clusterDown, "a slot of the target has no primary", .notDone)
            }
            var pipeline = Pipeline()
            for words in writes { try pipeline.command(words: words) }
            let responses = try await client(address, database).execute(pipeline)
            for case (let words, .error(let error)) in zip(writes, responses) {
                throw failure(error, writing: Key(words[1]))
            }
        }
    }

    /// Passes the names of all keys that match to `take`, a page at a time.
    func scan(_ database: Int, matching pattern: String, take: ([Key]) async throws -> Void)
        async throws
    {
        for primary in primaries where primary.info["db\(database)"] != nil {
            var cursor = DatabaseReader.firstCursor
            repeat {
                let page = try await call(
                    ["SCAN", cursor, "COUNT", Self.scanCount, "MATCH", pattern],
                    at: primary.address, in: database)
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
        let advice =
            error.code.rawValue == "NOREPLICAS"
            ? " After a cut-over, run 'CONFIG SET min-replicas-to-write 0' there." : ""
        let subject = key.map { "'\($0.bytes.prefix(200).percentEncoded)' at " } ?? ""
        return ClientError(
            error.code, "\(subject)the target \(address): \(error.message)\(advice)", error.outcome)
    }
}
