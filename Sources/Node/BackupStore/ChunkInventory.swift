internal import MartletBackups
internal import MartletStorage

/// The chunks in one member's folder, and which of them a backup can rely on.
struct ChunkInventory {
    private let folder: String
    private let store: any ObjectStore
    private var entries: [String: ObjectEntry]
    /// The results of `ObjectStore.isArchived`, each of which costs a request.
    private var probed: [String: Bool] = [:]
    /// How many archived chunks were stored again.
    private(set) var renewedCount = 0

    init(of member: String, in store: any ObjectStore) throws(StorageError) {
        (folder, self.store) = (member + "/chunks/", store)
        entries = try store.list(folder)
    }

    var mayHaveArchivedChunks: Bool { entries.values.contains { $0.tier != .instant } }

    /// The first chunk of these files that is absent or has the wrong size.
    func missingChunk(of files: [BackupManifest.File]) -> String? {
        files.lazy.compactMap { file in
            zip(file.chunks, file.ranges).first { entries[$0]?.size != $1.count }?.0
        }.first
    }

    /// Whether the chunk exists and cannot be read now.
    mutating func isArchived(_ hash: String) throws(StorageError) -> Bool {
        guard let entry = entries[hash], entry.tier != .instant, entry.size > 0 else {
            return false
        }
        if let known = probed[hash] { return known }
        let isArchived = try store.isArchived(folder + hash)
        probed[hash] = isArchived
        return isArchived
    }

    /// A temporary copy of an archived chunk does not count, since it expires.
    mutating func isReusable(_ hash: String, size: Int) throws(StorageError) -> Bool {
        guard let entry = entries[hash], entry.size == size, entry.tier != .archive else {
            return false
        }
        return try !isArchived(hash)
    }

    mutating func isReusable(_ file: BackupManifest.File) throws(StorageError) -> Bool {
        for (hash, range) in zip(file.chunks, file.ranges) {
            guard try isReusable(hash, size: range.count) else { return false }
        }
        return true
    }

    mutating func distrust(_ hash: String) { entries[hash] = nil }

    /// Stores the chunk unless it can be reused, and returns whether it did.
    mutating func add(_ bytes: [UInt8], as hash: String) throws(StorageError) -> Bool {
        guard try !isReusable(hash, size: bytes.count) else { return false }
        try store.put(folder + hash, bytes)
        if entries[hash]?.size == bytes.count { renewedCount += 1 }
        entries[hash] = ObjectEntry(size: bytes.count)
        return true
    }
}
