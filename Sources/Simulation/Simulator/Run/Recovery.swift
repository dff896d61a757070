internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// The liveness phase. The faults have ended, and within bounds of virtual time every request must
/// be answered, every queue be empty, and all replicas be equal.
struct Recovery {
    /// How long the cluster clock may take to follow clocks that were corrected.
    static let clocksMs: UInt64 = 12_000
    /// For the failure detectors to see all members alive.
    private static let reconnectMsMax: UInt64 = 30_000
    private static let restMsMax: UInt64 = 20_000
    private static let intentsMsMax: UInt64 = 5000
    private static let comparingMsMax: UInt64 = 60_000
    static let purgingMsMax = 30_000
    /// How long a restored single node listens for other members before it serves.
    private static let listeningMs: UInt64 = 2100
    /// Until the sweeper has come to an expired key or field.
    private static let sweeperMs: UInt64 = 1600

    let scene: Scene
    let plan: Plan
    let workloads: [any Workload]
    let scanner: Scanner
    private var cluster: Cluster { scene.cluster }

    func run() {
        for workload in workloads { workload.finishChanges() }
        guard !scene.isBroken, reconnects() else { return }
        // Operators come last in the list, and clients may be waiting for them.
        for workload in workloads.reversed() { workload.finish() }
        guard !scene.isBroken else { return }
        // All TTLs end, by every clock.
        let errorMs = min(UInt64(cluster.clockErrors.spreadMs), Self.clocksMs)
        cluster.wait(ms: errorMs + UInt64(CommandGenerator.ttlMsMax) + Self.sweeperMs)
        if isUnverifiedAlone { cluster.wait(ms: Self.listeningMs) }
        guard comesToRest() else { return }
        // A delayed proposal may have changed the placement after its operator had finished.
        if let topology = cluster.epochs.newest { cluster.follow(topology) }
        // A write that was just acknowledged may still be on its way to other replicas.
        cluster.wait(ms: 100)
        awaitIntents()
        guard deliversHints() else { return }
        scene.settledNs = cluster.timeNs
        cluster.observer?(.drained)
        guard compares() else { return }
        for workload in workloads { workload.readAll() }
        readEverything()
        // Repairing a corrupt copy adds an event, and reads carry none to other regions.
        if plan.regions != nil, !scene.isBroken, !compares() { return }
        scanner.scanAll()
        cluster.wait(ms: 500)
        awaitExpiry()
        awaitIntents()
        awaitEmptyQueues()
        if comesToRest() { scanner.countKeys() }
        // A node may just have begun to delete its old commit records.
        awaitEmptyQueues()
    }

    /// The sweeper frees every expired value without help.
    private func awaitExpiry() {
        scene.wait(.expiryIndexed, msMax: Self.restMsMax) {
            cluster.expiredCopies.first.map { "\(cluster.text($0.key, on: $0.node)) is not freed" }
        }
    }

    /// A replica that has missed a notice finishes its intent after a second, once it is verified.
    private func awaitIntents() {
        cluster.wait(msMax: Self.intentsMsMax, stepMs: 100) {
            cluster.shards.allSatisfy { $0.plane.occupancy != .locked }
        }
    }

    /// A fetch whose request was lost pins its entry until it times out, and background work may
    /// be waiting for the disk.
    func awaitEmptyQueues() {
        cluster.wait(msMax: Self.restMsMax, stepMs: 100) {
            cluster.shards.allSatisfy {
                $0.plane.leftovers.isEmpty && $0.plane.inFlightCount == 0
                    && $0.plane.parkedCount == 0 && $0.pass.heldCount == 0
                    && $0.plane.logStatistics.entries == 0
            }
        }
    }

    @discardableResult
    func reconnects() -> Bool {
        scene.wait(.allReachable, msMax: Self.reconnectMsMax) {
            if !areAllAlive { return "a member is suspected or declared dead" }
            if !cluster.mail.areAllInReach { return "two members are not connected" }
            return cluster.governance.areClocksSound ? nil : "a member distrusts its clock"
        }
    }

    private func comesToRest() -> Bool {
        scene.wait(.comesToRest, msMax: Self.restMsMax) {
            if cluster.clients.openCount > 0 || workloads.contains(where: \.isBusy) {
                return "a request has no reply"
            }
            if cluster.timeNs < cluster.lastStragglerNs { return "a message is very late" }
            if !areAllAlive { return "a member is suspected or declared dead" }
            if cluster.mayChange { return "a topology change is pending" }
            return cluster.hasTransactions ? "a transaction is unfinished" : nil
        }
    }

    private func deliversHints() -> Bool {
        scene.wait(.hintsDelivered, msMax: Self.restMsMax) {
            cluster.members.first(where: \.disk.hasHints).map { "\($0.name) still has hints" }
        }
    }

    private var isUnverifiedAlone: Bool {
        cluster.members.count == 1 && !cluster.members[0].disk.gaps.isEmpty
    }

    private var areAllAlive: Bool { cluster.members.allSatisfy(cluster.isSeenAlive) }

    // MARK: Tombstone GC and anti-entropy

