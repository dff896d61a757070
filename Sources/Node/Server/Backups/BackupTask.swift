internal import MartletAdmin
internal import MartletBackupStore
internal import MartletBackups
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlatform
internal import MartletSettings
internal import MartletStorage
internal import Synchronization

/// One `BackupOrder` being carried out, on the keeper's thread.
final class BackupTask {
    /// Between two looks at what clients notice.
    private static let lookNs: UInt64 = 100_000_000

    let order: BackupOrder
    let keeper: BackupKeeper
    let store: any ObjectStore
    /// When what was copied so far should have been, at the rate.
    private var dueNs: UInt64 = 0
    private var lookedNs: UInt64 = 0
    private var bytesPerSecond = 1

    init(_ order: BackupOrder, _ keeper: BackupKeeper) throws(StorageError) {
        (self.order, self.keeper) = (order, keeper)
        store = try MemberFolder.store(at: order.directory, keeper.services.configuration.current) {
            keeper.state.withLock { $0.stopReason != nil }
        }
    }

    var services: NodeServices { keeper.services }
    var topology: Topology { services.reachability.current.topology }
    private var owner: Int { order.node ?? keeper.node }
    var folder: MemberFolder { MemberFolder(BackupPart.folder(ofNode: owner), in: store) }

    func run() throws(StorageError) {
        switch order.task {
        case .prepare(let name):
            try requireLevel(for: "a backup of one instant")
            return try prepare(name)
        case .cut(let members, let region): return try cut(members, in: region)
        case .upload(let name, let cut, let members):
            return try upload(name, cut: cut, members: members)
        case .commit(let cut): return try commit(cut)
        case .restore(let selection): return try OnlineRestore(selection, self).run()
        case .make(let name): try makeAlone(name)
        case .drop(let name): try remove([try find(name)].contains)
        case .dropNumber(let number): try remove { $0 == number }
        case .keep(let count):
            var parts = try folder.parts()
            try folder.chunked.noteCorruption(in: &parts)
            let oldest =
                parts.filter { $0.damage == nil && !$0.isPending }.suffix(count).first?.number ?? 0
            try remove { $0 < oldest }
        case .check(let name): try folder.verify(find(name), noteRead)
        case .checkNumber(let number): try folder.verify(number, noteRead)
        case .list, .listOwn:
            var parts = try order.task == .list ? MemberFolder.parts(in: store) : folder.parts()
            for name in Set(parts.map(\.folder)) {
                try ChunkedFolder(name, in: store).noteCorruption(in: &parts)
            }
            report { $0.parts = parts }
            return show(parts.filter { $0.folder == BackupPart.folder(ofNode: owner) })
        }
        show(try folder.parts())
    }

    func requireLevel(for subject: String) throws(StorageError) {
        guard case let level = topology.featureLevel, level < .consistentBackups else { return }
        throw .refused(reason: FeatureLevel.consistentBackups.refusal(of: subject, at: level))
    }

    /// The number of the newest of that name, or of the newest of all, even if it is damaged.
    private func find(_ name: String?) throws(StorageError) -> Int {
        if let part = try folder.parts().last(where: {
            !$0.isPending && (name == nil || $0.note?.name == name)
        }) {
            return part.number
        }
        throw .refused(reason: "\(folder.title) has no backup" + (name.map { " '\($0)'" } ?? ""))
    }

    /// A folder is changed only if it belongs to that member of this cluster.
    func ownParts() throws(StorageError) -> [BackupPart] {
        let (parts, cluster) = (try folder.parts(), topology.clusterID.description)
        guard parts.compactMap(\.note).allSatisfy({ $0.cluster == cluster && $0.node == owner })
        else {
            throw .refused(reason: "\(folder.title) has backups of another cluster")
        }
        return parts
    }

    private func remove(_ isRemoved: (_ number: Int) -> Bool) throws(StorageError) {
        for part in try ownParts() where isRemoved(part.number) { try folder.remove(part.number) }
        // Another member may be uploading. It collects its own garbage after its next backup.
        guard
            owner == keeper.node
                || !topology.activeMembers.contains(where: { $0.number.rawValue == owner })
        else { return }
        try folder.chunked.collectGarbage()
    }

    // MARK: Progress

    func report(_ change: (inout BackupReport) -> Void) {
        keeper.state.withLock { change(&$0.report) }
    }

    func show(_ parts: [BackupPart]) {
        report {
            $0.backups = parts.filter { $0.damage == nil && !$0.isPending }.map {
                .init(
                    name: $0.note?.name ?? "", time: $0.time, epoch: $0.note?.epoch ?? 0,
                    files: $0.files, bytes: $0.bytes)
            }
        }
    }

    /// Counts the bytes, and holds those that were transferred to the rate of background work.
    func noteRead(_ bytes: Int, isCopied: Bool) throws(StorageError) {
        guard bytes > 0 else { return try pause(ns: 0) }
        report {
            $0.figures["done_bytes", default: 0] += bytes
            $0.copiedBytes += isCopied ? bytes : 0
        }
        let nowNs = SystemClock.monotonicNs()
        if nowNs - lookedNs > Self.lookNs {
            (lookedNs, bytesPerSecond) = (nowNs, max(1, services.leaseBackgroundRate()))
        }
        // What a pause has cost is not made up for.
        dueNs = max(dueNs, nowNs - min(nowNs, Self.lookNs))
        if isCopied { dueNs += UInt64(bytes) * 1_000_000_000 / UInt64(bytesPerSecond) }
        try pause(ns: dueNs - min(dueNs, nowNs))
    }

    /// Throws as soon as the task is to end.
    func pause(ns: UInt64) throws(StorageError) {
        for left in stride(from: Int(ns / 1000), through: 0, by: -Int(Self.lookNs / 1000)) {
            if let reason = keeper.state.withLock({ $0.stopReason }) {
                throw .refused(reason: reason)
            }
            if left > 0 { SystemClock.sleep(us: UInt32(min(left, Int(Self.lookNs / 1000)))) }
        }
    }
}
