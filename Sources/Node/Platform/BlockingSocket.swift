internal import Glibc
public import MartletTLS

/// A client's TCP connection, with or without TLS, whose calls block until a deadline on the
/// monotonic clock. For command-line tools. Confined to one thread at a time.
public final class BlockingSocket {
    public struct Failure: Error, Equatable, CustomStringConvertible {
        public let description: String
        public var isAboutTLS = false

        public var isRefusal: Bool { self == BlockingSocket.failure(ECONNREFUSED) }
    }

    /// A server that is there connects at once; a machine that is away never does.
    private static let connectTimeoutMs: UInt64 = 3_000

    private let descriptor: Int32
    private var session: TLSSession?
    private var buffer = [UInt8](repeating: 0, count: 256 << 10)

    public init(to address: SocketAddress, tls: TLSClient?, untilNs endNs: UInt64) throws(Failure) {
        descriptor = try Self.connect(to: address, untilNs: endNs)
        var one: Int32 = 1
        let size = socklen_t(MemoryLayout<Int32>.size)
        unsafe setsockopt(descriptor, Int32(IPPROTO_TCP), TCP_NODELAY, &one, size)
        guard let tls else { return }
        let session = try Self.translating { () throws(TLSError) in
            try tls.session(with: address.host)
        }
        // The last handshake message stays in the session's output, to be sent with a request.
        while !session.isEstablished {
            try sendRaw(session.takeOutput(), untilNs: endNs)
            guard let chunk = try receiveRaw(untilNs: endNs) else {
                throw Failure(
                    description: "the server closed the connection (is TLS enabled there?)",
                    isAboutTLS: true)
            }
            _ = try Self.translating { () throws(TLSError) in try session.decrypt(chunk.span) }
        }
        self.session = session
    }

    deinit { close(descriptor) }

    public func send(_ bytes: [UInt8], untilNs endNs: UInt64) throws(Failure) {
        guard let session else { return try sendRaw(bytes, untilNs: endNs) }
        try Self.translating { () throws(TLSError) in try session.encrypt(bytes.span) }
        try sendRaw(session.takeOutput(), untilNs: endNs)
    }

    /// The next bytes, of which there may be none. Nil at the end of the connection.
    public func receive(untilNs endNs: UInt64) throws(Failure) -> [UInt8]? {
        guard session?.isEnded != true, let chunk = try receiveRaw(untilNs: endNs) else {
            return nil
        }
        return try Self.translating { () throws(TLSError) in
            try session?.decrypt(chunk.span) ?? chunk
        }
    }

    /// Waits until `receive` would not block. Returns false if the time has passed.
    public func isReadable(withinMs ms: Int32) -> Bool {
        var request = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
        return unsafe session?.isEnded == true || poll(&request, 1, ms) > 0
    }

    private func sendRaw(_ bytes: [UInt8], untilNs endNs: UInt64) throws(Failure) {
        var sent = 0
        while sent < bytes.count {
            try Self.wait(for: POLLOUT, on: descriptor, untilNs: endNs)
            let count = unsafe bytes.withUnsafeBytes { buffer in
                unsafe Glibc.send(
                    descriptor, buffer.baseAddress?.advanced(by: sent), bytes.count - sent,
                    Int32(MSG_NOSIGNAL))
            }
            guard count >= 0 || Self.isTemporary(errno) else { throw Self.failure() }
            sent += max(0, count)
        }
    }

    private func receiveRaw(untilNs endNs: UInt64) throws(Failure) -> [UInt8]? {
        try Self.wait(for: POLLIN, on: descriptor, untilNs: endNs)
        let count = unsafe buffer.withUnsafeMutableBytes { [descriptor] buffer in
            unsafe recv(descriptor, buffer.baseAddress, buffer.count, 0)
        }
        guard count >= 0 || Self.isTemporary(errno) else { throw Self.failure() }
        return count == 0 ? nil : Array(buffer[..<max(0, count)])
    }

    private static func translating<Result>(
        _ work: () throws(TLSError) -> Result
    ) throws(Failure) -> Result {
        do throws(TLSError) {
            return try work()
        } catch {
            throw Failure(description: error.description, isAboutTLS: true)
        }
    }

    /// Tries the addresses of the host one after the other.
    private static func connect(
        to address: SocketAddress, untilNs endNs: UInt64
    ) throws(Failure) -> Int32 {
        var hints = unsafe addrinfo()
        unsafe hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
        var list: UnsafeMutablePointer<addrinfo>?
        let status = unsafe getaddrinfo(address.host, String(address.port), &hints, &list)
        guard status == 0 else {
            throw Failure(
                description: lowercasedFirst(unsafe String(cString: gai_strerror(status))))
        }
        defer { unsafe freeaddrinfo(list) }
        var last = Failure(description: "the host has no address")
        var next = unsafe list
        while let candidate = unsafe next {
            do throws(Failure) {
                return try unsafe connect(to: candidate.pointee, untilNs: endNs)
            } catch {
                last = error
            }
            unsafe next = candidate.pointee.ai_next
        }
        throw last
    }

    private static func connect(
        to candidate: addrinfo, untilNs endNs: UInt64
    ) throws(Failure) -> Int32 {
        let kind = Int32(SOCK_STREAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue)
        let descriptor = unsafe socket(
            candidate.ai_family, kind | Int32(SOCK_NONBLOCK.rawValue), 0)
        guard descriptor >= 0 else { throw failure() }
        do throws(Failure) {
            if unsafe Glibc.connect(descriptor, candidate.ai_addr, candidate.ai_addrlen) != 0 {
                guard errno == EINPROGRESS else { throw failure() }
                let giveUpNs = SystemClock.monotonicNs() + connectTimeoutMs * 1_000_000
                try wait(for: POLLOUT, on: descriptor, untilNs: min(endNs, giveUpNs))
                var error: Int32 = 0
                var size = socklen_t(MemoryLayout<Int32>.size)
                unsafe getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &error, &size)
                guard error == 0 else { throw failure(error) }
            }
            return descriptor
        } catch {
            close(descriptor)
            throw error
        }
    }

    private static func wait(
        for events: Int32, on descriptor: Int32, untilNs endNs: UInt64
    ) throws(Failure) {
        var request = pollfd(fd: descriptor, events: Int16(events), revents: 0)
        while true {
            let nowNs = SystemClock.monotonicNs()
            guard nowNs < endNs else { throw Failure(description: "the request timed out") }
            let ready = unsafe poll(&request, 1, Int32((endNs - nowNs) / 1_000_000 + 1))
            if ready > 0 { return }
            guard ready == 0 || errno == EINTR else { throw failure() }
        }
    }

    private static func isTemporary(_ error: Int32) -> Bool {
        error == EINTR || error == EAGAIN || error == EWOULDBLOCK
    }

    private static func failure(_ error: Int32 = errno) -> Failure {
        Failure(description: lowercasedFirst(unsafe String(cString: strerror(error))))
    }

    private static func lowercasedFirst(_ text: String) -> String {
        text.prefix(1).lowercased() + text.dropFirst()
    }
}
