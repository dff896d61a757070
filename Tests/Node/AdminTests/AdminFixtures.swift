import MartletAccessControl
import MartletEssentials
import MartletMembership
import MartletPlacement
import MartletRESP
import Synchronization

@testable import MartletAdmin

/// A node that answers the same always, or not at all.
final class FixedBackend: AdminBackend {
    private let failure: Synchronization.Mutex<AdminError?>

    private static let settings = QuorumReport(r: 2, w: 2, pr: 0, pw: 0, dw: 0)

    init(failing failure: AdminError? = nil) { self.failure = Synchronization.Mutex(failure) }

    var unreadiness: String? { failure.withLock { $0?.description } }
    var reasonToAvoid: String? { unreadiness }

    private func check() throws(AdminError) {
        if let error = failure.withLock({ $0 }) { throw error }
    }

    func status() throws(AdminError) -> StatusReport {
        try check()
        let member = StatusReport.Member(
            id: "0a", number: 1, clientAddress: "127.0.0.1:7379", peerAddress: "127.0.0.1:7380",
            adminAddress: "127.0.0.1:7381", zone: "a", weight: 100, isReachable: true,
            liveness: "alive", vnodes: 192, vnodesWanted: 128, firstPlaces: 64)
        var other = member
        other.id = "0b"
        other.number = 2
        other.isReachable = false
        other.liveness = "dead"
        other.vnodes = 64
        other.isLeaving = true
        return StatusReport(
            clusterID: "0c", number: 1, id: "0a", uptimeSeconds: 61, unreadiness: nil, epoch: 3,
            consensus: StatusReport.Consensus(
                term: 4, leader: 1, voters: [1, 2], learners: [], votersHeard: 2, commitIndex: 9,
                lastIndex: 10, logBytes: 11),
            partitions: 64, n: 3, r: 2, w: 2, shards: 2, connectedClients: 4, keys: 5,
            memoryBytes: 6, diskFreeBytes: 7, diskState: "ample", uncleanStarts: 8,
            members: [member, other],
            views: [
                StatusReport.View(node: 1, sees: [(2, "dead")]),
                StatusReport.View(node: 2, sees: nil),
            ])
    }

    func ring() throws(AdminError) -> RingReport {
        try check()
        let node = RingReport.Holder(
            number: 1, clientAddress: "127.0.0.1:7379", zone: "a", weight: 100, vnodes: 2,
            vnodesAsked: 2.5, firstPlaces: 1, firstPlacesAsked: 1)
        return RingReport(epoch: 3, n: 3, zoneViolations: 0, nodes: [node], table: [[1], [1]])
    }

    func backup(operation: Int?) throws(AdminError) -> BackupReport {
        try check()
        var report = BackupReport(node: 1)
        report.state = .done
        report.folder = "/backups/node-1"
        report.name = "monday"
        report.copiedBytes = 65_536
        report.milliseconds = 9
        report.figures["operation"] = operation
        if operation == 13 {
            (report.reason, report.previous) = ("key 'private'", ["reason": "key 'private'"])
            report.details["left_out"] = [["key": "private"]]
        }
        report.backups = [
            BackupReport.Backup(name: "monday", time: 7, epoch: 3, files: 5, bytes: 70_000)
        ]
        return report
    }

    func beginBackup(_ order: BackupOrder) throws(AdminError) -> BackupReport {
        var report = try backup(operation: nil)
        report.state = .copying
        report.folder = order.directory
        return report
    }

    func stopBackup(operation: Int?) throws(AdminError) -> BackupReport {
        try backup(operation: operation)
    }

    func planRemoval(
        _ removal: Removal, of words: [String]
    ) throws(AdminError) -> RemovalReport {
        try check()
        return RemovalReport(
            nodes: words.map {
                RemovalReport.RemovedMember(
                    number: Int($0) ?? 0, id: "0c", peerAddress: "x:1", vnodes: 2)
            }, epoch: 4, isMade: false, obstacle: removal == .recover ? "it is not lost" : nil,
            consequences: ["It is gone."])
    }

    func remove(_ removal: Removal, _ words: [String]) throws(AdminError) -> RemovalReport {
        var report = try planRemoval(removal, of: words)
        if let obstacle = report.obstacle { throw .refused(obstacle) }
        report.isMade = true
        return report
    }

    func transfers() throws(AdminError) -> TransferReport {
        try check()
        let node = TransferReport.Party(
            number: 4, clientAddress: "x:1", isLeaving: false, vnodes: 83, vnodesWanted: 192,
            vnodesToGet: 109, vnodesToGive: 0)
        let partition = TransferReport.Partition(
            number: 17, from: 1, to: 4, stage: .filling, waitsFor: [3])
        return TransferReport(epoch: 9, isMoving: true, nodes: [node], underWay: [partition])
    }

