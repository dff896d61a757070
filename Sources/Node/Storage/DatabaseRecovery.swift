internal import Glibc
internal import MartletEssentials
internal import MartletRecords

/// Makes a database that cannot be opened one that can, with what is readable of it.
///
/// SST files that are damaged or missing are taken out of the manifest; the others stay. If the
/// manifest cannot be read, there is a new database. Files that the database no longer lists are
/// set aside for `TableSalvage`. Damaged parts of the write-ahead log are skipped.
///
/// Invariant: a file that was not read completely is never deleted. It ends up in the folder
/// "lost", which only an operator empties.
///
/// RocksDB's own repair is not used: it puts all tables into level 0, which this build's assertions
/// refuse, and leaves behind a database that opens, and is empty.
///
/// A sign in the directory says that this is under way. What was lost has consequences for the
/// node, and until these are stored no other start may take the directory for a sound one.
struct DatabaseRecovery {
    /// A file that is gone when all is over.
    private static let sign = "recovery"
    /// Files of a log that go on in a new database come after all that it has made itself.
    private static let logOffset: UInt64 = 1_000_000

    private let options: StorageOptions
    private let directory: String
    private var findings: [String] = []

    private var asidePath: String { Self.asidePath(directory) }

    static func asidePath(_ directory: String) -> String { directory + "/set-aside" }
    static func lostPath(_ directory: String) -> String { directory + "/lost" }

    private init(_ options: StorageOptions) {
        self.options = options
        directory = options.directory
    }

    static func isUnderWay(_ directory: String) -> Bool {
        DataDirectory.exists(directory + "/" + sign)
    }

    /// Returns what was found to be lost. The database can be opened then.
    static func run(_ options: StorageOptions) throws(StorageError) -> [String] {
        guard let mark = try LogMark(options.directory) else {
            throw .busy(directory: options.directory, reason: "it is locked")
        }
        defer { mark.release() }
        try DataDirectory.checkReadable(options.directory)
        try DataDirectory.write(
            "A start with 'recover' has not ended.\n", to: sign, in: options.directory)
        var recovery = DatabaseRecovery(options)
        try recovery.findTables()
        try recovery.returnLogs()
        try recovery.keepDamagedLog()
        // Writes what the log has as tables.
        try RocksDBHandles.settle(options)
        try mark.note(isInOrder: true)
        return recovery.findings
    }

    /// All that follows from the loss is stored.
    static func end(_ directory: String) throws(StorageError) {
        let aside = asidePath(directory)
        for (name, _) in DataDirectory.files(aside, suffix: ".sst") {
            try keep(name, of: aside, in: directory)
        }
        if DataDirectory.exists(aside) { try DataDirectory.removeFolder(aside) }
        try DataDirectory.remove(directory + "/" + sign)
    }

    /// Moves a file of `folder` to the lost files of `directory`.
    static func keep(
        _ name: String, of folder: String, in directory: String
    ) throws(StorageError) {
        let target = try freePath(for: name, in: lostPath(directory))
        try DataDirectory.move(folder + "/" + name, to: target)
    }

    /// An earlier attempt may have left another file of this name. Creates the folder.
    private static func freePath(
        for name: String, in folder: String
    ) throws(StorageError) -> String {
        try DataDirectory.create(folder)
        var name = name
        while DataDirectory.exists(folder + "/" + name) { name = "again-" + name }
        return folder + "/" + name
    }

    // MARK: Tables

    private mutating func findTables() throws(StorageError) {
        do throws(StorageError) {
            try restorePointer()
            let listed = try RocksDBHandles.tables(of: options)
            try checkTables(listed)
        } catch {
            guard error.isDamage else { throw error }
            findings.append("the RocksDB manifest: \(error.reason)")
            try beginAnew()
        }
    }

    /// The file CURRENT names the manifest. There is one, or the newest is the one.
    private mutating func restorePointer() throws(StorageError) {
        let newest = DataDirectory.numbered(directory, "MANIFEST-").last
        guard let newest, DataDirectory.text(of: directory + "/CURRENT") != newest.name else {
            return
        }
        findings.append("CURRENT, which was rewritten")
        try DataDirectory.write(newest.name + "\n", to: "CURRENT", in: directory)
    }

    /// Takes tables out of the list of which any block cannot be read.
    private mutating func checkTables(_ listed: [TableFile]) throws(StorageError) {
        for table in listed {
            let defect = table.defect(in: directory, isWhole: true)
            guard let defect else { continue }
            try TableSalvage.forgetProgress(in: directory)
            try table.forget(in: options)
            try setAside(table.name)
            findings.append("SST file \(table.name): \(defect)")
        }
        // What a manifest that was cut short does not tell of would be deleted.
        let known = Set(listed.map(\.name))
        for (name, _) in DataDirectory.files(directory, suffix: ".sst") where !known.contains(name)
        {
            try setAside(name)
        }
    }

    private func setAside(_ name: String) throws(StorageError) {
        let path = directory + "/" + name
        guard DataDirectory.exists(path) else { return }
        try DataDirectory.move(path, to: Self.freePath(for: name, in: asidePath))
    }

    // MARK: A new database

    private func beginAnew() throws(StorageError) {
        try TableSalvage.forgetProgress(in: directory)
        for (name, _) in DataDirectory.files(directory, suffix: ".sst") { try setAside(name) }
        for file in LogFile.all(in: directory) { try setAside(file.name) }
        for file in DataDirectory.numbered(directory, "MANIFEST-") {
            try Self.keep(file.name, of: directory, in: directory)
        }
        for file in DataDirectory.numbered(directory, "OPTIONS-") {
            try DataDirectory.remove(directory + "/" + file.name)
        }
        try DataDirectory.remove(directory + "/CURRENT")
        try RocksDBHandles.settle(options)
    }

    /// The old log goes on in the new database: it is in the order of its numbers, and whole
    /// batches, where tables are neither.
    private func returnLogs() throws(StorageError) {
        for file in LogFile.all(in: asidePath) {
            let new = LogFile(number: file.number + Self.logOffset, size: file.size)
            try DataDirectory.move(file.path(in: asidePath), to: new.path(in: directory))
        }
    }

    /// Replaying deletes the log's files, including the parts that it could not read.
    private mutating func keepDamagedLog() throws(StorageError) {
        let files = LogFile.all(in: directory)
        do throws(StorageError) {
            _ = try LogWalk.firstHole(in: directory, files)
            _ = try RocksDBHandles.oldestLogNeeded(options)
        } catch {
            guard error.isDamage else { throw error }
            for file in files {
                let target = try Self.freePath(for: file.name, in: Self.lostPath(directory))
                try DataDirectory.link(file.path(in: directory), to: target)
            }
            findings.append(
                "the write-ahead log, which is kept in \(Self.lostPath(directory)): "
                    + error.reason)
        }
    }
}
