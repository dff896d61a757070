internal import Essentials
internal import Platform

extension Command {
    static let backup = Command(
        name: "backup", synopsis: "backup DIRECTORY ...",
        summary: "Copy the data of all members, while they serve.",
        details: """
            Each member writes what it holds to a folder of its own in DIRECTORY, an absolute path:
            on its own machine, or on a disk that all machines share. All that was acknowledged
            before is in it. Files that an earlier backup has are not copied again. Clients go on;
            copying gives way to them.

              backup DIRECTORY             make one
                --keep COUNT               … and remove all but the newest
              backup --list DIRECTORY      which there are
              backup --check DIRECTORY     read the newest, and compare checksums
                --name NAME                … or an earlier one
              backup --stop                end what is under way

            A new cluster begins with all of it where a node with an empty 'data-dir' is started
            with '--restore DIRECTORY'; a single member comes back with '--restore
            DIRECTORY/node-2'. An earlier backup than the last is DIRECTORY@NAME.
            """,
        run: { invocation throws(Failure) in
            try BackupRun(try BackupWords(invocation), invocation).perform()
        })
}

/// What stands behind `backup`.
private struct BackupWords {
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

/// Has all members do the same, and waits for them.
private struct BackupRun {
    private struct Copier {
        let number: Int
        let client: AdminClient
    }

    private static let pauseMs: UInt32 = 200
    /// Where members or partitions change meanwhile, what was made does not fit together.
    private static let attemptsMax = 3

    private let words: BackupWords
    private let invocation: CommandInvocation
    private var progress = BackupProgress()

    init(_ words: BackupWords, _ invocation: CommandInvocation) {
        self.words = words
        self.invocation = invocation
    }

    func perform() throws(Failure) -> String {
        var run = self
        defer { run.progress.end() }
        let nodes = try run.awaitMembers()
        switch words.task {
        case .make: return try run.make(at: nodes)
        case .list: return try run.look([], at: nodes)
        case .check:
            let name = if let name = words.name { name } else { try run.newest(at: nodes) }
            return try run.look(
                [JSON.Member("name", .string(name)), JSON.Member("check", true)], at: nodes)
        case .stop:
            let answers = nodes.map { Self.ask($0, "DELETE", .object([])) }
            return invocation.wantsJSON
                ? BackupText.json(answers) : "Stopped at \(Figures.plural(nodes.count, "node")).\n"
        }
    }

    private func order(_ members: [JSON.Member]) -> JSON {
        .object([JSON.Member("directory", .string(words.directory))] + members)
    }

    /// All members, once no partition is on its way: some would be with nobody in the backup.
    private mutating func awaitMembers() throws(Failure) -> [Copier] {
        while true {
            let status = try AdminClient.parse(invocation.client.get("/v1/status"))
            // A plan that waits for an admin may do so for days.
            let isWaiting = ["staged", "paused"].contains(status["cluster"]?["plan"]?.string)
            let isMoving = !isWaiting && status["cluster"]?["moving"]?.bool ?? false
            guard words.task == .make, isMoving else { return try members(status) }
            progress.say("waits until partitions have moved (see 'martletctl transfers')")
            SystemClock.sleep(ms: Self.pauseMs * 5)
        }
    }

    private func members(_ status: JSON) throws(Failure) -> [Copier] {
        var nodes: [Copier] = []
        for member in status["members"]?.elements ?? [] where member["liveness"] != "lost" {
            let number = member["number"]?.integer ?? 0
            let text = member["admin_address"]?.string ?? ""
            // How this one is reached is known.
            let isAsked = member["self"]?.bool ?? false
            guard let address = isAsked ? invocation.client.address : SocketAddress(text) else {
                throw .failed("node \(number) is at no known address: '\(text)'")
            }
            nodes.append(
                Copier(
                    number: number,
                    client: AdminClient(address: address, password: invocation.client.password)))
        }
        return nodes
    }

    // MARK: Making one

    private mutating func make(at nodes: [Copier]) throws(Failure) -> String {
        var attempt = 1
        while true {
            let name = words.name ?? SystemClock.stamp
            let named = JSON.Member("name", .string(name))
            let reports = carryOut(order([named]), at: nodes)
            let defect = BackupText.defect(reports, name)
            if defect == nil {
                if let keep = words.keep {
                    let kept = carryOut(order([JSON.Member("keep", .integer(keep))]), at: nodes)
                    if let defect = BackupText.defect(kept, nil) {
                        throw .failed("backup \(name) is made, but older ones stay: \(defect)")
                    }
                }
                return invocation.wantsJSON
                    ? BackupText.json(reports, name) : BackupText.describe(reports, name)
            }
            let made = zip(nodes, reports).filter { $0.1["state"] == "done" }.map(\.0)
            _ = carryOut(order([named, JSON.Member("drop", true)]), at: made)
            let reasons = reports.compactMap { $0["reason"]?.string }
            // Another admin has begun in the same second, or members have changed.
            let isOfChange = reasons.allSatisfy {
                $0.contains("make it again") || $0.contains("already") && words.name == nil
            }
            guard isOfChange, attempt < Self.attemptsMax else {
                throw .failed("no backup was made: \(defect ?? "")")
            }
            attempt += 1
            // The next one has another name.
            SystemClock.sleep(ms: Self.pauseMs * 5)
        }
    }

