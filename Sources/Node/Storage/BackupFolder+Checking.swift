internal import Glibc
internal import MartletCRocksDBEvents
public import MartletRecords

/// Finding out what is wrong with backups.
extension BackupFolder {
    /// Of a meta file's first lines, which hold a note of at most a thousand members.
    private static let metaHeadBytes = 64 << 10

    static let remedy =
        "; the node now repairs the file if other replicas have its keys or FLUSHALL has "
        + "deleted them, so try again in a minute; otherwise restart the node once with "
        + "'--recover yes'"

    /// All backups including damaged ones, oldest first.
    ///
    /// RocksDB hides a backup that lacks a file, and ignores one that lacks its meta file. The
    /// latter may also be the remains of an interrupted backup.
    public var all: [Backup] {
        let intact = backups
        let names = DataDirectory.names(path + "/meta") + DataDirectory.names(path + "/private")
        let numbers = Set(names.compactMap { UInt32($0) }).filter { $0 > 0 }
        return numbers.sorted().map { number in
            intact.first { $0.number == number } ?? damaged(number)
        }
    }

    /// A meta file begins with the time, a sequence number, and "metadata" with the note in hex.
    private func damaged(_ number: UInt32) -> Backup {
        let meta = "\(path)/meta/\(number)"
        guard DataDirectory.exists(meta) else {
            return Backup(
                number: number, time: Self.modificationTime(of: "\(path)/private/\(number)"),
                bytes: 0, files: 0, note: "",
                damage: "meta/\(number) is missing: it was deleted, or the backup was interrupted")
        }
        let lines = Self.head(of: meta).split(separator: UInt8(ascii: "\n"))
        let label = Array("metadata ".utf8)
        let digits = Array(lines.first { $0.starts(with: label) }?.dropFirst(label.count) ?? [])
        let note = stride(from: 0, to: digits.count - 1, by: 2).compactMap {
            UInt8(String(decoding: digits[$0...$0 + 1], as: UTF8.self), radix: 16)
        }
        let time = lines.first.flatMap { Int(String(decoding: $0, as: UTF8.self)) }
        let status = unsafe RocksDBStatus(taking: martlet_backups_damage(pointer, number))
        return Backup(
            number: number, time: time ?? Self.modificationTime(of: meta), bytes: 0, files: 0,
            note: String(decoding: note, as: UTF8.self),
            damage: status?.text ?? "meta/\(number) cannot be read")
    }

    /// Empty if the file cannot be read.
    private static func head(of path: String) -> [UInt8] {
        let descriptor = unsafe Glibc.open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { return [] }
        defer { close(descriptor) }
        var bytes = [UInt8](repeating: 0, count: metaHeadBytes)
        let count = unsafe Glibc.read(descriptor, &bytes, metaHeadBytes)
        return Array(bytes.prefix(max(0, count)))
    }

    /// In seconds since 1970; as late as possible if unknown.
    private static func modificationTime(of path: String) -> Int {
        var facts = stat()
        return unsafe stat(path, &facts) == 0 ? facts.st_mtim.tv_sec : .max
    }

    /// Reads a backup the way a restore would, and throws if any of it is unusable.
    ///
    /// File checksums are computed while copying, so they only show what happened to the copy.
    /// Corruption from before shows in the block checksums, or when the database is opened.
    ///
    /// - Parameter source: the open database that the backup was just made of. It is told which of
    ///   its SST files is corrupt, so that it can repair it.
    /// - Parameter visit: called for every record; an error ends the check.
    public func check(
        _ backup: Backup, madeOf source: RocksDBStorage? = nil,
        visit: (Family, _ key: [UInt8], _ value: [UInt8]) throws(StorageError) -> Void
    ) throws(StorageError) {
        if let damage = backup.damage { throw .corrupt(reason: "\(path): \(damage)") }
        unsafe try Self.check(martlet_backups_check(pointer, backup.number), path)
        // File by file: an iterator does not read every block, and may skip a corrupt file.
        for name in try files(of: backup) where name.hasSuffix(".sst") {
            let table = TableFile(
                name: name, size: DataDirectory.size(of: path + "/" + name) ?? 0, family: nil)
            guard let defect = table.defect(in: path, isWhole: true) else { continue }
            let original = Self.originalName(of: name)
            source?.suspectTable(of: defect.replacing(name, with: original))

            throw .corrupt(
                reason: "\(path): \(original) was corrupt before it was copied: \(defect)"
                    + (source == nil ? "" : Self.remedy))
        }
        try BackupDatabase(contents(of: backup)).forEachRecord(visit)
    }

    public func contents(of backup: Backup) throws(StorageError) -> BackupFiles {
        let paths = Dictionary(
            try files(of: backup).map { (Self.originalName(of: $0), path + "/" + $0) }
        ) { $1 }
        let sizes = paths.mapValues { Int(DataDirectory.size(of: $0) ?? 0) }
        return BackupFiles(path, sizes: sizes) { name, range throws(StorageError) in
            try BackupDatabase.read(paths[name] ?? name, range)
        }
    }

    /// In a backup, an SST file is named by the original's number, an underscore and more.
    private static func originalName(of path: String) -> String {
        let name = String(path.split(separator: "/").last ?? "")
        return name.hasSuffix(".sst") ? name.prefix { $0.isNumber } + ".sst" : name
    }

    private final class Paths {
        var all: [String] = []
    }

    private func files(of backup: Backup) throws(StorageError) -> [String] {
        let paths = Paths()
        let defect = unsafe martlet_backups_files(
            pointer, backup.number, Unmanaged.passUnretained(paths).toOpaque()
        ) { context, path in
            guard let context = unsafe context, let path = unsafe path else { return }
            let paths = unsafe Unmanaged<Paths>.fromOpaque(context).takeUnretainedValue()
            paths.all.append(unsafe String(cString: path))
        }
        unsafe try Self.check(defect, path)
        return paths.all
    }
}
