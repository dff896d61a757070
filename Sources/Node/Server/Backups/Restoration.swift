internal import MartletBackupStore
internal import MartletBackups
internal import MartletEngine
internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletObjects
internal import MartletPlatform
internal import MartletRecords
internal import MartletSettings
internal import MartletStorage

/// Fills the data directory from backups before the node starts: the I/O of a `RestorePlan`.
final class Restoration {
    private static let batchBytes = 1 << 20
    private static let cacheBytes = 16 << 20
    private static let reportNs: UInt64 = 10_000_000_000
    private static let interruption = "it was interrupted: start the node with 'restore' again"

    private var plan: RestorePlan
    private let store: any ObjectStore
    private let configuration: Configuration
    private let options: StorageOptions
    private let log: Log
    private var reportedNs = SystemClock.monotonicNs()
    private var directory: String { options.directory }

    /// - Parameter joins: whether the node would ask for admission instead of founding a cluster.
    /// - Parameter begun: called if there is something to restore, which may take long.
    static func run(
        _ configuration: Configuration, filesMax: Int, joins: Bool, _ log: Log, begun: () -> Void
    )
        throws(StartFailure)
    {
        let (directory, text) = (configuration.dataDirectory, configuration.restore)
        let state: RestorePlan.DirectoryState =
            BackupFolder.isRestoring(into: directory)
            ? .interrupted : RocksDBStorage.isThere(in: directory) ? .hasDatabase : .empty
        do throws(RestorePlan.Failure) {
            guard try RestorePlan.isNeeded(in: directory, state, isRequested: !text.isEmpty) else {
                if text.isEmpty { return }
                return log.info("'restore' is ignored: the data directory is not empty", [:])
            }
            begun()
            // Marked first: after any failure, a start without 'restore' must not serve no data.
            do throws(StorageError) { try BackupFolder.beginRestoring(into: directory) } catch {
                throw RestorePlan.Failure(reason: "'restore': \(error.reason)")
            }
            try Restoration(configuration, filesMax: filesMax, joins: joins, log).restore()
        } catch {
            throw StartFailure(
                Lifecycle.shared.isStopRequested ? "'restore': " + interruption : error.reason)
        }
    }

    private init(_ configuration: Configuration, filesMax: Int, joins: Bool, _ log: Log)
        throws(RestorePlan
        .Failure)
    {
        var source = RestorePlan.Source(
            configuration.restore, isFolder: BackupFolder.exists(configuration.restore))
        source.cluster = configuration.restoreCluster.isEmpty ? nil : configuration.restoreCluster
        let found: (store: any ObjectStore, scope: RestorePlan.Scope, catalog: BackupCatalog)
        do throws(StorageError) {
            found = try Self.find(at: source.path, configuration)
        } catch {
            throw RestorePlan.Failure(reason: "'restore': \(error.reason)")
        }
        plan = try RestorePlan(
            source, found.scope, found.catalog,
            isLenient: configuration.recovery.isWanted, joins: joins)
        (store, self.configuration, self.log) = (found.store, configuration, log)
        options = Node.storageOptions(configuration, filesMax: filesMax)
    }

    /// The members' folders in `path`, or `path` and those beside it if it is one itself.
    private static func find(at path: String, _ configuration: Configuration) throws(StorageError)
        -> (any ObjectStore, RestorePlan.Scope, BackupCatalog)
    {
        let isStopped = { Lifecycle.shared.isStopRequested }
        let store = try MemberFolder.store(at: path, configuration, isCancelled: isStopped)
        let names = try store.list("").keys
        let isMember = names.contains(where: ["private", "chunks", "manifests", "links"].contains)
        // Folders of these names may be anybody's, so the members' folders decide.
        let catalog = try MemberFolder.catalog(in: store) { _ in store.directory != nil }
        guard isMember, catalog.sets.isEmpty else { return (store, .cluster, catalog) }
        let own = BackupFolder.name(of: path)
        let above = String(path.reversed().drop { $0 == "/" }.dropFirst(own.count).reversed())
        let parent = try MemberFolder.store(
            at: above.isEmpty ? "." : String(above.dropLast()), configuration,
            isCancelled: isStopped)
        return (parent, .member(folder: own), try MemberFolder.catalog(in: parent) { $0 == own })
    }

    private func restore() throws(RestorePlan.Failure) {
        let choice = plan.choice
        if let warning = choice.warning {
            log.warn("check which backup is restored", ["reason": .text(warning)])
        }
        if let defect = choice.defect {
            log.error("restoring from an incomplete backup", ["reason": .text(defect)])
        }
        do throws(StorageError) {
            if configuration.restoresKeys || plan.scope != .cluster {
                try checkSpace(for: plan.bytesNeeded)
            }
            log.info("restoring", ["name": .text(choice.name), "cluster": .text(choice.cluster)])
            let (field, number) =
                try plan.scope == .cluster
                ? ("members", merge()) : ("node", extract(choice.parts[0]))
            try BackupFolder.endRestoring(into: directory)
            if let loss = plan.firstLoss {
                log.error(
                    plan.summary,
                    [field: .integer(number), "name": .text(choice.name), "reason": .text(loss)])
            } else if configuration.restoresKeys || plan.scope != .cluster {
                log.warn(plan.summary, [field: .integer(number), "name": .text(choice.name)])
            } else {
                log.warn(
                    "restored no keys: join the other nodes, and run 'martletctl restore "
                        + "LOCATION@\(choice.name) --all'",
                    ["name": .text(choice.name)])
            }
        } catch {
            throw plan.failure(error.reason, isCorruption: error.isDamage)
        }
    }