    func leave(_ words: [String]) throws(AdminError) -> TransferReport {
        guard words == ["3", "0c"] else { throw .refused("say which nodes") }
        return try transfers()
    }

    func split(into partitions: Int) throws(AdminError) -> TransferReport {
        guard partitions == 512 else { throw .refused("partitions can be split and not merged") }
        return try transfers()
    }

    /// Node 1 in `eu`, which is two seconds ahead of node 2 in `us` and cannot reach it.
    func regions() throws(AdminError) -> RegionReport {
        try check()
        func member(_ index: UInt64, _ region: String) -> MemberDescription {
            MemberDescription(
                id: UniqueID(high: 0, low: index),
                addresses: MemberAddresses(
                    peer: "a:\(index)", client: "b:\(index)", admin: "c:\(index)"),
                zone: "z", weight: 100, site: Site(region: region))
        }
        var topology = Topology.founded(
            by: member(1, "eu"), clusterID: UniqueID(high: 0, low: 9), n: 1, partitions: 64)
        let changes: [TopologyChange] = [
            .join(member(2, "us")), .region(.add("us", defaultScope: .local)),
        ]
        for change in changes {
            do throws(TopologyRefusal) {
                topology = try topology.applying(change, clusterIsEmpty: true)
            } catch {
                throw .refused(error.description)
            }
        }
        let own: JSON = ["regions": ["us": ["lag_seconds": 2.0, "backlog_records": 7]]]
        return RegionReport(
            topology, at: NodeNumber(rawValue: 1), reachable: [],
            StatisticsReport(nodes: [(number: 1, statistics: own), (number: 2, statistics: nil)]))
    }

    func changeRegions(_ change: RegionChange) throws(AdminError) -> TransferReport {
        guard change == .add("us", defaultScope: .local) else { throw .refused("another change") }
        return try transfers()
    }

    func replicate(_ n: Int) throws(AdminError) -> TransferReport {
        guard n == 5 else { throw .refused("n is 1 to 9") }
        return try transfers()
    }

    func weigh(_ word: String, weight: Int) throws(AdminError) -> TransferReport {
        guard word == "3", weight == 200 else { throw .refused("a weight is 1 to 10000") }
        return try transfers()
    }

    func rezone(_ word: String, zone: String) throws(AdminError) -> TransferReport {
        guard word == "3", zone == "b" else { throw .refused("no member") }
        return try transfers()
    }

    func replace(_ lost: String, by heir: String) throws(AdminError) -> TransferReport {
        guard lost == "3", heir == "4" else { throw .refused("no member") }
        return try transfers()
    }

    func plan() throws(AdminError) -> TransferReport { try transfers() }

    func preview(_ dryRun: DryRun) throws(AdminError) -> TransferReport {
        var report = try transfers()
        (report.isDryRun, report.refusal) = (true, "\(dryRun)")
        return report
    }

    func steer(_ order: MovePlan.Order, plan: UInt64?) throws(AdminError) -> TransferReport {
        guard plan ?? 9 == 9 else { throw .refused("no such plan to \(order)") }
        return try transfers()
    }

    func indexes() throws(AdminError) -> [IndexReport] {
        try check()
        let definition = IndexDefinition(
            token: 1, name: Array("books".utf8), isJSON: true, prefixes: [Array("book:".utf8)],
            arguments: [])
        return [
            IndexReport(
                definition, fields: [(Array("year".utf8), "NUMERIC")], partitions: (64, 16),
                queries: (5, 1))
        ]
    }

    func hints() throws(AdminError) -> HintReport {
        try check()
        let target = HintReport.Target(
            number: 2, clientAddress: "127.0.0.1:7389", isReachable: true, isDelivering: true,
            records: 100, bytes: 6400, oldestSeconds: 9, rate: 30, delivered: 50,
            dirtyPartitions: [7, 8])
        return HintReport(number: 1, bytesMax: 1 << 30, ageSecondsMax: 3600, targets: [target])
    }

