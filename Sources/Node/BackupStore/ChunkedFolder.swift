public import MartletBackups
internal import MartletEssentials
internal import MartletPlatform
public import MartletStorage

/// One member's backups in an object store.
///
///     chunks/SHA-256      a piece of a file, shared by all backups that have it
///     manifests/NUMBER    the SHA-256 of the rest, a newline, and a `BackupManifest`
///     complete/NUMBER     the same without files, once all members have stored their manifests
///
/// Objects are written in this order, and removed in the reverse. An empty `corrupt/SHA-256` names
/// a chunk that has failed verification, until a backup has stored it again.
public struct ChunkedFolder {
    /// Is told of each chunk: its size, and whether it was transferred.
    public typealias Progress = (_ bytes: Int, _ isCopied: Bool) throws(StorageError) -> Void

    private static let archived =
        "is archived, and cannot be read until it is restored in the object store"

    public let name: String
    let store: any ObjectStore

    public init(_ name: String, in store: any ObjectStore) {
        (self.name, self.store) = (name, store)
    }

    public var title: String { store.title + "/" + name }

    // MARK: Reading

    private func numbers(in kind: String) throws(StorageError) -> [Int] {
        try store.list("\(name)/\(kind)/").keys.compactMap { UInt32($0).map(Int.init) }.sorted()
    }

    /// Of all backups, also the pending and the damaged.
    public func numbers() throws(StorageError) -> [Int] {
        Set(try numbers(in: "manifests") + numbers(in: "complete")).sorted()
    }

    /// Nil if it is missing, corrupt or archived.
    private func read(_ kind: String, _ number: Int) throws(StorageError) -> BackupManifest? {
        Self.manifest(in: try store.get("\(name)/\(kind)/\(number)"))
    }

    private static func manifest(in contents: ObjectContents) -> BackupManifest? {
        unseal(contents).flatMap(BackupManifest.init(json:))
    }

    private static func damage(ofManifest number: Int, _ contents: ObjectContents) -> String {
        "manifests/\(number) " + (contents == .archived ? archived : "is missing or corrupt")
    }

    public func manifest(_ number: Int) throws(StorageError) -> BackupManifest {
        let contents = try store.get("\(name)/manifests/\(number)")
        if let manifest = Self.manifest(in: contents) { return manifest }
        throw .corrupt(reason: "\(title): " + Self.damage(ofManifest: number, contents))
    }

    /// Oldest first. It reads no chunk.
    public func parts() throws(StorageError) -> [BackupPart] {
        let (markers, all) = (try store.list(name + "/complete/"), try numbers())
        guard !all.isEmpty else { return [] }
        let inventory = try ChunkInventory(of: name, in: store)
        return try all.map { number throws(StorageError) in
            let contents = try store.get("\(name)/manifests/\(number)")
            var (manifest, damage) = (Self.manifest(in: contents), String?.none)
            if let files = manifest?.files {
                damage = inventory.missingChunk(of: files).map {
                    "chunks/\($0) is missing or truncated"
                }
            } else {
                (manifest, damage) = (
                    try read("complete", number), Self.damage(ofManifest: number, contents)
                )
            }
            let marker = markers[String(number)]
            let uploaded = contents == .archived ? marker?.uploaded ?? "" : ""
            var part = BackupPart(
                folder: name, number: number,
                time: manifest?.time ?? BackupTime.seconds(in: String(uploaded.prefix(19))) ?? .max,
                note: manifest?.note, files: manifest?.files.count ?? 0, bytes: manifest?.size ?? 0,
                damage: damage)
            part.isPending = marker == nil
            return part
        }
    }

    func chunk(_ hash: String) throws(StorageError) -> [UInt8] {
        switch try store.get("\(name)/chunks/\(hash)") {
        case .found(let bytes) where digest(of: bytes) == hash: return bytes
        case .found: throw .corrupt(reason: "\(title)/chunks/\(hash) is corrupt")
        case .missing: throw .corrupt(reason: "\(title)/chunks/\(hash) is missing")
        case .archived: throw .refused(reason: "\(title)/chunks/\(hash) \(Self.archived)")
        }
    }

    public func verify(_ manifest: BackupManifest, _ progress: Progress) throws(StorageError) {
        for hash in manifest.files.flatMap(\.chunks) {
            let size: Int
            do { size = try chunk(hash).count } catch {
                // The store may be read-only.
                if case .corrupt = error { try? store.put("\(name)/corrupt/\(hash)", []) }
                throw error
            }
            try progress(size, true)
        }
    }

    private func suspects() throws(StorageError) -> [String] {
        try store.list(name + "/corrupt/").keys.filter(BackupLocation.isPlain).sorted()
    }

