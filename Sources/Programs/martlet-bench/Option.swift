internal import MartletClient
internal import MartletPlatform

/// One option of the command line. Parser and help are made from this table.
struct Option: Sendable {
    let name: String
    let short: String?
    /// What the value is called in the help; nil when there is none.
    let placeholder: String?
    let help: String
    let apply: @Sendable (inout Options, String) throws(Failure) -> Void

    func matches(_ text: String) -> Bool { text == name || text == short }

    init(
        _ name: String, _ placeholder: String?, short: String? = nil, _ help: String,
        _ apply: @escaping @Sendable (inout Options, String) throws(Failure) -> Void
    ) {
        self.name = name
        self.short = short
        self.placeholder = placeholder
        self.help = help
        self.apply = apply
    }

    /// In the order of the help, in sections.
    static let sections: [(title: String, options: [Option])] = [
        ("Servers", servers), ("TLS", tls), ("Load", load), ("Data", data), ("Output", output),
    ]

    static let all: [Option] = sections.flatMap(\.options)

    private static let servers: [Option] = [
        Option(
            "--server", "HOST:PORT",
            "Server address; repeatable, assigned round-robin (\(Options.serverDefault))."
        ) { options, text throws(Failure) in
            guard let address = SocketAddress(text), address.port > 0, !address.host.isEmpty else {
                throw .usage("'--server' must be HOST:PORT, not '\(text)'")
            }
            options.servers.append(address)
        },
        Option(
            "--protocol", "NAME", "redis, or etcd: v3 over gRPC, with linearizable reads (redis)."
        ) { options, text throws(Failure) in
            options.wire = try choice(text, "--protocol")
        },
        Option("--cluster", nil, "Route each key to one of its replicas, by CLUSTER SLOTS.") {
            options, _ in options.isCluster = true
        },
        Option(
            "--route", "WHICH", "With --cluster: the first replica of a key, or any (first)."
        ) { options, text throws(Failure) in
            options.route = try choice(text, "--route")
        },
        Option(
            "--library", nil,
            "Use MartletClient; --connections is then the number of tasks that share it."
        ) { options, _ in options.usesLibrary = true },
        Option(
            "--balancing", "NAME",
            "With --library: \(Options.balancings.map(\.key).joined(separator: ", ")), or "
                + "zone=ZONE (two-choices)."
        ) { options, text throws(Failure) in
            options.balancing =
                text.hasPrefix("zone=")
                ? .zoneFirst(String(text.dropFirst("zone=".count)))
                : Options.balancings.first { $0.key == text }?.value
            if options.balancing == nil { throw .usage("unknown '--balancing' '\(text)'") }
        },
        Option("--tokens", nil, "With --library: each write carries an idempotency token.") {
            options, _ in options.usesTokens = true
        },
        Option("--resp", "VERSION", "2 or 3 (2).") { options, text throws(Failure) in
            options.respVersion = try number(text, in: 2...3, "--resp")
        },
        Option(
            "--user", "NAME", "The ACL user. Without this option it is taken from MARTLET_USER."
        ) { options, text in options.user = text },
        Option(
            "--password-file", "FILE",
            "Read the password from FILE's first line. Without this option it is taken from "
                + "MARTLET_PASSWORD or MARTLET_PASSWORD_FILE."
        ) { options, text in options.passwordFile = text },
        Option(
            "--consistency", "TEXT",
            "Sent as CONSISTENCY on connecting, such as \"r 1 w 1\" (Martlet)."
        ) { options, text in
            options.consistency = text.split(separator: " ").map(String.init)
        },
        Option(
            "--server-pid", "PID",
            "Server process whose CPU time and memory to report; repeatable."
        ) { options, text throws(Failure) in
            let pid = try number(text, in: 1...Int(Int32.max), "--server-pid")
            options.serverProcesses.append(Int32(pid))
        },
    ]

    private static let tls: [Option] = ToolTLSOptions.all.map { option in
        Option(option.name, option.placeholder, option.help) { options, text in
            options.tls.set(option.name, to: text)
        }
    }

    private static let load: [Option] = [
        Option("--connections", "COUNT", "Total connections over all threads (50).") {
            options, text throws(Failure) in
            options.connections = try number(text, in: 1...10_000, "--connections")
        },
        Option(
            "--pipeline", "COUNT",
            "Pipeline depth: requests sent per connection before it waits for replies (1)."
        ) { options, text throws(Failure) in
            options.pipeline = try number(text, in: 1...10_000, "--pipeline")
        },
        Option("--threads", "COUNT", "Client threads (1).") {
            options, text throws(Failure) in
            options.threads = try number(text, in: 1...64, "--threads")
        },
        Option("--duration", "SECONDS", "How long to run (10).") {
            options, text throws(Failure) in
            options.durationSeconds = try seconds(text, in: 0.1...86_400, "--duration")
        },
        Option("--operations", "COUNT", "Number of operations to run, instead of a duration.") {
            options, text throws(Failure) in
            options.operations = try number(text, in: 1...1_000_000_000_000, "--operations")
        },
        Option("--warm-up", "SECONDS", "How long to run before measuring (0).") {
            options, text throws(Failure) in
            options.warmUpSeconds = try seconds(text, in: 0...3600, "--warm-up")
        },
        Option(
            "--rate", "COUNT",
            "Operations per second, on a fixed schedule (open loop): latency is measured "
                + "from the scheduled time. Without it, each connection sends as soon as its "
                + "replies arrive (closed loop)."
        ) { options, text throws(Failure) in
            options.rate = try number(text, in: 1...10_000_000, "--rate")
        },
        Option(
            "--arrivals", "SPACING", "With --rate: poisson (independent users), or even (poisson)."
        ) { options, text throws(Failure) in
            options.spacing = try choice(text, "--arrivals")
        },
        Option("--timeout", "SECONDS", "How long to wait for a reply before reconnecting (5).") {
            options, text throws(Failure) in
            options.timeoutSeconds = try seconds(text, in: 0.1...3600, "--timeout")
        },
    ]

