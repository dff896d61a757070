internal import MartletBackups
internal import MartletEssentials
internal import MartletPlatform

extension Subcommand {
    static let restore = Subcommand(
        name: "restore", synopsis: "restore DIRECTORY ...",
        summary: "Write keys of a backup into the running cluster.",
        details: """
            The contacted node reads the members' folders in DIRECTORY, and writes the selected keys
            as a client would. It deletes no key. DIRECTORY is a path, s3://BUCKET/PREFIX, or
            'snapshots' for the local snapshots. DIRECTORY@NAME selects an older backup, and
            DIRECTORY@2026-12-30T14:05 the last one up to that time in UTC.

              --prefix PREFIX        the keys that begin with PREFIX
              --database NUMBER      the keys of this database
              --all                  all keys, and the indexes that are missing
              --dry-run              only count the new, equal and differing keys
              --merge                also add missing elements to hashes, sets and sorted sets
              --replace              also overwrite the keys that exist, after verifying the backup
              --to-prefix PREFIX     write the keys with PREFIX in place of the selected prefix
              --to-database NUMBER   write the keys of --database into this database
              --cluster ID           the cluster whose backup to take, if DIRECTORY has several

            Keys that the cluster rejects, as a quota does, are left out and listed at the end, and
            the command then fails.

            It continues if martletctl exits. 'martletctl backup --stop' cancels it. If its node
            exits meanwhile, a large key may be incomplete until you restore that backup again.
            """,
        run: { invocation throws(Failure) in
            let (directory, order) = try restoreOrder(invocation.words[...])
            let members = try BackupMembers(invocation.client, awaitsMoves: false)
            // An earlier release would take the order for another.
            guard members.canCut else {
                throw .failed("a restore into a running cluster needs feature level 4")
            }
            guard
                members.featureLevel >= 6
                    || !order.members.contains(where: { sixthLevelFields.contains($0.name) })
            else {
                throw .failed(
                    "these options of 'restore' need feature level 6: finalize the upgrade")
            }
            return try members.run(in: directory, isLocal: true) { run throws(BackupRun.Failure) in
                guard let report = run.restore(order) else {
                    throw BackupRun.Failure("the node is not a cluster member")
                }
                let summary =
                    restoreSummary(report, own: members.cluster) + BackupText.leftOut(in: report)
                let output = (invocation.wantsJSON ? report.text : summary) + "\n"
                guard report["state"] == "done" else {
                    // An error is one line, so what was done and left out goes to the output.
                    if report["keys_left_out"] != nil { CommandLineTool.write(output) }
                    let reason = report["reason"]?.string ?? "not finished"
                    throw BackupRun.Failure(
                        "the restore failed: node \(report["node"]?.integer ?? 0): \(reason)")
                }
                return output
            }
        })

    private static let sixthLevelFields = ["merge", "dry_run", "to_prefix", "to_database"]

    private static func restoreSummary(_ report: JSON, own: String) -> String {
        func count(_ field: String) -> Int { report[field]?.integer ?? 0 }
        func texts(_ field: String) -> [String] {
            (report[field]?.elements ?? []).map { ($0.string ?? "").printable }
        }
        let owner = report["cluster"]?.string.map {
            " of " + BackupText.title(ofCluster: $0, own: own)
        }
        let source = "backup \(report["name"]?.string ?? "")\(owner ?? "")"
        var lines = ["Restored \(Figures.plural(count("keys_restored"), "key")) from \(source)."]
        if report["keys_new"] != nil {
            lines = [
                "Compared the cluster with \(source), and changed nothing.",
                "  new        \(count("keys_new")), which a restore writes",
                "  equal      \(count("keys_equal"))",
                "  differing  \(count("keys_differing")), which --replace overwrites; --merge adds "
                    + Figures.plural(count("elements_missing"), "element")
                    + " to them, and leaves \(count("keys_unmergeable")) out",
            ]
        }
        if report["keys_merged"] != nil {
            lines.append(
                "Added \(Figures.plural(count("elements_added"), "element")) to "
                    + "\(Figures.plural(count("keys_merged"), "existing key")).")
        }
        if count("keys_skipped") > 0 {
            lines.append(
                "Skipped \(Figures.plural(count("keys_skipped"), "existing key")): see --replace"
                    + (report["keys_merged"] == nil ? " and --merge." : "."))
        }
        let found = ["restored", "skipped", "merged", "left_out", "new", "equal", "differing"]
        if found.allSatisfy({ count("keys_" + $0) == 0 }) {
            lines.append(
                "That backup has none of the selected keys: check its time and the prefix.")
        }
        lines += texts("indexes_restored").map { "Restored index '\($0)'." }
        if case let missing = texts("definitions_missing"), !missing.isEmpty {
            lines += ["Defined in the backup, and not restored:"] + missing.map { "  " + $0 }
        }
        return (lines + texts("warnings").map { "Warning: \($0)." }).joined(separator: "\n")
    }

    private static func restoreOrder(_ all: ArraySlice<String>) throws(Failure) -> (
        directory: String, order: JSON
    ) {
        var (words, fields) = (all, [JSON.Member("step", "restore")])
        var (source, isSelected) = (RestorePlan.Source?.none, false)
        while let word = words.popFirst() {
            let field = String(word.dropFirst(2)).replacing("-", with: "_")
            switch word {
            case "--all": break
            case "--replace", "--merge", "--dry-run": fields.append(JSON.Member(field, true))
            case "--prefix", "--cluster", "--to-prefix":
                fields.append(JSON.Member(field, .string(try BackupWords.value(of: word, &words))))
            case "--database", "--to-database":
                guard let number = Int(try BackupWords.value(of: word, &words)), 0..<16 ~= number
                else {
                    throw .usage("'\(word)' needs a number from 0 to 15")
                }
                fields.append(JSON.Member(field, .integer(number)))
            default:
                guard !word.hasPrefix("-"), source == nil else {
                    throw .usage("usage: martletctl restore DIRECTORY ...")
                }
                source = RestorePlan.Source(word, isFolder: word.last { "@/".contains($0) } == "/")
            }
            isSelected = isSelected || ["--all", "--prefix", "--database"].contains(word)
        }
        guard let source, isSelected, Set(fields.map(\.name)).count == fields.count else {
            throw .usage("'restore' needs a backup, and --all or one --prefix or --database")
        }
        guard !all.contains("--all") || !all.contains("--prefix") && !all.contains("--database")
        else { throw .usage("'--all' excludes '--prefix' and '--database'") }
        let names = fields.map(\.name)
        guard !names.contains("merge") || !names.contains("replace") else {
            throw .usage("'--merge' excludes '--replace'")
        }
        guard !names.contains("to_database") || names.contains("database") else {
            throw .usage("'--to-database' needs '--database'")
        }
        try BackupWords.check(location: source.path)
        return (
            source.path,
            .object(fields + (source.name.map { [JSON.Member("name", .string($0))] } ?? []))
        )
    }
}
