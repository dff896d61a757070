internal import MartletPlatform

extension Setting {
    static let clients: [Setting] = [
        Setting(
            .clients, "maxclients", \.clientsMax, Count(1...1_000_000), default: "10000",
            isChangeable: true,
            "maximum number of client connections",
            """
            Further clients get an error and are disconnected. Each client needs one file
            descriptor. Half of the process's limit (ulimit -n), at most 2048, is reserved for SST
            files, logs, peers and the admin port. If the rest is less than this setting, the lower
            limit applies and is logged at startup.
            """),
        Setting(
            .clients, "timeout", \.idleTimeoutSeconds, TimeSpan(.seconds, 0...31_536_000),
            default: "0", isChangeable: true,
            "disconnect clients that are idle for this long (0: never)",
            """
            Connection pools rely on idle connections staying open: use 0, or several minutes.
            """),
        Setting(
            .clients, "tcp-keepalive", \.keepaliveSeconds,
            TimeSpan(.seconds, 0...TCPStream.keepAliveSecondsMax),
            default: "300", isChangeable: true,
            "interval of TCP keepalive probes (0: none)",
            """
            Probes detect clients that vanished without closing, and keep middleboxes from dropping
            the connection. A change applies to new connections.
            """),
        Setting(
            .clients, "drain-timeout-ms", \.drainTimeoutMs, TimeSpan(.milliseconds, 0...600_000),
            default: "5000", isChangeable: true,
            "how long a stopping node waits for requests in flight",
            """
            After SIGTERM or SHUTDOWN the node refuses new requests, finishes those in flight, and
            exits as soon as that is done. Requests still in flight at this timeout, such as those
            that wait for a stall to end, lose their connection, and their outcome is unknown.
            Keep it above 'request-timeout-ms', and below the time after which the service manager
            kills the process. 0 skips the drain. A node with clients of blocking commands first
            serves on for a tenth of this time, at most 5 s, and gives them no more elements.
            """),
        Setting(
            .clients, "value-max", \.valueBytesMax,
            ByteSize(1 << 10...128 << 20), default: "16mb",
            isChangeable: true, agreement: .same,
            "maximum size of a value",
            """
            Larger values are rejected. A value is written, replicated and read as a whole, so a
            large one delays other requests on its shard: about 10 ms for 16mb. Repair never rejects
            a value for its size, and the siblings of a key travel in one peer frame, which sets the
            upper limit. It also limits each element of a collection. A string that is edited in
            place can grow to 512mb, unless this is below 16mb.
            """),
        Setting(
            .clients, "collection-max", \.collectionBytesMax, ByteSize(1 << 10...1 << 40),
            default: "64gb", isChangeable: true, agreement: .same,
            "maximum size of a collection",
            """
            Limits a hash, set, sorted set, list or stream, in which each element counts its length
            plus about 128 bytes. It guards against runaway growth: a collection need not fit in
            memory, but each of its replicas is on one node.
            """),
        Setting(
            .clients, "command-max", \.commandBytesMax, ByteSize(64 << 10...1 << 30),
            default: "64mb", isChangeable: true,
            "maximum size of a command, including all arguments",
            """
            A client that sends more is disconnected. It must exceed 'value-max' by at least 1mb, so
            that the largest value can be written.
            """),
        Setting(
            .clients, "client-output-limit", \.clientOutputBytesMax, ByteSize(1 << 20...16 << 30),
            default: "64mb", isChangeable: true,
            "maximum unread reply bytes per client",
            """
            A client's commands wait while it has unread replies, and it is disconnected if it then
            reads nothing for a minute. A subscriber or monitor is disconnected as soon as its unread
            messages exceed this limit. It must exceed 'value-max'.
            """),
        Setting(
            .clients, "client-memory", \.clientMemoryBytesMax, ByteSize(16 << 20...16 << 40),
            default: "256mb", isChangeable: true,
            "memory limit for the buffers of all clients together",
            """
            Counts partly received commands, commands in flight and unsent replies. Above the limit
            pipelines slow down, and the clients that use the most are disconnected. Clients that are
            reading their replies are spared up to four times the limit. It must be at least
            'command-max' and 'client-output-limit'.
            """),
        Setting(
            .clients, "script-time-limit-ms", \.scriptTimeLimitMs,
            TimeSpan(.milliseconds, 10...600_000), default: "5000", isChangeable: true,
            "time after which a script is aborted",
            """
            An aborted script writes nothing. The scripts of one MULTI block share the limit. If the
            node that runs a script fails, the script's keys can stay locked for this long.
            """),
        Setting(
            .clients, "script-memory-max", \.scriptMemoryBytesMax, ByteSize(1 << 20...1 << 30),
            default: "128mb", isChangeable: true,
            "memory limit for one run of a script",
            """
            A script whose Lua heap, garbage included, grows by more is aborted and writes nothing.
            Running scripts also count towards 'client-memory'.
            """),
        Setting(
            .clients, "sentinel-name", \.sentinelName, ServiceName(),
            default: "mymaster", isChangeable: true, agreement: .same,
            "the service name that Sentinel clients ask for",
            """
            Every node answers Sentinel's discovery commands on its client port, and names a node
            that is up as the master of this service. That needs 'cluster-mode no'.
            """),
        Setting(
            .clients, "notify-keyspace-events", \.keyEventClasses, EventLetters(),
            default: "", isChangeable: true,
            "classes of keyspace notifications to publish",
            """
            Redis' letters, for example KEA for nearly all events or Ex for expired keys. The
            cluster publishes what any running node asks for. Every event is sent to every node.
            CONFIG SET changes it on all reachable nodes, and lasts until the configured value
            changes.
            """),
        Setting(
            .clients, "tracking-table-max-keys", \.trackedKeysMax, Count(0...1_000_000_000),
            default: "1000000", isChangeable: true,
            "maximum number of keys that this node remembers for CLIENT TRACKING",
            """
            Above the limit, keys are invalidated although they have not changed. Each takes about
            200 bytes. The same happens above 384mb, which is the only limit if this is 0.
            """),
    ]
}

/// Clients split Sentinel's events at spaces.
private struct ServiceName: SettingType {
    private let text = BoundedText(range: 1...255, placeholder: "NAME")

    let placeholder = "NAME"
    let rule = "one word without spaces or control characters, of 1 to 255 bytes"

    func parse(_ name: String) -> String? { name.utf8.contains(0x20) ? nil : text.parse(name) }

    func format(_ value: String) -> String { value }

    func tolerate(_ name: String) -> (value: String, warning: String)? {
        text.parse(name).map { ($0, "has a space, so clients cannot parse +switch-master") }
    }
}
