internal import MartletPlatform
internal import MartletRDB

struct Options {
    enum Action: String { case export, `import`, list }

    static let help = """
        Usage: martlet-dump export [OPTION]... FILE
               martlet-dump import [OPTION]... FILE
               martlet-dump list FILE

        'export' writes the keys of a running cluster to FILE, each with its siblings, causal
        context and expiry. It is not a snapshot: each key is saved as it was when it was read.
        'import' writes them to a cluster of any size, replacing keys of the same name. 'list'
        verifies a dump and prints one line of JSON per key, with bytes percent-encoded. Use - as
        FILE for standard output or input.

        'import' and 'list' also read gzip and concatenated dumps. They fail if a dump is truncated
        or followed by anything else; 'import' then reports how many keys it wrote.

        'import' also reads the RDB and AOF files of Redis 2 to 8 and Valkey 9. For a multi-part
        AOF, FILE is its directory or manifest. Whatever Martlet cannot hold, such as streams,
        module types and other databases, is named and counted. An AOF replaces every key that it
        names, and is always replayed from its start.

        Contexts that clients read before the export stay valid, unless the target cluster knows a
        value as superseded or deleted, or has flushed or purged keys since it was written. Such
        keys get new contexts, and the import reports how many. A DPUT with an old context then
        creates a sibling.

          --node HOST:PORT  a node's client address (default 127.0.0.1:7379); repeatable
          --user NAME       the ACL user (default: MARTLET_USER, or else the default user)
          --match PATTERN   export only these keys, as for SCAN
          --format FORMAT   export as 'martlet' (the default) or as 'rdb', which Redis loads
          --rdb-version N   9 (the default: Redis 5 and later, without hash field expiries),
                            12 (Redis 7.4 and later) or 80 (Valkey 9)
          --database N      import this database of an RDB or AOF file, and no other (default 0)
          --resume          continue an interrupted run; an import saves its progress
                            in FILE.imported
          --json            print the summary as JSON
        \(ToolTLSOptions.help(column: 20))
          --help, --version

        A password is taken from MARTLET_PASSWORD or MARTLET_PASSWORD_FILE. For a copy of a whole
        cluster 'martletctl backup' is faster, and keeps all contexts.

        Exit status: 0 success, 1 failure, 2 usage error, 3 finished but something was skipped.

        """

    let action: Action
    let path: String
    private(set) var nodes: [String] = []
    private(set) var user: String?
    private(set) var pattern = "*"
    /// Nil unless the export is to be an RDB file.
    private(set) var rdbVersion: RDBVersion?
    /// The database to import; nil if none was chosen.
    private(set) var database: UInt64?
    private(set) var resumes = false
    private(set) var wantsJSON = false
    private(set) var tls = ToolTLSOptions()

    var isStream: Bool { path == SequentialFile.standardPath }

    /// The file in which an import saves its progress. A pipe has none.
    var markPath: String? { isStream ? nil : path + ".imported" }

    init(_ arguments: [String]) throws(Failure) {
        var words: [String] = []
        var formatOptions: [String: String] = [:]
        var rest = arguments[...]
        while let word = rest.popFirst() {
            switch word {
            case "--resume": resumes = true
            case "--json": wantsJSON = true
            case "--user":
                guard let name = rest.popFirst() else { throw .usage("'--user' needs a value") }
                user = name
            case "--node", "--match":
                guard let value = rest.popFirst() else { throw .usage("'\(word)' needs a value") }
                if word == "--node" { nodes.append(value) } else { pattern = value }
            case "--format", "--rdb-version", "--database":
                guard let value = rest.popFirst() else { throw .usage("'\(word)' needs a value") }
                formatOptions[word] = value
            case _ where word.hasPrefix("--"):
                guard let option = ToolTLSOptions.named(word) else {
                    throw .usage("unknown option '\(word)'")
                }
                guard let value = option.placeholder == nil ? "" : rest.popFirst() else {
                    throw .usage("'\(word)' needs a value")
                }
                tls.set(word, to: value)
            default: words.append(word)
            }
        }
        guard words.count == 2, let action = Action(rawValue: words[0]) else {
            throw .usage("expected 'export', 'import' or 'list', and a file")
        }
        self.action = action
        path = words[1]
        try tls.complete(from: ProgramEnvironment.all)
        if nodes.isEmpty { nodes = ["127.0.0.1:7379"] }
        if resumes, isStream { throw .usage("'--resume' needs a file") }
        if pattern != "*", action != .export { throw .usage("'--match' requires 'export'") }
        try parseFormat(formatOptions)
        if action == .export, !resumes, !isStream, FileSystem.exists(path) {
            let resuming = rdbVersion == nil ? "continue it with --resume, or " : ""
            throw .failed("\(path) exists: \(resuming)name another file")
        }
    }

    private mutating func parseFormat(_ values: [String: String]) throws(Failure) {
        if let text = values["--database"] {
            guard action == .import else { throw .usage("'--database' requires 'import'") }
            guard let number = UInt32(text) else { throw .usage("'--database' needs a number") }
            database = UInt64(number)
        }
        if values["--format"] != nil, action != .export {
            throw .usage("'--format' requires 'export': the format of an input is detected")
        }
        switch values["--format"] {
        case nil, "martlet":
            guard values["--rdb-version"] == nil else {
                throw .usage("'--rdb-version' requires '--format rdb'")
            }
        case "rdb":
            let number = values["--rdb-version"] ?? "\(RDBVersion.redis5.number)"
            rdbVersion = [.redis5, .redis74, .valkey9].first { "\($0.number)" == number }
            guard rdbVersion != nil else { throw .usage("'--rdb-version' must be 9, 12 or 80") }
            guard !resumes else { throw .usage("an export with '--format rdb' cannot be resumed") }
        default: throw .usage("'--format' must be 'martlet' or 'rdb'")
        }
    }
}
