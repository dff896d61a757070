internal import MartletLogging
internal import MartletPlacement
internal import MartletPlatform

/// A name of Redis' configuration that clients and tools ask for. Its answer follows from Martlet's
/// own settings, so it can be read and not changed.
struct RedisSetting: Sendable {
    let name: String
    let value: @Sendable (Configuration) -> String

    static let all: [RedisSetting] = [
        RedisSetting(name: "activedefrag") { _ in "no" },
        RedisSetting(name: "appendfsync") { $0.walSync == .always ? "always" : "everysec" },
        RedisSetting(name: "appendonly") { _ in "yes" },
        RedisSetting(name: "auto-aof-rewrite-percentage") { _ in "0" },
        RedisSetting(name: "bind") {
            $0.listeners.compactMap(\.tcp?.host).joined(separator: " ")
        },
        RedisSetting(name: "busy-reply-threshold") { "\($0.scriptTimeLimitMs)" },
        RedisSetting(name: "client-output-buffer-limit") {
            "normal \($0.clientOutputBytesMax) 0 0 slave 0 0 0 pubsub \($0.clientOutputBytesMax) 0 0"
        },
        RedisSetting(name: "client-query-buffer-limit") { "\($0.commandBytesMax)" },
        RedisSetting(name: "cluster-enabled") { $0.isClusterMode ? "yes" : "no" },
        RedisSetting(name: "cluster-require-full-coverage") { _ in "no" },
        RedisSetting(name: "daemonize") { _ in "no" },
        RedisSetting(name: "databases") { _ in "\(Database.count)" },
        RedisSetting(name: "dbfilename") { _ in "" },
        RedisSetting(name: "dir") { $0.dataDirectory },
        RedisSetting(name: "hash-max-listpack-entries") { _ in "512" },
        RedisSetting(name: "hash-max-listpack-value") { _ in "64" },
        RedisSetting(name: "hash-max-ziplist-entries") { _ in "512" },
        RedisSetting(name: "hash-max-ziplist-value") { _ in "64" },
        RedisSetting(name: "hll-sparse-max-bytes") { _ in "3000" },
        RedisSetting(name: "hz") { _ in "100" },
        RedisSetting(name: "io-threads") { $0.shards.map { "\($0)" } ?? "1" },
        RedisSetting(name: "latency-monitor-threshold") { _ in "0" },
        RedisSetting(name: "latency-tracking") { _ in "yes" },
        RedisSetting(name: "latency-tracking-info-percentiles") { _ in "50 99 99.9" },
        RedisSetting(name: "lazyfree-lazy-eviction") { _ in "no" },
        RedisSetting(name: "lazyfree-lazy-expire") { _ in "no" },
        RedisSetting(name: "list-compress-depth") { _ in "0" },
        RedisSetting(name: "list-max-listpack-size") { _ in "-2" },
        RedisSetting(name: "list-max-ziplist-size") { _ in "-2" },
        RedisSetting(name: "loglevel") { $0.logLevel.redisName },
        RedisSetting(name: "lua-time-limit") { "\($0.scriptTimeLimitMs)" },
        RedisSetting(name: "maxmemory") { _ in "0" },
        RedisSetting(name: "maxmemory-policy") { _ in "noeviction" },
        RedisSetting(name: "maxmemory-samples") { _ in "5" },
        RedisSetting(name: "min-replicas-to-write") { _ in "0" },
        RedisSetting(name: "port") { "\($0.listen.port)" },
        RedisSetting(name: "proto-max-bulk-len") { "\($0.valueBytesMax)" },
        RedisSetting(name: "replica-read-only") { _ in "no" },
        RedisSetting(name: "save") { _ in "" },
        RedisSetting(name: "set-max-intset-entries") { _ in "512" },
        RedisSetting(name: "set-max-listpack-entries") { _ in "128" },
        RedisSetting(name: "set-max-listpack-value") { _ in "64" },
        RedisSetting(name: "stop-writes-on-bgsave-error") { _ in "yes" },
        RedisSetting(name: "stream-node-max-bytes") { _ in "4096" },
        RedisSetting(name: "stream-node-max-entries") { _ in "100" },
        RedisSetting(name: "unixsocket") { $0.listeners.compactMap(\.path).first ?? "" },
        RedisSetting(name: "zset-max-listpack-entries") { _ in "128" },
        RedisSetting(name: "zset-max-listpack-value") { _ in "64" },
        RedisSetting(name: "zset-max-ziplist-entries") { _ in "128" },
        RedisSetting(name: "zset-max-ziplist-value") { _ in "64" },
    ]

    /// Whether it only tunes how Redis lays a data type out in memory, which has no counterpart.
    private var isEncoding: Bool {
        ["hash-", "hll-", "list-", "set-", "stream-", "zset-"].contains { name.hasPrefix($0) }
    }

    /// Whether `text` is the current value in whatever notation, or any number for an encoding.
    func accepts(_ text: String, in configuration: Configuration) -> Bool {
        if isEncoding, Int(text) != nil || ByteSize(0...Int.max).parse(text) != nil { return true }
        func words(_ text: String) -> [String] {
            text.split(separator: " ").map { word in
                ByteSize(0...Int.max).parse(String(word)).map { "\($0)" } ?? word.lowercased()
            }
        }
        return words(text) == words(value(configuration))
    }

    static func named(_ name: String) -> RedisSetting? {
        let name = name.lowercased()
        return all.first { $0.name == name }
    }
}

extension LogLevel {
    fileprivate var redisName: String {
        switch self {
        case .debug: "debug"
        case .info: "notice"
        case .warn, .error: "warning"
        }
    }
}
