internal import Engine
internal import Essentials
internal import Logging
internal import Membership
internal import Objects
internal import Records
internal import Settings
internal import Storage

/// A first start with `restore`: fills the data directory from backups, before the node is anybody.
///
/// With the backup of one member it is that member again, whose directory was put back: the others
/// tell it what it lacks, and no dot of what it wrote since is used again. With those of all
/// members it founds a new cluster that has all their data, and numbers for members that none of it
/// names.
///
/// A start that ends in the middle is to be repeated: nothing takes the directory for a sound one.
struct Restoration {
    /// A backup with what its maker has said about it.
    private struct Part {
        let folder: BackupFolder
        let backup: Backup
        let note: BackupNote
    }

    private static let stepBytes = 4 << 20

    private let options: StorageOptions
    /// Whether to go on without what is missing or damaged.
    private let isLenient: Bool
    private let log: Log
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
                "\(directory): a start that was to fill it from a backup has not ended: start it "
                    + "with 'restore' again, or remove the directory")
        }
        guard isUnderWay || !RocksDBStorage.isThere(in: directory) else {
            return log.info("'restore' is passed over: there is data already", [:])
        }
        begun()
        let restoration = Restoration(
            options: Node.storageOptions(configuration, filesMax: filesMax),
            isLenient: configuration.recovery.isWanted, log: log)
        do throws(StorageError) {
            let (path, name) = split(configuration.restore)
            if BackupFolder.isThere(in: path) {
                try restoration.restoreMember(from: path, name)
            } else {
                guard configuration.join.isEmpty else {
                    throw .refused(
                        reason: "all members' backups make a new cluster: start this node without "
                            + "'join', and have others join it")
                }
                try restoration.restoreAll(from: path, name)
            }
        } catch {
            throw StartFailure(
                "'restore': \(error.reason)"
                    + (error.isDamage ? "; with '--recover yes' it goes on without that" : ""))
        }
    }

    /// Takes `FOLDER@NAME` apart, where there is no folder of that name.
    private static func split(_ text: String) -> (path: String, name: String?) {
        guard !BackupFolder.exists(text), let mark = text.lastIndex(of: "@") else {
            return (text, nil)
        }
        return (String(text[..<mark]), String(text[text.index(after: mark)...]))
    }

    // MARK: One member

    private func restoreMember(from path: String, _ name: String?) throws(StorageError) {
        let folder = try BackupFolder.open(path)
        let parts = Self.parts(of: folder).filter { name == nil || $0.note.name == name }
        guard let newest = parts.last else {
            throw .refused(reason: "\(path) has no backup\(name.map { " '\($0)'" } ?? "")")
        }
        // Members that begin together must not do so with backups of different ages: one may have
        // what another has deleted since.
        let common = try? choose(from: path + "/..", name)
        let shared = common?.first { $0.note.node == newest.note.node }
        let part = parts.first { $0.backup == shared?.backup } ?? newest
        try checkSpace(for: part.backup.bytes)
        try BackupFolder.beginRestoring(into: directory)
        try folder.restore(part.backup, into: directory)
        try BackupFolder.endRestoring(into: directory)
        log.warn(
            "this node begins with a backup",
            ["node": .integer(part.note.node), "name": .text(part.note.name)])
    }

    // MARK: All members

    private func restoreAll(from path: String, _ name: String?) throws(StorageError) {
        let parts = try choose(from: path, name)
        // All that is kept, and one member's backup beside it.
        let sizes = parts.map(\.backup.bytes)
        try checkSpace(for: sizes.reduce(0, +) + (sizes.max() ?? 0))
        try BackupFolder.beginRestoring(into: directory)
        let storage = try RocksDBStorage(options)
        defer { storage.close() }
        var latest: Topology?
        for part in parts {
            let topology: Topology
            do throws(StorageError) {
                topology = try takeOver(part, into: storage)
            } catch {
                guard isLenient, error.isDamage else { throw error }
                log.error("a member's backup is damaged", ["reason": .text(error.reason)])
                continue
            }
            if latest.map({ $0.epoch < topology.epoch }) ?? true { latest = topology }
        }
        guard let latest else { throw .refused(reason: "\(path) has no backup") }
        let facts = NodeFacts(storage: storage)
        try facts.permitFounding()
        try facts.store(restored: latest)
        try storage.flush()
        try storage.closeInOrder()
        try BackupFolder.endRestoring(into: directory)
        log.warn(
            "this node begins with all data of a cluster's backup",
            ["members": .integer(parts.count), "name": .text(parts[0].note.name)])
    }

    /// The newest backup that all who were members then have, or that of `name`.
    private func choose(from path: String, _ name: String?) throws(StorageError) -> [Part] {
        var all: [Part] = []
        for folder in BackupFolder.folders(in: path) {
            all += Self.parts(of: try BackupFolder.open(folder))
        }
        guard !all.isEmpty else { throw .refused(reason: "\(path) holds no backup") }
        var defects: [String] = []
        var best: [Part] = []
        // Times are whole seconds, and two backups may be of the same one.
        all.sort { ($0.backup.time, $0.backup.number) > ($1.backup.time, $1.backup.number) }
        for newest in all where name == nil || newest.note.name == name {
            let parts = all.filter {
                $0.note.name == newest.note.name && $0.note.cluster == newest.note.cluster
                    && $0.note.epoch == newest.note.epoch
            }
            let missing = newest.note.members.filter { member in
                !parts.contains { $0.note.node == member }
            }
            if missing.isEmpty { return parts }
            if parts.count > best.count { best = parts }
            let list = missing.map(String.init).joined(separator: ", ")
            defects.append("'\(newest.note.name)' lacks that of node \(list)")
        }
        if isLenient, !best.isEmpty {
            log.error("members' backups are missing", ["reason": .text(defects[0])])
            return best
        }
        throw .refused(
            reason: "\(path) has no backup\(name.map { " '\($0)'" } ?? "") of all members"
                + (defects.first.map { ": \($0) ('--recover yes' goes on without)" } ?? ""))
    }

    private static func parts(of folder: BackupFolder) -> [Part] {
        folder.backups.compactMap { backup in
            BackupNote(backup.note).map { Part(folder: folder, backup: backup, note: $0) }
        }
    }

    /// Adds what a member had to what is there, and returns what it went by.
    private func takeOver(
        _ part: Part, into storage: RocksDBStorage
    ) throws(StorageError) -> Topology {
        var options = options
        options.directory = BackupFolder.workspace(in: directory) + "/member"
        try part.folder.extract(part.backup, to: options.directory)
        let source = try RocksDBStorage(options)
        defer { source.close() }
        let facts = NodeFacts(storage: source)
        guard let topology = try facts.topology() else {
            throw .corrupt(reason: "\(part.folder.path): does not say of which cluster it is")
        }
        _ = try facts.finishFlush(topology.partitioning)
        var keys = 0
        try Self.forEachObject(in: source) { (records: [Record]) throws(StorageError) in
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
                throw .full(reason: "\(part.folder.path) does not fit in")
            }
        }
        log.info(
            "a member's data is taken over",
            ["node": .integer(part.note.node), "records": .integer(keys)])
        return topology
    }

    /// Hands on all objects, those too that were kept for others: some at a time.
    private static func forEachObject(
        in source: RocksDBStorage, _ body: ([Record]) throws(StorageError) -> Void
    ) throws(StorageError) {
        let limits = ScanLimits(entriesMax: .max, bytesMax: stepBytes)
        for (family, first) in [(Family.objects, []), (.hints, HintRecord.accountsEnd)] {
            var start: [UInt8]? = first
            while let from = start {
                var records: [Record] = []
                let end = try source.scan(family, from: from, to: nil, limits: limits) {
                    key, value in
                    let record = Record(
                        key: RecordReading.copy(of: key), value: RecordReading.copy(of: value))
                    if let object = family == .hints ? object(hintedBy: record) : record {
                        records.append(object)
                    }
                    return true
                }
                try body(records)
                if case .more(let next) = end { start = next } else { start = nil }
            }
        }
    }

    private static func object(hintedBy hint: Record) -> Record? {
        guard let key = try? HintRecord.parseKey(hint.key),
            let (_, record) = try? HintRecord.parseValue(hint.value)
        else { return nil }
        return Record(key: RecordKey.head(of: key), value: record)
    }

    private func checkSpace(for bytes: UInt64) throws(StorageError) {
        let free = try RocksDBStorage.freeBytes(for: directory)
        guard free < bytes + options.freeBytesMin else { return }
        throw .full(
            reason: "the backup takes up to \(bytes >> 20) MiB in \(directory), where "
                + "\(free >> 20) MiB are free")
    }
}
