internal import MartletBackups
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletRecords
internal import MartletStorage

/// What the backups in a folder hold. Restore, check and list all go through here.
extension BackupFolder {
    /// The last component of a path.
    static func name(of path: String) -> String { String(path.split(separator: "/").last ?? "") }

    /// All backups in the folder, oldest first.
    var parts: [BackupPart] {
        all.map { backup in
            BackupPart(
                folder: Self.name(of: path), number: Int(backup.number), time: backup.time,
                note: BackupNote(backup.note), files: backup.files,
                bytes: Int(clamping: backup.bytes), damage: backup.damage)
        }
    }

    /// The backups in several folders. A folder that cannot be opened appears as one damaged backup
    /// of unknown age, which may be the newest.
    static func parts(in paths: [String]) -> [BackupPart] {
        paths.flatMap { path in
            do throws(StorageError) {
                return try open(path).parts
            } catch {
                return [
                    BackupPart(
                        folder: name(of: path), number: 0, time: .max, note: nil,
                        damage: error.reason)
                ]
            }
        }
    }

    func backup(numbered number: Int) throws(StorageError) -> Backup {
        if let backup = all.first(where: { $0.number == number }) { return backup }
        throw .refused(reason: "\(path) has no backup number \(number)")
    }

    /// Throws unless a restore of the backup would succeed with every key.
    ///
    /// - Parameter source: see `check`.
    /// - Parameter progress: called for each record; an error ends the verification.
    func verify(
        _ backup: Backup, madeOf source: RocksDBStorage? = nil,
        progress: () throws(StorageError) -> Void = {}
    ) throws(StorageError) {
        var hasTopology = false
        try check(backup, madeOf: source) { family, key, value throws(StorageError) in
            try progress()
            do throws(DecodingError) {
                _ = try Self.object(in: family, Record(key: key, value: value))
                guard family == .meta, key == NodeFactKey.topology else { return }
                var reader = ByteReader(value)
                _ = try Topology(from: &reader)
                hasTopology = true
            } catch {
                throw .corrupt(
                    reason: "\(path): record \(key.percentEncoded) of column family "
                        + "'\(family.name)' cannot be decoded: \(error)")
            }
        }
        guard hasTopology else { throw .corrupt(reason: "\(path): the backup has no topology") }
    }

    /// The object that a record holds, directly or as a hint; nil for other kinds of records.
    static func object(in family: Family, _ record: Record) throws(DecodingError) -> Record? {
        var record = record
        switch family {
        case .meta, .trees: return nil
        case .objects:
            let (name, value) = (record.key, record.value)
            guard RecordKey.head(ofCell: name.span) != nil else { break }
            try CellAssembly.check(value.span)
            return nil
        case .hints:
            guard !record.key.lexicographicallyPrecedes(HintRecord.accountsEnd) else { return nil }
            let (_, value) = try HintRecord.parseValue(record.value)
            record = Record(
                key: RecordKey.head(of: try HintRecord.parseKey(record.key)), value: value)
        }
        _ = try Object(headOfSent: record.value)
        return record
    }
}