    private static let data: [Option] = [
        Option("--load", nil, "Write each key once before the run.") { options, _ in
            options.loadsFirst = true
        },
        Option("--keys", "COUNT", "Number of distinct keys (100000).") {
            options, text throws(Failure) in
            options.keyCount = try number(text, in: 1...1_000_000_000, "--keys")
        },
        Option("--key-prefix", "TEXT", "Key prefix, followed by twelve digits (key:).") {
            options, text throws(Failure) in
            guard text.utf8.count <= 1000 else { throw .usage("'--key-prefix' is too long") }
            options.keyPrefix = text
        },
        Option(
            "--distribution", "NAME",
            "uniform, zipfian (YCSB's, scrambled), latest or sequential (depends on the workload)."
        ) { options, text throws(Failure) in
            options.distribution = try choice(text, "--distribution") as KeyDistribution
        },
        Option("--keys-per-command", "COUNT", "Consecutive keys per mget or mset (10).") {
            options, text throws(Failure) in
            options.keysPerCommand = try number(text, in: 1...1000, "--keys-per-command")
        },
        Option("--value-size", "SIZE", "Value size, such as 64, 4kb or 16-1kb (64).") {
            options, text throws(Failure) in
            options.valueSizes = try sizes(text)
        },
        Option("--value-kind", "KIND", "random, or compressible to about half (random).") {
            options, text throws(Failure) in
            options.isCompressible = try choice(text, "--value-kind") as ValueKind == .compressible
        },
        Option(
            "--verify", nil,
            "Verify the values read; written values are derived from the seed."
        ) {
            options, _ in options.verifies = true
        },
        Option("--seed", "NUMBER", "Random seed for keys, values and arrivals (1).") {
            options, text throws(Failure) in
            guard let seed = UInt64(text) else {
                throw .usage("'--seed' must be a whole number, not '\(text)'")
            }
            options.seed = seed
        },
    ]

    private static let output: [Option] = [
        Option("--json", nil, "Print the result as JSON.") { options, _ in options.wantsJSON = true
        },
        Option(
            "--seconds", nil,
            "With --json: also report each second separately, to show the effect of a fault."
        ) { options, _ in options.wantsSeconds = true },
        Option("--quiet", nil, "Show no progress.") { options, _ in options.isQuiet = true },
        Option("--help", nil, short: "-h", "Print this help.") { options, _ in
            options.wantsHelp = true
        },
        Option("--version", nil, "Print the version.") { options, _ in options.wantsVersion = true
        },
    ]

    // MARK: Values

    private enum ValueKind: String, CaseIterable { case random, compressible }

    private static func choice<Choice: RawRepresentable<String> & CaseIterable>(
        _ text: String, _ name: String
    ) throws(Failure) -> Choice {
        if let choice = Choice(rawValue: text) { return choice }
        let names = Choice.allCases.map(\.rawValue).joined(separator: ", ")
        throw .usage("'\(name)' must be one of \(names), not '\(text)'")
    }

    private static func number(
        _ text: String, in range: ClosedRange<Int>, _ name: String
    ) throws(Failure) -> Int {
        guard let value = Int(text), range.contains(value) else {
            throw .usage(
                "'\(name)' must be from \(range.lowerBound) to \(range.upperBound), not '\(text)'")
        }
        return value
    }

    private static func seconds(
        _ text: String, in range: ClosedRange<Double>, _ name: String
    ) throws(Failure) -> Double {
        guard let value = Double(text), range.contains(value) else {
            throw .usage(
                "'\(name)' must be from \(range.lowerBound) to \(range.upperBound) seconds, "
                    + "not '\(text)'")
        }
        return value
    }

    /// `64`, `4kb`, `1mb`, or two of them with a dash between.
    private static func sizes(_ text: String) throws(Failure) -> ClosedRange<Int> {
        let parts = text.split(separator: "-", omittingEmptySubsequences: false).map { size($0) }
        if parts.count == 1, let only = parts[0] { return only...only }
        if parts.count == 2, let low = parts[0], let high = parts[1], low <= high {
            return low...high
        }
        throw .usage("'--value-size' must be a size or MIN-MAX up to 64mb, not '\(text)'")
    }

    private static func size(_ text: Substring) -> Int? {
        let units = [("mb", 1 << 20), ("kb", 1 << 10), ("", 1)]
        let unit = units.first { text.hasSuffix($0.0) } ?? ("", 1)
        guard let number = Int(text.dropLast(unit.0.count)) else { return nil }
        guard (0...(64 << 20) / unit.1).contains(number) else { return nil }
        return number * unit.1
    }
}
