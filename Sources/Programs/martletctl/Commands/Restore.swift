internal import MartletBackups
internal import MartletEssentials
internal import MartletPlatform

extension Subcommand {
    static let restore = Subcommand(
        name: "restore", synopsis: "restore DIRECTORY ...",
        summary: "Write keys of a backup into the running cluster.",
        details: """
            The contacted node reads all members' folders in DIRECTORY, a path or
            s3://BUCKET/PREFIX, and writes the selected keys as a client would. It deletes no key.
            DIRECTORY@NAME selects an older backup, and DIRECTORY@2026-12-30T14:05 the last one up
            to that time in UTC.

              --prefix PREFIX      the keys that begin with PREFIX
              --database NUMBER    the keys of this database
              --all                all keys
              --replace            also overwrite the keys that exist, after verifying the backup
              --cluster ID         the cluster whose backup to take, if DIRECTORY has several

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
            return try members.run(in: directory, isLocal: true) { run throws(BackupRun.Failure) in
                guard let report = run.restore(order) else {
                    throw BackupRun.Failure("the node is not a cluster member")
                }
                let summary =
                    restoreSummary(report, own: members.cluster) + BackupText.leftOut(in: report)
                let output = (invocation.wantsJSON ? report.text : summary) + "\n"
                guard report["state"] == "done" else {
                    // An error is one line, so what was done and left out goes to the output.
                    if report["keys_restored"] != nil { CommandLineTool.write(output) }
                    let reason = report["reason"]?.string ?? "not finished"
                    throw BackupRun.Failure(
                        "the restore failed: node \(report["node"]?.integer ?? 0): \(reason)")
                }
                return output
            }
        })

    private static func restoreSummary(_ report: JSON, own: String) -> String {
        let (restored, skipped) = (
            report["keys_restored"]?.integer ?? 0, report["keys_skipped"]?.integer ?? 0
        )
        let owner = report["cluster"]?.string.map {
            " of " + BackupText.title(ofCluster: $0, own: own)
        }
        return "Restored \(Figures.plural(restored, "key")) from backup "
            + "\(report["name"]?.string ?? "")\(owner ?? "")."
            + (skipped > 0
                ? "\nSkipped \(Figures.plural(skipped, "existing key")): see --replace." : "")
    }

    private static func restoreOrder(_ all: ArraySlice<String>) throws(Failure) -> (
        directory: String, order: JSON
    ) {
        var (words, fields) = (all, [JSON.Member("step", "restore")])
        var (source, isSelected) = (RestorePlan.Source?.none, false)
        while let word = words.popFirst() {
            switch word {
            case "--all": break
            case "--replace": fields.append(JSON.Member("replace", true))
            case "--prefix", "--cluster":
                let value = try BackupWords.value(of: word, &words)
                fields.append(JSON.Member(String(word.dropFirst(2)), .string(value)))
            case "--database":
                guard let number = Int(try BackupWords.value(of: word, &words)) else {
                    throw .usage("'--database' needs a number")
                }
                fields.append(JSON.Member("database", .integer(number)))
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
        try BackupWords.check(location: source.path)
        return (
            source.path,
            .object(fields + (source.name.map { [JSON.Member("name", .string($0))] } ?? []))
        )
    }
}
