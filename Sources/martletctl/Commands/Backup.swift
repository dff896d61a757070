internal import MartletPlatform

extension Command {
    static let backup = Command(
        name: "backup", synopsis: "backup DIRECTORY ...",
        summary: "Copy the data of all members, while they serve.",
        details: """
            Each member writes what it holds to a folder of its own in DIRECTORY, an absolute path:
            on its own machine, or on a disk that all machines share. All that was acknowledged
            before is in it. Files that an earlier backup has are not copied again. Clients go on;
            copying gives way to them. Each member then reads its backup, and fails if it would not
            restore.

              backup DIRECTORY             make one
                --keep COUNT               … and remove all but the newest complete ones
              backup --list DIRECTORY      which there are
              backup --check DIRECTORY     read all of the newest, as a restore would
                --name NAME                … or an earlier one
              backup --stop                end what is under way

            A new cluster begins with all of it where a node with an empty 'data-dir' is started
            with '--restore DIRECTORY'; a single member comes back with '--restore
            DIRECTORY/node-2'. An earlier backup than the last is DIRECTORY@NAME: none is taken in
            place of a damaged one unless it is named.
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
                    throw .usage("'--keep' is how many to keep, not '\(text)'")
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
            throw .usage("'\(directory)' is no absolute path: each node looks for it by itself")
        }
    }

    private static func value(
        of word: String, _ words: inout ArraySlice<String>
    ) throws(Failure) -> String {
        guard let value = words.popFirst() else { throw .usage("'\(word)' needs a value") }
        return value
    }
}
