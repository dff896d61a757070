import Foundation
import Synchronization

/// Listens on the loopback interface, and treats each connection as the test says.
final class OddServer: Sendable {
    let port: UInt16
    private let listener: Int32
    private let counter = Counter()

    /// Shared with the thread, which must not keep the server.
    private final class Counter: Sendable { let value = Atomic(0) }

    /// - Parameter serve: gets each connection, which is closed when it returns, on one thread.
    init(serve: @escaping @Sendable (Int32) -> Void) throws {
        let listener = socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0)
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_addr.s_addr = UInt32(0x7F00_0001).bigEndian
        var size = socklen_t(MemoryLayout<sockaddr_in>.size)
        let status = unsafe withUnsafeMutablePointer(to: &address) { pointer in
            unsafe pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { address in
                unsafe bind(listener, address, size) == 0 && listen(listener, 16) == 0
                    && getsockname(listener, address, &size) == 0
            }
        }
        guard status else { throw POSIXError(.EADDRINUSE) }
        port = UInt16(bigEndian: address.sin_port)
        self.listener = listener
        Thread.detachNewThread { [counter] in
            while true {
                let connection = accept(listener, nil, nil)
                guard connection >= 0 else { return }
                counter.value.add(1, ordering: .relaxed)
                serve(connection)
                close(connection)
            }
        }
    }

    deinit {
        // Ends the wait for the next connection.
        shutdown(listener, Int32(SHUT_RDWR))
        close(listener)
    }

    /// Connections so far.
    var connections: Int { counter.value.load(ordering: .relaxed) }

    /// Reads until the client has closed the connection.
    static func readAll(_ connection: Int32) {
        var bytes = [UInt8](repeating: 0, count: 4096)
        while unsafe recv(connection, &bytes, bytes.count, 0) > 0 {}
    }

    static func send(_ text: String, to connection: Int32) {
        let bytes = Array(text.utf8)
        _ = unsafe Glibc.send(connection, bytes, bytes.count, Int32(MSG_NOSIGNAL))
    }
}
