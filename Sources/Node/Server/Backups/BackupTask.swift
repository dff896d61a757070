internal import MartletAdmin
internal import MartletBackupStore
internal import MartletBackups
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlatform
internal import MartletSettings
internal import MartletStorage

/// One `BackupOrder` being carried out, on the keeper's thread for its lane.
final class BackupTask {
    /// Between two looks at what clients notice.
    private static let lookNs: UInt64 = 100_000_000

    let operation: BackupOperation
    let keeper: BackupKeeper
    let store: any ObjectStore
    /// When what was copied so far should have been, at the rate.
    private var dueNs: UInt64 = 0
    private var lookedNs: UInt64 = 0
    private var bytesPerSecond = 1

    init(_ operation: BackupOperation, _ keeper: BackupKeeper) throws(StorageError) {
        (self.operation, self.keeper) = (operation, keeper)
        store = try MemberFolder.store(
            for: operation.order, keeper.services.configuration.current
        ) { operation.stopReason != nil }
    }

    var order: BackupOrder { operation.order }
    var services: NodeServices { keeper.services }
    var topology: Topology { services.reachability.current.topology }
    private var owner: Int { order.node ?? keeper.node }
    var folder: MemberFolder { MemberFolder(BackupPart.folder(ofNode: owner), in: store) }

    func run() throws(StorageError) {
        switch order.task {
        case .prepare(let name):

            return try prepare(name)
        case .cut(let members, let region, let isQuick):
            return try cut(members, in: region, isQuick: isQuick)
        case .upload(let name, let cut, let members, let time):
            return try upload(name, cut: cut, members: members, time: time)
        case .commit(let cut): return try commit(cut)
        case .restore(let selection): return try OnlineRestore(selection, self).run()
        case .make(let name): try makeAlone(name)
        case .drop(let name): try remove([try find(name)].contains)
        case .dropNumber(let number): try remove { $0 == number }
        case .keep(let count):
            var parts = try folder.parts()
            try folder.chunked.noteUnreadableChunks(in: &parts)
            let oldest =
                parts.filter { $0.damage == nil && !$0.isPending }.suffix(count).first?.number ?? 0
            let inUse = keeper.namesInUse
            let spared = parts.filter { inUse.contains("") || inUse.contains($0.note?.name ?? "") }
            try remove { number in number < oldest && !spared.contains { $0.number == number } }
        case .check(let name): try check(find(name))
        case .checkNumber(let number): try check(number)
        case .list, .listOwn: return try list()
        }
        show(try folder.parts())
    }

    private func list() throws(StorageError) {
        let begunNs = SystemClock.monotonicNs()
        var parts = try order.task == .list ? MemberFolder.parts(in: store) : folder.parts()
        for name in Set(parts.map(\.folder)) {
            try ChunkedFolder(name, in: store).noteUnreadableChunks(in: &parts)
        }
        let (inUse, hasChanged) = (keeper.namesInUse, keeper.hasChangedBackups(sinceNs: begunNs))
        report {
            $0.parts = parts
            if !inUse.isEmpty { $0.details["in_use"] = .array(inUse.map(JSON.string)) }
            if hasChanged || order.isAboutSnapshots { $0.figures["concurrent_changes"] = 1 }
        }
        show(parts.filter { $0.folder == BackupPart.folder(ofNode: owner) })
    }

    private func check(_ number: Int) throws(StorageError) {
        // Pruning spares a backup by its name.
        let name = try folder.parts().first { $0.number == number }?.note?.name
        report { $0.name = name ?? $0.name }
        try folder.verify(number, noteRead)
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
            let other = parts.compactMap(\.note?.cluster).first { $0 != cluster }
            throw .refused(
                reason: "\(folder.title) has backups of "
                    + (other.map { "another cluster, \($0)" } ?? "another member")
                    + ": choose another location")
        }
        return parts
    }

    private func remove(_ isRemoved: (_ number: Int) -> Bool) throws(StorageError) {
        for part in try ownParts() where isRemoved(part.number) { try folder.remove(part.number) }
        if store.keepsDeletedObjects { report { $0.details["versioned"] = true } }
        // Another member may be uploading. It collects its own garbage after its next backup.
        guard
            owner == keeper.node
                || !topology.activeMembers.contains(where: { $0.number.rawValue == owner })
        else { return }
        try folder.chunked.collectGarbage()
    }

    // MARK: Progress

    func report(_ change: (inout BackupReport) -> Void) { operation.update(change) }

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
            // Missing keys are as urgent as a missing replica.
            let least = order.lane == .restore ? services.configuration.current.busyStreamRate : 1
            (lookedNs, bytesPerSecond) = (nowNs, max(least, services.leaseBackgroundRate()))
        }
        // What a pause has cost is not made up for.
        dueNs = max(dueNs, nowNs - min(nowNs, Self.lookNs))
        if isCopied { dueNs += UInt64(bytes) * 1_000_000_000 / UInt64(bytesPerSecond) }
        try pause(ns: dueNs - min(dueNs, nowNs))
    }

    /// Throws as soon as the task is to end.
    func pause(ns: UInt64) throws(StorageError) {
        for left in stride(from: Int(ns / 1000), through: 0, by: -Int(Self.lookNs / 1000)) {
            if let reason = operation.stopReason { throw .refused(reason: reason) }
            if left > 0 { SystemClock.sleep(us: UInt32(min(left, Int(Self.lookNs / 1000)))) }
        }
    }
}
