internal import Glibc

/// The few operations on files that a server needs besides its storage engine. They block: not
/// for a loop that serves.
public enum FileSystem {
    /// Bytes that an unprivileged process may still write where `path` is.
    public static func freeBytes(at path: String) throws(PlatformError) -> Int {
        var facts = statvfs()
        guard unsafe statvfs(path, &facts) == 0 else {
            throw .last(operation: "reading the free space", subject: path)
        }
        return Int(facts.f_bavail) * Int(facts.f_frsize)
    }

    /// The size of the file system where `path` is, without blocks that are reserved for root.
    public static func sizeBytes(at path: String) throws(PlatformError) -> Int {
        var facts = statvfs()
        guard unsafe statvfs(path, &facts) == 0 else {
            throw .last(operation: "reading the size of the file system", subject: path)
        }
        return (Int(facts.f_blocks) - Int(facts.f_bfree) + Int(facts.f_bavail))
            * Int(facts.f_frsize)
    }

    public static func exists(_ path: String) -> Bool { unsafe access(path, F_OK) == 0 }

    /// Whether `path`, which need not exist yet, lies in a directory or is it, by whatever names.
    public static func isWithin(_ path: String, _ directory: String) -> Bool {
        var wanted = stat()
        guard unsafe stat(directory, &wanted) == 0 else { return false }
        var next: String? = path
        while let place = next {
            var found = stat()
            // A link leads elsewhere than its name says: `..` of where it leads is above that.
            if unsafe stat(place, &found) == 0 {
                if found.st_dev == wanted.st_dev, found.st_ino == wanted.st_ino { return true }
                var above = stat()
                guard unsafe stat(place + "/..", &above) == 0,
                    above.st_dev != found.st_dev || above.st_ino != found.st_ino
                else { return false }
                next = place + "/.."
            } else {
                next = parent(of: place)
            }
        }
        return false
    }

    /// Makes a directory and those above it that are missing; an existing one is fine.
    public static func createDirectory(_ path: String) throws(PlatformError) {
        if unsafe mkdir(path, 0o755) == 0 { return }
        if errno == ENOENT, let parent = parent(of: path), parent != path {
            try createDirectory(parent)
            if unsafe mkdir(path, 0o755) == 0 { return }
        }
        guard errno == EEXIST else { throw .last(operation: "creating", subject: path) }
        try checkWritableDirectory(path)
    }

    /// Throws unless files can be made in the directory.
    public static func checkWritableDirectory(_ path: String) throws(PlatformError) {
        guard unsafe access(path + "/.", W_OK | X_OK) == 0 else {
            throw .last(operation: "writing to", subject: path)
        }
    }

    /// From now on, what this process makes can be read by its user alone.
    public static func makePrivateFiles() { umask(0o077) }

    /// Lets every user of the machine read the file.
    public static func makePublic(_ path: String) throws(PlatformError) {
        guard unsafe chmod(path, 0o644) == 0 else {
            throw .last(operation: "setting permissions", subject: path)
        }
    }

    /// Whether every user of the machine may read the file.
    public static func isPublic(_ path: String) -> Bool {
        var facts = stat()
        return unsafe stat(path, &facts) == 0 && facts.st_mode & S_IROTH != 0
    }

    /// Reads a whole file. Files that announce no size, as those of the proc file system, too.
    public static func read(_ path: String, bytesMax: Int = .max) throws(PlatformError) -> [UInt8] {
        let file = try OpenFile(path, O_RDONLY)
        var bytes: [UInt8] = []
        let step = 64 * 1024
        while true {
            let before = bytes.count
            bytes.append(contentsOf: repeatElement(0, count: step))
            let count = unsafe bytes.withUnsafeMutableBytes { buffer in
                unsafe Glibc.read(file.descriptor, buffer.baseAddress?.advanced(by: before), step)
            }
            if count < 0, errno != EINTR { throw .last(operation: "reading", subject: path) }
            bytes.removeLast(step - max(count, 0))
            if count == 0 { return bytes }
            guard bytes.count <= bytesMax else {
                throw .failed(
                    operation: "reading", subject: path, reason: "larger than \(bytesMax) bytes")
            }
        }
    }

