internal import MartletBackups
internal import MartletEngine
internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletObjects
internal import MartletRecords
internal import MartletSettings
internal import MartletStorage

/// A first start with `restore`: fills the data directory from backups, before the node is anybody.
///
/// With the backup of one member it is that member again, whose directory was put back: the others
/// tell it what it lacks, and no dot of what it wrote since is used again. With those of all
/// members it founds a new cluster that has all their data, and numbers for members that none of it
/// names.
///
/// A start that ends in the middle is to be repeated: nothing takes the directory for a sound one.
struct Restoration {
    private static let stepBytes = 4 << 20

    /// What a lenient restore has gone on without.
    private final class Losses {
        var firstReason: String?
    }

    private let options: StorageOptions
    /// Whether to go on without what is missing or damaged.
    private let isLenient: Bool
    private let log: Log
    private let losses = Losses()
    private var directory: String { options.directory }

    /// - Parameter begun: called when there is something to do, which takes its time.
    static func run(
        _ configuration: Configuration, filesMax: Int, _ log: Log, begun: () -> Void
    ) throws(StartFailure) {
        let directory = configuration.dataDirectory
        let isUnderWay = BackupFolder.isRestoring(into: directory)
        guard !configuration.restore.isEmpty else {
            guard isUnderWay else { return }
            throw StartFailure(
                "\(directory): a restore from a backup was interrupted: start the node with "
                    + "'restore' again, or remove the directory")
        }
        guard isUnderWay || !RocksDBStorage.isThere(in: directory) else {
            return log.info("'restore' is ignored: the data directory is not empty", [:])
        }
        begun()
        let restoration = Restoration(
            options: Node.storageOptions(configuration, filesMax: filesMax),
            isLenient: configuration.recovery.isWanted, log: log)
        let (path, name) = split(configuration.restore)
        if BackupFolder.isThere(in: path) { return try restoration.restoreMember(from: path, name) }
        guard configuration.join.isEmpty else {
            throw StartFailure(
                "'restore': restoring all members' backups creates a new cluster: start this node "
                    + "without 'join', then join the other nodes to it")
        }
        try restoration.restoreAll(from: path, name)
    }

    /// Takes `FOLDER@NAME` apart, where there is no folder of that name.
    private static func split(_ text: String) -> (path: String, name: String?) {
        guard !BackupFolder.exists(text), let mark = text.lastIndex(of: "@") else {
            return (text, nil)
        }
        return (String(text[..<mark]), String(text[text.index(after: mark)...]))
    }

    // MARK: Errors

    private static let leniency = "; '--recover yes' restores what can be read of this one"

    private func choose(
        from path: String, _ choice: () throws(BackupRefusal) -> BackupChoice
    ) throws(StartFailure) -> BackupChoice {
        do throws(BackupRefusal) {
            let chosen = try choice()
            if let defect = chosen.defect {
                log.error("restoring from an incomplete backup", ["reason": .text(defect)])
                losses.firstReason = defect
            }
            return chosen
        } catch {
            throw StartFailure(
                "'restore': \(path): \(error.reason)"
                    + (error.isPartlyRestorable ? Self.leniency : ""))
        }
    }

    /// - Parameter alternative: says which other backup there is.
    private func failure(
        _ error: StorageError, in choice: BackupChoice, _ alternative: String
    ) -> StartFailure {
        guard error.isDamage else { return StartFailure("'restore': \(error.reason)") }
        return StartFailure(
            "'restore': backup '\(choice.name)' cannot be restored: \(error.reason)\(alternative)"
                + (isLenient ? "" : Self.leniency))
    }

