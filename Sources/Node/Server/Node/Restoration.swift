internal import MartletBackups
internal import MartletCausality
internal import MartletEngine
internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletObjects
internal import MartletRecords
internal import MartletSettings
internal import MartletStorage

/// Fills the data directory from backups before the node starts: the I/O of a `RestorePlan`.
final class Restoration {
    static let stepBytes = 4 << 20

    /// Of decoded pages, for each database.
    static let cacheBytes = 16 << 20

    private var plan: RestorePlan
    private let options: StorageOptions
    private let log: Log
    private var directory: String { options.directory }

    private init(_ plan: RestorePlan, _ options: StorageOptions, _ log: Log) {
        (self.plan, self.options, self.log) = (plan, options, log)
    }

    /// - Parameter begun: called if there is something to restore, which may take long.
    static func run(
        _ configuration: Configuration, filesMax: Int, _ log: Log, begun: () -> Void
    ) throws(StartFailure) {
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
            let source = RestorePlan.Source(text, isFolder: BackupFolder.exists(text))
            let (scope, folders) = findFolders(at: source.path)
            let plan = try RestorePlan(
                source, scope, BackupCatalog(BackupFolder.parts(in: folders)),
                isLenient: configuration.recovery.isWanted, joins: !configuration.join.isEmpty)
            let options = Node.storageOptions(configuration, filesMax: filesMax)
            try Restoration(plan, options, log).restore(from: source.path)
        } catch {
            throw StartFailure(error.reason)
        }
    }

    /// The members' folders in `path`, or `path` and those beside it if it is one itself.
    private static func findFolders(at path: String) -> (RestorePlan.Scope, [String]) {
        guard BackupFolder.isThere(in: path) else {
            return (.cluster, BackupFolder.folders(in: path))
        }
        let own = BackupFolder.name(of: path)
        let others = BackupFolder.folders(in: path + "/..").filter {
            let other = BackupFolder.name(of: $0)
            return other != own && BackupPart.node(ofFolder: other) != nil
        }
        return (.member(folder: own), [path] + others)
    }

    private func restore(from path: String) throws(RestorePlan.Failure) {
        let choice = plan.choice
        if let defect = choice.defect {
            log.error("restoring from an incomplete backup", ["reason": .text(defect)])
        }
        do throws(StorageError) {
            switch plan.scope {
            case .member:
                let (folder, backup) = try open(choice.parts[0], at: path)
                try checkSpace(for: plan.bytesNeeded)
                try BackupFolder.beginRestoring(into: directory)
                try folder.restore(backup, into: directory)
                try BackupFolder.endRestoring(into: directory)
                logSummary("node", choice.parts[0].node ?? 0)
            case .cluster: logSummary("members", try merge(choice.parts, from: path))
            }
        } catch {
            throw plan.failure(error.reason, isCorruption: error.isDamage)
        }
    }

    private func logSummary(_ field: String, _ number: Int) {
        let name = plan.choice.name
        guard let loss = plan.firstLoss else {
            return log.warn(plan.summary, [field: .integer(number), "name": .text(name)])
        }
        log.error(
            plan.summary, [field: .integer(number), "name": .text(name), "reason": .text(loss)])
    }

    /// Throws the error, unless it is corruption that the operator has accepted.
    func tolerate(_ error: StorageError) throws(StorageError) {
        guard plan.tolerate(error.reason, isCorruption: error.isDamage) else { throw error }
        log.error("a member's backup is corrupt", ["reason": .text(error.reason)])
    }

    /// Opens the part's folder and verifies the backup as `martletctl backup --check` does.
    private func open(
        _ part: BackupPart, at path: String
    ) throws(StorageError) -> (folder: BackupFolder, backup: Backup) {
        let folder = try BackupFolder.open(path)
        let backup = try folder.backup(numbered: part.number)
        do throws(StorageError) {
            try folder.verify(backup)
        } catch {
            try tolerate(error)
        }
        return (folder, backup)
    }

    // MARK: All members

    /// Makes a new database of the parts' objects. Returns how many parts could be read.
    private func merge(_ parts: [BackupPart], from path: String) throws(StorageError) -> Int {
        try checkSpace(for: plan.bytesNeeded)
        try BackupFolder.beginRestoring(into: directory)
        let storage = try RocksDBStorage(options)
        defer { storage.close() }
        var topologies: [Topology] = []
        for part in parts {
            do throws(StorageError) {
                topologies.append(try takeOver(part, at: path + "/" + part.folder, into: storage))
            } catch {
                try tolerate(error)
            }
        }
        guard let latest = topologies.max(by: { $0.epoch < $1.epoch }) else {
            throw .corrupt(reason: "\(path): no member's part of it can be read")
        }
        try applyPatches(in: storage, of: path)
        try restoreRetiredActors(in: storage, of: path)
        let facts = NodeFacts(storage: storage)
        try facts.permitFounding()
        try facts.store(restored: latest)
        try storage.flush()
        try storage.closeInOrder()
        try BackupFolder.endRestoring(into: directory)
        return topologies.count
    }

    /// Merges a member's objects into `storage`, and returns the member's topology.
    private func takeOver(
        _ part: BackupPart, at path: String, into storage: RocksDBStorage
    ) throws(StorageError) -> Topology {
        let (folder, backup) = try open(part, at: path)
        var options = options
        options.directory = BackupFolder.workspace(in: directory) + "/member"
        try folder.extract(backup, to: options.directory)
        let source = try RocksDBStorage(options)
        defer { source.close() }
        let facts = NodeFacts(storage: source)
        guard let topology = try facts.topology() else {
            throw .corrupt(reason: "\(path): the backup has no topology")
        }
        _ = try facts.finishFlush(topology.partitioning)
        var keys = 0
        let sourcePages = PageCache(RocksDBPages(source), sizeMax: Self.cacheBytes)
        try forEachObject(in: source, of: path) { (records: [Record]) throws(StorageError) in
            var batch = WriteBatch()
            for record in records {
                let (own, found) = (try Self.head(record.key, in: storage), record.value)
                if let head = PagedHead(record.key, found) {
                    try merge(record.key, into: storage, of: path) { _ in
                        let paged = head.open(sourcePages)
                        return paged.isCorrupt ? nil : paged.object
                    }
                    continue
                }
                if ObjectPatch.isPatch(found), let patch = try? ObjectPatch(decoding: found).head,
                    let key = RecordKey.owner(of: record.key)
                {
                    // Its base may be in a later member's part.
                    let name = HintRecord.key(
                        NodeNumber(rawValue: 0), key, events: patch.context.eventCount,
                        fingerprint: patch.fingerprint)
                    batch.put(name, found, in: .hints)
                    continue
                }
                if let own, Object.isOutline(record: own.span) {
                    let object = try? Object(decoding: found)
                    try merge(record.key, into: storage, of: path) { _ in object }
                    continue
                }
                guard let value = Salvage.merge(.objects, record.key, own, record.value),
                    value != own
                else { continue }
                batch.put(record.key, value, in: .objects)
            }
            keys += records.count
            guard try storage.write(batch, mayStall: true) == .written else {
                throw .full(reason: "not enough space to restore \(path)")
            }
        }
        log.info(
            "imported a member's data",
            ["node": .integer(part.node ?? 0), "records": .integer(keys)])
        return topology
    }

    /// Calls `body` with batches of all objects, including those held as hints for other nodes.
    /// A batch never has two records of one key.
    private func forEachObject(
        in source: RocksDBStorage, of path: String, _ body: ([Record]) throws(StorageError) -> Void
    ) throws(StorageError) {
        let limits = ScanLimits(entriesMax: .max, bytesMax: Self.stepBytes)
        for family in [Family.objects, .hints] {
            var start: [UInt8]? = []
            while let from = start {
                var objects: [Record] = []
                var damage: StorageError?
                let end = try source.scanReadable(
                    family, from: from, to: nil, limits: limits,
                    skipped: { _, _, error in damage = error }
                ) { key, value in
                    let record = Record(
                        key: RecordReading.copy(of: key), value: RecordReading.copy(of: value))
                    do throws(DecodingError) {
                        if let object = try BackupFolder.object(in: family, record) {
                            objects.append(object)
                        }
                    } catch {
                        damage = .corrupt(reason: "\(path): a record cannot be decoded: \(error)")
                    }
                    return true
                }
                if let damage { try tolerate(damage) }
                for batch in RestorePlan.batches(of: objects, key: \.key) {
                    try body(try whole(batch, in: source, of: path))
                }
                if case .more(let next) = end { start = next } else { start = nil }
            }
        }
    }

    /// The records with each outline of cell records replaced by its whole object, which can be
    /// merged. It is stored as pages with its next write.
    private func whole(
        _ records: [Record], in source: RocksDBStorage, of path: String
    ) throws(StorageError) -> [Record] {
        var result: [Record] = []
        for record in records {
            let value = record.value
            guard Assembling(head: record.key, value) != nil else {
                result.append(record)
                continue
            }
            do throws(StorageError) {
                guard let object = try source.assemble(record) else {
                    throw .corrupt(reason: "\(path): elements of a collection are missing")
                }
                result.append(Record(key: record.key, value: object.encoded()))
            } catch {
                try tolerate(error)
            }
        }
        return result
    }

    private func checkSpace(for bytes: UInt64) throws(StorageError) {
        let free = try RocksDBStorage.freeBytes(for: directory)
        guard free < bytes + options.freeBytesMin else { return }
        throw .full(
            reason: "the backup needs up to \(bytes >> 20) MiB in \(directory), but only "
                + "\(free >> 20) MiB are free")
    }
}
