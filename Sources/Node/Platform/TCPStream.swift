internal import Glibc
internal import MartletCUV
internal import MartletEssentials

/// A TCP connection, or an accepted Unix domain one, on a loop. Confined to its loop.
///
/// Reading costs one system call a readable socket and allocates nothing: all streams of a loop
/// read into one buffer. `write` costs one system call, unless the peer is slow; then what is left
/// is queued and `queuedBytes` grows, which the owner has to bound. Gather the answers to one read
/// and write them once.
///
/// With TLS, its owner reads and writes plaintext all the same: see TCPStream+TLS.swift.
///
/// The loop keeps an open stream alive, and the stream its handler.
@safe
public final class TCPStream: LoopHandle {
    enum State {
        /// Being connected: what is written is queued.
        case connecting
        case open
        /// Nothing goes out or in any more; `streamClosed` is still to come.
        case closing
    }

    public let loop: EventLoop
    /// The other side: what `connect` was given, or the address that was accepted.
    public let peer: SocketAddress
    var state: State
    var handle: UnsafeMutablePointer<uv_tcp_t>
    private(set) var handler: (any StreamHandler)?
    var output: OutputQueue?
    var tls: TLSLayer?
    private var failure: PlatformError?
    public private(set) var isReadingPaused = false
    /// Nothing is read any more: the peer has ended, or we are about to.
    private(set) var isEnding = false
    private var isClosingWhenDrained = false
    /// Bytes that may still come in and are thrown away; nil before `closeWhenHeard`.
    var ignoredBytesMax: Int?
    /// What a connection under way needs; nil once it is made.
    var connector: Connector?
    /// Why the peer's last known address was dialled instead of a current one.
    public internal(set) var lookupFailure: PlatformError?

    init(loop: EventLoop, peer: SocketAddress, handler: any StreamHandler, state: State) {
        invariant(loop.isCurrent, "a stream was made off its loop")
        self.loop = loop
        self.peer = peer
        self.handler = handler
        self.state = state
        unsafe handle = .allocate(capacity: 1)
        initialiseHandle()
        loop.remember(self)
    }

    /// Takes an accepted connection over, and begins to read.
    ///
    /// - Parameter tls: does not apply to a Unix domain socket.
    public convenience init(
        _ socket: AcceptedSocket, loop: EventLoop, tls: TLSAcceptor? = nil,
        handler: any StreamHandler
    ) throws(PlatformError) {
        let descriptor = socket.take()
        guard let peer = SocketAddress(peerOf: descriptor) else {
            Glibc.close(descriptor)
            throw .connectionReset("accepted connection")
        }
        self.init(loop: loop, peer: peer, handler: handler, state: .open)
        let status = unsafe uv_tcp_open(handle, descriptor)
        if status != 0 {
            Glibc.close(descriptor)
            fail(status, "opening")
            return
        }
        if let tls, peer.port != 0 { awaitFirstByte(tls) }
        beginReading()
    }

    /// Continues a stream of another loop.
    public convenience init(
        _ detached: DetachedStream, loop: EventLoop, handler: any StreamHandler
    ) throws(PlatformError) {
        try self.init(detached.socket, loop: loop, handler: handler)
        if state == .open { tls = detached.takeTLS() }
    }

    deinit { unsafe handle.deallocate() }

    /// The address of this side.
    public var local: SocketAddress? {
        let native = unsafe NativeAddress { address, size in
            var length = Int32(size)
            return unsafe uv_tcp_getsockname(handle, address, &length) == 0
        }
        return native?.address
    }

    public var isClosed: Bool { state == .closing }

    /// The number under which the process has the connection open; -1 for none.
    public var descriptor: Int32 {
        var descriptor: Int32 = -1
        guard state != .closing, unsafe uv_fileno(anyHandle, &descriptor) == 0 else { return -1 }
        return descriptor
    }

    // MARK: Reading

    /// Whether it is read from in small pieces while its loop has much to do: `limitReads`.
    public var givesWay = false

    /// Bytes that the next read takes at most.
    public var readBytesNow: Int { givesWay ? loop.readBytesOfCrowd : EventLoop.readBytesMax }

    /// Stops reading: what the peer sends waits in the kernel, and then at the peer.
    ///
    /// The socket is watched until something arrives. Most clients send nothing before their reply,
    /// and a pause then costs no system call.
    public func pauseReading() { isReadingPaused = true }

    /// A handshake goes on during a pause.
    private var takesInput: Bool { !isReadingPaused || tls != nil && !isEncrypted }

