internal import MartletPlatform

/// A directive of redis.conf that sets one of Martlet's settings, in a file or as a flag.
///
/// The environment does not take these names: Kubernetes sets `MARTLET_PORT` for its own purposes.
struct RedisDirective: Sendable {
    let name: String
    let setting: String
    /// What a value must be, to go on after "must be".
    var rule = ""
    /// The setting's new value, or nil if the directive's value breaks the rule.
    var translate: @Sendable ([String], Configuration) -> [String]? = { texts, _ in texts }

    func translated(
        _ texts: [String], _ configuration: Configuration
    ) throws(ConfigurationError) -> [String] {
        if let translated = translate(texts, configuration) { return translated }
        throw .invalidValue(name: name, rule: rule, text: texts.joined(separator: " "))
    }

    static func named(_ name: String) -> RedisDirective? {
        let name = name.lowercased()
        return all.first { $0.name == name }
    }

    static let all: [RedisDirective] = [
        RedisDirective(
            name: "bind", setting: "listen", rule: "hosts without a port (or use 'listen')"
        ) { bind($0, $1) },
        RedisDirective(
            name: "port", setting: "listen", rule: "1 to 65535 (a node always listens on TCP)"
        ) { texts, configuration in
            guard texts.count == 1, let port = UInt16(texts[0]), port > 0 else { return nil }
            return configuration.listeners.map { listener in
                listener.tcp.map { "\(SocketAddress(host: $0.host, port: port))" } ?? "\(listener)"
            }
        },
        RedisDirective(name: "unixsocket", setting: "listen", rule: "one path") {
            texts, configuration in
            guard texts.count == 1 else { return nil }
            return configuration.listeners.compactMap(\.tcp?.description)
                + texts.filter { !$0.isEmpty }.map { "unix:" + $0 }
        },
        RedisDirective(name: "dir", setting: "data-dir"),
        RedisDirective(name: "cluster-enabled", setting: "cluster-mode"),
        RedisDirective(name: "proto-max-bulk-len", setting: "value-max"),
        RedisDirective(name: "client-query-buffer-limit", setting: "command-max"),
        choice(
            "loglevel", "log-level",
            ["debug": "debug", "verbose": "info", "notice": "info", "warning": "warn"]),
        choice("appendfsync", "wal-sync", ["always": "always", "everysec": "1000"]),
    ]

    private static func choice(
        _ name: String, _ setting: String, _ values: KeyValuePairs<String, String>
    ) -> RedisDirective {
        let words = values.map(\.key).joined(separator: ", ")
        return RedisDirective(
            name: name, setting: setting, rule: "one of \(words) (or use '\(setting)')"
        ) { texts, _ in
            values.first { [$0.key] == texts.map { $0.lowercased() } }.map { [$0.value] }
        }
    }

    /// Replaces the hosts of `listen`. As in Redis, `*` and `::*` are the wildcards, and a leading
    /// `-` marks a host that is skipped if this machine does not have it.
    private static func bind(_ texts: [String], _ configuration: Configuration) -> [String]? {
        var addresses: [String] = []
        for word in texts.flatMap({ $0.split(separator: " ") }) {
            let isOptional = word.hasPrefix("-")
            let bare = String(word.dropFirst(isOptional ? 1 : 0))
            let address = SocketAddress(
                host: ["*": "0.0.0.0", "::*": "::"][bare] ?? bare, port: configuration.listen.port)
            guard address.isWellFormed, address.isIPv6 || !bare.contains(":") else { return nil }
            let isPresent = HostFacts.addresses.contains {
                address.isWildcard ? $0.contains(":") == address.isIPv6 : $0 == address.host
            }
            if isPresent || !isOptional || !address.isNumeric { addresses.append("\(address)") }
        }
        return addresses + configuration.listeners.filter { $0.tcp == nil }.map(\.description)
    }
}

// The directives that map to no setting.
extension RedisDirective {
    /// Whether the directive asks for what Martlet does anyway, such as `daemonize no`.
    static func isRedundant(_ name: String, _ texts: [String]) -> Bool {
        let text = texts.joined(separator: " ")
        if ["logfile": "", "supervised": "no"][name.lowercased()] == text { return true }
        return RedisSetting.named(name)?.accepts(text, in: .defaults) ?? false
    }

    /// What to do instead of `CONFIG SET`; nil if Martlet has nothing like it.
    static func alternative(to name: String) -> String? {
        named(name).map { "use '\($0.setting)'" }
            ?? advice(for: name).flatMap { $0 == "remove it" ? nil : $0 }
    }

    /// What to do instead; nil if the name is not known to be Redis'.
    static func advice(for name: String) -> String? {
        let name = name.lowercased()
        let match = equivalents.first { patterns, _ in
            patterns.split(separator: " ").contains {
                $0.hasSuffix("*") ? name.hasPrefix(String($0.dropLast())) : name == $0
            }
        }
        return match?.value ?? RedisSetting.named(name).map { _ in "remove it" }
    }

    private static let equivalents: KeyValuePairs<String, String> = [
        "maxmemory-clients": "see 'client-memory'",
        "maxmemory*": "'memory' sizes the caches; to evict keys, see 'martletctl help keyspace'",
        "save append* aof-* auto-aof-* no-appendfsync-* rdb* dbfilename":
            "every write is logged in 'data-dir'; see 'wal-sync' and 'martletctl backup'",
        "replicaof slaveof": "nodes form a cluster with 'join'",
        "masterauth masteruser": "nodes authenticate each other with 'cluster-secret'",
        "min-replicas-* min-slaves-*": "'w' is the number of replicas that acknowledge a write",
        "cluster-announce-* replica-announce-*": "use 'advertise' and 'peer-advertise'",
        "cluster-port": "use 'peer-listen'",
        "cluster-node-timeout": "see 'probe-period-ms'",
        "cluster-config-file": "the topology is kept in 'data-dir'",
        "repl-* replica-* slave-*": "see 'n', 'r' and 'w' for replication",
        "lua-time-limit busy-reply-threshold":
            "no script makes a node busy; 'script-time-limit-ms' aborts a long one",
        "io-threads*": "use 'shards'",
        "client-output-buffer-limit": "use 'client-output-limit'",
        "logfile syslog-*": "logs go to the standard error; see 'log-level' and 'log-format'",
        "daemonize pidfile supervised": "the server runs in the foreground",
        "user acl*":
            "users are stored in the cluster; use ACL SETUSER or 'martlet-dump import-users'",
        "rename-command": "commands cannot be renamed; 'flush no' disables FLUSHALL and FLUSHDB",
        "tls-port tls-replication tls-cluster":
            "'tls yes' encrypts the client, peer and admin ports",
        "tls-client-*": "a node uses 'tls-cert-file' for outgoing connections too",
        "tls-ca-cert-dir": "put the CAs into 'tls-ca-cert-file'",
        "tls-ciphers tls-ciphersuites tls-dh-* tls-prefer-* tls-session-*": "remove it",
        "tcp-backlog always-show-logo set-proc-title proc-title-template locale-collate lazyfree-* oom-score-* disable-thp activerehashing dynamic-hz jemalloc-* loadmodule hash-max-* list-* set-max-* zset-max-* hll-* stream-node-* active-defrag-*":
            "remove it",
    ]
}