    private mutating func look(
        _ members: [JSON.Member], at nodes: [Copier]
    ) throws(Failure) -> String {
        let reports = carryOut(order(members), at: nodes)
        if let defect = BackupText.defect(reports, nil) { throw .failed(defect) }
        if invocation.wantsJSON { return BackupText.json(reports) }
        guard let name = members.first?.value.string else { return BackupText.list(reports) }
        return "All files of \(name) are as they were written.\n"
    }

    /// The last one that all have.
    private mutating func newest(at nodes: [Copier]) throws(Failure) -> String {
        let reports = carryOut(order([]), at: nodes)
        if let defect = BackupText.defect(reports, nil) { throw .failed(defect) }
        let lists = reports.map(BackupText.names)
        let common = lists.first?.last { name in lists.allSatisfy { $0.contains(name) } }
        if let common { return common }
        throw .failed("there is no backup that all members have: see 'martletctl backup --list'")
    }

    /// Has all nodes begin, and returns what they say at the end. When one fails the others need
    /// not go on.
    private mutating func carryOut(_ order: JSON, at nodes: [Copier]) -> [JSON] {
        var refused: [Int: JSON] = [:]
        for node in nodes {
            let answer = Self.ask(node, "POST", order)
            if answer["state"] == "failed" { refused[node.number] = answer }
        }
        var isStopped = false
        while true {
            let reports = nodes.map { refused[$0.number] ?? Self.ask($0, "GET", nil) }
            let isUnderWay = reports.contains {
                ["copying", "checking"].contains($0["state"]?.string)
            }
            guard isUnderWay else { return reports }
            if !isStopped, reports.contains(where: { $0["state"] == "failed" }) {
                isStopped = true
                for node in nodes where refused[node.number] == nil {
                    _ = Self.ask(node, "DELETE", .object([]))
                }
            }
            progress.show(reports)
            SystemClock.sleep(ms: Self.pauseMs)
        }
    }

    /// Who does not answer, or refuses, has failed.
    private static func ask(_ node: Copier, _ method: String, _ body: JSON?) -> JSON {
        do throws(Failure) {
            return try AdminClient.parse(node.client.send(method, "/v1/backup", body: body))
        } catch {
            let reason =
                switch error {
                case .usage(let reason), .failed(let reason): reason
                }
            return [
                "node": .integer(node.number), "state": "failed", "reason": .string(reason),
            ]
        }
    }
}

/// One line that changes on a terminal, else a line now and then.
private struct BackupProgress {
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

private enum BackupText {
    /// What keeps the members' backups from belonging together.
    static func defect(_ reports: [JSON], _ name: String?) -> String? {
        let failed = reports.filter { $0["state"] != "done" }.map { report in
            "node \(report["node"]?.integer ?? 0): \(report["reason"]?.string ?? "it has not ended")"
        }
        guard failed.isEmpty else { return failed.joined(separator: "; ") }
        guard let name else { return nil }
        let epochs = reports.map { report in
            report["backups"]?.elements.last { $0["name"] == .string(name) }?["epoch"]
        }
        return epochs.allSatisfy { $0 == epochs[0] && $0 != nil }
            ? nil : "the members have changed meanwhile"
    }

    static func json(_ reports: [JSON], _ name: String? = nil) -> String {
        let made = name.map { [JSON.Member("name", .string($0))] } ?? []
        return JSON.object(made + [JSON.Member("nodes", .array(reports))]).text + "\n"
    }

    static func describe(_ reports: [JSON], _ name: String) -> String {
        var table = Table([
            ("node", .right), ("folder", .left), ("holds", .right), ("copied", .right),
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
        return "Backup \(name) is made.\n\n" + table.text
    }

    static func names(_ report: JSON) -> [String] {
        (report["backups"]?.elements ?? []).compactMap { $0["name"]?.string }
    }

    static func list(_ reports: [JSON]) -> String {
        var table = Table([
            ("backup", .left), ("node", .right), ("holds", .right), ("files", .right),
        ])
        for report in reports {
            for backup in report["backups"]?.elements ?? [] {
                table.append([
                    backup["name"]?.string ?? "", "\(report["node"]?.integer ?? 0)",
                    Figures.bytes(Double(backup["bytes"]?.integer ?? 0)),
                    "\(backup["files"]?.integer ?? 0)",
                ])
            }
        }
        let all = reports.map(names)
        let partial = Set(all.joined()).filter { name in !all.allSatisfy { $0.contains(name) } }
        guard !partial.isEmpty else { return table.text }
        return table.text + "\nNot all members have: \(partial.sorted().joined(separator: ", "))\n"
    }
}
