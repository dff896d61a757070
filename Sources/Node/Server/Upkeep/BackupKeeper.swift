internal import MartletAdmin
internal import MartletBackups
internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPlatform
internal import MartletSettings
internal import MartletStorage
internal import Synchronization

/// Makes backups of this node's data, and looks after them: one thing at a time, on a thread that
/// gives way to whatever clients wait for.
///
/// Copying is held to the rate of all background work. Nothing that was deleted since gives its
/// space back while it goes on, so it ends where either disk runs full.
final class BackupKeeper: Sendable {
    private struct State {
        var report: BackupReport
        var begunNs: UInt64 = 0
        /// Why what is under way is to end.
        var stopReason: String?
    }

    /// Between two looks at what clients notice, and at the disks.
    private static let lookNs: UInt64 = 100_000_000

    private let storage: RocksDBStorage
    private let services: any UpkeepServices
    private let node: Int
    private let state: Mutex<State>
    private let thread = WorkerPool(name: "backup", threads: 1, queueMax: 1, isBackground: true)

    init(_ storage: RocksDBStorage, _ services: any UpkeepServices, node: Int) {
        self.storage = storage
        self.services = services
        self.node = node
        state = Mutex(State(report: BackupReport(node: node)))
    }

    var report: BackupReport {
        state.withLock { state in
            if state.report.isUnderWay {
                let elapsedNs = SystemClock.monotonicNs() - state.begunNs
                state.report.milliseconds = Int(elapsedNs / 1_000_000)
            }
            return state.report
        }
    }

    func begin(_ order: BackupOrder) throws(AdminError) -> BackupReport {
        let data = services.configuration.current.dataDirectory
        guard !FileSystem.isWithin(order.directory, data) else {
            throw .refused("a backup in the data directory would be lost with it")
        }
        var report = BackupReport(node: node)
        report.folder = order.directory + "/" + BackupPart.folder(ofNode: order.node ?? node)
        switch order.task {
        case .make(let name):
            report.state = .copying
            report.name = name
        case .check(let name):
            report.state = .checking
            report.name = name ?? ""
        case .drop, .dropNumber, .keep, .checkNumber, .list: report.state = .checking
        }
        let begun = report
        let isFree = state.withLock { state in
            guard !state.report.isUnderWay else { return false }
            state = State(report: begun, begunNs: SystemClock.monotonicNs())
            return true
        }
        guard isFree, thread.submit({ [self] in carryOut(order, in: begun.folder) }) else {
            throw .unavailable(
                "node \(node) is running another backup: wait for it, or stop it with 'martletctl "
                    + "backup --stop'")
        }
        return begun
    }

    /// Copying ends soon; a check ends once it has read the files' checksums.
    func stop(_ reason: String = "it was stopped") -> BackupReport {
        state.withLock { $0.stopReason = reason }
        return report
    }

    /// Before the storage is closed.
    func shutdown() {
        _ = stop("the node is stopping")
        // Who only reads a backup does not touch the storage, and ends with the process.
        if report.state == .copying { thread.shutdown() }
    }

    // MARK: On its thread

    private func carryOut(_ order: BackupOrder, in path: String) {
        var backups: [BackupReport.Backup] = []
        var parts: [BackupPart]?
        var reason: String?
        do throws(StorageError) {
            backups = (try perform(order, in: path)?.backups ?? []).map { backup in
                let note = BackupNote(backup.note)
                return BackupReport.Backup(
                    name: note?.name ?? "", time: backup.time, epoch: note?.epoch ?? 0,
                    files: backup.files, bytes: Int(clamping: backup.bytes))
            }
            if order.task == .list {
                parts = BackupFolder.parts(
                    in: BackupFolder.folders(in: order.directory).filter {
                        BackupPart.node(ofFolder: BackupFolder.name(of: $0)) != nil
                    })
            }
        } catch {
            reason = state.withLock { $0.stopReason } ?? error.reason
        }
        if let reason {
            services.log.error("a backup has failed", ["reason": .text(reason)])
        }
        state.withLock { state in
            let elapsedNs = SystemClock.monotonicNs() - state.begunNs
            state.report.milliseconds = Int(elapsedNs / 1_000_000)
            state.report.state = reason == nil ? .done : .failed
            state.report.reason = reason
            state.report.backups = backups
            state.report.parts = parts
        }
    }

    /// Returns the folder; nil if there is none to list, as on a member that has joined since.
    private func perform(
        _ order: BackupOrder, in path: String
    ) throws(StorageError) -> BackupFolder? {
        func openToRemove() throws(StorageError) -> BackupFolder {
            guard BackupFolder.isThere(in: path) else {
                throw .refused(reason: "\(path) has no backup")
            }
            let folder = try BackupFolder.openToAdd(path)
            try checkOwner(of: folder, is: order.node ?? node)
            return folder
        }
        let folder: BackupFolder
        switch order.task {
        case .make(let name):
            folder = try BackupFolder.openToAdd(path)
            try make(name, in: folder)
        case .drop(let name):
            folder = try openToRemove()
            try folder.remove(try find(name, in: folder))
        case .dropNumber(let number):
            folder = try openToRemove()
            for backup in folder.all where backup.number == number { try folder.remove(backup) }
        case .keep(let count):
            guard BackupFolder.isThere(in: path) else { return nil }
            folder = try openToRemove()
            try folder.keep(count)
        case .list:
            guard BackupFolder.isThere(in: path) else { return nil }
            folder = try BackupFolder.open(path)
        case .check(let name):
            folder = try BackupFolder.open(path)
            try verify(try find(name, in: folder), in: folder)
        case .checkNumber(let number):
            folder = try BackupFolder.open(path)
            try verify(try folder.backup(numbered: number), in: folder)
        }
        return folder
    }

