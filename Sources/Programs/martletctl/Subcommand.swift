internal import MartletBuild
internal import MartletEssentials
internal import MartletPlatform

/// One subcommand: what it is called, what it is for, and what it does.
struct Subcommand: Sendable {
    let name: String
    /// The arguments, as the help shows them: `explain KEY`.
    let synopsis: String
    /// For the list of commands.
    let summary: String
    /// For `martletctl help COMMAND`: how to read what it prints.
    let details: String
    /// Returns what to print.
    let run: @Sendable (CommandInvocation) throws(Failure) -> String
    /// Whether there is nothing more to watch for, once this was printed.
    var isLast: @Sendable (String) -> Bool = { _ in false }

    /// In the order of the help.
    static let all: [Subcommand] = [
        status, events, ring, hints, repair, explain, keys, keyspace, indexes, plan, commit, pause,
        resume,
        abort,
        transfers, leave, weigh, zone, replace, partitions, replicas, forget, remove, recover,
        region,
        backup, restore, upgrade, autoscale, balance, config, metrics, placement, tls, version,
        help,
    ]

    var help: String { "Usage: martletctl [OPTION]... \(synopsis)\n\n\(details)\n" }

    /// Whether it can be asked again and again: it changes nothing, and the answer does change.
    func onlyLooks(_ words: [String]) -> Bool {
        switch name {
        case "repair": words.first != "now"
        case "keys": words.first == "hot" || words.first == "jobs"
        case "region": words.first == "list"
        case "upgrade": words.first == "status"
        case "status", "events", "ring", "hints", "explain", "plan", "transfers", "metrics",
            "indexes":
            true
        default: false
        }
    }

    static let versionLine = Build.versionLine(of: "martletctl")
}

/// A command with what it was given.
struct CommandInvocation {
    let command: Subcommand
    let words: [String]
    let client: AdminClient
    let wantsJSON: Bool
    var confirmation = Confirmation.given

    /// The arguments, when there are as many as the command takes.
    func words(_ count: ClosedRange<Int>) throws(Failure) -> [String] {
        guard count.contains(words.count) else {
            throw .usage("usage: martletctl \(command.synopsis)")
        }
        return words
    }

    /// Prints the answer to a GET: unchanged with `--json`, else as `describe` has it.
    func show(
        _ path: String, describe: (JSON) throws(Failure) -> String
    ) throws(Failure) -> String {
        try show(try client.get(path), describe: describe)
    }

    func show(
        _ body: [UInt8], describe: (JSON) throws(Failure) -> String
    ) throws(Failure) -> String {
        if wantsJSON { return String(decoding: body, as: UTF8.self) }
        return try describe(try AdminClient.parse(body))
    }
}
