internal import Glibc
internal import MartletCUV

/// The sending side of systemd's notification protocol (sd_notify(3)): datagrams of `NAME=value`
/// lines to the Unix domain socket that `NOTIFY_SOCKET` names. Any thread.
public struct ServiceManager: Sendable {
    public enum Notice: Sendable {
        case ready
        case stopping
        /// One line for `systemctl status`.
        case status(String)
        /// The start or stop may take this much longer, counted from now.
        case extendTimeout(ms: UInt64)

        fileprivate var line: String {
            switch self {
            case .ready: "READY=1"
            case .stopping: "STOPPING=1"
            case .status(let text): "STATUS=" + String(text.map { $0.isNewline ? " " : $0 })
            case .extendTimeout(let ms): "EXTEND_TIMEOUT_USEC=\(ms * 1000)"
            }
        }
    }

    private let name: String

    /// - Parameter socket: an absolute path, or `@` and a name in the abstract namespace.
    public init(socket: String) { name = socket }

    /// Sends the notices in one datagram, without waiting.
    public func send(_ notices: [Notice]) throws(PlatformError) {
        let isAbstract = name.hasPrefix("@")
        var path = Array(name.utf8)
        guard isAbstract || name.hasPrefix("/"), path.count <= ListeningSocket.pathBytesMax else {
            throw .failed(
                operation: "notifying", subject: name, reason: "not a Unix domain socket address")
        }
        if isAbstract { path[0] = 0 }
        var address = sockaddr_un()
        address.sun_family = sa_family_t(AF_UNIX)
        unsafe withUnsafeMutableBytes(of: &address.sun_path) { unsafe $0.copyBytes(from: path) }
        // An abstract name has no terminator: its length is part of it.
        let size = socklen_t(MemoryLayout<sa_family_t>.size + path.count)

        let kind = Int32(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue | SOCK_NONBLOCK.rawValue)
        let descriptor = socket(AF_UNIX, kind, 0)
        guard descriptor >= 0 else { throw .last(operation: "creating a socket", subject: name) }
        defer { close(descriptor) }
        let message = Array(notices.map { $0.line + "\n" }.joined().utf8)
        let sent = unsafe withUnsafePointer(to: &address) { pointer in
            unsafe pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                unsafe sendto(descriptor, message, message.count, Int32(MSG_NOSIGNAL), $0, size)
            }
        }
        guard sent >= 0 else { throw .last(operation: "notifying", subject: name) }
    }
}
