internal import Glibc
internal import MartletEssentials
internal import MartletPlatform

extension Subcommand {
    static let keys = Subcommand(
        name: "keys", synopsis: "keys ACTION ...",
        summary: "Count, measure, change or rank the cluster's keys.",
        details: """
            The nodes work on their own keys in parallel. A result covers every write acknowledged
            before the start, or the command fails and names the missing slots. Sizes are those of
            MEMORY USAGE.

              keys count [PATTERN]               count the keys
                --of size|ttl|value              … and show the sum, minimum and maximum of this
              keys usage [PATTERN]               keys and bytes by prefix and by type
                --delimiter BYTE, --depth COUNT  a prefix ends at the COUNT-th delimiter (':', 1)
                --top COUNT                      the number of prefixes to show (20)
              keys biggest [PATTERN]             the largest keys
                --top COUNT, --of size|ttl|value
              keys map-reduce MAP REDUCE [PATTERN]
                                                 MAP and REDUCE are Lua functions, such as
                                                 "function(key) return redis.call('llen', key) end"
                                                 "function(a, b) return a + b end"
              keys delete PATTERN [--dry-run]
              keys expire PATTERN SECONDS [--dry-run]
              keys hot [--top COUNT]             the most read and the most written keys
              keys jobs [ID]                     list the running and recent jobs, or show one
              keys cancel ID                     a job continues if martletctl is interrupted

            Filters:
              --database NUMBER|all              0 by default
              --type TYPE
              --min-size BYTES, --max-size BYTES
              --min-ttl SECONDS, --max-ttl SECONDS, --persistent, --volatile
              --fast                             read one replica, which may be stale
            """,
        run: { invocation throws(Failure) in try KeysRun(invocation).perform() })
}

/// One `martletctl keys` command.
private struct KeysRun {
    private static let pauseMsMax: UInt32 = 200
    /// The member of the request that each option sets.
    private static let valued = [
        "--database": "db", "--db": "db", "--match": "match", "--type": "type", "--of": "of",
        "--min-size": "min_size", "--max-size": "max_size", "--min-ttl": "min_ttl",
        "--max-ttl": "max_ttl", "--delimiter": "group", "--depth": "depth", "--top": "top",
    ]
    private static let flags = [
        "--persistent": "persistent", "--volatile": "volatile", "--fast": "fast",
        "--dry-run": "dry_run",
    ]

    private let invocation: CommandInvocation
    private var operands: [String] = []
    private var options: [String: JSON] = [:]

    init(_ invocation: CommandInvocation) throws(Failure) {
        self.invocation = invocation
        var words = invocation.words[...]
        while let word = words.popFirst() {
            let parts = word.split(separator: "=", maxSplits: 1).map(String.init)
            if let name = Self.flags[word] {
                options[name] = true
            } else if let name = Self.valued[parts.first ?? ""] {
                guard let value = parts.count == 2 ? parts[1] : words.popFirst() else {
                    throw .usage("'\(word)' needs a value")
                }
                options[name] = .string(value)
            } else {
                // A Lua function may begin with a comment.
                guard !word.hasPrefix("--") || word.contains("\n") else {
                    throw .usage("unknown option '\(word)'")
                }
                operands.append(word)
            }
        }
    }

    func perform() throws(Failure) -> String {
        switch operands.first {
        case "count": return try run("aggregate", describe: KeysText.count)
        case "biggest":
            return try run("aggregate", defaults: ["top": "10"], describe: KeysText.biggest)
        case "usage":
            var rest = self
            guard let shown = Int(rest.options.removeValue(forKey: "top")?.string ?? "20"),
                shown > 0
            else { throw .usage("'--top' must be a positive integer") }
            return try rest.run("aggregate", defaults: ["group": ":"]) {
                KeysText.usage($0, prefixesMax: shown)
            }
        case "map-reduce":
            return try run("mapreduce", required: ["map", "reduce"]) {
                Table.printable($0["value"]?.string ?? "") + "\n"
            }
        case "delete": return try change("delete", required: ["match"], verb: "deleted")
        case "expire":
            return try change("expire", required: ["match", "seconds"], verb: "given a TTL")
        case "hot" where operands.count == 1 && options.allSatisfy({ $0.key == "top" }):
            let count = AdminClient.encoded(options["top"]?.string ?? "10")
            return try invocation.show("/v1/hot-keys?count=" + count, describe: KeysText.hot)
        case "jobs" where operands.count == 1 && options.isEmpty:
            return try invocation.show("/v1/jobs") { KeysText.jobs($0["jobs"]?.elements ?? []) }
        case "jobs" where operands.count == 2 && options.isEmpty:
            return try invocation.show(Self.path(of: operands[1])) { KeysText.jobs([$0]) }
        case "cancel" where operands.count == 2 && options.isEmpty:
            let body = try invocation.client.send("DELETE", Self.path(of: operands[1]), body: [:])
            return try invocation.show(body) { KeysText.jobs([$0]) }
        default: throw Self.misuse
        }
    }

    private static let misuse = Failure.usage("wrong arguments: see 'martletctl help keys'")

    private static func path(of id: String) -> String { "/v1/jobs?id=" + AdminClient.encoded(id) }

    private func change(_ kind: String, required: [String], verb: String) throws(Failure) -> String
    {
        let isDryRun = options["dry_run"] != nil
        return try run(kind, required: required) { KeysText.changed($0, verb, isDryRun: isDryRun) }
    }

    /// - Parameter required: the members that the operands set. A pattern may follow them.
    private func run(
        _ kind: String, required: [String] = [], defaults: [String: JSON] = [:],
        describe: (JSON) -> String
    ) throws(Failure) -> String {
        let (given, names) = (
            operands.dropFirst(), required.contains("match") ? required : required + ["match"]
        )
        guard required.count...names.count ~= given.count else { throw Self.misuse }
        var members = defaults.merging(options) { $1 }
        for (name, value) in zip(names, given) {
            guard members.updateValue(.string(value), forKey: name) == nil else {
                throw .usage("the pattern is given twice")
            }
        }
        members["kind"] = .string(kind)
        let body = JSON.object(members.sorted { $0.key < $1.key }.map { JSON.Member($0, $1) })
        let started = try AdminClient.parse(
            try invocation.client.send("POST", "/v1/jobs", body: body))
        let result = try wait(for: started["id"]?.string ?? "")
        return invocation.wantsJSON ? result.text + "\n" : describe(result)
    }

    /// Shows the job's progress on a terminal.
    private func wait(for id: String) throws(Failure) -> JSON {
        let isTerminal = isatty(STDERR_FILENO) == 1
        defer { if isTerminal { CommandLineTool.write("\r\u{1B}[K", to: .error) } }
        var pauseMs: UInt32 = 10
        while true {
            SystemClock.sleep(ms: pauseMs)
            let job = try AdminClient.parse(try invocation.client.get(Self.path(of: id)))
            if let error = job["error"]?.string { throw .failed(Table.printable(error)) }
            if job["state"]?.string == "done" { return job["result"] ?? .null }
            if isTerminal {
                let keys = Figures.plural(job["keys"]?.integer ?? 0, "key")
                let line = "job \(Table.printable(id)): \(KeysText.progress(job)), \(keys)"
                CommandLineTool.write("\r\(line)\u{1B}[K", to: .error)
            }
            pauseMs = min(pauseMs + 10, Self.pauseMsMax)
        }
    }
}