    private func tolerate(_ error: StorageError) throws(StorageError) {
        guard plan.tolerate(error.reason, isCorruption: error.isDamage) else { throw error }
        log.error("a member's backup is corrupt", ["reason": .text(error.reason)])
    }

    private func noteProgress(percent: Int) throws(StorageError) {
        guard !Lifecycle.shared.isStopRequested else { throw .refused(reason: Self.interruption) }
        guard case let nowNs = SystemClock.monotonicNs(), nowNs > reportedNs + Self.reportNs else {
            return
        }
        reportedNs = nowNs
        log.info("restoring", ["percent": .integer(percent)])
    }

    /// Returns the member's number.
    private func extract(_ part: BackupPart) throws(StorageError) -> Int {
        let folder = MemberFolder(part.folder, in: store)
        var done = 0
        let progress: ChunkedFolder.Progress = { bytes, _ throws(StorageError) in
            done += bytes
            try self.noteProgress(percent: 100 * done / max(1, part.bytes))
        }
        do throws(StorageError) { try folder.verifyEarlier(part.number, progress) } catch {
            try tolerate(error)
        }
        try BackupFolder.install(into: directory) { draft throws(StorageError) in
            try folder.extract(part.number, to: draft, progress)
        }
        return part.node ?? 0
    }

    // MARK: All members

    /// Makes a new database of the parts' objects. Returns how many parts could be read.
    private func merge() throws(StorageError) -> Int {
        let cache = try ChunkCache(
            in: BackupFolder.workspace(in: directory) + "/chunks",
            freeBytesMin: configuration.diskFloorBytes)
        func open(_ part: BackupPart) throws(StorageError) -> BackupFiles {
            let folder = MemberFolder(part.folder, in: store)
            do throws(StorageError) {
                try folder.verifyEarlier(part.number) { _, _ throws(StorageError) in
                    try noteProgress(percent: 0)
                }
            } catch { try tolerate(error) }
            return try folder.files(part.number, cache)
        }
        let reader = try BackupReader(plan.choice, open: open, skip: tolerate, tolerate: tolerate)
        let storage = try RocksDBStorage(options)
        defer { storage.close() }
        if configuration.foundingLevel >= .sixth { storage.partitionIndexes() }
        if configuration.restoresKeys { try copyKeys(from: reader, to: storage) }
        for database in reader.databases {
            do throws(StorageError) { try copyScripts(from: database, to: storage) } catch {
                try tolerate(error)
            }
        }
        let facts = NodeFacts(storage: storage)
        try facts.permitFounding()
        try facts.store(restored: reader.topology)
        try storage.flush()
        try storage.closeInOrder()
        return reader.databases.count
    }

    private func copyKeys(from reader: BackupReader, to storage: RocksDBStorage)
        throws(StorageError)
    {
        let pages = PageCache(RocksDBPages(storage), sizeMax: Self.cacheBytes)
        var (batch, unchecked, percent) = (WriteBatch(), 0, 0)
        func write(_ changes: [WriteBatch.Change]) throws(StorageError) {
            for change in changes { batch.append(change) }
            try noteProgress(percent: percent)
            unchecked += batch.byteCount
            if unchecked >= Self.batchBytes { (unchecked, _) = (0, try storage.checkSpace()) }
            guard try storage.write(batch, mayStall: true) == .written else {
                throw .full(
                    reason:
                        "\(directory) has only RocksDB's reserve left after \(percent) % of the "
                        + "backup: free space, lower 'memory', or see 'restore-keys'")
            }
            batch.clear()
        }
        try reader.forEachKey(where: { _ in true }, isLenient: configuration.recovery.isWanted) {
            key, object throws(StorageError) in
            let name = RecordKey.head(of: key)
            percent = key.percentOfRing
            guard let object else { return }
            guard let head = try RestoredRecords.head(of: object, named: name, pages, write: write)
            else {
                guard object.isCorrupt else {
                    throw .refused(reason: "\(directory): a restored collection cannot be read")
                }
                return
            }
            batch.put(name, head, in: .objects)
            if batch.byteCount >= Self.batchBytes { try write([]) }
        }
        try write([])
    }

    /// Loaded scripts and functions.
    private func copyScripts(from database: BackupDatabase, to storage: RocksDBStorage)
        throws(StorageError)
    {
        var (records, batch) = ([Record](), WriteBatch())
        for prefix in [NodeFactKey.functions, NodeFactKey.scriptFlush, NodeFactKey.script(sha: "")]
        {
            try database.scan(.meta, from: prefix) { record in
                if record.key.starts(with: prefix) { records.append(record) }
                return record.key.starts(with: prefix)
            }
        }
        for record in records {
            var own: [UInt8]?
            if case .found(let value) = try storage.read(record.key, from: .meta, mayBlock: true) {
                own = value
            }
            batch.put(
                record.key, Salvage.merge(.meta, record.key, own, record.value) ?? record.value,
                in: .meta)
        }
        try storage.writeOrThrow(batch)
    }

    private func checkSpace(for bytes: UInt64) throws(StorageError) {
        let free = try RocksDBStorage.freeBytes(for: directory)
        guard free < bytes + options.freeBytesMin else { return }
        throw .full(
            reason:
                "the backup and 'disk-floor' need \((bytes + options.freeBytesMin) >> 20) MiB in "
                + "\(directory), but only \(free >> 20) MiB are free")
    }
}