    /// The chunks that have failed verification, and still do.
    private func corruptChunks() throws(StorageError) -> [String] {
        var corrupt: [String] = []
        for hash in try suspects()
        where try store.get("\(name)/chunks/\(hash)").bytes.map(digest(of:)) != hash {
            corrupt.append(hash)
        }
        return corrupt
    }

    /// Marks this folder's parts that have an archived chunk, or one that `verify` has found
    /// corrupt, so that pruning does not count them. A restore does not need that, and may want the
    /// rest of such a part.
    public func noteUnreadableChunks(in parts: inout [BackupPart]) throws(StorageError) {
        var inventory = try ChunkInventory(of: name, in: store)
        let corrupt = Set(try corruptChunks())
        guard !corrupt.isEmpty || inventory.mayHaveArchivedChunks else { return }
        for index in parts.indices where parts[index].folder == name && parts[index].damage == nil {
            for hash in try read("manifests", parts[index].number)?.files.flatMap(\.chunks) ?? [] {
                let isArchived = try inventory.isArchived(hash)
                guard isArchived || corrupt.contains(hash) else { continue }
                parts[index].damage =
                    "chunks/\(hash) " + (isArchived ? Self.archived : "is corrupt")
                break
            }
        }
    }

    /// - Parameter directory: exists and is empty.
    public func extract(_ manifest: BackupManifest, to directory: String, _ progress: Progress)
        throws(StorageError)
    {
        for file in manifest.files {
            let output = try withFiles { () throws(PlatformError) in
                try SequentialFile(directory + "/" + file.name, for: .creating)
            }
            for hash in file.chunks {
                let bytes = try chunk(hash)
                try withFiles { () throws(PlatformError) in try output.write(bytes) }
                try progress(bytes.count, true)
            }
            try withFiles(output.synchronize)
        }
    }

    // MARK: Writing

    private func write(_ manifest: BackupManifest, _ kind: String, _ number: Int)
        throws(StorageError)
    {
        try store.put("\(name)/\(kind)/\(number)", seal(manifest.json))
    }

    /// Stores the chunks that the folder lacks or cannot read, and then a manifest.
    ///
    /// - Parameter header: a manifest without files.
    /// - Returns: how many archived chunks it has stored again.
    public func upload(
        _ pinned: PinnedFiles, as header: BackupManifest, number: Int, _ progress: Progress
    ) throws(StorageError) -> Int {
        var (manifest, inventory) = (header, try ChunkInventory(of: name, in: store))
        for hash in try corruptChunks() { inventory.distrust(hash) }
        let previous = try read("manifests", try numbers(in: "manifests").last ?? 0)?.files ?? []
        let known = Dictionary(previous.map { ($0.identity, $0) }) { $1 }
        for source in pinned.files {
            var file = BackupManifest.File(
                name: source.name, size: source.size, identity: pinned.identity(of: source))
            if file.identity != nil, let same = known[file.identity], try inventory.isReusable(same)
            {
                manifest.files.append(same)
                try progress(file.size, false)
                continue
            }
            for range in file.ranges {
                let bytes = try pinned.read(source, range)
                let hash = digest(of: bytes)
                let isNew = try inventory.add(bytes, as: hash)
                file.chunks.append(hash)
                try progress(bytes.count, isNew)
            }
            try pinned.verify(source)
            guard pinned.identity(of: source) == file.identity else {
                throw .refused(reason: "\(file.name) changed while it was being copied: try again")
            }
            manifest.files.append(file)
        }
        try write(manifest, "manifests", number)
        return inventory.renewedCount
    }

    public func commit(_ header: BackupManifest, number: Int) throws(StorageError) {
        try write(header, "complete", number)
    }

    /// Its chunks stay until `collectGarbage`.
    public func remove(_ number: Int) throws(StorageError) {
        for kind in ["complete", "manifests"] { try store.delete("\(name)/\(kind)/\(number)") }
    }

    /// Deletes the chunks that no manifest names. It must not run beside an upload to this folder.
    public func collectGarbage() throws(StorageError) {
        let stored = try store.list(name + "/chunks/").keys.filter(BackupLocation.isPlain)
        var used = Set<String>()
        for number in try numbers() {
            // It may be from a later release, or be put back.
            guard let manifest = try read("manifests", number) else { return }
            used.formUnion(manifest.files.flatMap(\.chunks))
        }
        for hash in stored where !used.contains(hash) { try store.delete("\(name)/chunks/\(hash)") }
        let corrupt = used.intersection(try corruptChunks())
        for hash in try suspects() where !corrupt.contains(hash) {
            try store.delete("\(name)/corrupt/\(hash)")
        }
    }
}
