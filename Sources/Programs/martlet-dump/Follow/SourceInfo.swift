internal import MartletFollowing
internal import MartletPlatform
internal import MartletRESP

/// A server's reply to `INFO`. Providers leave out fields and whole sections.
struct SourceInfo {
    private let fields: [(name: Substring, value: Substring)]
    /// Whether it does not even have a section's heading.
    let isEmpty: Bool

    init(_ reply: Reply) {
        isEmpty = reply.bulkText?.allSatisfy(\.isWhitespace) ?? true
        fields = (reply.bulkText ?? "").split(whereSeparator: \.isNewline).compactMap { line in
            let parts = line.split(separator: ":", maxSplits: 1)
            return parts.count == 2 ? (parts[0], parts[1]) : nil
        }
    }

    subscript(name: String) -> String? { fields.first { $0.name == name }.map { String($0.value) } }

    /// The fields like `PREFIXsuffix:a=1,b=2`.
    func records(_ prefix: String) -> [(suffix: String, values: [Substring: Substring])] {
        fields.filter { $0.name.hasPrefix(prefix) }.map { name, value in
            let pairs = value.split(separator: ",").map { $0.split(separator: "=", maxSplits: 1) }
            let values = pairs.filter { $0.count == 2 }.map { ($0[0], $0[1]) }
            return (String(name.dropFirst(prefix.count)), Dictionary(values) { first, _ in first })
        }
    }

    var product: String {
        self["valkey_version"].map { "Valkey \($0)" } ?? "Redis \(self["redis_version"] ?? "?")"
    }

    func isOlder(than version: Int...) -> Bool {
        let own = self["redis_version"]?.split(separator: ".").compactMap { Int($0) } ?? []
        return own.lexicographicallyPrecedes(version)
    }

    var isCluster: Bool { self["cluster_enabled"] == "1" }
    var isPrimary: Bool { self["role"] ?? "master" == "master" }
    var replicationID: String { self["master_replid"] ?? "" }
    var offset: Int { self["master_repl_offset"].flatMap { Int($0) } ?? 0 }

    /// Up to `maxmemory`; nil if there is no such limit.
    var freeBytes: Int? {
        guard let limit = self["maxmemory"].flatMap({ Int($0) }), limit > 0 else { return nil }
        return limit - (self["used_memory"].flatMap { Int($0) } ?? 0)
    }

    /// How often each command has run.
    var calls: [(name: String, count: Int)] {
        records("cmdstat_").map { ($0.suffix, $0.values["calls"].flatMap { Int($0) } ?? 0) }
    }

    /// Of `INFO everything`.
    var writeMark: WriteMark { WriteMark(field: { self[$0] }, calls: calls) }

    /// Whether the server continues the stream with this replication ID.
    func continues(_ id: String) -> Bool { id == replicationID || id == self["master_replid2"] }

    /// Of a replica.
    var primary: SocketAddress? { Self.address(self["master_host"], self["master_port"]) }

    /// A follower announces no port, and is not among them.
    var replicas: [SocketAddress] {
        records("slave").compactMap {
            Self.address($0.values["ip"].map(String.init), $0.values["port"].map(String.init))
        }
    }

    /// Those that it lists, with their numbers of keys. Others may have keys too.
    var databases: [(number: UInt64, keyCount: Int)] {
        records("db").compactMap { suffix, values in
            guard let count = values["keys"].flatMap({ Int($0) }) else { return nil }
            return UInt64(suffix).map { ($0, count) }
        }
    }

    /// Nil if it lists no database.
    var keyCount: Int? { databases.isEmpty ? nil : databases.reduce(0) { $0 + $1.keyCount } }

    private static func address(_ host: String?, _ port: String?) -> SocketAddress? {
        guard let host, let port = port.flatMap({ UInt16($0) }), port > 0 else { return nil }
        return SocketAddress(host: host, port: port)
    }
}
