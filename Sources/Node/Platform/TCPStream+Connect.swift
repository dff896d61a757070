internal import Glibc
internal import MartletCUV
internal import MartletEssentials
public import MartletTLS

extension TCPStream {
    /// Connects, and tells `handler`: `streamConnected`, or `streamClosed` with the reason.
    ///
    /// A name is resolved and its addresses are tried in turn, all within `timeoutMs`. If the
    /// lookup fails or is slow, the name's last known addresses are tried. What is written before
    /// is queued. The stream may be closed at any time.
    ///
    /// - Parameter lookupMsMax: for callers that retry: fail once the name's lookup has been in
    ///   flight this long, be it since an earlier attempt.
    /// - Parameter tls: `streamConnected` follows the handshake, which may take `timeoutMs` again.
    /// - Parameter allowsPlaintext: with `tls`, use plaintext if the server does not speak TLS.
    public static func connect(
        loop: EventLoop, to address: SocketAddress, timeoutMs: UInt64, lookupMsMax: UInt64? = nil,
        resolver: NameResolver = .shared, tls: TLSClient? = nil, allowsPlaintext: Bool = false,
        handler: any StreamHandler
    ) -> TCPStream {
        let stream = TCPStream(loop: loop, peer: address, handler: handler, state: .connecting)
        stream.tls = tls.map {
            TLSLayer(
                .connecting($0, timeoutMs: timeoutMs, fallsBack: allowsPlaintext ? resolver : nil))
        }
        let connector = Connector(stream, timeoutMs: timeoutMs, resolver)
        stream.connector = connector
        connector.start(lookupMsMax: lookupMsMax)
        return stream
    }

    /// Drops the connection, on which the handler has heard nothing, and makes another.
    func reconnect(timeoutMs: UInt64, _ resolver: NameResolver) {
        renewHandle()
        state = .connecting
        let connector = Connector(self, timeoutMs: timeoutMs, resolver)
        self.connector = connector
        connector.start(lookupMsMax: nil)
    }

    /// Exchanges the handle, whose connection failed, for a fresh one.
    fileprivate func renewHandle() {
        let old = unsafe UnsafeMutableRawPointer(handle).assumingMemoryBound(to: uv_handle_t.self)
        unsafe old.pointee.data = nil
        unsafe uv_close(old) { unsafe UnsafeMutableRawPointer($0)?.deallocate() }
        unsafe handle = .allocate(capacity: 1)
        initialiseHandle()
    }
}

/// Finds the way to a peer: resolves its name and tries its addresses until one answers.
///
/// It lives until libuv has answered its last request, which may be after its stream was closed.
@safe
final class Connector {
    /// How long a lookup may take before the last known addresses are used instead.
    private static let fallbackAfterMs: UInt64 = 250

    private let stream: TCPStream
    private let resolver: NameResolver
    private var deadline: Timer?
    private var lookup: NameResolver.Wait?
    private var lookupDeadline: Timer?
    private var addresses: ArraySlice<NativeAddress> = []
    private let connectRequest: UnsafeMutablePointer<uv_connect_t>

    init(_ stream: TCPStream, timeoutMs: UInt64, _ resolver: NameResolver) {
        self.stream = stream
        self.resolver = resolver
        unsafe connectRequest = .allocate(capacity: 1)
        deadline = Timer(loop: stream.loop) { [unowned self] in
            fail(lookup == nil ? .timedOut(stream.peer.description) : slowLookup)
        }
        deadline?.set(afterMs: timeoutMs)
    }

    deinit {
        stop()
        unsafe connectRequest.deallocate()
    }

    func start(lookupMsMax: UInt64?) {
        guard let native = NativeAddress(stream.peer) else { return resolve(lookupMsMax) }
        addresses = [native]
        tryNext(after: 0)
    }

    /// Ends the waiting; a connect request in flight still answers, and finds the stream closed.
    func stop() {
        deadline?.close()
        endLookup()
    }

    // MARK: Resolving

    private var slowLookup: PlatformError { .lookupFailed(stream.peer.host, reason: "timed out") }

    private func resolve(_ lookupMsMax: UInt64?) {
        let loop = stream.loop
        // The loop's table, not the lookup's thread, keeps the stream: it may be long gone.
        let id = ObjectIdentifier(stream)
        let name = stream.peer.host
        let start = resolver.resolve(name) { answer in
            loop.post {
                let connector = (loop.handle(id) as? TCPStream)?.connector
                if connector?.lookup?.name == name { connector?.resolved(answer) }
            }
        }
        switch start {
        case .answered(let answer): resolved(answer)
        case .waiting(let wait):
            lookup = wait
            let limitMs = wait.lastKnown.isEmpty ? lookupMsMax : Self.fallbackAfterMs
            guard let limitMs else { return }
            lookupDeadline = Timer(loop: loop) { [unowned self] in resolved(.failure(slowLookup)) }
            lookupDeadline?.set(afterMs: limitMs - min(limitMs, wait.elapsedMs))
        }
    }

    private func endLookup() {
        if let lookup { resolver.cancel(lookup) }
        lookup = nil
        lookupDeadline?.close()
    }

    private func resolved(_ answer: NameResolver.Answer) {
        var hosts = lookup?.lastKnown ?? []
        endLookup()
        guard stream.state == .connecting else { return }
        switch answer {
        case .success(let found): hosts = found
        case .failure(let error):
            guard !hosts.isEmpty else { return fail(error) }
            stream.lookupFailure = error
        }
        let port = stream.peer.port
        addresses = hosts.compactMap { NativeAddress(SocketAddress(host: $0, port: port)) }[...]
        guard !addresses.isEmpty else { return fail(.hostNotFound(stream.peer.host)) }
        tryNext(after: 0)
    }

    // MARK: Connecting

    /// Tries the next address; when none is left, `status` is why the last one failed.
    private func tryNext(after status: Int32) {
        guard let next = addresses.popFirst() else { return fail(status) }
        unsafe connectRequest.pointee.data = Unmanaged.passRetained(self).toOpaque()
        let status = unsafe next.withPointer { address, _ in
            unsafe uv_tcp_connect(connectRequest, stream.handle, address) { request, status in
                guard let data = unsafe request?.pointee.data else { return }
                let connector = unsafe Unmanaged<Connector>.fromOpaque(data).takeRetainedValue()
                connector.attempted(status)
            }
        }
        guard status != 0 else { return }
        unsafe Unmanaged.passUnretained(self).release()
        attempted(status)
    }

    private func attempted(_ status: Int32) {
        guard stream.state == .connecting else { return }
        if status == 0 {
            stop()
            stream.connected()
        } else if addresses.isEmpty {
            fail(status)
        } else {
            stream.renewHandle()
            tryNext(after: status)
        }
    }

    private func fail(_ status: Int32) {
        let subject = stream.peer.description
        fail(PlatformError(status: status, operation: "connecting", subject: subject))
    }

    /// A failure at a last known address says nothing about the peer, which may have moved.
    private func fail(_ error: PlatformError) {
        guard let cause = stream.lookupFailure else { return stream.close(error) }
        stream.close(.lastKnownAddressFailed(lookup: cause, connect: error))
    }
}
