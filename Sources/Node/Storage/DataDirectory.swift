// What the storage asks of the file system itself: a directory, its free space, its WAL's size.

internal import Glibc

enum DataDirectory {
    /// Creates `path` with its parents; one that exists is fine.
    static func create(_ path: String) throws(StorageError) {
        var parent = path.hasPrefix("/") ? "/" : ""
        for part in path.split(separator: "/") {
            parent += part + "/"
            guard unsafe mkdir(parent, 0o700) != 0, errno != EEXIST else { continue }
            throw .io(reason: "cannot create directory \(parent): \(lastError())")
        }
        guard unsafe access(path, R_OK | W_OK | X_OK) == 0 else {
            throw .io(reason: "directory \(path) cannot be written: \(lastError())")
        }
    }

    static func exists(_ path: String) -> Bool { unsafe access(path, F_OK) == 0 }

    /// What this process may still write to the file system of `path`. None when it has no inode
    /// left: a new file fails with ENOSPC just the same.
    static func freeBytes(_ path: String) throws(StorageError) -> UInt64 {
        var facts = statvfs()
        guard unsafe statvfs(path, &facts) == 0 else {
            throw .io(reason: "cannot measure the free space of \(path): \(lastError())")
        }
        let isOutOfInodes = facts.f_files > 0 && facts.f_favail < inodesMin
        return isOutOfInodes ? 0 : UInt64(facts.f_bavail) * UInt64(facts.f_frsize)
    }

    /// A flush or compaction makes a few files at a time.
    private static let inodesMin: fsfilcnt_t = 64

    /// The bytes of the WAL files in `path`, which opening it writes anew as tables.
    static func walBytes(_ path: String) -> UInt64 {
        LogFile.all(in: path).reduce(0) { $0 + $1.size }
    }

    /// The files in `path` whose names end with `suffix`, and their sizes; none where there is no
    /// such directory.
    static func files(_ path: String, suffix: String) -> [(name: String, size: UInt64)] {
        names(path).compactMap { name in
            var facts = stat()
            guard name.hasSuffix(suffix), unsafe stat(path + "/" + name, &facts) == 0,
                facts.st_mode & S_IFMT == S_IFREG
            else { return nil }
            return (name, UInt64(facts.st_size))
        }
    }

    /// Of all that is in a directory; none where there is no such directory.
    static func names(_ path: String) -> [String] {
        guard let directory = unsafe opendir(path) else { return [] }
        defer { unsafe _ = closedir(directory) }
        var found: [String] = []
        while let entry = unsafe readdir(directory) {
            let name = unsafe withUnsafeBytes(of: &entry.pointee.d_name) { bytes in
                unsafe String(decoding: bytes.prefix { $0 != 0 }, as: UTF8.self)
            }
            if name != ".", name != ".." { found.append(name) }
        }
        return found
    }

    /// Whether there are files of a database that was opened at least once.
    static func holdsDatabase(_ path: String) -> Bool {
        !files(path, suffix: ".sst").isEmpty || walBytes(path) > 0
            // The first one is there before CURRENT is.
            || numbered(path, "MANIFEST-").contains { $0.number > 1 }
    }

    /// Nil where there is no such file.
    static func size(of path: String) -> UInt64? {
        var facts = stat()
        return unsafe stat(path, &facts) == 0 ? UInt64(facts.st_size) : nil
    }

    /// The files whose names are `prefix` and a number, the least number first.
    static func numbered(_ path: String, _ prefix: String) -> [(name: String, number: UInt64)] {
        files(path, suffix: "").compactMap { name, _ in
            guard name.hasPrefix(prefix) else { return nil }
            return UInt64(name.dropFirst(prefix.count)).map { (name, $0) }
        }.sorted { $0.number < $1.number }
    }

    /// The first line of a small file; empty where it cannot be read.
    static func text(of path: String) -> String {
        let descriptor = unsafe open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { return "" }
        defer { _ = close(descriptor) }
        var bytes = [UInt8](repeating: 0, count: 64)
        let count = unsafe bytes.withUnsafeMutableBytes { bytes in
            unsafe Glibc.read(descriptor, bytes.baseAddress, bytes.count)
        }
        return String(decoding: bytes.prefix(max(0, count)).prefix { $0 != 0x0A }, as: UTF8.self)
    }

    // MARK: Changing files

    /// Replaces a small file in the database's directory, durably and as a whole.
    static func write(
        _ text: String, to name: String, in directory: String
    ) throws(StorageError) {
        let path = directory + "/" + name
        let draft = path + ".new"
        try write(Array(text.utf8), to: draft)
        try move(draft, to: path)
    }

    /// Creates or truncates a file, and syncs its contents.
    static func write(_ bytes: [UInt8], to path: String) throws(StorageError) {
        let descriptor = unsafe open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw .io(reason: failure("open", path)) }
        defer { _ = close(descriptor) }
        var done = 0
        while done < bytes.count {
            let count = unsafe bytes[done...].withUnsafeBytes { rest in
                unsafe pwrite(descriptor, rest.baseAddress, rest.count, off_t(done))
            }
            guard count > 0 else { throw .io(reason: failure("write", path)) }
            done += count
        }
        guard fsync(descriptor) == 0 else { throw .io(reason: failure("write", path)) }
    }

    /// Durable when this returns.
    static func move(_ path: String, to target: String) throws(StorageError) {
        guard unsafe rename(path, target) == 0 else { throw .io(reason: failure("move", path)) }
        try syncParent(of: target)
    }

    /// Gives a file a second name. Durable when this returns.
    static func link(_ path: String, to target: String) throws(StorageError) {
        guard unsafe Glibc.link(path, target) == 0 else { throw .io(reason: failure("link", path)) }
        try syncParent(of: target)
    }

    /// A file, or an empty directory; one that is gone already is fine.
    static func remove(_ path: String) throws(StorageError) {
        guard unsafe Glibc.remove(path) == 0 || errno == ENOENT else {
            throw .io(reason: failure("remove", path))
        }
    }

    /// With all that is in it. Durable when this returns.
    static func removeFolder(_ path: String) throws(StorageError) {
        for name in names(path) {
            let inner = path + "/" + name
            // A file, or a folder that is empty.
            guard unsafe Glibc.remove(inner) != 0 else { continue }
            try removeFolder(inner)
        }
        try remove(path)
        try syncParent(of: path)
    }

    static func syncParent(of path: String) throws(StorageError) {
        let parent = String(path[..<(path.lastIndex(of: "/") ?? path.startIndex)])
        let descriptor = unsafe open(parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard descriptor >= 0 else { throw .io(reason: failure("open", parent)) }
        defer { _ = close(descriptor) }
        guard fsync(descriptor) == 0 else { throw .io(reason: failure("write", parent)) }
    }

    /// Throws where some file may not be read: that is no damage.
    static func checkReadable(_ path: String) throws(StorageError) {
        for (name, _) in files(path, suffix: "") {
            let file = path + "/" + name
            guard unsafe access(file, R_OK | W_OK) == 0 || errno != EACCES else {
                throw .io(reason: failure("open", file))
            }
        }
    }

    /// What the system says of a call that has failed just now.
    static func failure(_ what: String, _ path: String) -> String {
        "cannot \(what) \(path): \(lastError())"
    }

    private static func lastError() -> String { unsafe String(cString: strerror(errno)) }
}
