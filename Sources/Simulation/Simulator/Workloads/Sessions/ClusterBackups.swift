internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords
internal import MartletSessions

/// Makes backups of the whole cluster now and then, and restores the keys of sessions from them.
final class ClusterBackups {
    struct Restored {
        let startNs: UInt64
        let endNs: UInt64
        let lacksMembers: Bool
        var hasCorruption = false
        /// Looked up and never iterated.
        var contents: [String: [String]] = [:]
    }

    /// One member's pinned disk.
    private final class Part: BackupRecords, @unchecked Sendable {
        let disk: Disk

        init(_ disk: Disk) { self.disk = disk }

        func scan(_ family: Family, from start: [UInt8], _ visit: (Record) -> Bool) -> Bool {
            let cells = disk.records.cells
            let records =
                family == .objects && start.count > 8
                ? RecordKey.head(ofCell: start.span).map { head in
                    cells.names(ofHead: head).filter { $0.starts(with: start) }.map {
                        Record(key: $0, value: cells[$0] ?? [])
                    }
                } : nil
            let end = [UInt8](repeating: 0xFF, count: 16)
            _ = (records ?? disk.scan(family, from: start, to: end, .unlimited).records).allSatisfy(
                visit)
            return family != .objects || !disk.hasDamage(from: start, to: end)
        }

        func read(_ key: [UInt8], mayBlock: Bool) -> [UInt8]? { disk.records.cells[key] }
        func snapshot() -> any PageStorage { self }
    }

    private let cluster: Cluster
    private var random: SeededRandom
    private var lastCut: UInt64 = 0
    private var dueNs: UInt64 = 0
    private(set) var all: [Restored] = []

    init(_ cluster: Cluster, seed: UInt64) {
        (self.cluster, random) = (cluster, SeededRandom(seed: seed))
    }

    func step() {
        guard cluster.timeNs >= dueNs, random.oneIn(40),
            let host = cluster.members.randomElement(using: &random)?.process?.sessions.hosts.first
        else { return }
        lastCut += 1
        dueNs = cluster.timeNs + 2_000_000_000
        let (cut, startNs, topology) = (lastCut, cluster.timeNs, host.topology)
        // The coordinator may also leave out a member that is running.
        let members = topology.activeMembers.map(\.number).filter {
            $0 == host.number || host.canReach($0) && !random.oneIn(12)
        }
        // Limits within the network's usual delays make some members slow.
        let tolerance = BackupCut.Tolerance(
            responseMsMax: [1, 5, 300, 300].randomElement(using: &random) ?? 0, leavesOut: true)
        host.post { [weak self, unowned host] in
            BackupCut.make(cut, of: members, tolerance, from: host.desk) { outcome in
                let disks = self?.cluster.pinnedDisks.removeValue(forKey: cut) ?? [:]
                guard let self, case .made(_, let members) = outcome else { return }
                self.dueNs = 0
                let backup = Restored(
                    startNs: startNs, endNs: self.cluster.timeNs,
                    lacksMembers: members.count < host.topology.members.count)
                self.restore(members.compactMap { disks[$0] }, as: backup)
            }
        }
    }

    private func restore(_ disks: [Disk], as empty: Restored) {
        let flushStamp = disks.compactMap { $0.facts.topology?.flushStamp }.max() ?? 0

        var (backup, merge) = (
            empty,
            BackupMerge(
                disks.map(Part.init), flushStamp: flushStamp, verifiesPages: true)
        )
        while let (key, object) = merge.next(
            where: { $0.database == KeyGroup.database }, maySkip: { _ in false })
        {
            let values: [[UInt8]] =
                switch object?.view(nowMs: 0)?.value {
                case .string(let value): [value]
                case .list(let values), .set(let values): values
                default: []
                }
            backup.contents[String(decoding: key.bytes, as: UTF8.self), default: []] += values.map {
                String(decoding: $0, as: UTF8.self)
            }
        }
        backup.hasCorruption = merge.failedPart != nil
        all.append(backup)
    }
}
