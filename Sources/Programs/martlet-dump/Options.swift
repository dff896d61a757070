internal import MartletPlatform
internal import MartletRDB

struct Options {
    enum Action: String {
        case export, `import`, list, mirror
        case importUsers = "import-users"
    }

    static let help = """
        Usage: martlet-dump export [OPTION]... FILE
               martlet-dump import [OPTION]... FILE
               martlet-dump list FILE
               martlet-dump mirror [OPTION]... URL
               martlet-dump import-users [OPTION]... FILE
               martlet-dump follow --spool DIR [OPTION]... URL
               martlet-dump verify --spool DIR [OPTION]... [URL]
               martlet-dump cutover --spool DIR [OPTION]... [URL]

        'export' writes the keys of a running cluster to FILE, each with its siblings, causal
        context and expiry. Each key is saved whole, as of one moment, which differs between keys.
        'import' writes them to a cluster of any size, replacing keys of the same name. 'list'
        verifies a dump and prints one line of JSON per key, with bytes percent-encoded. Use - as
        FILE for standard output or input.

        'import' and 'list' also read gzip and concatenated dumps. They fail if a dump is truncated
        or followed by anything else; 'import' then reports how many keys it wrote.

        'import' also reads the RDB and AOF files of Redis 2 to 8 and Valkey 9. For a multi-part
        AOF, FILE is its directory or manifest. Whatever Martlet cannot hold, such as arrays and
        module types other than JSON, is named and counted. An AOF replaces every key that it
        names, and is always replayed from its start.

        A large collection is moved in parts, through a temporary file in TMPDIR (default
        /var/tmp), and 'list' prints a line per part. All parts are from one snapshot of the key.

        'import-users' reads an ACL file of Redis or Valkey, and replaces the users that it names.
        If a line is invalid, it names all such lines and changes nothing.

        Contexts that clients read before the export stay valid, unless the target cluster knows a
        value as superseded or deleted, or has flushed or purged keys since it was written. Such
        keys get new contexts, and the import reports how many. A DPUT with an old context then
        creates a sibling.

          --node HOST:PORT  a node's client address (default 127.0.0.1:7379); repeatable
          --user NAME       the ACL user (default: MARTLET_USER, or else the default user)
          --match PATTERN   export only these keys, as for SCAN
          --format FORMAT   export as 'martlet' (the default) or as 'rdb', which Redis loads
          --rdb-version N   9 (Redis 5 and later), 10 (Redis 7 and Valkey), 12 (Redis 7.4),
                            14 (Redis 8.8) or 80 (Valkey 9). What it cannot hold is named
                            (default: the oldest of 9, 10 and 12 that holds all keys)
          --listpacks FORM  'new' for an RDB file that Valkey 9.1 will load, or 'old' (the
                            default). Without it, the streams that depend on it are named
          --whole-max BYTES export a collection in parts if its MEMORY USAGE is larger
                            (default 33554432)
          --database N      export or import only this database (default: all)
          --into N          import the keys of --database into this one instead
          --resume          continue an interrupted run; an import saves its progress
                            in FILE.imported
          --json            print the summary as JSON
        \(ToolTLSOptions.help(column: 20))
          --help, --version

        \(MirrorOptions.help)

        A password is taken from MARTLET_PASSWORD or MARTLET_PASSWORD_FILE. For a copy of a whole
        cluster 'martletctl backup' is faster, and keeps all contexts.

        \(FollowOptions.help)

        Exit status: 0 success, 1 failure, 2 usage error, 3 finished but something was skipped.

        """

    let action: Action
    let path: String
    private(set) var nodes: [String] = []
    private(set) var user: String?
    private(set) var pattern = "*"
    private(set) var writesRDB = false
    /// Nil for the oldest one that holds all keys.
    private(set) var rdbVersion: RDBVersion?
    private(set) var listpacks: ListpackFormat?
    /// The only database to export or import; nil for all.
    private(set) var database: Int?
    /// Where `database` is imported to; nil for the one with its number.
    private var destination: Int?
    private(set) var wholeSizeMax = 32 << 20
    private(set) var resumes = false
    private(set) var wantsJSON = false
    private(set) var tls = ToolTLSOptions()
    private(set) var mirror = MirrorOptions()

    var isStream: Bool { path == SequentialFile.standardPath }

    /// The file in which an import saves its progress. A pipe has none.
    var markPath: String? { isStream ? nil : path + ".imported" }

    /// Tells the saved progress of an import from that with other databases.
    var selection: String { database.map { " \($0)>\(destination ?? $0)" } ?? "" }

    /// The database into which keys of `source` are imported; nil if they are not.
    ///
    /// - Parameter count: how many databases the cluster has.
    func destination(of source: UInt64, among count: Int) -> Int? {
        guard let database else { return source < count ? Int(source) : nil }
        return source == database ? destination ?? database : nil
    }