    /// Reads a whole file as UTF-8, repairing what is not.
    public static func readText(_ path: String) throws(PlatformError) -> String {
        String(decoding: try read(path), as: UTF8.self)
    }

    /// The first line of a small file; empty when it cannot be read.
    static func line(_ path: String) -> String {
        guard let text = try? readText(path) else { return "" }
        return String(text.prefix { $0 != "\n" })
    }

    /// Replaces a file so that a crash leaves the old content or the new one, never a mixture:
    /// the new content is durable before it takes the name, and the name before this returns.
    public static func writeAtomically(
        _ bytes: [UInt8], to path: String
    ) throws(PlatformError) {
        try writeAtomically(pieces: [bytes[...]], to: path)
    }

    public static func writeAtomically(
        pieces: some Sequence<ArraySlice<UInt8>>, to path: String
    ) throws(PlatformError) {
        let temporary = path + ".new"
        try write(pieces, to: temporary)
        guard unsafe rename(temporary, path) == 0 else {
            throw .last(operation: "renaming", subject: temporary)
        }
        try synchronize(parent(of: path) ?? ".")
    }

    /// Replaces a file so that readers see all of it or its predecessor. It is not durable.
    public static func publish(_ bytes: [UInt8], at path: String) throws(PlatformError) {
        let temporary = path + ".new"
        let file = try OpenFile(temporary, O_WRONLY | O_CREAT | O_TRUNC)
        try write(bytes, to: file.descriptor, named: temporary)
        guard unsafe rename(temporary, path) == 0 else {
            throw .last(operation: "renaming", subject: temporary)
        }
    }

    private static func write(_ pieces: some Sequence<ArraySlice<UInt8>>, to path: String)
        throws(PlatformError)
    {
        let file = try OpenFile(path, O_WRONLY | O_CREAT | O_TRUNC)
        for piece in pieces { try write(Array(piece), to: file.descriptor, named: path) }
        try file.synchronize()
    }

    static func write(_ bytes: [UInt8], to descriptor: Int32, named path: String)
        throws(PlatformError)
    {
        var written = 0
        while written < bytes.count {
            let count = unsafe bytes.withUnsafeBytes { buffer in
                let rest = unsafe buffer.baseAddress?.advanced(by: written)
                return unsafe Glibc.write(descriptor, rest, bytes.count - written)
            }
            if count < 0, errno != EINTR { throw .last(operation: "writing", subject: path) }
            written += max(count, 0)
        }
    }

    /// Makes a file's content, or a directory's names, durable. After a failure the system may
    /// have dropped what it could not write: nothing may be taken for durable any more.
    public static func synchronize(_ path: String) throws(PlatformError) {
        try OpenFile(path, O_RDONLY).synchronize()
    }

    /// Removes a file; one that is not there is fine.
    public static func removeFile(_ path: String) throws(PlatformError) {
        guard unsafe unlink(path) == 0 || errno == ENOENT else {
            throw .last(operation: "removing", subject: path)
        }
    }

    /// Removes a directory with the files in it; one that is not there is fine.
    public static func removeDirectory(_ path: String) throws(PlatformError) {
        guard exists(path) else { return }
        for name in try names(in: path) { try removeFile(path + "/" + name) }
        guard unsafe rmdir(path) == 0 || errno == ENOENT else {
            throw .last(operation: "removing", subject: path)
        }
    }

    /// The directory that holds `path`; nil for a single name.
    private static func parent(of path: String) -> String? {
        guard let slash = path.lastIndex(of: "/") else { return nil }
        return slash == path.startIndex ? "/" : String(path[..<slash])
    }
}

/// An open file, closed at the end of its scope.
struct OpenFile: ~Copyable {
    let path: String
    let descriptor: Int32

    /// Opens `path`; a file that is created can be read by its owner only.
    init(_ path: String, _ flags: Int32) throws(PlatformError) {
        self.path = path
        descriptor = unsafe open(path, flags | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw .last(operation: "opening", subject: path) }
    }

    deinit { close(descriptor) }

    borrowing func synchronize() throws(PlatformError) {
        guard fsync(descriptor) == 0 else { throw .last(operation: "fsync", subject: path) }
    }
}
