internal import Glibc

/// One connection to a node, that never blocks: what cannot be sent yet waits here.
///
/// Its addresses are tried one after the other until one answers. Confined to the network's thread.
final class Socket {
    enum Event {
        case none
        case connected
        case received([UInt8])
        case lost(String)
    }

    /// What one call of the system may bring: enough that large values need few calls.
    static let chunkSize = 256 << 10
    /// Memory that an idle connection keeps.
    private static let idleCapacityMax = 64 << 10
    /// A node that has vanished without a word is noticed after 10 s of silence and 3 questions,
    /// also while nothing is asked of it.
    private static let keepAlive: [(option: Int32, value: Int32)] = [
        (TCP_KEEPIDLE, 10), (TCP_KEEPINTVL, 3), (TCP_KEEPCNT, 3),
    ]

    let connection: ConnectionID
    private let attempt: Int
    private(set) var descriptor: Int32 = -1
    private var isConnected = false
    private var addresses: ArraySlice<ResolvedAddress> = []
    private var output: [UInt8] = []
    private var sentCount = 0
    private var transport: (any Transport)?

    /// - Parameter attempt: how many have failed before.
    init(_ connection: ConnectionID, attempt: Int, _ transport: (any Transport)?) {
        self.transport = transport
        self.connection = connection
        self.attempt = attempt
    }

    deinit { close() }

    /// What `poll` is to wait for.
    var interest: Int32 {
        isConnected ? POLLIN | (output.isEmpty ? 0 : POLLOUT) : POLLOUT
    }

    func connect(to addresses: [ResolvedAddress]) -> Event {
        let first = attempt % max(1, addresses.count)
        self.addresses = (addresses[first...] + addresses[..<first])[...]
        return connectToNext(after: Problem(description: "the host has no address"))
    }

    private func connectToNext(after problem: Problem) -> Event {
        var problem = problem
        while let address = addresses.popFirst() {
            close()
            let kind = Int32(SOCK_STREAM.rawValue | SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue)
            descriptor = socket(address.family, kind, 0)
            guard descriptor >= 0 else {
                problem = Problem()
                continue
            }
            set(Int32(IPPROTO_TCP), TCP_NODELAY, 1)
            set(SOL_SOCKET, SO_KEEPALIVE, 1)
            for (option, value) in Self.keepAlive { set(Int32(IPPROTO_TCP), option, value) }
            let status = unsafe address.withPointer { unsafe Glibc.connect(descriptor, $0, $1) }
            if status == 0 || errno == EINPROGRESS { return .none }
            problem = Problem()
        }
        close()
        return .lost(problem.description)
    }

    private func set(_ level: Int32, _ option: Int32, _ value: Int32) {
        var value = value
        // What cannot be set makes the connection slower or less watched, and no less right.
        _ = unsafe setsockopt(
            descriptor, level, option, &value, socklen_t(MemoryLayout<Int32>.size))
    }

    /// Does what `poll` says is possible.
    func proceed(_ chunk: inout [UInt8]) -> Event {
        guard isConnected else { return finishConnecting() }
        flush()
        let count = unsafe recv(descriptor, &chunk, chunk.count, 0)
        if count > 0 { return receive(Array(chunk[..<count])) }
        if count == 0 { return .lost("the node closed the connection") }
        return Self.isPassing(errno) ? .none : .lost(Problem().description)
    }

    private func finishConnecting() -> Event {
        var status: Int32 = 0
        var size = socklen_t(MemoryLayout<Int32>.size)
        guard unsafe getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &status, &size) == 0 else {
            return .lost(Problem().description)
        }
        guard status == 0 else { return connectToNext(after: Problem(status)) }
        isConnected = true
        return .connected
    }

    private func receive(_ bytes: [UInt8]) -> Event {
        var wire: [UInt8] = []
        do {
            let plain = try transport?.receive(bytes, wire: &wire) ?? bytes
            if !wire.isEmpty { enqueue(wire) }
            return plain.isEmpty ? .none : .received(plain)
        } catch {
            return .lost("\(error)")
        }
    }

    func write(_ bytes: [UInt8]) -> Event {
        var wire = transport == nil ? bytes : []
        do {
            try transport?.send(bytes, wire: &wire)
        } catch {
            // At once: what follows would get the replies of what is missing.
            close()
            return .lost("\(error)")
        }
        enqueue(wire)
        return .none
    }

    private func enqueue(_ bytes: [UInt8]) {
        // The first ones are not copied, however large they are.
        if output.isEmpty { output = bytes } else { output += bytes }
    }

    /// Sends what the system takes now. That a connection has ended is told when it is read: there
    /// may still be replies.
    func flush() {
        while sentCount < output.count {
            let count = unsafe output.withUnsafeBytes { bytes in
                let rest = unsafe bytes[sentCount...]
                return unsafe send(
                    descriptor, UnsafeRawBufferPointer(rebasing: rest).baseAddress, rest.count,
                    Int32(MSG_NOSIGNAL))
            }
            if count < 0 {
                if Self.isPassing(errno) { return }
                break
            }
            sentCount += count
        }
        output.removeAll(keepingCapacity: output.capacity <= Self.idleCapacityMax)
        sentCount = 0
    }

    private static func isPassing(_ error: Int32) -> Bool {
        error == EAGAIN || error == EWOULDBLOCK || error == EINTR
    }

    private func close() {
        guard descriptor >= 0 else { return }
        Glibc.close(descriptor)
        descriptor = -1
    }
}
