internal import MartletBackups
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletRecords
internal import MartletStorage

/// What the backups in RocksDB's format hold.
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
                try Self.check(key, value, in: family)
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

    private static func check(_ key: [UInt8], _ value: [UInt8], in family: Family)
        throws(DecodingError)
    {
        switch family {
        case .objects where RecordKey.head(ofCell: key.span) != nil:
            try CellAssembly.check(value.span)
        case .objects: _ = try Object(headOfSent: value)
        case .hints where !key.lexicographicallyPrecedes(HintRecord.accountsEnd):
            _ = try (
                HintRecord.parseKey(key), Object(headOfSent: HintRecord.parseValue(value).record)
            )
        case .hints, .meta, .trees: break
        }
    }
}
