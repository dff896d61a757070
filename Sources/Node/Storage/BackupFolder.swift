internal import Glibc
internal import MartletCRocksDBEvents
internal import MartletEssentials

/// One state of a database, in a `BackupFolder`.
public struct Backup: Equatable, Sendable {
    /// Counts up from 1 within its folder.
    public let number: UInt32
    /// When it was made, in seconds since 1970.
    public let time: Int
    /// Of all its files, also of those that it shares with others.
    public let bytes: UInt64
    public let files: Int
    /// What its maker has said about it.
    public let note: String
    /// Why it cannot be restored: a file is missing, or its meta file is missing or corrupt.
    public var damage: String?
}

/// Backups of one database in a folder of their own, each with all that the database held at one
/// moment. Files that several have in common are there once, and each has a checksum.
///
/// This is RocksDB's format, which clusters write below feature level 4.
/// A folder is open to one writer or to some readers. Everything blocks: never on a loop.
@safe public final class BackupFolder {
    public let path: String
    let pointer: OpaquePointer

    private init(_ path: String, isWriter: Bool) throws(StorageError) {
        self.path = path
        var opened: OpaquePointer?
        let defect = unsafe martlet_backups_open(path, isWriter ? 1 : 0, &opened)
        unsafe try Self.check(defect, path)
        guard let opened = unsafe opened else {
            throw .refused(
                reason: "\(path): RocksDB failed to open the backup folder and gave no reason")
        }
        unsafe pointer = opened
    }

    deinit { unsafe martlet_backups_close(pointer) }

    /// Whether there are backups, or what is left of some.
    public static func isThere(in path: String) -> Bool {
        DataDirectory.exists(path + "/meta") && DataDirectory.exists(path + "/private")
    }

    /// Whether there is anything at all.
    public static func exists(_ path: String) -> Bool { DataDirectory.exists(path) }

    public static func open(_ path: String) throws(StorageError) -> BackupFolder {
        try BackupFolder(path, isWriter: false)
    }

    /// Opens the folder to add to it; makes it, with its parents, where there is none.
    public static func openToAdd(_ path: String) throws(StorageError) -> BackupFolder {
        try DataDirectory.create(path)
        return try BackupFolder(path, isWriter: true)
    }

    /// Those that have all their files, oldest first.
    public var backups: [Backup] {
        unsafe (0..<martlet_backups_count(pointer)).map { index in
            let found = unsafe martlet_backups_get(pointer, index)
            return unsafe Backup(
                number: found.number, time: Int(found.time), bytes: found.bytes,
                files: Int(found.files), note: String(cString: found.note))
        }
    }

    /// Adds what the database holds now; copies only files that no other backup has.
    ///
    /// - Parameter goesOn: hears now and then how many bytes were copied since, on a thread that
    ///   may sleep to pace the copying; false ends it, which is an error then.
    public func add(
        _ storage: RocksDBStorage, note: String, goesOn: @escaping (Int) -> Bool
    ) throws(StorageError) {
        storage.checkOpen()
        let asked = Question(goesOn)
        let defect = unsafe martlet_backups_add(
            pointer, UnsafeMutableRawPointer(storage.handles.database), note,
            Unmanaged.passUnretained(asked).toOpaque()
        ) { context, bytes in
            guard let context = unsafe context else { return 0 }
            let asked = unsafe Unmanaged<Question>.fromOpaque(context).takeUnretainedValue()
            return asked.ask(Int(clamping: bytes)) ? 1 : 0
        }
        withExtendedLifetime(asked) {}
        unsafe try Self.check(defect, path)
    }

    public func remove(_ backup: Backup) throws(StorageError) {
        unsafe try Self.check(martlet_backups_remove(pointer, backup.number), path)
    }

    /// What a C function can be handed in place of a closure.
    private final class Question {
        let ask: (Int) -> Bool

        init(_ ask: @escaping (Int) -> Bool) { self.ask = ask }
    }

    static func check(
        _ defect: UnsafeMutablePointer<CChar>?, _ path: String
    ) throws(StorageError) {
        guard let status = unsafe RocksDBStatus(taking: defect) else { return }
        switch status.kind {
        case .noSpace: throw .full(reason: "\(path): \(status.text)")
        case .io: throw .io(reason: "\(path): \(status.text)")
        case .corruption: throw .corrupt(reason: "\(path): \(status.text)")
        case .incomplete, .other: throw .refused(reason: "\(path): \(status.text)")
        }
    }
}

// MARK: Restoring

extension BackupFolder {
    /// In a data directory as long as a backup is put into it: no start may take what is there by
    /// then for a database.
    private static let sign = "restoring"

    /// Whether a restoration into the directory has begun and not ended.
    public static func isRestoring(into directory: String) -> Bool {
        DataDirectory.exists(directory + "/" + sign)
    }

    /// Where files may be kept meanwhile; gone after `endRestoring`.
    public static func workspace(in directory: String) -> String { directory + "/" + sign }

    /// Marks the directory, in which there is no database, and removes what an earlier attempt has
    /// left there.
    public static func beginRestoring(into directory: String) throws(StorageError) {
        guard isRestoring(into: directory) || !RocksDBStorage.isThere(in: directory) else {
            throw .refused(reason: "\(directory) already contains a database")
        }
        try DataDirectory.create(workspace(in: directory))
        for name in databaseFiles(in: directory) + ["log-mark", "identity"] {
            try DataDirectory.remove(directory + "/" + name)
        }
    }

    /// What is in the directory now is a database like any other.
    public static func endRestoring(into directory: String) throws(StorageError) {
        try DataDirectory.removeFolder(workspace(in: directory))
    }

    /// Puts a backup's files into `directory`, which has to be marked.
    public static func install(
        into directory: String, extract: (_ folder: String) throws(StorageError) -> Void
    ) throws(StorageError) {
        let draft = workspace(in: directory) + "/files"
        if DataDirectory.exists(draft) { try DataDirectory.removeFolder(draft) }
        try DataDirectory.create(draft)
        try extract(draft)
        for name in Self.databaseFiles(in: draft) {
            try DataDirectory.move(draft + "/" + name, to: directory + "/" + name)
        }
    }

    /// Puts a backup's files into a directory of their own.
    public func extract(_ backup: Backup, to directory: String) throws(StorageError) {
        try DataDirectory.create(directory)
        let defect = unsafe martlet_backups_restore(pointer, backup.number, directory)
        unsafe try Self.check(defect, path)
    }

    /// CURRENT, without which there is no database, comes last.
    private static func databaseFiles(in directory: String) -> [String] {
        let names = DataDirectory.files(directory, suffix: "").map(\.name)
        // Others may keep files of their own there, such as a server's log.
        let tables = names.filter { name in
            [".sst", ".log"].contains { name.hasSuffix($0) && UInt64(name.dropLast(4)) != nil }
                || ["MANIFEST-", "OPTIONS-"].contains { name.hasPrefix($0) }
        }
        return tables + names.filter { $0 == "CURRENT" }
    }
}
