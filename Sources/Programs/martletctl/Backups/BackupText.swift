internal import MartletBackups
internal import MartletEssentials
internal import MartletPlatform

/// What `martletctl backup` prints.
enum BackupText {
    static func json(_ reports: [JSON], _ name: String? = nil, _ more: JSON = [:]) -> String {
        let made = name.map { [JSON.Member("name", .string($0))] } ?? []
        return JSON.object(made + [JSON.Member("nodes", .array(reports))] + more.members).text
            + "\n"
    }

    static func describe(
        _ made: BackupRun.Made, of members: [Int], leftOut: [JSON] = [], in cluster: String,
        asJSON: Bool
    ) -> String {
        let absent = members.filter { node in !made.reports.contains { $0["node"]?.integer == node }
        }
        let reasons = absent.map { node in
            leftOut.first { $0["node"]?.integer == node }?["reason"]?.string ?? "it is unreachable"
        }
        guard !asJSON else {
            return json(
                made.reports, made.name,
                [
                    "pause_ms": made.pauseMs.map(JSON.integer) ?? .null,
                    "absent": .array(absent.map(JSON.integer)),
                    "absent_reasons": .array(reasons.map(JSON.string)), "cluster": .string(cluster),
                    "pruned": made.pruned.map(json) ?? .null,
                ])
        }
        var notes = made.pauseMs.map { "\nWrites were paused for \($0) ms.\n" } ?? ""
        if made.pauseMs == nil, members.count > 1 {
            notes = "\nBelow feature level 4, a backup may contain a partial transaction.\n"
        }
        for (node, reason) in zip(absent, reasons) {
            notes += "Node \(node) was not backed up: \(reason.printable).\n"
        }
        if made.renewedChunkCount > 0 {
            notes +=
                "Uploaded \(Figures.plural(made.renewedChunkCount, "archived chunk")) again. Keep "
                + "this location out of lifecycle rules that archive objects.\n"
        }
        return describe(made.reports, made.name) + notes + (made.pruned.map(Self.notes) ?? "")
    }

    static func json(_ pruned: BackupRun.Pruned) -> JSON {
        [
            "parts_removed": .integer(pruned.partCount),
            "parts_in_use": .integer(pruned.sparedCount),
            "versioned": .bool(pruned.isVersioned),
            "other_clusters": .array(pruned.otherClusters.map(JSON.string)),
        ]
    }

    /// Why pruning has freed less than one might expect.
    static func notes(_ pruned: BackupRun.Pruned) -> String {
        var text =
            pruned.isVersioned ? "No space was freed: \(BackupRun.Pruned.versioningNotice).\n" : ""
        if pruned.sparedCount > 0 {
            text += "Older backups were kept for a restore or a check that is running.\n"
        }
        return text
            + pruned.otherClusters.map { "The backups of another cluster, \($0), were kept.\n" }
            .joined()
    }

    static func title(ofCluster id: String, own: String) -> String {
        id == own ? "this cluster (\(id))" : "another cluster (\(id))"
    }

    /// A line for each key that a restore has left out, each after a newline.
    static func leftOut(in report: JSON) -> String {
        let entries = report["left_out"]?.elements ?? []
        let lines = entries.map { entry -> String in
            let key = (entry["key"]?.string ?? "").printable
            let reason = (entry["reason"]?.string ?? "").printable
            return "\n  database \(entry["database"]?.integer ?? 0), key '\(key)': \(reason)"
        }
        let unlisted = (report["keys_left_out"]?.integer ?? 0) - entries.count
        guard !lines.isEmpty else { return "" }
        return "\nLeft out:" + lines.joined() + (unlisted > 0 ? "\n  and \(unlisted) more" : "")
    }