    func repair(listsPartitions: Bool) throws(AdminError) -> RepairReport {
        try check()
        let work = RepairReport.Work(segments: 3, keys: 5, bytes: 600)
        let peer = RepairReport.Peer(
            number: 2, clientAddress: "127.0.0.1:7389", isReachable: true, partitions: 256,
            underWay: 1, verified: 255, oldestSeconds: 9, staleSeconds: 700, work: work,
            heldBack: [(.hints, 1)])
        let pair = RepairReport.Pair(
            partition: 17, node: 2, isUnderWay: false, verifiedSeconds: nil, differsSeconds: 8,
            obstacle: .hints, work: work)
        return RepairReport(
            number: 1, periodSeconds: 300, keysRepaired: 5, bytesRepaired: 600, peers: [peer],
            tombstones: RepairReport.Tombstones(
                count: 40, purged: 7,
                heldBack: [.init(node: 2, obstacle: .unreachable, partitions: 3)]),
            pairs: listsPartitions ? [pair] : nil)
    }

    func compareNow(_ order: RepairOrder) throws(AdminError) -> RepairReport {
        guard order.node ?? 2 == 2 else { throw .refused("there is no other member") }
        var report = try repair(listsPartitions: order.part != .all)
        report.begun = RepairReport.Begun(now: 0, later: 1, nodes: [2])
        return report
    }

    func runKeysCommand(_ arguments: [[UInt8]], as _: User) throws(AdminError) -> Reply {
        try check()
        return .map([.bulk("arguments"), .array(arguments.map { .bulk($0) })])
    }

    func explain(key: [UInt8], in _: Database) throws(AdminError) -> KeyReport {
        try check()
        guard key.count <= 100 else { throw .refused("a key has at most 100 bytes") }
        let object = KeyReport.Replica.Object(
            context: "1@5:2", digest: "00000000000000ff", type: "string", siblings: 2,
            valueBytes: 3, expiresAtMs: 99,
            timestamp: "5.0@1")
        var tombstone = object
        tombstone.siblings = 0
        tombstone.type = nil
        let copies: [KeyReport.Replica.Copy] = [
            .object(object), .object(tombstone), .none, .unknown("no answer"),
        ]
        return KeyReport(
            key: key, slot: 15495, position: 0xF21D, partition: 242,
            replicas: copies.enumerated().map { index, copy in
                KeyReport.Replica(
                    number: index + 1, clientAddress: "x:1", zone: "a", isReachable: true,
                    copy: copy)
            }, fallbacks: [5], keyspace: key.first == 0x63 ? [0x63, 0xFF] : nil,
            quorums: QuorumReport(r: 1, w: 2, pr: 0, pw: 0, dw: 3))
    }

    func keyspaces() throws(AdminError) -> KeyspaceReport {
        try check()
        return KeyspaceReport(epoch: 7, n: 3, settings: Self.settings, keyspaces: [])
    }

    func setKeyspace(
        prefix: [UInt8], _ quorums: Quorums, n: Keyspace.Replicas?, mode: Keyspace.Mode?,
        atomicity: Keyspace.AtomicitySetting?, scope: Keyspace.ScopeSetting?
    ) throws(AdminError) -> KeyspaceReport {
        try check()
        let keyspace = Keyspace(
            prefix: prefix, quorums: quorums, mode: mode?.mode, scope: scope?.scope)
        return KeyspaceReport(epoch: 8, n: 3, settings: Self.settings, keyspaces: [keyspace])
    }

    func setDatabase(_ database: Database, isLinearizable: Bool) throws(AdminError)
        -> KeyspaceReport
    {
        var report = try keyspaces()
        report.linearizableDatabases = isLinearizable ? [database] : []
        return report
    }

    func setBound(_ update: SizeBound.Update, after change: TopologyChange?) throws(AdminError)
        -> KeyspaceReport
    {
        try keyspaces()
    }

    func setChangePolicy(_ policy: ChangeStream.Policy) throws(AdminError) -> KeyspaceReport {
        try keyspaces()
    }

    func unsetKeyspace(prefix: [UInt8]) throws(AdminError) -> KeyspaceReport {
        try check()
        guard prefix == [0xFF] else { throw .refused("no keyspace has this prefix") }
        return try keyspaces()
    }

    func statistics() throws(AdminError) -> StatisticsReport {
        try check()
        return StatisticsReport(nodes: [(1, ["commands": 7]), (2, nil)])
    }

    func upgrade() throws(AdminError) -> UpgradeReport {
        try check()
        return UpgradeReport(level: .lowest, highestLevel: .highest, members: [])
    }

    func finalizeUpgrade() throws(AdminError) -> UpgradeReport { try upgrade() }

    func metrics() throws(AdminError) -> [Metric] {
        try check()
        return [
            .counter("martlet_requests_total", "Requests.", 7),
            .gauge("martlet_memory_bytes", "Memory.", 1.5),
        ]
    }
}