    /// All tombstones are purged, and the replicas are equal afterwards.
    func checkPurge() {
        // A restored single node purges nothing until an operator confirms that it is alone.
        guard cluster.options.comparesTrees, cluster.options.purgeRestMs < Self.purgingMsMax,
            !isUnverifiedAlone
        else { return }
        // A purge waits until the clock has passed the timestamps, which a flush moves ahead.
        var waitedMs = -Int(cluster.shards.map(\.plane.maintenanceStatus.stampsAheadMs).max() ?? 0)
        let pruned = scene.prunedPartitions
        scene.shares.noteExcuse(.contextPruned, .tombstonesGo, count: pruned.count)
        func hasTombstones(_ node: Machine) -> Bool {
            node.disk.tombstones.contains {
                !pruned.contains(cluster.partitioning.partition(of: $0))
            }
        }
        while let left = cluster.members.first(where: hasTombstones) {
            guard waitedMs < Self.purgingMsMax else {
                let obstacles = cluster.shards.flatMap(\.plane.maintenanceStatus.heldBack).prefix(4)
                return scene.fail(.tombstonesGo, "\(left.name) still has tombstones: \(obstacles)")
            }
            // A tombstone that its leader lacks needs anti-entropy, and restarts reset its period.
            if (0..<100).contains(waitedMs - Self.purgingMsMax / 2) { hurryRepair() }
            cluster.wait(ms: 100)
            waitedMs += 100
        }
        _ = compares()
    }

    /// Anti-entropy finds every two replicas of a partition equal.
    private func compares() -> Bool {
        guard cluster.options.comparesTrees else { return true }
        guard compareOnce() else { return false }
        // A replica that receives a key that it had purged adds an event, which needs another
        // round.
        guard RepairChecker.look(scene).defects.isEmpty || compareOnce() else { return false }
        cluster.observer?(.compared)
        return true
    }

    private func hurryRepair() {
        let periodNs: UInt64 = 1_000_000_000
        for node in cluster.members {
            for shard in 0..<cluster.shardCount(node.index) {
                cluster.post(
                    .maintenanceSettingsChanged(
                        periodNs: periodNs, scrubNs: 2_000_000_000,
                        purgeRestNs: UInt64(cluster.options.purgeRestMs) * 1_000_000),
                    to: node.index, shard: shard)
            }
        }
    }

    private func compareOnce() -> Bool {
        let starts = cluster.members.map { (node: $0, ns: cluster.now($0.index).monotonicNs) }
        hurryRepair()
        var left: [(partition: PartitionID, peer: NodeNumber)] = []
        var excusedCount = 0
        let dueNs = cluster.timeNs + Self.restMsMax * 1_000_000
        cluster.wait(msMax: Self.comparingMsMax, stepMs: 50) {
            let all = starts.flatMap { node, ns in
                (node.process?.shards ?? []).flatMap {
                    $0.plane.maintenanceStatus.uncompared(sinceNs: ns)
                }
            }
            let pruned = cluster.timeNs < dueNs ? [] : scene.prunedPartitions
            left = all.filter { !pruned.contains($0.partition) }
            excusedCount = all.count - left.count
            return left.isEmpty
        }
        scene.shares.noteExcuse(.contextPruned, .repairFinishes, count: excusedCount)
        guard !left.isEmpty, !cluster.isBroken else { return left.isEmpty }
        cluster.observer?(.compared)
        scene.fail(.repairFinishes, "\(left.count) still differ: \(left.prefix(4))")
        return false
    }

    // MARK: Final reads

    private var allReplicas: ConsistencyOverride {
        ConsistencyOverride(
            exactly: Consistency(
                r: max(plan.options.n, cluster.placement.replicaCount), w: 1, timeoutMs: 5000))
    }

    /// A read at ALL merges what the replicas hold and repairs them. One is made of each key, by
    /// one node: another one might read a merge that was never repaired.
    private func readEverything() {
        let nodes = cluster.members.map(\.index)
        for key in scene.history.keys {
            let one = scene.random.pick(nodes)
            // Where contexts are cut, what was replaced may come back as a sibling when replicas
            // meet: then it takes more than one read.
            // A read of a local key repairs only its own region.
            let others = (cluster.options.regions?.sizes.indices ?? 0..<0)
                .filter { $0 != cluster.region(of: one) }
                .compactMap { cluster.members(in: $0).first?.index }
            for node in scene.mayBePruned(key) ? nodes : [one] + others {
                check([cluster.submit(Self.read(key, by: "DGET"), at: node, allReplicas)])
            }
            guard !scene.isBroken else { return }
        }
        cluster.wait(ms: 200)
        let groups = plan.isTight ? nodes.map { [$0] } : [nodes]
        for key in scene.history.keys {
            for group in groups {
                check(group.map { cluster.submit(Self.read(key, by: "GET"), at: $0) })
            }
            guard !scene.isBroken else { return }
        }
    }

    /// - Parameter command: for a string.
    private static func read(_ key: ObjectKey, by command: String) -> [[UInt8]] {
        [Array((mayHavePages(key) ? "DUMP" : command).utf8), key.bytes]
    }

    private static func mayHavePages(_ key: ObjectKey) -> Bool {
        CollectionKey(key) != nil || RegionKey(key) != nil
    }

    /// With nothing wrong any more, everything must succeed. But a lost page may be discovered only
    /// now, by the command or by a scrub, and its replica refuses reads until it is repaired.
    private func check(_ numbers: [UInt64], mayDiscoverLoss: Bool = true) {
        cluster.wait(ms: 20)
        guard comesToRest() else { return }
        for number in numbers {
            let request = cluster.clients[number]
            guard case .error(let text) = request.reply else { continue }
            if mayDiscoverLoss, case let key = ObjectKey(request.words[1]),
                Self.mayHavePages(key), text.hasPrefix("NOQUORUM"),
                scene.replicas(of: key).contains(where: { scene.damage.isCorrupted(key, on: $0) })
            {
                cluster.wait(ms: 200)
                let retry = cluster.submit(request.words, at: request.node, allReplicas)
                check([retry], mayDiscoverLoss: false)
                continue
            }
            scene.fail(.availability, "\(Text.show(request.words[1])): \(text)")
        }
    }

}