    private static func describe(_ reports: [JSON], _ name: String) -> String {
        var table = Table([
            ("node", .right), ("folder", .left), ("size", .right), ("copied", .right),
            ("took", .right),
        ])
        for report in reports {
            let backup = report["backups"]?.elements.last { $0["name"] == .string(name) }
            table.append([
                "\(report["node"]?.integer ?? 0)", report["folder"]?.string ?? "",
                Figures.bytes(Double(backup?["bytes"]?.integer ?? 0)),
                Figures.bytes(Double(report["copied_bytes"]?.integer ?? 0)),
                Figures.span(seconds: (report["milliseconds"]?.integer ?? 0) / 1000),
            ])
        }
        return "Backup \(name) is complete.\n\n" + table.text
    }

    static func list(_ catalog: BackupCatalog, own: String) -> String {
        (catalog.clusters.map(Optional.some) + [nil]).compactMap { cluster -> String? in
            let sets = catalog.sets.filter { catalog.cluster(of: $0) == cluster }
            guard !sets.isEmpty else { return nil }
            let owner = cluster.map { title(ofCluster: $0, own: own) } ?? "an unknown cluster"
            return "Backups of \(owner):\n\n" + list(sets)
        }.joined(separator: "\n")
    }

    private static func list(_ sets: [BackupSet]) -> String {
        var table = Table([
            ("backup", .left), ("node", .right), ("size", .right), ("files", .right),
            ("keys", .right),
        ])
        for set in sets where !set.isPending {
            for part in set.intactParts {
                table.append([
                    set.name ?? "", "\(part.node ?? 0)", Figures.bytes(Double(part.bytes)),
                    "\(part.files)", part.note?.keys.map(String.init) ?? "?",
                ])
            }
        }
        let incomplete = sets.filter { $0.defect != nil }
        guard !incomplete.isEmpty else { return table.text }
        let names = incomplete.map { $0.name ?? $0.title }.joined(separator: ", ")
        return table.text + "\nIncomplete backups: \(names)\n"
            + incomplete.compactMap(\.defect).map { "  \($0)\n" }.joined()
    }

    /// The nodes' reports, and the sets that their backups form.
    static func json(_ survey: BackupSurvey, own: String) -> String {
        let sets = survey.catalog.sets.map { set -> JSON in
            [
                "name": set.name.map(JSON.string) ?? .null,
                "members": .array(set.members.map(JSON.integer)),
                "defect": set.defect.map(JSON.string) ?? .null, "time": .integer(set.time),
                "keys": set.keys.map(JSON.integer) ?? .null,
                "cluster": survey.catalog.cluster(of: set).map(JSON.string) ?? .null,
            ]
        }
        let json: JSON = [
            "nodes": .array(survey.reports), "sets": .array(sets), "cluster": .string(own),
        ]
        return json.text + "\n"
    }
}

/// One line that changes on a terminal, else a line now and then.
struct BackupProgress {
    private var saidNs = SystemClock.monotonicNs()
    private var hasLine = false

    mutating func show(_ reports: [JSON]) {
        func sum(_ field: String) -> Int { reports.reduce(0) { $0 + ($1[field]?.integer ?? 0) } }
        guard reports[0]["percent"] == nil else {
            return say(
                "\(sum("percent")) %"
                    + (reports[0]["keys_restored"] == nil
                        ? "" : ", \(Figures.plural(sum("keys_restored"), "key")) restored"))
        }
        let (ready, total) = (reports.count { $0["state"] == "done" }, sum("total_bytes"))
        let share = total > 0 ? "\(100 * sum("done_bytes") / total) %, " : ""
        say(
            share
                + "\(ready) of \(reports.count) nodes done, \(Figures.bytes(Double(sum("copied_bytes")))) copied"
        )
    }

    mutating func say(_ text: String) {
        let isTerminal = CommandLineTool.Stream.error.isTerminal
        let nowNs = SystemClock.monotonicNs()
        guard isTerminal || nowNs - saidNs > 10_000_000_000 else { return }
        (saidNs, hasLine) = (nowNs, true)
        CommandLineTool.write(isTerminal ? "\r\u{1B}[K\(text)" : text + "\n", to: .error)
    }

    func end() {
        guard hasLine, CommandLineTool.Stream.error.isTerminal else { return }
        CommandLineTool.write("\r\u{1B}[K", to: .error)
    }
}
