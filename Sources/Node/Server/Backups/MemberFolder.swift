internal import MartletAdmin
internal import MartletBackupStore
internal import MartletBackups
internal import MartletSettings
internal import MartletStorage

/// One member's snapshots, or its backups. Those are in chunks or in the format of feature levels 1
/// to 3, and both kinds share one sequence of numbers.
struct MemberFolder {
    let chunked: ChunkedFolder
    /// Nil unless it holds snapshots.
    let linked: LinkedFolder?

    private let hasEarlierFormat: Bool

    init(_ name: String, in store: any ObjectStore) {
        chunked = ChunkedFolder(name, in: store)
        linked = store.directory.map { LinkedFolder(name, in: $0) }.flatMap { $0.exists ? $0 : nil }
        hasEarlierFormat = store.directory != nil && BackupFolder.isThere(in: chunked.title)
    }

    var title: String { chunked.title }

    static func store(
        at text: String, _ configuration: Configuration, isCancelled: @escaping () -> Bool
    ) throws(StorageError) -> any ObjectStore {
        guard BackupLocation.isBucket(text) else {
            return DirectoryStore(text, freeBytesMin: configuration.diskFloorBytes)
        }
        guard case .bucket(let bucket, let prefix) = BackupLocation(text) else {
            throw .refused(reason: "the location must be " + BackupLocation.rule)
        }
        var settings = S3Store.Settings()
        (settings.endpoint, settings.region) = (configuration.s3Endpoint, configuration.s3Region)
        (settings.credentialsFile, settings.caFile) = (
            configuration.s3CredentialsFile, configuration.s3CAFile
        )
        return try S3Store(bucket: bucket, prefix: prefix, settings, isCancelled: isCancelled)
    }

    /// The same for the location of an order, which may stand for the snapshots.
    static func store(
        for order: BackupOrder, _ configuration: Configuration, isCancelled: @escaping () -> Bool
    ) throws(StorageError) -> any ObjectStore {
        try store(
            at: order.isAboutSnapshots ? configuration.snapshotDirectory : order.directory,
            configuration, isCancelled: isCancelled)
    }

    /// The backups of all members.
    ///
    /// - Parameter isCopy: accepts further folders, which have other names than members give them.
    static func parts(in store: any ObjectStore, isCopy: (String) -> Bool = { _ in false })
        throws(StorageError) -> [BackupPart]
    {
        var parts: [BackupPart] = []
        for name in try store.list("").keys.sorted() {
            if BackupPart.node(ofFolder: name) != nil {
                parts += try MemberFolder(name, in: store).parts()
            } else if isCopy(name) {
                // It may be anything, such as `lost+found`.
                parts += (try? MemberFolder(name, in: store).parts()) ?? []
            }
        }
        return parts
    }

    /// The backups of all members, for a restore. Members may be changing them meanwhile.
    static func catalog(in store: any ObjectStore, isCopy: (String) -> Bool = { _ in false })
        throws(StorageError) -> BackupCatalog
    {
        try BackupCatalog.settled { () throws(StorageError) in
            (BackupCatalog(try parts(in: store, isCopy: isCopy)), true)
        }
    }

    /// Oldest first.
    func parts() throws(StorageError) -> [BackupPart] {
        if let linked { return try linked.parts() }
        var earlier: [BackupPart] = []
        do throws(StorageError) {
            if hasEarlierFormat { earlier = try BackupFolder.open(title).parts }
        } catch {
            // A damaged backup of unknown age, which may be the newest.
            earlier = [
                BackupPart(
                    folder: chunked.name, number: 0, time: .max, note: nil, damage: error.reason)
            ]
        }
        return try earlier + chunked.parts()
    }

    /// Nil if that backup is in chunks.
    private func earlier(_ number: Int) throws(StorageError) -> (
        folder: BackupFolder, backup: Backup
    )? {
        guard hasEarlierFormat, try !chunked.numbers().contains(number) else { return nil }
        let folder = try BackupFolder.open(title)
        return (folder, try folder.backup(numbered: number))
    }

    func verify(_ number: Int, _ progress: ChunkedFolder.Progress) throws(StorageError) {
        if let linked {
            try linked.verify(number, progress)
        } else if try !verifyEarlier(number, progress) {
            try chunked.verify(chunked.manifest(number), progress)
        }
    }

    /// Returns false for chunks, which are verified whenever they are read.
    @discardableResult
    func verifyEarlier(_ number: Int, _ progress: ChunkedFolder.Progress) throws(StorageError)
        -> Bool
    {
        guard let (folder, backup) = try earlier(number) else { return false }
        try folder.verify(backup) { () throws(StorageError) in try progress(0, false) }
        return true
    }

    func extract(_ number: Int, to directory: String, _ progress: ChunkedFolder.Progress)
        throws(StorageError)
    {
        if let linked { return try linked.extract(number, to: directory, progress) }
        if let (folder, backup) = try earlier(number) {
            return try folder.extract(backup, to: directory)
        }
        try chunked.extract(chunked.manifest(number), to: directory, progress)
    }

    func files(_ number: Int, _ cache: ChunkCache) throws(StorageError) -> BackupFiles {
        if let linked { return try linked.files(number) }
        if let (folder, backup) = try earlier(number) { return try folder.contents(of: backup) }
        return cache.open(try chunked.manifest(number), in: chunked)
    }

    func remove(_ number: Int) throws(StorageError) {
        if let linked { return try linked.remove(number) }
        guard let backup = try earlier(number)?.backup else { return try chunked.remove(number) }
        try BackupFolder.openToAdd(title).remove(backup)
    }
}
