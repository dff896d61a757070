internal import MartletBackups
internal import MartletEssentials
internal import MartletPlatform

/// What `martletctl backup` prints.
enum BackupText {
    /// What keeps the members' backups from belonging together.
    static func defect(_ reports: [JSON], _ name: String?) -> String? {
        let failed = reports.filter { $0["state"] != "done" }.map { report in
            "node \(report["node"]?.integer ?? 0): \(report["reason"]?.string ?? "not finished")"
        }
        guard failed.isEmpty else { return failed.joined(separator: "; ") }
        guard let name else { return nil }
        let epochs = reports.map { report in
            report["backups"]?.elements.last { $0["name"] == .string(name) }?["epoch"]
        }
        return epochs.allSatisfy { $0 == epochs[0] && $0 != nil }
            ? nil : "the membership changed during the backup"
    }

    static func json(_ reports: [JSON], _ name: String? = nil) -> String {
        let made = name.map { [JSON.Member("name", .string($0))] } ?? []
        return JSON.object(made + [JSON.Member("nodes", .array(reports))]).text + "\n"
    }

    static func describe(_ reports: [JSON], _ name: String) -> String {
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

    static func list(_ catalog: BackupCatalog) -> String {
        var table = Table([
            ("backup", .left), ("node", .right), ("size", .right), ("files", .right),
        ])
        for set in catalog.sets {
            for part in set.intactParts {
                table.append([
                    set.name ?? "", "\(part.node ?? 0)", Figures.bytes(Double(part.bytes)),
                    "\(part.files)",
                ])
            }
        }
        let incomplete = catalog.sets.filter { $0.defect != nil }
        guard !incomplete.isEmpty else { return table.text }
        let names = incomplete.map { $0.name ?? $0.title }.joined(separator: ", ")
        return table.text + "\nIncomplete backups: \(names)\n"
            + incomplete.compactMap(\.defect).map { "  \($0)\n" }.joined()
    }

    /// The nodes' reports, and the sets that their backups form.
    static func json(_ survey: BackupSurvey) -> String {
        let sets = survey.catalog.sets.map { set -> JSON in
            [
                "name": set.name.map(JSON.string) ?? .null,
                "members": .array(set.members.map(JSON.integer)),
                "defect": set.defect.map(JSON.string) ?? .null,
            ]
        }
        let json: JSON = ["nodes": .array(survey.reports), "sets": .array(sets)]
        return json.text + "\n"
    }
}

/// One line that changes on a terminal, else a line now and then.
struct BackupProgress {
    private var saidNs = SystemClock.monotonicNs()
    private var hasLine = false

    mutating func show(_ reports: [JSON]) {
        let bytes = reports.reduce(0) { $0 + ($1["copied_bytes"]?.integer ?? 0) }
        let ready = reports.count { $0["state"] == "done" }
        say("\(ready) of \(reports.count) nodes done, \(Figures.bytes(Double(bytes))) copied")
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
