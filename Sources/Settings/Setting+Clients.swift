extension Setting {
    static let clients: [Setting] = [
        Setting(
            .clients, "maxclients", \.clientsMax, Count(1...1_000_000), default: "10000",
            isChangeable: true,
            "how many clients may be connected",
            """
            Further ones get an error and are disconnected. Each takes one file descriptor, and so
            do table files, logs, peers and admins, which have up to half of what the system gives
            the process (ulimit -n) to themselves, at most 2048: where that leaves less than this,
            fewer clients may connect, and the log says how many.
            """),
        Setting(
            .clients, "timeout", \.idleTimeoutSeconds, TimeSpan(.seconds, 0...31_536_000),
            default: "0", isChangeable: true,
            "seconds after which an idle client is disconnected (0: never)",
            """
            Clients that pool connections rely on idle ones staying open: 0, or minutes.
            """),
        Setting(
            .clients, "tcp-keepalive", \.keepaliveSeconds, TimeSpan(.seconds, 0...86_400),
            default: "300", isChangeable: true,
            "seconds between probes of an idle connection (0: none)",
            """
            Probes find clients that vanished without closing, and keep middleboxes from forgetting
            the connection. A change counts for connections made after it.
            """),
        Setting(
            .clients, "drain-timeout-ms", \.drainTimeoutMs, TimeSpan(.milliseconds, 0...600_000),
            default: "5000", isChangeable: true,
            "how long a stopping node waits for requests in flight",
            """
            After SIGTERM or SHUTDOWN the node refuses new requests, finishes those in flight, and
            exits as soon as that is done. Requests still in flight at this timeout lose their
            connection, and their outcome is unknown. Keep it above 'request-timeout-ms', and below
            the time after which the service manager kills the process. 0 skips the drain.
            """),
        Setting(
            .clients, "value-max", \.valueBytesMax,
            ByteSize(1 << 10...128 << 20, toleratedMax: 512 << 20), default: "16mb",
            isChangeable: true, agreement: .same,
            "the largest value",
            """
            Larger ones are refused. A value is written, sent to replicas and read as a whole, so
            large ones make everybody on the same shard wait: some 10 ms for 16mb. What healing
            moves is never refused for its size, and concurrent values of one key travel together:
            so none may be larger than a part of what a connection between nodes carries. With a
            value of up to 512mb the node starts, warns, and uses 128mb.
            """),
        Setting(
            .clients, "command-max", \.commandBytesMax, ByteSize(64 << 10...1 << 30),
            default: "64mb", isChangeable: true,
            "the largest command, all its arguments together",
            """
            A client that sends more is disconnected. At least 1mb more than 'value-max', or the
            largest value could not be written.
            """),
        Setting(
            .clients, "client-output-limit", \.clientOutputBytesMax, ByteSize(1 << 20...16 << 30),
            default: "64mb", isChangeable: true,
            "replies that may wait for one client to read them",
            """
            A client that reads too slowly is disconnected when more are waiting. Higher than
            'value-max', or the largest value could not be read.
            """),
        Setting(
            .clients, "client-memory", \.clientMemoryBytesMax, ByteSize(16 << 20...16 << 40),
            default: "256mb", isChangeable: true,
            "memory for the buffers of all clients together",
            """
            Commands half received or under way and replies half sent count. Past it the clients
            that hold the most are disconnected, so that many slow ones cannot use up the machine's
            memory. At least 'command-max' and 'client-output-limit'.
            """),
    ]
}
