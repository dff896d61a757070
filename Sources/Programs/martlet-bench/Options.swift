internal import MartletClient
internal import MartletEssentials
internal import MartletPlatform
internal import MartletTLS

/// What a run does, as the command line says it.
struct Options: Sendable {
    enum Wire: String, CaseIterable, Sendable { case redis, etcd }

    /// Which of the servers of a slot is asked.
    enum Route: String, CaseIterable, Sendable {
        /// The first one, which in a Redis Cluster is the one that takes writes.
        case first
        /// All of them in turn.
        case any
    }

    static let serverDefault = SocketAddress(host: "127.0.0.1", port: 7379)

    var servers: [SocketAddress] = []
    var wire = Wire.redis
    var isCluster = false
    var route = Route.first
    var usesLibrary = false
    var balancing: Balancing?
    var usesTokens = false
    var connections = 50
    var pipeline = 1
    var threads = 1

    var workload = Workload.load
    var loadsFirst = false
    var keyCount = 100_000
    var keyPrefix = "key:"
    /// Nil: what is usual for the workload.
    var distribution: KeyDistribution?
    var keysPerCommand = 10
    var valueSizes = 64...64
    var isCompressible = false
    var seed: UInt64 = 1
    var verifies = false

    /// Operations a second of the open loop; nil in the closed one.
    var rate: Int?
    var spacing = ArrivalSchedule.Spacing.poisson
    var durationSeconds = 10.0
    var operations: Int?
    var warmUpSeconds = 0.0
    var timeoutSeconds = 5.0

    var respVersion = 2
    /// Nil for the default user.
    var user: String?
    var passwordFile: String?
    /// From the file or the environment; never printed.
    var password: String?
    var consistency: [String] = []
    var tls = ToolTLSOptions()
    /// Made from `tls`.
    var tlsClient: TLSClient?

    var serverProcesses: [Int32] = []
    var wantsJSON = false
    var wantsSeconds = false
    var isQuiet = false
    var wantsHelp = false
    var wantsVersion = false

    /// Reads the command line, without the program's name.
    init(_ arguments: [String]) throws(Failure) {
        var (names, given) = ([String](), [String]())
        var index = 0
        while index < arguments.count {
            let argument = arguments[index]
            index += 1
            guard argument.hasPrefix("-"), argument != "-" else {
                names.append(argument)
                continue
            }
            let parts = argument.split(
                separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            let name = String(parts[0])
            guard let option = Option.all.first(where: { $0.matches(name) }) else {
                throw .usage("unknown option '\(name)'")
            }
            given.append(option.name)
            if option.placeholder == nil {
                guard parts.count == 1 else { throw .usage("'\(name)' takes no value") }
                try option.apply(&self, "")
            } else if parts.count == 2 {
                try option.apply(&self, String(parts[1]))
            } else {
                guard index < arguments.count else { throw .usage("'\(name)' needs a value") }
                try option.apply(&self, arguments[index])
                index += 1
            }
        }
        guard !wantsHelp, !wantsVersion else { return }
        try conclude(names)
        for name in given {
            if let reason = reasonForNoEffect(of: name) { throw .usage("'\(name)' \(reason)") }
        }
    }

    /// Nil if the option does what it says in this run.
    private func reasonForNoEffect(of name: String) -> String? {
        let isLoad = workload.name == Workload.load.name
        return switch name {
        case "--duration" where isLoad, "--operations" where isLoad, "--warm-up" where isLoad,
            "--rate" where isLoad, "--distribution" where isLoad:
            "does not apply to the workload 'load', which writes each key once"
        case "--duration" where operations != nil: "excludes '--operations'"
        case "--route" where !isCluster: "requires '--cluster'"
        case "--arrivals" where rate == nil: "requires '--rate'"
        case "--seconds" where !wantsJSON: "requires '--json'"
        case "--keys-per-command" where !workload.takesSeveralKeys: "requires 'mget' or 'mset'"
        case "--resp" where usesLibrary && respVersion != 3: "is always 3 with '--library'"
        case "--resp" where wire == .etcd, "--user" where wire == .etcd,
            "--password-file" where wire == .etcd:
            "is for the Redis protocol"
        default: nil
        }
    }

    /// Checks what concerns several options.
    private mutating func conclude(_ names: [String]) throws(Failure) {
        guard let name = names.first else { throw .usage("no workload given") }
        guard names.count == 1 else { throw .usage("unexpected second workload '\(names[1])'") }
        guard let workload = Workload.named(name) else {
            throw .usage("unknown workload '\(name)'")
        }
        self.workload = workload
        if servers.isEmpty { servers = [Self.serverDefault] }
        if threads > connections {
            throw .usage("'--threads' must not exceed '--connections' (\(connections))")
        }
        if verifies, valueSizes.lowerBound < ValueMaker.verifiableSizeMin {
            throw .usage(
                "'--verify' needs values of \(ValueMaker.verifiableSizeMin) bytes or more")
        }
        if workload.takesSeveralKeys, keysPerCommand > keyCount {
            throw .usage("'--keys-per-command' must not exceed '--keys' (\(keyCount))")
        }
        if wire == .etcd { try concludeForEtcd() }
        try concludeForLibrary()
    }

    private func concludeForLibrary() throws(Failure) {
        guard usesLibrary else {
            guard balancing != nil || usesTokens else { return }
            throw .usage("'--balancing' and '--tokens' require '--library'")
        }
        guard wire == .redis, consistency.isEmpty, route == .first else {
            throw .usage("'--library' excludes '--protocol', '--consistency' and '--route'")
        }
        guard workload.mix.allSatisfy({ LibraryClient.kinds.contains($0.kind) }) else {
            throw .usage("'--library' does not support workload '\(workload.name)'")
        }
        if usesTokens, pipeline > 1 { throw .usage("'--tokens' excludes '--pipeline'") }
    }

    private func concludeForEtcd() throws(Failure) {
        let supported: [OperationKind] = [.get, .set, .insert, .readModifyWrite, .delete, .swap]
        guard workload.mix.allSatisfy({ supported.contains($0.kind) }) else {
            throw .usage("etcd does not support workload '\(workload.name)'")
        }
        if tls.isEnabled { throw .usage("'--tls' is for the Redis protocol") }
        if isCluster { throw .usage("'--cluster' is for the Redis protocol") }
        if !consistency.isEmpty { throw .usage("'--consistency' is for the Redis protocol") }
        // A stream of HTTP/2 takes 65535 bytes without asking.
        if valueSizes.upperBound > 32 << 10 { throw .usage("etcd values are limited to 32kb") }
    }

    /// The distribution of the run.
    var keys: KeyDistribution { distribution ?? workload.distribution }

    var ratePerThread: Double? { rate.map { Double($0) / Double(threads) } }

    var values: ValueMaker {
        ValueMaker(sizes: valueSizes, isCompressible: isCompressible, seed: seed)
    }

    var commands: CommandWriter {
        CommandWriter(keyPrefix: keyPrefix, values: values, keysPerCommand: keysPerCommand)
    }
}
