internal import MartletPlatform

extension Subcommand {
    static let backup = Subcommand(
        name: "backup", synopsis: "backup DIRECTORY ...",
        summary: "Back up all members while they serve.",
        details: """
            Each member writes its data to its own folder in DIRECTORY, an absolute path on its
            machine or on shared storage. The backup includes every write acknowledged before it
            began. Files in an earlier backup are not copied again, and copying is throttled in
            favor of clients. Each member then verifies its part, and fails if it would not restore.

              backup DIRECTORY             make a backup
                --keep COUNT               … and remove all but the newest complete ones
              backup --list DIRECTORY      list the backups
              backup --check DIRECTORY     verify the newest, as a restore would
                --name NAME                … or an older one
              backup --stop                cancel the operation in progress

            To create a new cluster from a backup, start a node with an empty 'data-dir' and
            '--restore DIRECTORY'. To restore one member, use '--restore DIRECTORY/node-2'.
            DIRECTORY@NAME selects an older backup; a restore never falls back to one by itself.
            """,
        run: { invocation throws(Failure) in
            try BackupRun(try BackupWords(invocation), invocation).perform()
        })
}

/// What stands behind `backup`.
struct BackupWords {
    enum Task { case make, list, check, stop }

    private(set) var task = Task.make
    private(set) var directory = ""
    private(set) var keep: Int?
    private(set) var name: String?

    init(_ invocation: CommandInvocation) throws(Failure) {
        var words = invocation.words[...]
        var tasks = 0
        while let word = words.popFirst() {
            switch word {
            case "--list": (task, tasks) = (.list, tasks + 1)
            case "--check": (task, tasks) = (.check, tasks + 1)
            case "--stop": (task, tasks) = (.stop, tasks + 1)
            case "--name": name = try Self.value(of: word, &words)
            case "--keep":
                let text = try Self.value(of: word, &words)
                guard let count = Int(text), count > 0 else {
                    throw .usage("'--keep' must be a positive integer, not '\(text)'")
                }
                keep = count
            default:
                guard !word.hasPrefix("-"), directory.isEmpty else {
                    throw .usage("usage: martletctl \(invocation.command.synopsis)")
                }
                directory = word
            }
        }
        guard tasks < 2, keep == nil || task == .make, name == nil || task != .list,
            directory.isEmpty == (task == .stop)
        else { throw .usage("usage: martletctl \(invocation.command.synopsis)") }
        guard directory.isEmpty || directory.hasPrefix("/") else {
            throw .usage("'\(directory)' must be an absolute path: each node resolves it locally")
        }
    }

    private static func value(
        of word: String, _ words: inout ArraySlice<String>
    ) throws(Failure) -> String {
        guard let value = words.popFirst() else { throw .usage("'\(word)' needs a value") }
        return value
    }
}