    public func resumeReading() {
        guard isReadingPaused else { return }
        isReadingPaused = false
        if state == .open, !isEnding { startReading() }
    }

    /// Sets what every connection of ours has, and reads. Small answers must not wait for
    /// acknowledgements of those before.
    func beginReading() {
        unsafe uv_tcp_nodelay(handle, 1)
        if !isReadingPaused || tls != nil { startReading() }
    }

    private func startReading() {
        unsafe uv_read_start(
            stream,
            { handle, _, buffer in
                let base = unsafe handle?.pointee.loop.pointee.data
                guard let data = unsafe handle?.pointee.data else { return }
                let stream = unsafe Unmanaged<TCPStream>.fromOpaque(data).takeUnretainedValue()
                // Without room, libuv reports UV_ENOBUFS instead of reading.
                let size = stream.takesInput ? stream.readBytesNow : 0
                unsafe buffer?.pointee = uv_buf_init(
                    base?.assumingMemoryBound(to: CChar.self), UInt32(size))
            },
            { handle, count, _ in
                guard count != 0, let data = unsafe handle?.pointee.data else { return }
                let stream = unsafe Unmanaged<TCPStream>.fromOpaque(data).takeUnretainedValue()
                if count > 0 { stream.received(count) } else { stream.readEnded(Int32(count)) }
            })
    }

    private func received(_ count: Int) {
        if let left = ignoredBytesMax {
            ignoredBytesMax = left - count
            return left > count ? () : close()
        }
        let bytes = unsafe UnsafeRawBufferPointer(start: loop.readBuffer, count: count)
        let span = unsafe Span<UInt8>(_unsafeBytes: bytes)
        loop.noteInput()
        if let tls { return receiveRecords(span, tls) }
        handler?.streamReceived(self, span)
    }

    private func readEnded(_ status: Int32) {
        guard takesInput else {
            // The end of the input is reported again after the pause.
            unsafe uv_read_stop(stream)
            return
        }
        if let tls, tls.phase != .established { return handshakeInterrupted(tls) }
        guard status == UV_EOF.rawValue else { return fail(status, "reading") }
        peerEnded()
    }

    func peerEnded() {
        if ignoredBytesMax != nil { return close() }
        unsafe uv_read_stop(stream)
        isEnding = true
        handler?.streamEnded(self)
    }

    // MARK: Writing

    /// Bytes that the kernel has not taken yet.
    public var queuedBytes: Int { (output?.count ?? 0) + (tls?.unencrypted?.count ?? 0) }

    /// When the peer last took something of what waited for it; 0 before that.
    public private(set) var tookNs: UInt64 = 0

    /// Writes at once what the kernel takes, and queues the rest. After `close`, nothing happens.
    public func write(_ bytes: [UInt8]) {
        assert(loop.isCurrent, "a stream was written off its loop")
        guard state != .closing, !bytes.isEmpty else { return }
        if let tls { writeEncrypted(bytes, tls) } else { writeRaw(bytes) }
    }

    @inline(__always)
    func writeRaw(_ bytes: [UInt8]) {
        if let output { return output.append(bytes) }
        let written = state == .open ? writeNow(bytes, from: 0) : 0
        guard written < bytes.count, state != .closing else { return }
        let queue = OutputQueue()
        queue.append(bytes, from: written)
        output = queue
        if state == .open { writeStaged(queue) }
    }

    /// Returns how many bytes the kernel took; an error fails the stream and takes none.
    func writeNow(_ bytes: [UInt8], from start: Int) -> Int {
        let result = tryWrite(bytes, from: start)
        if result >= 0 { return Int(result) }
        if result != UV_EAGAIN.rawValue { fail(result, "writing") }
        return 0
    }

    /// Writes what the kernel takes just before the end, when a failure no longer matters.
    func writeLastWords(_ bytes: [UInt8]) {
        if state == .open, output == nil, !bytes.isEmpty { _ = tryWrite(bytes, from: 0) }
    }

    @inline(__always)
    private func tryWrite(_ bytes: [UInt8], from start: Int) -> Int32 {
        unsafe bytes.withUnsafeBytes { source in
            let rest = unsafe UnsafeRawBufferPointer(rebasing: source[start...])
            // libuv only reads from it: its buffers are for both directions.
            let base = unsafe UnsafeMutableRawPointer(mutating: rest.baseAddress)
            var buffer = unsafe uv_buf_t(
                base: base?.assumingMemoryBound(to: CChar.self), len: rest.count)
            return unsafe uv_try_write(stream, &buffer, 1)
        }
    }

