internal import Glibc
internal import MartletPlatform
internal import MartletTLS

/// One request and its answer over a blocking socket.
enum BlockingConnection {
    /// A node that is there connects at once; a machine that is away never does.
    private static let connectTimeoutMs: UInt64 = 3_000
    /// For all of it: the node itself gives up sooner, 20 s after a change of the members was asked
    /// for. A server that sends a byte now and then would keep a script waiting else.
    static let totalTimeoutMs: UInt64 = 30_000
    /// The largest answer is the ring of 16384 partitions: some 400 kB.
    private static let replyBytesMax = 64 << 20

    /// Sends `request` and returns everything up to the end of the connection.
    static func exchange(
        _ request: [UInt8], with address: SocketAddress, tls: TLSClient? = nil,
        timeoutMs: UInt64 = totalTimeoutMs
    ) throws(HTTPFailure) -> [UInt8] {
        let endNs = SystemClock.monotonicNs() + timeoutMs * 1_000_000
        let descriptor = try connect(to: address, untilNs: endNs)
        defer { close(descriptor) }
        var session: TLSSession?
        var wire = request
        if let tls {
            let established = try shakeHands(tls, with: address, on: descriptor, untilNs: endNs)
            try translating { () throws(TLSError) in try established.encrypt(request.span) }
            (session, wire) = (established, established.takeOutput())
        }
        try send(wire, to: descriptor, untilNs: endNs)
        var reply: [UInt8] = []
        while session?.isEnded != true, let chunk = try receive(from: descriptor, untilNs: endNs) {
            reply += try translating { () throws(TLSError) in
                try session?.decrypt(chunk.span) ?? chunk
            }
            guard reply.count <= replyBytesMax else {
                throw HTTPFailure(description: "the response is larger than \(replyBytesMax) bytes")
            }
        }
        return reply
    }

    /// The session's last handshake message stays in its output, to be sent with the request.
    private static func shakeHands(
        _ tls: TLSClient, with address: SocketAddress, on descriptor: Int32, untilNs endNs: UInt64
    ) throws(HTTPFailure) -> TLSSession {
        let session = try translating { () throws(TLSError) in try tls.session(with: address.host) }
        while !session.isEstablished {
            try send(session.takeOutput(), to: descriptor, untilNs: endNs)
            guard let chunk = try receive(from: descriptor, untilNs: endNs) else {
                throw HTTPFailure(
                    description: "the server closed the connection (is TLS enabled there?)",
                    isAboutTLS: true)
            }
            _ = try translating { () throws(TLSError) in try session.decrypt(chunk.span) }
        }
        return session
    }

    private static func translating<Result>(
        _ work: () throws(TLSError) -> Result
    ) throws(HTTPFailure) -> Result {
        do throws(TLSError) {
            return try work()
        } catch {
            throw HTTPFailure(description: error.description, isAboutTLS: true)
        }
    }

    private static func send(
        _ bytes: [UInt8], to descriptor: Int32, untilNs endNs: UInt64
    ) throws(HTTPFailure) {
        var sent = 0
        while sent < bytes.count {
            try wait(for: POLLOUT, on: descriptor, untilNs: endNs)
            let count = unsafe bytes.withUnsafeBytes { buffer in
                unsafe Glibc.send(
                    descriptor, buffer.baseAddress?.advanced(by: sent), bytes.count - sent,
                    Int32(MSG_NOSIGNAL))
            }
            guard count >= 0 || isTemporary(errno) else { throw failure() }
            sent += max(0, count)
        }
    }

    /// Nil at the end of the connection.
    private static func receive(
        from descriptor: Int32, untilNs endNs: UInt64
    ) throws(HTTPFailure) -> [UInt8]? {
        var chunk = [UInt8](repeating: 0, count: 64 << 10)
        try wait(for: POLLIN, on: descriptor, untilNs: endNs)
        let count = unsafe chunk.withUnsafeMutableBytes { buffer in
            unsafe recv(descriptor, buffer.baseAddress, buffer.count, 0)
        }
        guard count >= 0 || isTemporary(errno) else { throw failure() }
        return count == 0 ? nil : Array(chunk[..<max(0, count)])
    }

    /// Tries the addresses of the host one after the other.
    private static func connect(
        to address: SocketAddress, untilNs endNs: UInt64
    ) throws(HTTPFailure) -> Int32 {
        var hints = unsafe addrinfo()
        unsafe hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
        var list: UnsafeMutablePointer<addrinfo>?
        let status = unsafe getaddrinfo(address.host, String(address.port), &hints, &list)
        guard status == 0 else {
            throw HTTPFailure(
                description: lowercasedFirst(unsafe String(cString: gai_strerror(status))))
        }
        defer { unsafe freeaddrinfo(list) }
        var last = HTTPFailure(description: "the host has no address")
        var next = unsafe list
        while let candidate = unsafe next {
            do throws(HTTPFailure) {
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
    ) throws(HTTPFailure) -> Int32 {
        let kind = Int32(SOCK_STREAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue)
        let descriptor = unsafe socket(
            candidate.ai_family, kind | Int32(SOCK_NONBLOCK.rawValue), 0)
        guard descriptor >= 0 else { throw failure() }
        do throws(HTTPFailure) {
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
    ) throws(HTTPFailure) {
        var request = pollfd(fd: descriptor, events: Int16(events), revents: 0)
        while true {
            let nowNs = SystemClock.monotonicNs()
            guard nowNs < endNs else { throw HTTPFailure(description: "the request timed out") }
            let ready = unsafe poll(&request, 1, Int32((endNs - nowNs) / 1_000_000 + 1))
            if ready > 0 { return }
            guard ready == 0 || errno == EINTR else { throw failure() }
        }
    }

    private static func isTemporary(_ error: Int32) -> Bool {
        error == EINTR || error == EAGAIN || error == EWOULDBLOCK
    }

    private static func failure(_ error: Int32 = errno) -> HTTPFailure {
        HTTPFailure(description: lowercasedFirst(unsafe String(cString: strerror(error))))
    }

    private static func lowercasedFirst(_ text: String) -> String {
        text.prefix(1).lowercased() + text.dropFirst()
    }
}
