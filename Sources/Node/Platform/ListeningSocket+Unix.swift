internal import Glibc

extension ListeningSocket {
    /// The longest path that `sockaddr_un` holds.
    public static let pathBytesMax = 107

    /// Listens on a Unix domain socket. A socket file that a crashed process left is replaced; any
    /// other file is not.
    ///
    /// - Parameter permissions: of the socket file; connecting takes write permission.
    public convenience init(path: String, permissions: Int) throws(PlatformError) {
        guard let native = NativeAddress(path: path) else {
            throw .failed(operation: "binding", subject: path, reason: "the path is too long")
        }
        try Self.removeStaleSocket(at: path, native)
        let descriptor = try Self.open(native, named: path, isDualStack: false)
        self.init(descriptor, at: SocketAddress(host: path, port: 0), file: path)
        guard unsafe chmod(path, mode_t(permissions)) == 0 else {
            throw .last(operation: "setting permissions", subject: path)
        }
    }

    private static func removeStaleSocket(
        at path: String, _ native: NativeAddress
    ) throws(PlatformError) {
        var facts = stat()
        guard unsafe lstat(path, &facts) == 0 else { return }
        guard facts.st_mode & S_IFMT == S_IFSOCK else {
            throw .failed(operation: "binding", subject: path, reason: "exists and is not a socket")
        }
        let probe = socket(AF_UNIX, socketKind, 0)
        guard probe >= 0 else { throw .last(operation: "creating a socket", subject: path) }
        defer { close(probe) }
        let isRefused = unsafe native.withPointer {
            unsafe connect(probe, $0, $1) != 0 && errno == ECONNREFUSED
        }
        guard isRefused else { throw .addressInUse(path) }
        try FileSystem.removeFile(path)
    }
}
