internal import MartletBackups
internal import MartletEssentials
internal import MartletPlatform

extension Subcommand {
    static let backup = Subcommand(
        name: "backup", synopsis: "backup DIRECTORY ...",
        summary: "Back up all members while they serve.",
        details: """
            Each member writes its data to its own folder in DIRECTORY: s3://BUCKET/PREFIX, or an
            absolute path on its machine or on shared storage. Writes pause briefly, so that the
            backup shows one instant of the cluster. What an earlier or a failed backup has stored
            is not copied again, and copying is throttled in favor of clients. The DIRECTORY
            'snapshots' stands for the local snapshots, which are hard links and copy nothing.

              backup DIRECTORY             make a backup
                --keep COUNT               … and remove all but the newest complete ones
                --region NAME              … of one region's replicas, without pausing the others
              backup --list DIRECTORY      list the backups, by cluster
              backup --check DIRECTORY     verify the newest, as a restore would
                --name NAME                … or an older one
                --cluster ID               … of another cluster
              backup --prune DIRECTORY     only remove backups, with --keep
              backup --stop                cancel the operations in progress

            To create a new cluster from a backup, start a node with an empty 'data-dir' and
            '--restore DIRECTORY'. To restore one member, use '--restore DIRECTORY/node-2'.
            DIRECTORY@NAME or DIRECTORY@TIME selects an older backup; a restore never falls back to
            one by itself. 'martletctl restore' writes keys into a running cluster.
            """,
        run: { invocation throws(Failure) in
            let (words, asJSON) = (try BackupWords(invocation), invocation.wantsJSON)
            let members = try BackupMembers(
                invocation.client, awaitsMoves: words.task == .make, region: words.region)
            return try members.run(in: words.directory) { run throws(BackupRun.Failure) in
                switch words.task {
                case .make:
                    let made = try run.make(
                        named: words.name, keeping: words.keep, isAtOneInstant: members.canCut)
                    return BackupText.describe(
                        made, of: members.all, leftOut: run.leftOut, in: members.cluster,
                        asJSON: asJSON)
                case .list:
                    let survey = try run.survey()
                    return asJSON
                        ? BackupText.json(survey, own: members.cluster)
                        : BackupText.list(survey.catalog, own: members.cluster)
                case .check:
                    let (choice, reports) = try run.check(named: words.name, of: words.cluster)
                    let owner = BackupText.title(ofCluster: choice.cluster, own: members.cluster)
                    return asJSON
                        ? BackupText.json(
                            reports, choice.name, ["cluster": .string(choice.cluster)])
                        : "All files of \(choice.name) passed verification.\nIt is a backup of \(owner).\n"
                case .prune:
                    let pruned = try run.prune(keeping: words.keep ?? .max)
                    return asJSON
                        ? BackupText.json(pruned).text + "\n"
                        : "Removed \(Figures.plural(pruned.partCount, "part")) of older backups.\n"
                            + BackupText.notes(pruned)
                case .stop:
                    let reports = run.stop()
                    return asJSON
                        ? BackupText.json(reports)
                        : "Asked \(Figures.plural(reports.count, "node")) to cancel operations.\n"
                }
            }
        })
}

/// What stands behind `backup`.
struct BackupWords {
    enum Task { case make, list, check, prune, stop }

    private(set) var task = Task.make
    private(set) var directory = ""
    private(set) var keep: Int?
    private(set) var name: String?
    private(set) var region: String?
    private(set) var cluster: String?

    init(_ invocation: CommandInvocation) throws(Failure) {
        var words = invocation.words[...]
        var tasks = 0
        while let word = words.popFirst() {
            switch word {
            case "--list": (task, tasks) = (.list, tasks + 1)
            case "--check": (task, tasks) = (.check, tasks + 1)
            case "--prune": (task, tasks) = (.prune, tasks + 1)
            case "--stop": (task, tasks) = (.stop, tasks + 1)
            case "--name": name = try Self.value(of: word, &words)
            case "--cluster": cluster = try Self.value(of: word, &words)
            case "--region": region = try Self.value(of: word, &words)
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
        guard tasks < 2, task == .make || (keep != nil) == (task == .prune),
            name == nil || task == .make || task == .check, cluster == nil || task == .check,
            directory.isEmpty == (task == .stop)
        else { throw .usage("usage: martletctl \(invocation.command.synopsis)") }
        if !directory.isEmpty { try Self.check(location: directory) }
    }

    /// A URL is not quoted, since it may hold a password.
    static func check(location: String) throws(Failure) {
        guard BackupLocation(location) == nil else { return }
        throw .usage(
            location.contains("://")
                ? "the location must be " + BackupLocation.rule
                : "'\(location)' must be an absolute path: each node resolves it locally")
    }

    static func value(
        of word: String, _ words: inout ArraySlice<String>
    ) throws(Failure) -> String {
        guard let value = words.popFirst() else { throw .usage("'\(word)' needs a value") }
        return value
    }
}
