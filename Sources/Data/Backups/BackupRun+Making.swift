public import MartletEssentials

extension BackupRun {
    public struct Made {
        public let name: String
        /// Of the members that have a part in it.
        public let reports: [JSON]
        /// How long writes were paused; nil if the parts are not of one instant.
        public let pauseMs: Int?
        /// How many chunks were stored again because the store had archived them.
        public var renewedChunkCount: Int {
            reports.reduce(0) { $0 + ($1["archived_chunks"]?.integer ?? 0) }
        }
        public internal(set) var pruned: Pruned?
        /// Of members that could not store their marker. The others' markers make the backup exist.
        var commitFailure: Failure?
    }

    private static let attemptsMax = 3
    private static let retryMs = 1000

    /// - Parameter isAtOneInstant: needs feature level 4.
    public mutating func make(named name: String?, keeping count: Int?, isAtOneInstant: Bool)
        throws(Failure) -> Made
    {
        var made: Made
        do {
            made = try isAtOneInstant ? makeAtOneInstant(name) : makeIndependently(name)
        } catch {
            let causes = leftOut.isEmpty ? "" : " (\(Self.reasons(of: leftOut)))"
            throw Failure("no backup was made: \(error.reason)\(causes)")
        }
        if let failure = made.commitFailure {
            throw Failure(
                "backup \(made.name) was made, but not every member has marked it complete: "
                    + failure.reason)
        }
        do {
            if let count { made.pruned = try prune(keeping: count) }
        } catch {
            throw Failure("backup \(made.name) is complete, but pruning failed: \(error.reason)")
        }
        return made
    }

    /// Nothing needs to be undone after a failure: the backup exists only from its commit on, and
    /// the next one uses the chunks that were stored.
    private mutating func makeAtOneInstant(_ wanted: String?) throws(Failure) -> Made {
        var responding: [Int] = []
        for node in nodes {
            do {
                _ = try transport.ask(node, "GET", nil)
                responding.append(node)
            } catch { leftOut.append(Self.failure(of: node, error.reason)) }
        }
        nodes = responding
        let name = try prepare(wanted)
        guard let first = nodes.first(where: { $0 == coordinator }) ?? nodes.first else {
            throw Failure("no member is ready")
        }
        isUnderWay = true
        let cutOrder: JSON = [
            "step": "cut", "members": .array(nodes.map(JSON.integer)),
            "region": region.map(JSON.string) ?? .null, "quick": .bool(isQuick),
        ]
        var cut = carryOut([(first, cutOrder)], stopsAtFailure: false)
        // All members seem slow to one that is slow itself.
        if coordinator == nil, nodes.count > 2, cut[0]["cause"] == "too_slow" {
            cut = carryOut([(nodes[1], cutOrder)], stopsAtFailure: false)
        }
        try Self.require(cut)
        let pinned = cut[0]["members"]?.elements.compactMap(\.integer) ?? nodes
        leftOut += nodes.filter { !pinned.contains($0) }.map {
            Self.failure(of: $0, "it responds too slowly")
        }
        nodes = pinned
        let members = JSON.array(nodes.map(JSON.integer))
        let id = cut[0]["cut"] ?? .null
        let reports = try perform([
            "step": "upload", "name": .string(name), "cut": id, "members": members,
            "time": cut[0]["time"] ?? .null,
        ])
        var made = Made(name: name, reports: reports, pauseMs: cut[0]["pause_ms"]?.integer)
        let order: JSON = ["step": "commit", "cut": id]
        let commits = carryOut(nodes.map { ($0, order) }, stopsAtFailure: false)
        do { try Self.require(commits) } catch {
            guard commits.contains(where: { $0["state"] == "done" }) else { throw error }
            made.commitFailure = error
        }
        return made
    }

    /// Finds a wrong destination before writes are paused. Returns the name.
    private mutating func prepare(_ wanted: String?, attempt: Int = 1) throws(Failure) -> String {
        let name = wanted ?? transport.newName
        let order: JSON = ["step": "prepare", "name": .string(name)]
        let reports = carryOut(nodes.map { ($0, order) }, stopsAtFailure: false)
        if wanted == nil, attempt < Self.attemptsMax,
            reports.contains(where: { $0["cause"] == "name_taken" })
        {
            transport.pause(ms: Self.retryMs, [])
            return try prepare(nil, attempt: attempt + 1)
        }
        func isExcused(_ report: JSON) -> Bool {
            ["unverified", "disk_stalled", "disk_low"].contains(report["cause"]?.string)
        }
        try Self.require(reports.filter { !isExcused($0) })
        leftOut += reports.filter(isExcused)
        nodes = zip(nodes, reports).filter { !isExcused($1) }.map(\.0)
        return name
    }

    /// The parts fit together only if all were made under one topology.
    private func makeIndependently(_ wanted: String?, attempt: Int = 1) throws(Failure) -> Made {
        let name = wanted ?? transport.newName
        let reports = carryOut(nodes.map { ($0, ["name": .string(name)]) }, stopsAtFailure: true)
        let epochs = reports.map {
            $0["backups"]?.elements.last { $0["name"] == .string(name) }?["epoch"]
        }
        let done = zip(nodes, reports).filter { $1["state"] == "done" }.map(\.0)
        if done == nodes, epochs.allSatisfy({ $0 == epochs[0] && $0 != nil }) {
            return Made(name: name, reports: reports, pauseMs: nil)
        }
        _ = carryOut(
            done.map { ($0, ["name": .string(name), "drop": true]) }, stopsAtFailure: false)
        // Another admin has begun in the same second, or members have changed.
        let mayRetry = reports.filter { $0["reason"]?.string != nil }.allSatisfy {
            $0["cause"] == "topology_changed" || $0["cause"] == "name_taken" && wanted == nil
        }
        guard mayRetry, attempt < Self.attemptsMax else {
            try Self.require(reports)
            throw Failure("the membership changed during the backup")
        }
        transport.pause(ms: Self.retryMs, [])
        return try makeIndependently(wanted, attempt: attempt + 1)
    }
}