    /// The newest of that name, or the newest of all, even if it is damaged.
    private func find(
        _ name: String?, in folder: BackupFolder
    ) throws(StorageError) -> Backup {
        let found = folder.all.last { name == nil || BackupNote($0.note)?.name == name }
        if let found { return found }
        throw .refused(reason: "\(folder.path) has no backup" + (name.map { " '\($0)'" } ?? ""))
    }

    private func verify(
        _ backup: Backup, in folder: BackupFolder, madeOf source: RocksDBStorage? = nil
    ) throws(StorageError) {
        try folder.verify(backup, madeOf: source) { () throws(StorageError) in
            if let reason = state.withLock({ $0.stopReason }) { throw .refused(reason: reason) }
        }
    }

    /// A folder is changed only if it belongs to that member of this cluster.
    private func checkOwner(of folder: BackupFolder, is owner: Int) throws(StorageError) {
        let cluster = services.reachability.current.topology.clusterID.description
        for backup in folder.backups {
            guard let note = BackupNote(backup.note) else {
                throw .refused(
                    reason: "\(folder.path)/meta/\(backup.number) is corrupt or was not written "
                        + "by this release: remove that file, or use another directory")
            }
            guard note.cluster == cluster, note.node == owner else {
                throw .refused(reason: "\(folder.path) has backups of another cluster")
            }
        }
    }

    /// A partition that has moved is only with its new replicas, so the backups of several members
    /// are complete together only if all were made under one topology.
    private func make(_ name: String, in folder: BackupFolder) throws(StorageError) {
        let topology = services.reachability.current.topology
        let note = BackupNote(
            name: name, cluster: topology.clusterID.description, node: node, epoch: topology.epoch,
            members: topology.activeMembers.map { Int($0.number.rawValue) })
        // A restore of all members would merge its deleted values back in.
        guard services.isVerified else {
            throw .refused(reason: "this node has unverified partitions: wait until it is ready")
        }
        try checkOwner(of: folder, is: node)
        guard !folder.parts.contains(where: { $0.note?.name == name }) else {
            state.withLock { $0.report.cause = .nameTaken }
            throw .refused(reason: "\(folder.path) already has a backup '\(name)'")
        }
        let pace = Pace()
        try folder.add(storage, note: note.json.text) { [self] bytes in
            goesOn(bytes, pace, folder.path)
        }
        let backup = try find(name, in: folder)
        do throws(StorageError) {
            guard services.reachability.current.topology.epoch == topology.epoch else {
                state.withLock { $0.report.cause = .topologyChanged }
                throw .refused(
                    reason: "the topology changed during the backup: run it again")
            }
            // From here on a shutdown does not wait.
            state.withLock { $0.report.state = .checking }
            // Copying notices neither a corrupt block nor a corrupt file of an earlier backup.
            try verify(backup, in: folder, madeOf: storage)
        } catch {
            try folder.remove(backup)
            throw error
        }
    }

    /// On one thread at a time.
    private final class Pace {
        /// When what was copied so far should have been, at the rate.
        var dueNs: UInt64 = 0
        var lookedNs: UInt64 = 0
        var bytesPerSecond = 1
    }

    /// After `bytes` were copied: sleeps as long as the rate wants it.
    private func goesOn(_ bytes: Int, _ pace: Pace, _ path: String) -> Bool {
        let nowNs = SystemClock.monotonicNs()
        if nowNs - pace.lookedNs > Self.lookNs {
            pace.lookedNs = nowNs
            pace.bytesPerSecond = services.backgroundRate
            if let reason = fullDisk(path) { _ = stop(reason) }
        }
        let goesOn = state.withLock { state in
            state.report.copiedBytes += bytes
            return state.stopReason == nil
        }
        // What a pause has cost is not made up for.
        pace.dueNs = max(pace.dueNs, nowNs - min(nowNs, Self.lookNs))
        pace.dueNs += UInt64(bytes) * 1_000_000_000 / UInt64(max(1, pace.bytesPerSecond))
        if goesOn, pace.dueNs > nowNs {
            SystemClock.sleep(us: UInt32(clamping: (pace.dueNs - nowNs) / 1000))
        }
        return goesOn
    }

    private func fullDisk(_ path: String) -> String? {
        if storage.spaceState != .ample { return "this node's own disk is nearly full" }
        let floor = services.configuration.current.diskFloorBytes
        let free = (try? FileSystem.freeBytes(at: path)) ?? .max
        return free < floor ? "\(path): less than 'disk-floor' is free there" : nil
    }
}
