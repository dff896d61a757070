public import MartletEssentials

/// How a `BackupRun` reaches the members: `martletctl` by HTTP, a schedule over the peer links.
public protocol BackupTransport {
    /// A name that follows the clock.
    var newName: String { get }

    /// Makes a request to a member's `/v1/backup`, and returns its report. For `GET` and `DELETE`
    /// the order may name an `operation`, which earlier releases ignore.
    func ask(_ node: Int, _ method: String, _ order: JSON?) throws(BackupRun.Failure) -> JSON
    /// Waits, with these latest reports.
    func pause(ms: Int, _ reports: [JSON])
}

/// Makes, lists, checks and prunes the backups of a cluster, by giving orders to its members.
public struct BackupRun {
    public struct Failure: Error, Equatable, Sendable {
        public let reason: String

        public init(_ reason: String) { self.reason = reason }
    }

    /// The result of pruning.
    public struct Pruned: Equatable, Sendable {
        /// For those who expect pruning to free space.
        public static let versioningNotice =
            "the bucket has versioning, so removed backups still take space until a lifecycle "
            + "rule expires their noncurrent versions"

        public let partCount: Int
        /// Whether the store keeps what was removed as earlier versions.
        public let isVersioned: Bool
        /// Obsolete parts that stay because a restore or a check is reading them.
        public let sparedCount: Int
        /// The IDs of other clusters, whose backups stay.
        public let otherClusters: [String]
    }

    private static let pollMsMax = 200
    /// For an order that finds its member busy, as an earlier release is with anybody's listing.
    private static let ordersMax = 25

    let directory: String
    let cluster: String
    let transport: any BackupTransport
    var nodes: [Int]
    /// Set if `nodes` are the members of this region, and a backup needs no others.
    public var region: String?
    /// The member that pauses the others; if nil, any that can.
    public var coordinator: Int?
    /// Whether to fail rather than accept members that would prolong the pause of writes.
    public var isQuick = false
    /// Whether members have accepted a first order of this run.
    var isUnderWay = false
    /// The members that `make` has continued without, with their last reports.
    public internal(set) var leftOut: [JSON] = []

    public init(
        _ directory: String, cluster: String, nodes: [Int], _ transport: any BackupTransport
    ) {
        (self.directory, self.cluster, self.nodes, self.transport) = (
            directory, cluster, nodes, transport
        )
    }

    // MARK: Listing, checking and pruning

    var makesSnapshots: Bool { BackupLocation(directory) == .snapshots }

    /// What the members that respond can see.
    public func look() -> BackupSurvey {
        // All members see the same bucket, so one lists it and the others their own folders.
        let orders = nodes.map { node -> (Int, JSON) in
            (node, BackupLocation.isBucket(directory) && node != nodes[0] ? ["own": true] : [:])
        }
        var survey = BackupSurvey([], cluster: cluster)
        _ = BackupCatalog.settled {
            survey = BackupSurvey(
                carryOut(orders, stopsAtFailure: false), cluster: cluster,
                areSnapshots: makesSnapshots)
            return (survey.catalog, survey.mayChange)
        }
        return survey
    }

    public func survey() throws(Failure) -> BackupSurvey {
        let survey = look()
        try Self.require(survey.blindSpots)
        guard !survey.catalog.sets.isEmpty else {
            throw Failure("no member found a backup in \(directory)")
        }
        return survey
    }

    /// Verifies the backup that a restore would take, in the folders of all its members.
    ///
    /// - Parameter wanted: a cluster. Without it or a name, this one if it has backups there.
    public func check(named name: String?, of wanted: String? = nil) throws(Failure) -> (
        choice: BackupChoice, reports: [JSON]
    ) {
        let survey = try survey()
        let hasOwn = survey.catalog.sets.contains { $0.note?.cluster == cluster && !$0.isPending }
        let choice: BackupChoice
        do throws(BackupRefusal) {
            choice = try survey.catalog.chooseForCluster(
                named: name, of: wanted ?? (hasOwn && name == nil ? cluster : nil))
        } catch {
            throw Failure("\(directory): \(error.reason)")
        }
        let reports = carryOut("check", of: choice.parts, survey)
        try Self.require(reports, or: "backup '\(choice.name)' failed verification: ")
        if let node = choice.parts.map({ survey.address(of: $0).reader }).first(
            where: survey.earlierReleases.contains)
        {
            throw Failure(
                "the file checksums of backup '\(choice.name)' match, but the release of node "
                    + "\(node) cannot check that it restores: upgrade that node")
        }
        return (choice, reports)
    }

