public import MartletBackups
internal import MartletEssentials
internal import MartletPlatform
public import MartletStorage

/// One member's snapshots: backups whose files are hard links to those of its database.
///
///     links/NUMBER/           the files; the WAL and the MANIFEST may have grown since
///     links/NUMBER/files      each file's name, size and identity
///     links/NUMBER/header     a `BackupManifest` without files
///     links/NUMBER/complete   empty, once all members have linked their files
///
/// They are written in this order, and a snapshot exists only while it has a header. A number is at
/// least the snapshot's time, so none is used twice.
public struct LinkedFolder {
    private let name: String
    private let store: DirectoryStore

    /// - Parameter directory: has the folders of members.
    public init(_ name: String, in directory: String) {
        (self.name, store) = (name, DirectoryStore(directory + "/\(name)/links", freeBytesMin: 0))
    }

    public var exists: Bool { FileSystem.exists(store.title) }

    public func create() throws(StorageError) {
        try withFiles { () throws(PlatformError) in try FileSystem.createDirectory(store.title) }
    }

    private func path(_ number: Int) -> String { "\(store.title)/\(number)" }

    private func numbers() throws(StorageError) -> [Int] {
        try store.list("").keys.compactMap { Int($0) }.sorted()
    }

    /// Oldest first.
    public func parts() throws(StorageError) -> [BackupPart] {
        var parts: [BackupPart] = []
        for number in try numbers() {
            // It may be removed between the two steps of a read.
            let contents = try? store.get("\(number)/header")
            guard FileSystem.exists(path(number) + "/header") else { continue }
            let json = contents.flatMap(unseal)
            let header = json.flatMap(BackupManifest.init(json:))
            var part = BackupPart(
                folder: name, number: number, time: header?.time ?? number, note: header?.note,
                files: json?["file_count"]?.integer ?? 0, bytes: json?["bytes"]?.integer ?? 0,
                damage: header == nil ? "links/\(number)/header is corrupt" : nil)
            part.isPending = !FileSystem.exists(path(number) + "/complete")
            parts.append(part)
        }
        return parts
    }

    /// A read fails once the database has repaired that file, which drops blocks in place.
    public func files(_ number: Int) throws(StorageError) -> BackupFiles {
        let path = path(number)
        guard let entries = unseal(try store.get("\(number)/files"))?.elements else {
            throw .corrupt(reason: "\(path)/files is missing or corrupt")
        }
        var (sizes, identities) = ([String: Int](), [String: String]())
        for entry in entries {
            guard let name = entry["name"]?.string, BackupLocation.isPlain(name) else { continue }
            (sizes[name], identities[name]) = (entry["size"]?.integer, entry["identity"]?.string)
        }
        func check(_ name: String) throws(StorageError) {
            guard PinnedFiles.identity(of: name, in: path) != identities[name] else { return }
            throw .corrupt(
                reason: "\(path)/\(name) was repaired, changed or removed since the snapshot")
        }
        for name in identities.keys { try check(name) }
        return BackupFiles(path, sizes: sizes) { name, range throws(StorageError) in
            let bytes = try BackupDatabase.read(path + "/" + name, range)
            try check(name)
            return bytes
        }
    }

    /// Reads every record, since only RocksDB has checksums of them.
    public func verify(_ number: Int, _ progress: ChunkedFolder.Progress) throws(StorageError) {
        try BackupDatabase(files(number)).forEachRecord { _, key, value throws(StorageError) in
            try progress(key.count + value.count, true)
        }
    }

    /// - Parameter directory: exists and is empty.
    public func extract(_ number: Int, to directory: String, _ progress: ChunkedFolder.Progress)
        throws(StorageError)
    {
        let files = try files(number)
        for (name, size) in files.sizes {
            let output = try withFiles { () throws(PlatformError) in
                try SequentialFile(directory + "/" + name, for: .creating)
            }
            for range in BackupManifest.File(name: name, size: size, identity: nil).ranges {
                let bytes = try files.read(name, range)
                try withFiles { () throws(PlatformError) in try output.write(bytes) }
                try progress(bytes.count, true)
            }
            try withFiles(output.synchronize)
        }
    }

    /// It must not run beside another call for this folder.
    public func add(_ pinned: PinnedFiles, as header: BackupManifest, number: Int)
        throws(StorageError)
    {
        // What a failure has left.
        for other in try numbers() where !FileSystem.exists(path(other) + "/header") {
            try remove(other)
        }
        try pinned.link(into: path(number))
        // RocksDB has synced only the SST files. Storing the header syncs the folder.
        let logs = pinned.files.filter { !$0.name.hasSuffix(".sst") }.map {
            "\(path(number))/\($0.name)"
        }
        for path in logs + [store.title] {
            try withFiles { () throws(PlatformError) in try FileSystem.synchronize(path) }
        }
        let entries = pinned.files.map { file -> JSON in
            [
                "name": .string(file.name), "size": .integer(file.size),
                "identity": pinned.identity(of: file).map(JSON.string) ?? .null,
            ]
        }
        let totals: JSON = [
            "file_count": .integer(entries.count),
            "bytes": .integer(pinned.files.reduce(0) { $0 + $1.size }),
        ]
        try store.put("\(number)/files", seal(.array(entries)))
        try store.put("\(number)/header", seal(.object(header.json.members + totals.members)))
    }

    public func commit(_ number: Int) throws(StorageError) {
        guard FileSystem.exists(path(number) + "/header") else {
            throw .refused(reason: "\(path(number)) was removed meanwhile")
        }
        try store.put("\(number)/complete", [])
    }

    public func remove(_ number: Int) throws(StorageError) {
        try store.delete("\(number)/header")
        try withFiles { () throws(PlatformError) in try FileSystem.removeDirectory(path(number)) }
    }
}
