internal import Glibc
internal import Synchronization

/// A socket that is bound and listens: made before the loops run, so that an address in use is
/// told at once, and then accepted from by a `TCPListener`.
public final class ListeningSocket: Sendable {
    /// Connections that the kernel completes ahead of us; it caps them by `net.core.somaxconn`.
    public static let backlogDefault: Int32 = 1024

    static let socketKind =
        Int32(SOCK_STREAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue) | Int32(SOCK_NONBLOCK.rawValue)

    /// Where it listens: the port that the system chose when 0 was asked for. A Unix domain socket
    /// has its path as the host, and port 0.
    public let address: SocketAddress
    let descriptor: Int32
    /// The file of a Unix domain socket, until it is removed.
    private let file: Mutex<String?>

    init(_ descriptor: Int32, at address: SocketAddress, file: String?) {
        self.descriptor = descriptor
        self.address = address
        self.file = Mutex(file)
    }

    /// Binds and listens. An empty host or `*` is every interface; a name is resolved (blocking).
    ///
    /// - Parameter isDualStack: whether `[::]` takes IPv4 connections too.
    public convenience init(
        _ wanted: SocketAddress, backlog: Int32 = ListeningSocket.backlogDefault,
        isDualStack: Bool = false, resolver: NameResolver = .shared
    ) throws(PlatformError) {
        let descriptor = try Self.open(
            try Self.resolve(wanted, resolver), named: wanted.description, backlog: backlog,
            isDualStack: isDualStack)
        let bound = unsafe NativeAddress { unsafe getsockname(descriptor, $0, &$1) == 0 }
        self.init(descriptor, at: bound?.address ?? wanted, file: nil)
    }

    deinit {
        removeFile()
        close(descriptor)
    }

    /// Makes the system refuse connections, although the socket stays open.
    public func refuseConnections() { shutdown(descriptor, Int32(SHUT_RDWR)) }

    /// Removes the file of a Unix domain socket. Idempotent.
    public func removeFile() {
        file.withLock { file in
            if let file { unsafe unlink(file) }
            file = nil
        }
    }

    static func open(
        _ native: NativeAddress, named name: String, backlog: Int32 = backlogDefault,
        isDualStack: Bool
    ) throws(PlatformError) -> Int32 {
        let descriptor = socket(native.family, socketKind, 0)
        guard descriptor >= 0 else { throw .last(operation: "creating a socket", subject: name) }
        // A restart must not wait for the connections of the process before to leave TIME_WAIT.
        guard setOption(SO_REUSEADDR, SOL_SOCKET, to: true, on: descriptor),
            native.family != AF_INET6
                || setOption(IPV6_V6ONLY, Int32(IPPROTO_IPV6), to: !isDualStack, on: descriptor)
        else {
            let error = PlatformError.last(operation: "configuring a socket", subject: name)
            close(descriptor)
            throw error
        }
        let isBound = unsafe native.withPointer { unsafe bind(descriptor, $0, $1) == 0 }
        guard isBound, listen(descriptor, backlog) == 0 else {
            let error = PlatformError.last(
                operation: isBound ? "listening" : "binding", subject: name)
            close(descriptor)
            throw error
        }
        return descriptor
    }

    private static func setOption(
        _ option: Int32, _ level: Int32, to isOn: Bool, on descriptor: Int32
    ) -> Bool {
        var value: Int32 = isOn ? 1 : 0
        let size = socklen_t(MemoryLayout<Int32>.size)
        return unsafe setsockopt(descriptor, level, option, &value, size) == 0
    }

    private static func resolve(
        _ wanted: SocketAddress, _ resolver: NameResolver
    ) throws(PlatformError) -> NativeAddress {
        func native(_ host: String) -> NativeAddress? {
            NativeAddress(SocketAddress(host: host, port: wanted.port))
        }
        let host = wanted.host.isEmpty || wanted.host == "*" ? "0.0.0.0" : wanted.host
        if let numeric = native(host) { return numeric }
        guard let found = try resolver.lookUp(host).get().first.flatMap(native) else {
            throw .hostNotFound(host)
        }
        return found
    }
}