    init(_ arguments: [String]) throws(Failure) {
        var words: [String] = []
        var values: [String: String] = [:]
        var rest = arguments[...]
        while let word = rest.popFirst() {
            switch word {
            case "--resume": resumes = true
            case "--json": wantsJSON = true
            case "--user":
                guard let name = rest.popFirst() else { throw .usage("'--user' needs a value") }
                user = name
            case "--node":
                guard let value = rest.popFirst() else { throw .usage("'\(word)' needs a value") }
                nodes.append(value)
            case "--match", "--format", "--rdb-version", "--listpacks", "--database", "--into",
                "--whole-max":
                guard let value = rest.popFirst() else { throw .usage("'\(word)' needs a value") }
                guard values.updateValue(value, forKey: word) ?? value == value else {
                    throw .usage("'\(word)' can have only one value")
                }
            case _ where word.hasPrefix("--"):
                if try mirror.take(word, &rest) { continue }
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
            if words.first == "mirror" { throw .usage("'mirror' needs one URL") }
            throw .usage(
                "expected 'export', 'import', 'import-users' or 'list', and a file; or 'follow', "
                    + "'verify', 'cutover' or 'mirror'")
        }
        self.action = action
        path = words[1]
        try tls.complete(from: ProgramEnvironment.all)
        if nodes.isEmpty { nodes = ["127.0.0.1:7379"] }
        if resumes, isStream { throw .usage("'--resume' needs a file") }
        if resumes, action != .export, action != .import {
            throw .usage("'--resume' requires 'export' or 'import'")
        }
        pattern = values["--match"] ?? "*"
        if pattern != "*", action != .export, action != .mirror {
            throw .usage("'--match' requires 'export' or 'mirror'")
        }
        if mirror != MirrorOptions(), action != .mirror {
            throw .usage(
                "'--state', '--once' and the '--target-' options require 'mirror', and so do "
                    + "'--exclude' and '--force'")
        }
        try parseDatabases(values)
        try parseFormat(values)
        if action == .export, !resumes, !isStream, FileSystem.exists(path) {
            let resuming = writesRDB ? "" : "continue it with --resume, or "
            throw .failed("\(path) exists: \(resuming)name another file")
        }
    }

    private mutating func parseDatabases(_ values: [String: String]) throws(Failure) {
        if let text = values["--database"] {
            guard action != .list else { throw .usage("'list' shows all databases") }
            guard action != .importUsers else { throw .usage("users belong to no database") }
            guard let number = UInt32(text) else { throw .usage("'--database' needs a number") }
            database = Int(number)
        }
        if let text = values["--into"] {
            guard action == .import, database != nil else {
                throw .usage("'--into' requires 'import' and '--database'")
            }
            guard let number = UInt32(text) else { throw .usage("'--into' needs a number") }
            destination = Int(number)
        }
        guard destination ?? database ?? 0 < Databases.countMax else {
            let advice = action == .import ? ": choose one with '--into'" : ""
            throw .usage("Martlet has databases 0 to \(Databases.countMax - 1)\(advice)")
        }
    }

    private mutating func parseFormat(_ values: [String: String]) throws(Failure) {
        if values["--format"] != nil, action != .export {
            throw .usage("'--format' requires 'export': the format of an input is detected")
        }
        if let text = values["--whole-max"] {
            guard let size = UInt32(text), action == .export || action == .mirror else {
                throw .usage(
                    "'--whole-max' needs bytes without a unit, below 4 GiB, and requires 'export'")
            }
            wholeSizeMax = Int(size)
        }
        if let text = values["--listpacks"] {
            listpacks = ListpackFormat(rawValue: text)
            guard listpacks != nil, values["--format"] == "rdb" else {
                throw .usage("'--listpacks' must be 'old' or 'new', and requires '--format rdb'")
            }
        }
        switch values["--format"] {
        case nil, "martlet":
            guard values["--rdb-version"] == nil else {
                throw .usage("'--rdb-version' requires '--format rdb'")
            }
        case "rdb":
            writesRDB = true
            try parseVersion(values["--rdb-version"])
            guard !resumes else { throw .usage("an export with '--format rdb' cannot be resumed") }
        default: throw .usage("'--format' must be 'martlet' or 'rdb'")
        }
    }

    private mutating func parseVersion(_ number: String?) throws(Failure) {
        guard let number else { return }
        let known: [RDBVersion] = [.redis5, .redis7, .redis74, .redis88, .valkey9]
        rdbVersion = known.first { "\($0.number)" == number }
        guard rdbVersion != nil else { throw .usage("'--rdb-version' must be 9, 10, 12, 14 or 80") }
        guard rdbVersion == .redis88 else { return }
        guard listpacks != .old else { throw .usage("RDB version 14 has only '--listpacks new'") }
        listpacks = .new
    }
}
