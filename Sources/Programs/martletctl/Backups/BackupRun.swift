internal import MartletBackups
internal import MartletEssentials
internal import MartletPlatform

/// Has all members do the same, and waits for them.
struct BackupRun {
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
    private var cluster = ""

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
        case .list: return try run.list(at: nodes)
        case .check: return try run.check(at: nodes)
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
            cluster = status["cluster"]?["id"]?.string ?? ""
            // A plan that waits for an admin may do so for days.
            let isWaiting = ["staged", "paused"].contains(status["cluster"]?["plan"]?.string)
            let isMoving = !isWaiting && status["cluster"]?["moving"]?.bool ?? false
            guard words.task == .make, isMoving else { return try members(status) }
            progress.say("waiting for rebalancing to finish (see 'martletctl transfers')")
            SystemClock.sleep(ms: Self.pauseMs * 5)
        }
    }

    private func members(_ status: JSON) throws(Failure) -> [Copier] {
        var nodes: [Copier] = []
        for member in status["members"]?.elements ?? [] where member["liveness"] != "lost" {
            let number = member["number"]?.integer ?? 0
            let text = member["admin_address"]?.string ?? ""
            guard let address = invocation.client.address(of: member) else {
                throw .failed("node \(number) has an invalid admin address: '\(text)'")
            }
            if let other = nodes.first(where: { $0.client.address == address }) {
                throw .failed(
                    "nodes \(other.number) and \(number) both have the admin address \(address): "
                        + "give each an 'admin-listen' or 'admin-advertise' that reaches it")
            }
            nodes.append(
                Copier(
                    number: number,
                    client: invocation.client.at(address)))
        }
        return nodes
    }

    // MARK: Making one

    private mutating func make(at nodes: [Copier]) throws(Failure) -> String {
        var attempt = 1
        while true {
            let name = words.name ?? SystemClock.stamp
            let named = JSON.Member("name", .string(name))
            let reports = carryOut(nodes.map { ($0, order([named])) }, stopsAtFailure: true)
            let defect = BackupText.defect(reports, name)
            if defect == nil {
                if let keep = words.keep, let defect = prune(keeping: keep, at: nodes) {
                    throw .failed("backup \(name) is complete, but pruning failed: \(defect)")
                }
                return invocation.wantsJSON
                    ? BackupText.json(reports, name) : BackupText.describe(reports, name)
            }
            let made = zip(nodes, reports).filter { $0.1["state"] == "done" }.map(\.0)
            _ = carryOut(order([named, JSON.Member("drop", true)]), at: made)
            let failed = reports.filter { $0["reason"]?.string != nil }
            // Another admin has begun in the same second, or members have changed.
            let isOfChange = failed.allSatisfy {
                $0["cause"] == "topology_changed"
                    || $0["cause"] == "name_taken" && words.name == nil
            }
            guard isOfChange, attempt < Self.attemptsMax else {
                throw .failed("no backup was made: \(defect ?? "")")
            }
            attempt += 1
            // The next one has another name.
            SystemClock.sleep(ms: Self.pauseMs * 5)
        }
    }

    // MARK: Listing, checking and pruning

    private mutating func survey(_ nodes: [Copier]) throws(Failure) -> BackupSurvey {
        let survey = BackupSurvey(carryOut(order([]), at: nodes), cluster: cluster)
        if let defect = BackupText.defect(survey.blindSpots, nil) { throw .failed(defect) }
        guard !survey.catalog.sets.isEmpty else {
            throw .failed("no member found a backup in \(words.directory)")
        }
        return survey
    }

    private mutating func list(at nodes: [Copier]) throws(Failure) -> String {
        let survey = try survey(nodes)
        return invocation.wantsJSON ? BackupText.json(survey) : BackupText.list(survey.catalog)
    }

    /// Verifies the backup that a restore would take, in the folders of all its members.
    private mutating func check(at nodes: [Copier]) throws(Failure) -> String {
        let survey = try survey(nodes)
        let choice: BackupChoice
        do throws(BackupRefusal) {
            choice = try survey.catalog.chooseForCluster(named: words.name)
        } catch {
            throw .failed("\(words.directory): \(error.reason)")
        }
        let reports = carryOut("check", of: choice.parts, survey, at: nodes)
        if let defect = BackupText.defect(reports, nil) {
            throw .failed("backup '\(choice.name)' failed verification: \(defect)")
        }
        if let node = choice.parts.map({ survey.address(of: $0).reader })
            .first(where: survey.earlierReleases.contains)
        {
            throw .failed(
                "the file checksums of backup '\(choice.name)' match, but the release of node "
                    + "\(node) cannot check that it restores: upgrade that node")
        }
        return invocation.wantsJSON
            ? BackupText.json(reports, choice.name)
            : "All files of \(choice.name) passed verification.\n"
    }

    /// Returns what went wrong; nil for nothing.
    private mutating func prune(keeping count: Int, at nodes: [Copier]) -> String? {
        let survey = BackupSurvey(carryOut(order([]), at: nodes), cluster: cluster)
        if let defect = BackupText.defect(survey.reports, nil) { return defect }
        let parts = survey.catalog.obsoleteParts(keeping: count, of: cluster)
        return BackupText.defect(carryOut("drop", of: parts, survey, at: nodes), nil)
    }

    // MARK: Asking nodes

    /// Has each part checked or dropped by a node that can read it. A node does one thing at a
    /// time, so this takes several rounds; it ends with the first round in which something fails.
    private mutating func carryOut(
        _ task: String, of parts: [BackupPart], _ survey: BackupSurvey, at nodes: [Copier]
    ) -> [JSON] {
        let addresses = parts.map(survey.address(of:))
        let queues = nodes.map { node in addresses.filter { $0.reader == node.number } }
        var reports: [JSON] = []
        for round in 0..<(queues.map(\.count).max() ?? 0) {
            let orders = zip(nodes, queues).filter { round < $1.count }.map { node, queue in
                (node, order(queue[round].fields + [JSON.Member(task, true)]))
            }
            reports += carryOut(orders, stopsAtFailure: true)
            guard reports.allSatisfy({ $0["state"] == "done" }) else { break }
        }
        return reports
    }

    private mutating func carryOut(_ order: JSON, at nodes: [Copier]) -> [JSON] {
        carryOut(nodes.map { ($0, order) }, stopsAtFailure: false)
    }

    /// Has each node begin its order, and returns what they report at the end.
    private mutating func carryOut(_ orders: [(Copier, JSON)], stopsAtFailure: Bool) -> [JSON] {
        let nodes = orders.map(\.0)
        var refused: [Int: JSON] = [:]
        for (node, order) in orders {
            let answer = Self.ask(node, "POST", order)
            if answer["state"] == "failed" { refused[node.number] = answer }
        }
        var mayStop = stopsAtFailure
        while true {
            let reports = nodes.map { refused[$0.number] ?? Self.ask($0, "GET", nil) }
            let isUnderWay = reports.contains {
                ["copying", "checking"].contains($0["state"]?.string)
            }
            guard isUnderWay else { return reports }
            if mayStop, reports.contains(where: { $0["state"] == "failed" }) {
                mayStop = false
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