    public func prune(keeping count: Int) throws(Failure) -> Pruned {
        let survey = look()
        try Self.require(survey.reports)
        let (catalog, inUse) = (survey.catalog, survey.namesInUse)
        let parts =
            inUse.contains("")
            ? [] : catalog.obsoleteParts(keeping: count, of: cluster, sparing: inUse)
        let reports = carryOut("drop", of: parts, survey)
        try Self.require(reports)
        return Pruned(
            partCount: parts.count, isVersioned: reports.contains { $0["versioned"] == true },
            sparedCount: catalog.obsoleteParts(keeping: count, of: cluster).count - parts.count,
            otherClusters: catalog.clusters.filter { $0 != cluster })
    }

    /// Has the first node carry out a restore, and returns its report, also after a failure.
    public func restore(_ order: JSON) -> JSON? {
        carryOut(nodes.prefix(1).map { ($0, order) }, stopsAtFailure: false).first
    }

    // MARK: Giving orders

    public func stop() -> [JSON] { nodes.map { ask($0, "DELETE", [:]) } }

    /// Has all nodes carry out the order, and returns their reports.
    func perform(_ order: JSON) throws(Failure) -> [JSON] {
        let reports = carryOut(nodes.map { ($0, order) }, stopsAtFailure: true)
        try Self.require(reports)
        return reports
    }

    static func require(_ reports: [JSON], or prefix: String = "") throws(Failure) {
        let failed = reports.filter { $0["state"] != "done" }
        guard failed.isEmpty else { throw Failure(prefix + reasons(of: failed)) }
    }

    static func reasons(of reports: [JSON]) -> String {
        reports.map {
            "node \($0["node"]?.integer ?? 0): \($0["reason"]?.string ?? "not finished")"
        }.joined(separator: "; ")
    }

    /// Has each part checked or dropped by a node that can read it. A node does one thing at a
    /// time, so this takes several rounds; it ends with the first round in which something fails.
    private func carryOut(_ task: String, of parts: [BackupPart], _ survey: BackupSurvey) -> [JSON]
    {
        let addresses = parts.map(survey.address(of:))
        let queues = nodes.map { node in addresses.filter { $0.reader == node } }
        var reports: [JSON] = []
        for round in 0..<(queues.map(\.count).max() ?? 0) {
            let orders = zip(nodes, queues).filter { round < $1.count }.map { node, queue in
                (node, JSON.object(queue[round].fields + [JSON.Member(task, true)]))
            }
            reports += carryOut(orders, stopsAtFailure: true)
            guard reports.allSatisfy({ $0["state"] == "done" }) else { break }
        }
        return reports
    }

    /// Has each node begin its order, and returns what they report at the end.
    func carryOut(_ orders: [(node: Int, order: JSON)], stopsAtFailure: Bool) -> [JSON] {
        var reports = orders.map(begin)
        var running = reports.indices.filter { reports[$0]["state"] != "failed" }
        var (mayStop, ms) = (stopsAtFailure, 5)
        while true {
            for index in running {
                reports[index] = poll(orders[index].node, reports[index]["operation"])
            }
            running.removeAll { !["copying", "checking"].contains(reports[$0]["state"]?.string) }
            guard !running.isEmpty else { return reports }
            if mayStop, reports.contains(where: { $0["state"] == "failed" }) {
                mayStop = false
                for index in running {
                    _ = ask(
                        orders[index].node, "DELETE", Self.selector(reports[index]["operation"]))
                }
            }
            transport.pause(ms: ms, reports)
            ms = min(2 * ms, Self.pollMsMax)
        }
    }

    private func begin(_ node: Int, _ order: JSON) -> JSON {
        let body = JSON.object([JSON.Member("directory", .string(directory))] + order.members)
        var report = ask(node, "POST", body)
        for _ in 1..<Self.ordersMax where isUnderWay && report["state"] == "failed" {
            transport.pause(ms: Self.pollMsMax, [])
            report = ask(node, "POST", body)
        }
        return report
    }

    private func poll(_ node: Int, _ operation: JSON?) -> JSON {
        let report = ask(node, "GET", operation.map(Self.selector))
        guard report["operation"] != nil, report["operation"] != operation else { return report }
        if let previous = report["previous"], previous["operation"] == operation { return previous }
        return Self.failure(of: node, "it has restarted, or has begun another backup operation")
    }

    private static func selector(_ operation: JSON?) -> JSON {
        operation.map { ["operation": $0] } ?? [:]
    }

    /// A node that does not respond, or refuses, has failed.
    private func ask(_ node: Int, _ method: String, _ body: JSON?) -> JSON {
        do { return try transport.ask(node, method, body) } catch {
            return Self.failure(of: node, error.reason)
        }
    }

    static func failure(of node: Int, _ reason: String) -> JSON {
        ["node": .integer(node), "state": "failed", "reason": .string(reason)]
    }
}
