internal import Glibc

extension FileSystem {
    /// Whether `path` is an ordinary file, which unlike a pipe can be read more than once.
    public static func isRegularFile(_ path: String) -> Bool {
        var facts = stat()
        return unsafe stat(path, &facts) == 0 && facts.st_mode & S_IFMT == S_IFREG
    }

    /// Nil if there is no such file.
    public static func size(of path: String) -> Int? {
        var facts = stat()
        return unsafe stat(path, &facts) == 0 ? facts.st_size : nil
    }

    public static func isDirectory(_ path: String) -> Bool {
        var facts = stat()
        return unsafe stat(path, &facts) == 0 && facts.st_mode & S_IFMT == S_IFDIR
    }

    /// The names in a directory, in no particular order.
    public static func names(in path: String) throws(PlatformError) -> [String] {
        guard let directory = unsafe opendir(path) else {
            throw .last(operation: "opening", subject: path)
        }
        defer { unsafe _ = closedir(directory) }
        var names: [String] = []
        while let entry = unsafe readdir(directory) {
            let name = unsafe withUnsafeBytes(of: &entry.pointee.d_name) { bytes in
                unsafe String(decoding: bytes.prefix { $0 != 0 }, as: UTF8.self)
            }
            if name != ".", name != ".." { names.append(name) }
        }
        return names
    }
}
