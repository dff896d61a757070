internal import Glibc

/// A file or a pipe that is read or written from its beginning to its end. Calls block.
public final class SequentialFile {
    public enum Use: Sendable {
        case reading
        /// It must not exist.
        case creating
        /// Read, cut, and written on.
        case continuing
        /// Created, written and read again. Its name is removed at once.
        case temporary
    }

    /// Stands for the standard input or output.
    public static let standardPath = "-"
    private static let readSizeMax = 1 << 20

    private let path: String
    private let descriptor: Int32

    /// A file that is created can be read by its owner only.
    public init(_ path: String, for use: Use) throws(PlatformError) {
        let flags =
            switch use {
            case .reading: O_RDONLY
            case .creating: O_WRONLY | O_CREAT | O_EXCL
            case .continuing: O_RDWR | O_CREAT | O_APPEND
            case .temporary: O_RDWR | O_CREAT | O_EXCL | O_APPEND
            }
        let descriptor =
            if path == Self.standardPath {
                dup(use == .reading ? STDIN_FILENO : STDOUT_FILENO)
            } else {
                unsafe open(path, flags | O_CLOEXEC, 0o600)
            }
        guard descriptor >= 0 else { throw .last(operation: "opening", subject: path) }
        self.path = path
        self.descriptor = descriptor
        if use == .temporary { try FileSystem.removeFile(path) }
    }

    deinit { close(descriptor) }

    /// The next bytes; fewer only at the end. Memory is taken as they come.
    public func read(_ count: Int) throws(PlatformError) -> [UInt8] {
        var bytes: [UInt8] = []
        var chunk = [UInt8](repeating: 0, count: min(count, Self.readSizeMax))
        while bytes.count < count {
            let size = min(chunk.count, count - bytes.count)
            let got = unsafe Glibc.read(descriptor, &chunk, size)
            if got == 0 { break }
            if got < 0, errno != EINTR { throw .last(operation: "reading", subject: path) }
            bytes += chunk[..<max(got, 0)]
        }
        return bytes
    }

    public func write(_ bytes: [UInt8]) throws(PlatformError) {
        try FileSystem.write(bytes, to: descriptor, named: path)
    }

    /// The next read starts at the beginning.
    public func rewind() throws(PlatformError) {
        guard lseek(descriptor, 0, SEEK_SET) == 0 else {
            throw .last(operation: "rewinding", subject: path)
        }
    }

    /// Takes an advisory lock, which lasts as long as this object. False if another one has it.
    public func tryLock() -> Bool { flock(descriptor, LOCK_EX | LOCK_NB) == 0 }

    public func truncate(to size: Int) throws(PlatformError) {
        guard ftruncate(descriptor, size) == 0 else {
            throw .last(operation: "cutting", subject: path)
        }
    }

    /// Makes what was written durable; a pipe has nothing to do for that.
    public func synchronize() throws(PlatformError) {
        guard fsync(descriptor) == 0 || errno == EINVAL else {
            throw .last(operation: "fsync", subject: path)
        }
    }
}
