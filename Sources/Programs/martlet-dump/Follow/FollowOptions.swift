internal import Glibc
internal import MartletClient
internal import MartletFollowing
internal import MartletPlatform

/// The command lines of `follow`, `verify` and `cutover`.
struct FollowOptions: Sendable {
    enum Action: String { case follow, verify, cutover }

    /// Options by name, each with its values. A flag has one empty value.
    typealias Values = [String: [String]]

    static let help = """
        'follow' replicates a running Redis or Valkey, or all primaries of a Redis Cluster, into an
        empty cluster, which refuses other writers meanwhile. It runs until the cut-over; after a
        crash, run it again. URL is redis://[[USER]:PASSWORD@]HOST[:PORT], or rediss:// for TLS.
        'verify' compares both sides, also under load, and exits with 1 if they differ. 'cutover'
        compares a sample, makes the source refuse writes, waits for the last one, and opens the
        cluster to writers. Both take the addresses from the spool, but no password: give the
        source's in the URL, in MARTLET_SOURCE_PASSWORD or in MARTLET_SOURCE_PASSWORD_FILE.

          --spool DIR           holds the migration's state, and what is not applied yet
          --check               follow: only report what will not carry over; needs no spool
          --exclude PATTERN     follow: leave out these keys; repeatable, and kept in the spool
          --resync              follow: copy everything again, and forget earlier exclusions
          --scan                follow: copy keys by SCAN, DUMP and keyspace notifications; the
                                default for a source that refuses PSYNC or REPLCONF
          --spool-max BYTES     follow: bound the spool (default: half of the free space)
          --psync-command NAME  follow: the source's name for PSYNC
          --timeout SECONDS     verify, cutover: how long to wait without progress (default 60)
          --assume-stopped HOST:PORT
                                verify, cutover: no client writes to this unreachable server;
                                repeatable
          --pause-max SECONDS   cutover: undo it if writes are refused for longer (default 10)
          --no-fence            cutover: change nothing on the source, whose writers have stopped;
                                it fails if the source receives a write
          --undo                cutover: only restore the settings of the source
          --source-cacert FILE, --source-cert FILE, --source-key FILE, --source-sni NAME,
          --source-insecure     like the TLS options above, for a rediss:// source
        """

    private static let tlsNames = ToolTLSOptions.all.map(\.name)
    private static let sourceTLSNames = tlsNames.dropFirst().map { "--source-" + $0.dropFirst(2) }
    private static let clusterNames = ["--node", "--user"] + tlsNames
    /// The spool keeps these for later commands.
    private static let keptNames = clusterNames + sourceTLSNames + ["--spool-max"]
    private static let flags = [
        "--tls", "--insecure", "--source-insecure", "--json", "--check", "--resync", "--no-fence",
        "--undo", "--scan",
    ]
    private static let numbers = ["--spool-max", "--timeout", "--pause-max"]

    let action: Action
    private(set) var url: RedisURL?
    private var values: Values = [:]

    /// Nil if the arguments name another action.
    init?(_ arguments: [String]) throws(Failure) {
        var (words, rest, incomplete) = ([String](), arguments[...], String?.none)
        while let word = rest.popFirst() {
            if !word.hasPrefix("--") {
                words.append(word)
            } else if Self.flags.contains(word) || word == "--resume" {
                values[word] = [""]
            } else if let value = rest.popFirst() {
                values[word, default: []].append(value)
            } else {
                (incomplete, values[word]) = (word, [])
            }
        }
        guard let action = words.first.flatMap(Action.init) else { return nil }
        self.action = action
        let known = Self.clusterNames + Self.sourceTLSNames + ["--spool", "--json"] + ownNames
        if let name = values.keys.sorted().first(where: { !known.contains($0) }) {
            throw .usage("'\(action)' has no option '\(name.prefix { $0 != "=" })'")
        }
        if let incomplete { throw .usage("'\(incomplete)' needs a value") }
        for name in Self.numbers where has(name) && number(name) ?? 0 == 0 {
            throw .usage("'\(name)' needs a positive number without a unit")
        }
        if has("--undo"), let name = ["--no-fence", "--pause-max"].first(where: has) {
            throw .usage("'--undo' excludes '\(name)'")
        }
        guard words.count <= 2 else { throw .usage("'\(action)' takes one URL") }
        do {
            if words.count == 2 { url = try RedisURL(words[1]) }
        } catch {
            throw .usage("the source's URL \(error.reason)")
        }
        guard url != nil || action != .follow else {
            throw .usage("'follow' needs the source's URL, such as redis://HOST:6379")
        }
        guard has("--spool") || has("--check") else { throw .usage("'\(action)' needs '--spool'") }
    }

    private var ownNames: [String] {
        switch action {
        case .follow:
            ["--check", "--exclude", "--resync", "--scan", "--spool-max", "--psync-command"]
        case .verify: ["--timeout", "--assume-stopped"]
        case .cutover: ["--timeout", "--assume-stopped", "--pause-max", "--no-fence", "--undo"]
        }
    }

    /// Returns the exit status.
    func run() async throws -> Int32 {
        FileSystem.makePrivateFiles()
        switch action {
        case .follow where has("--check"): return try await Preflight.check(self)
        case .follow: return try await Follower.run(self)
        case .verify: return try await Verifier.run(Migration(self))
        case .cutover: return try await Cutover(Migration(self)).run()
        }
    }

    var psyncCommand: String { value("--psync-command") ?? "PSYNC" }

    func has(_ name: String) -> Bool { values[name] != nil }

    func all(_ name: String) -> [String] { values[name] ?? [] }

    func value(_ name: String) -> String? { values[name]?.last }

    /// Limited so that conversions to smaller units cannot overflow.
    func number(_ name: String) -> Int? {
        value(name).flatMap { UInt64($0) }.map { Int(min($0, 1 << 52)) }
    }

    /// For the spool, with absolute paths.
    var kept: Values {
        var kept = values.filter { Self.keptNames.contains($0.key) }
        for (name, paths) in kept where name.hasSuffix("cert") || name.hasSuffix("key") {
            kept[name] = paths.map(Self.absolute)
        }
        return kept
    }

    private static func absolute(_ path: String) -> String {
        guard !path.hasPrefix("/"), let directory = unsafe getcwd(nil, 0) else { return path }
        defer { unsafe free(directory) }
        return unsafe String(cString: directory) + "/" + path
    }

    /// With the options of earlier commands, where this one has none of its own.
    func completed(by kept: Values) -> FollowOptions {
        var options = self
        options.values.merge(kept) { own, _ in own }
        return options
    }

    /// - Parameter members: addresses to try besides those of `--node`.
    func clusterConfiguration(members: [String]) throws -> Martlet.Configuration {
        let words = Self.clusterNames.flatMap { name in
            all(name).flatMap { Self.flags.contains(name) ? [name] : [name, $0] }
        }
        var configuration = try MartletDump.configuration(Options(["import", "-"] + words))
        configuration.nodes += members
        return configuration
    }

    func sourceTLS(isEnabled: Bool) throws(Failure) -> ToolTLSOptions {
        var tls = ToolTLSOptions()
        if isEnabled { tls.set("--tls", to: "") }
        for (own, name) in zip(Self.sourceTLSNames, Self.tlsNames.dropFirst()) {
            guard let value = value(own) else { continue }
            guard isEnabled else { throw .usage("'\(own)' requires a rediss:// URL") }
            tls.set(name, to: value)
        }
        return tls
    }
}
