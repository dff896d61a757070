public import MartletBackups
public import MartletStorage

/// Gives random access to the files of backups, with a bounded number of chunks on the local disk.
public final class ChunkCache {
    private static let countMax = (1 << 30) / BackupManifest.chunkSize

    private let local: DirectoryStore
    /// The verified chunks, by their folder and hash.
    private var chunks: [String: (path: String, lastUse: Int)] = [:]
    private var lastFailure: (key: String, error: StorageError)?
    private var uses = 0

    /// Removes what an earlier cache has left in the directory.
    public init(in directory: String, freeBytesMin: Int) throws(StorageError) {
        local = DirectoryStore(directory, freeBytesMin: freeBytesMin)
        try clear()
    }

    public func clear() throws(StorageError) {
        chunks = [:]
        for name in try local.list("").keys { try local.delete(name) }
    }

    public func open(_ manifest: BackupManifest, in folder: ChunkedFolder) -> BackupFiles {
        let (size, hashes) = (
            BackupManifest.chunkSize, Dictionary(manifest.files.map { ($0.name, $0.chunks) }) { $1 }
        )
        let sizes = Dictionary(manifest.files.map { ($0.name, $0.size) }) { $1 }
        return BackupFiles(folder.title, sizes: sizes) {
            name, range throws(StorageError) in
            var bytes: [UInt8] = []
            for index in range.lowerBound / size...(range.upperBound - 1) / size {
                let part = (range.lowerBound - index * size..<range.upperBound - index * size)
                    .clamped(to: 0..<size)
                bytes += try BackupDatabase.read(
                    self.path(of: hashes[name]?[index] ?? "", in: folder), part)
            }
            return bytes
        }
    }

    private func path(of hash: String, in folder: ChunkedFolder) throws(StorageError) -> String {
        let key = folder.name + "-" + hash
        uses += 1
        chunks[key]?.lastUse = uses
        if let known = chunks[key] { return known.path }
        if let lastFailure, lastFailure.key == key { throw lastFailure.error }
        if chunks.count >= Self.countMax { try evictOldest() }
        do throws(StorageError) {
            let bytes = try folder.chunk(hash)

            if folder.store.directory == nil { try keep(bytes, as: key) }
        } catch {
            lastFailure = (key, error)
            throw error
        }
        let path =
            folder.store.directory == nil
            ? local.title + "/" + key : folder.title + "/chunks/" + hash
        chunks[key] = (path, uses)
        return path
    }

    /// The cache shrinks when the disk fills.
    private func keep(_ bytes: [UInt8], as key: String) throws(StorageError) {
        do { try local.put(key, bytes) } catch {
            guard case .full = error, !chunks.isEmpty else { throw error }
            try evictOldest()
            try keep(bytes, as: key)
        }
    }

    private func evictOldest() throws(StorageError) {
        guard let key = chunks.min(by: { $0.value.lastUse < $1.value.lastUse })?.key else { return }
        chunks[key] = nil
        try local.delete(key)
    }
}