    /// Throws the error, unless it is damage that the operator has accepted.
    private func tolerate(_ error: StorageError) throws(StorageError) {
        guard isLenient, error.isDamage else { throw error }
        log.error("a member's backup is corrupt", ["reason": .text(error.reason)])
        losses.firstReason = losses.firstReason ?? error.reason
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

    // MARK: One member

    private func restoreMember(from path: String, _ name: String?) throws(StartFailure) {
        let own = BackupFolder.name(of: path)
        let others = BackupFolder.folders(in: path + "/..").filter {
            let other = BackupFolder.name(of: $0)
            return other != own && BackupPart.node(ofFolder: other) != nil
        }
        let catalog = BackupCatalog(BackupFolder.parts(in: [path] + others))
        let choice = try choose(from: path) { () throws(BackupRefusal) in
            try catalog.chooseForMember(in: own, named: name, isLenient: isLenient)
        }
        let part = choice.parts[0]
        do throws(StorageError) {
            let (folder, backup) = try open(part, at: path)
            try checkSpace(for: backup.bytes)
            try BackupFolder.beginRestoring(into: directory)
            try folder.restore(backup, into: directory)
            try BackupFolder.endRestoring(into: directory)
        } catch {
            throw failure(error, in: choice, catalog.alternative(to: choice.name, in: own))
        }
        guard let reason = losses.firstReason else {
            return log.warn(
                "restore finished with one member's backup",
                ["node": .integer(part.node ?? 0), "name": .text(choice.name)])
        }
        log.error(
            "restore finished with a backup that is corrupt or incomplete: keys in its lost parts "
                + "are missing or outdated, unless other replicas have them",
            ["node": .integer(part.node ?? 0), "name": .text(choice.name), "reason": .text(reason)])
    }

    // MARK: All members

    private func restoreAll(from path: String, _ name: String?) throws(StartFailure) {
        let catalog = BackupCatalog(BackupFolder.parts(in: BackupFolder.folders(in: path)))
        let choice = try choose(from: path) { () throws(BackupRefusal) in
            try catalog.chooseForCluster(named: name, isLenient: isLenient)
        }
        do throws(StorageError) {
            let count = try merge(choice.parts, from: path)
            guard let reason = losses.firstReason else {
                return log.warn(
                    "restore finished with all data of a cluster's backup",
                    ["members": .integer(count), "name": .text(choice.name)])
            }
            log.error(
                "restore finished with only part of a cluster's backup: keys that no other "
                    + "member's part holds are missing or outdated",
                ["members": .integer(count), "name": .text(choice.name), "reason": .text(reason)])
        } catch {
            throw failure(error, in: choice, catalog.alternative(to: choice.name))
        }
    }

    /// Makes a new database of the parts' objects. Returns how many parts could be read.
    private func merge(_ parts: [BackupPart], from path: String) throws(StorageError) -> Int {
        // All that is kept, and one member's backup beside it.
        let sizes = parts.map { UInt64($0.bytes) }
        try checkSpace(for: sizes.reduce(0, +) + (sizes.max() ?? 0))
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
        try forEachObject(in: source, of: path) { (records: [Record]) throws(StorageError) in
            var batch = WriteBatch()
            for record in records {
                var own: [UInt8]?
                if case .found(let value) = try storage.read(
                    record.key, from: .objects, mayBlock: true)
                {
                    own = value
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
                var batches: [[Record]] = [[]]
                var damage: StorageError?
                let end = try source.scanReadable(
                    family, from: from, to: nil, limits: limits,
                    skipped: { _, _, error in damage = error }
                ) { key, value in
                    let record = Record(
                        key: RecordReading.copy(of: key), value: RecordReading.copy(of: value))
                    do throws(DecodingError) {
                        guard let object = try BackupFolder.object(in: family, record) else {
                            return true
                        }
                        // Hints for the next node start over at the lowest key.
                        if let last = batches.last?.last,
                            !last.key.lexicographicallyPrecedes(object.key)
                        {
                            batches.append([])
                        }
                        batches[batches.count - 1].append(object)
                    } catch {
                        damage = .corrupt(reason: "\(path): a record cannot be decoded: \(error)")
                    }
                    return true
                }
                if let damage { try tolerate(damage) }
                for batch in batches { try body(try whole(batch, in: source, of: path)) }
                if case .more(let next) = end { start = next } else { start = nil }
            }
        }
    }

    /// The records with each outline replaced by its whole object, which can be merged. A large
    /// collection gets cell records again with its next write.
    private func whole(
        _ records: [Record], in source: RocksDBStorage, of path: String
    ) throws(StorageError) -> [Record] {
        var result: [Record] = []
        for record in records {
            let value = record.value
            guard Object.isOutline(record: value.span) else {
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
