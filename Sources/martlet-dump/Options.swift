internal import MartletPlatform

struct Options {
    enum Action: String { case export, `import`, list }

    static let help = """
        Usage: martlet-dump export [OPTION]... FILE
               martlet-dump import [OPTION]... FILE
               martlet-dump list FILE

        'export' writes the keys of a cluster to FILE, each with its siblings, its context and its
        deadline, while clients go on. It is no snapshot: each key is as it was when it was read.
        'import' writes them into a cluster of any size, where they replace keys of the same
        names. 'list' checks a dump and prints a line of JSON for each key, with bytes
        percent-encoded. FILE may be - for the standard output or input.

        'import' and 'list' read gzip, and several dumps one behind the other. They fail at a dump
        that is cut short or followed by anything else; 'import' then says how many keys it wrote.

        Contexts that clients have read before the export stay good. Not so where the cluster knows
        a value as replaced or deleted, or has flushed or purged keys since it was written: such
        keys get new contexts, and the import says how many. A DPUT with an old context leaves a
        sibling there.

          --node HOST:PORT  where a node takes clients (default 127.0.0.1:7379); repeatable
          --user NAME       the ACL user (default: MARTLET_USER, or else the default user)
          --match PATTERN   export only these keys, as for SCAN
          --resume          go on where the same command has ended; an import keeps its place
                            in FILE.imported
          --json            say what was done as JSON
          --help, --version

        A password is taken from MARTLET_PASSWORD or MARTLET_PASSWORD_FILE. For a copy of a whole
        cluster 'martletctl backup' is faster, and keeps all contexts.

        Exit status: 0 done, 1 failed, 2 wrong usage.

        """

    let action: Action
    let path: String
    private(set) var nodes: [String] = []
    private(set) var user: String?
    private(set) var pattern = "*"
    private(set) var resumes = false
    private(set) var wantsJSON = false

    var isStream: Bool { path == SequentialFile.standardPath }

    init(_ arguments: [String]) throws(Failure) {
        var words: [String] = []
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
            case _ where word.hasPrefix("--"): throw .usage("unknown option '\(word)'")
            default: words.append(word)
            }
        }
        guard words.count == 2, let action = Action(rawValue: words[0]) else {
            throw .usage("say 'export', 'import' or 'list', and a file")
        }
        self.action = action
        path = words[1]
        if nodes.isEmpty { nodes = ["127.0.0.1:7379"] }
        if resumes, isStream { throw .usage("'--resume' needs a file") }
        if pattern != "*", action != .export { throw .usage("'--match' goes with 'export'") }
        if action == .export, !resumes, !isStream, FileSystem.exists(path) {
            throw .failed("\(path) exists: go on with it by --resume, or name another file")
        }
    }
}
