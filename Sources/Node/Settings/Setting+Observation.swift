extension Setting {
    static let observation: [Setting] = [
        Setting(
            .observation, "log-level", \.logLevel, Choice(), default: "info", isChangeable: true,
            "minimum severity of logged events",
            """
            error: needs an operator now. warn: may need one soon. info: starts, stops and
            membership changes. debug: every connection and protocol step; too much for a busy node.
            """),
        Setting(
            .observation, "log-format", \.logFormat, Choice(), default: "logfmt",
            isChangeable: true,
            "format of log lines",
            """
            One line per event on standard error: `time=… level=info message="…" key=value`, or the
            same fields as a JSON object.
            """),
        Setting(
            .observation, "slowlog-log-slower-than", \.slowlogThresholdUs,
            Count(-1...3_600_000_000, placeholder: "US"), default: "10000", isChangeable: true,
            "SLOWLOG threshold in microseconds",
            """
            0 records every command, -1 none. The time includes waiting for replicas.
            """),
        Setting(
            .observation, "slowlog-max-len", \.slowlogEntriesMax, Count(0...100_000),
            default: "128", isChangeable: true,
            "number of entries that SLOWLOG keeps",
            """
            The oldest entries are dropped. Each takes up to about 4kb of memory.
            """),
    ]
}