    /// Leaves the next bytes to libuv, which writes them when the socket takes more.
    func writeStaged(_ queue: OutputQueue) {
        guard let staged = unsafe queue.stage() else { return }
        let base = unsafe UnsafeMutableRawPointer(staged).assumingMemoryBound(to: CChar.self)
        var buffer = unsafe uv_buf_t(base: base, len: queue.stagedCount)
        unsafe queue.request.pointee.data = Unmanaged.passUnretained(self).toOpaque()
        let status = unsafe uv_write(queue.request, stream, &buffer, 1) { request, status in
            guard let data = unsafe request?.pointee.data else { return }
            let stream = unsafe Unmanaged<TCPStream>.fromOpaque(data).takeUnretainedValue()
            stream.stagedWritten(status)
        }
        if status != 0 { fail(status, "writing") }
    }

    private func stagedWritten(_ status: Int32) {
        guard state == .open, let output else { return }
        guard status == 0 else { return fail(status, "writing") }
        tookNs = loop.now.monotonicNs
        output.stagedWritten()
        var isFull = false
        while !isFull {
            let hasMore = output.writeFirst { bytes, start in
                let written = writeNow(bytes, from: start)
                isFull = start + written < bytes.count
                return written
            }
            guard state == .open else { return }
            if !hasMore { return drained() }
        }
        writeStaged(output)
    }

    func drained() {
        output = nil
        if let tls, !flushUnencrypted(tls) { return }
        if isClosingWhenDrained { return close() }
        if ignoredBytesMax != nil { return endWriting() }
        handler?.streamDrained(self)
    }

    // MARK: Closing

    /// Closes once what is queued has been written: for a last answer. Bytes that still come in
    /// are not read. A peer that never takes them keeps it open: the owner bounds the time.
    public func closeWhenDrained() {
        guard state != .closing else { return }
        if queuedBytes == 0 { return close() }
        isClosingWhenDrained = true
        isEnding = true
        pauseReading()
    }

    /// The same, for a peer that may be in the middle of sending: a connection that is closed over
    /// bytes which nobody has read is reset, and the peer never sees the answer. So it is told of
    /// the end, and what it still sends is thrown away until it closes, or has sent `bytesMax`. The
    /// owner bounds the time.
    public func closeWhenHeard(bytesMax: Int) {
        guard state == .open, !isEnding, tls == nil || isEncrypted else {
            return closeWhenDrained()
        }
        ignoredBytesMax = bytesMax
        resumeReading()
        if output == nil { endWriting() }
    }

    func endWriting() {
        if let tls { notifyEnd(tls) }
        _ = shutdown(descriptor, Int32(SHUT_WR))
    }

    /// Closes at once and drops what is queued. Idempotent; all that follows is `streamClosed`,
    /// not before this call has returned.
    public func close() { close(nil) }

    func close(_ error: PlatformError?) {
        guard state != .closing else { return }
        if let tls {
            if error == nil { notifyEnd(tls) }
            tls.deadline?.close()
            (tls.session, tls.hello, tls.unencrypted) = (nil, [], nil)
        }
        state = .closing
        failure = error
        output?.drop()
        unsafe uv_close(anyHandle) { handle in
            guard let data = unsafe handle?.pointee.data else { return }
            unsafe Unmanaged<TCPStream>.fromOpaque(data).takeUnretainedValue().closed()
        }
    }

    func fail(_ status: Int32, _ operation: String) {
        close(PlatformError(status: status, operation: operation, subject: peer.description))
    }

    private func closed() {
        output = nil
        connector?.stop()
        connector = nil
        let last = handler
        handler = nil
        loop.forget(self)
        last?.streamClosed(self, error: failure)
    }

    // MARK: Connecting

    func initialiseHandle() {
        unsafe uv_tcp_init(loop.uv, handle)
        unsafe handle.pointee.data = Unmanaged.passUnretained(self).toOpaque()
    }

    /// The connection is made.
    func connected() {
        connector = nil
        state = .open
        beginReading()
        if let tls { return sendHello(tls) }
        handler?.streamConnected(self)
        if state == .open, let output, output.stagedCount == 0 { writeStaged(output) }
    }

    /// The handle as libuv's functions for streams take it.
    private var stream: UnsafeMutablePointer<uv_stream_t> {
        unsafe UnsafeMutableRawPointer(handle).assumingMemoryBound(to: uv_stream_t.self)
    }

    private var anyHandle: UnsafeMutablePointer<uv_handle_t> {
        unsafe UnsafeMutableRawPointer(handle).assumingMemoryBound(to: uv_handle_t.self)
    }
}
