import Foundation

/// The socket at which systemd takes notifications.
final class NotifySocket {
    private let descriptor = socket(
        AF_UNIX, Int32(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue | SOCK_NONBLOCK.rawValue), 0)
    private var lines: [String] = []

    /// - Parameter name: a path, or `@` and an abstract name.
    init(_ name: String) throws {
        var path = Array(name.utf8)
        if name.hasPrefix("@") { path[0] = 0 }
        var address = sockaddr_un()
        address.sun_family = sa_family_t(AF_UNIX)
        unsafe withUnsafeMutableBytes(of: &address.sun_path) { unsafe $0.copyBytes(from: path) }
        let status = unsafe withUnsafePointer(to: &address) { pointer in
            unsafe pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                unsafe bind(descriptor, $0, socklen_t(2 + path.count))
            }
        }
        guard status == 0 else { throw Failure("cannot bind \(name)") }
    }

    deinit { close(descriptor) }

    /// Waits until a line with this beginning has come.
    func expect(_ prefix: String) throws {
        try wait(for: prefix) {
            var bytes = [UInt8](repeating: 0, count: 4096)
            let count = unsafe recv(descriptor, &bytes, bytes.count, 0)
            lines += String(decoding: bytes.prefix(max(0, count)), as: UTF8.self)
                .components(separatedBy: "\n")
            return lines.contains { $0.hasPrefix(prefix) }
        }
    }
}
