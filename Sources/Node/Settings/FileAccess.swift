internal import Glibc
internal import MartletPlatform

/// Reading and replacing the configuration file.
enum FileAccess {
    static func read(_ path: String) throws(ConfigurationError) -> [UInt8] {
        do throws(PlatformError) {
            return try FileSystem.read(path, bytesMax: TextFile.bytesMax)
        } catch {
            throw .file(error.description)
        }
    }

    /// The absolute path without symbolic links; nil if there is no such file.
    static func canonical(_ path: String) -> String? {
        guard let resolved = unsafe realpath(path, nil) else { return nil }
        defer { unsafe free(resolved) }
        return unsafe String(cString: resolved)
    }

    /// The paths that match a shell pattern, sorted. A directory that cannot be read is an error,
    /// because it may hold the password.
    ///
    /// - Parameter directory: empty, or ending in a slash; it is not a pattern.
    static func paths(
        matching pattern: String, in directory: String
    ) throws(ConfigurationError) -> [String] {
        let escaped = directory.map { "*?[\\".contains($0) ? "\\\($0)" : "\($0)" }.joined()
        var found = unsafe glob_t()
        defer { unsafe globfree(&found) }
        let status = unsafe glob(
            escaped + pattern, 0, { _, error in error == ENOENT || error == ENOTDIR ? 0 : 1 },
            &found)
        guard status == 0 || status == GLOB_NOMATCH else {
            throw .file("\(directory + pattern): cannot list the directory")
        }
        let count = unsafe Int(found.gl_pathc)
        return (0..<count).compactMap { index in
            unsafe found.gl_pathv[index].map { unsafe String(cString: $0) }
        }
    }

    /// Replaces the file: a new one is written beside it, synced, and renamed over it.
    ///
    /// The new file has the old one's owner and permissions, but for those of others when it holds
    /// a secret. A symbolic link stays one: what it points to is replaced. In a directory that this
    /// user cannot write to, the file is overwritten in place.
    static func replace(
        _ path: String, with contents: [UInt8], isSecret: Bool
    ) throws(ConfigurationError) {
        var status = stat()
        guard unsafe stat(path, &status) == 0 else { throw failure(path) }
        guard let target = canonical(path) else { throw failure(path) }

        var template = Array("\(target).XXXXXX".utf8CString)
        let descriptor = unsafe template.withUnsafeMutableBufferPointer { buffer in
            unsafe buffer.baseAddress.map { unsafe mkstemp($0) } ?? -1
        }
        if descriptor < 0, errno == EACCES {
            return try overwrite(path, with: contents, isSecret: isSecret)
        }
        guard descriptor >= 0 else { throw failure(path) }
        let temporary = String(
            decoding: template.dropLast().map(UInt8.init(bitPattern:)), as: UTF8.self)
        // Only root may give a file away, and only root has to: others own what they write.
        _ = fchown(descriptor, status.st_uid, status.st_gid)
        let isWritten =
            writeAll(contents, to: descriptor)
            && fchmod(descriptor, status.st_mode & (isSecret ? 0o700 : 0o7777)) == 0
            && fsync(descriptor) == 0
        let error = errno
        close(descriptor)
        guard isWritten, unsafe rename(temporary, target) == 0 else {
            let error = isWritten ? errno : error
            unsafe unlink(temporary)
            throw failure(path, error)
        }
        syncDirectory(of: target)
    }

    /// The file is valid between any two steps. It first grows by blank lines, so that a full disk
    /// leaves the old settings, and is cut to size only after one write has replaced all of it.
    static func overwrite(
        _ path: String, with contents: [UInt8], isSecret: Bool
    ) throws(ConfigurationError) {
        let descriptor = unsafe open(path, O_WRONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw failure(path) }
        defer { close(descriptor) }
        func blankLines(_ count: Int) -> [UInt8] {
            [UInt8](repeating: UInt8(ascii: "\n"), count: max(0, count))
        }
        let size = lseek(descriptor, 0, SEEK_END)
        guard size >= 0, !isSecret || fchmod(descriptor, 0o600) == 0,
            writeAll(blankLines(contents.count - size), to: descriptor), fsync(descriptor) == 0,
            lseek(descriptor, 0, SEEK_SET) == 0,
            writeAll(contents + blankLines(size - contents.count), to: descriptor),
            fsync(descriptor) == 0, ftruncate(descriptor, contents.count) == 0
        else { throw failure(path) }
    }

    private static func writeAll(_ contents: [UInt8], to descriptor: Int32) -> Bool {
        var written = 0
        while written < contents.count {
            let count = unsafe contents.withUnsafeBytes { buffer in
                unsafe write(
                    descriptor, buffer.baseAddress.map { unsafe $0 + written },
                    buffer.count - written)
            }
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { return false }
            written += count
        }
        return true
    }

    /// Makes the rename itself durable. When it fails the new file is in place all the same.
    private static func syncDirectory(of path: String) {
        let parent = path.lastIndex(of: "/").map { path[...$0] } ?? "."
        let descriptor = unsafe open(String(parent), O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard descriptor >= 0 else { return }
        fsync(descriptor)
        close(descriptor)
    }

    private static func failure(_ path: String, _ error: Int32 = errno) -> ConfigurationError {
        .file("\(path): \(unsafe String(cString: strerror(error)))")
    }
}
