internal import MartletLogging
internal import MartletPeerProtocol
internal import MartletPlatform
internal import MartletSettings
internal import MartletTLS
internal import Synchronization

/// A node's TLS settings and certificates: what each port accepts, how peers are dialled, and
/// reloading. A reload affects new connections only. Any thread.
final class NodeTLS: Sendable {
    enum Port: String { case client, peer, admin }

    private struct State {
        var settings: TLSSettings
        /// Nil exactly when TLS is off.
        var loaded: LoadedCertificates?
        /// Loaded for a CONFIG SET that has not taken effect yet.
        var staged: LoadedCertificates?
        var watch = FileWatch()
    }

    /// Decides when the files are reloaded, from a digest of them that is taken every second.
    private struct FileWatch {
        /// Files that failed are tried again: a certificate may not have been valid yet.
        private static let retryPolls = 60

        private var last: [UInt8] = []
        private var stablePolls = 0

        /// Waits for one quiet second, because certificate and key are written one after the other.
        mutating func shouldReload(_ digest: [UInt8], inUse: [UInt8]) -> Bool {
            stablePolls = digest == last && digest != inUse ? stablePolls + 1 : 0
            last = digest
            return stablePolls % Self.retryPolls == 1
        }
    }

    private static let expiryWarningSeconds = 14 * 86_400
    private static let pollsPerWarning = 3600

    let handshakeFailures = Atomic<Int>(0)
    let reloadFailures = Atomic<Int>(0)
    private let state: Mutex<State>
    /// The host under which other nodes dial this one.
    private let peerHost: String
    private let log: Log
    private let polls = Atomic<Int>(0)
    private let isPolling = Atomic(false)

    init(_ store: ConfigurationStore, peerHost: String, _ log: Log) throws(StartFailure) {
        self.peerHost = peerHost
        self.log = log
        let settings = TLSSettings(store.current)
        state = Mutex(State(settings: settings))
        do throws(TLSError) {
            if let loaded = try load(settings) { adopt(loaded, settings) }
        } catch {
            throw StartFailure("cannot enable TLS: \(error)")
        }
        // Also when the values stay the same: as in Redis, that reloads the files.
        store.onCheck(prefix: "tls") { [self] _, after in stage(TLSSettings(after)) }
        store.onChange { [self] in commit(TLSSettings($0)) }
    }

    var mode: TLSMode { state.withLock { $0.settings.mode } }
    var clientAuthentication: TLSMode { state.withLock { $0.settings.clientAuthentication } }
    var loaded: LoadedCertificates? { state.withLock { $0.loaded } }

    // MARK: Connections

    private static let clientRefusal = Array(
        "-ERR this port requires TLS (use --tls, or a rediss:// URL)\r\n".utf8)
    private static let peerRefusal = PeerHandshake.frame(
        .reject("the peer port requires TLS: set 'tls' to optional or yes"))

    func acceptor(for port: Port) -> TLSAcceptor {
        TLSAcceptor(port: port.rawValue) { [self] in
            policy(for: port)
        } failed: { [self] address, reason in
            // Peers with `tls optional` try TLS first.
            if port == .peer, mode == .no { return }
            handshakeFailures.add(1, ordering: .relaxed)
            log.warn(
                "TLS handshake failed",
                [
                    "port": .text(port.rawValue), "address": .describing(address),
                    "reason": .text(reason),
                ])
        }
    }

    private func policy(for port: Port) -> TLSAcceptor.Policy {
        let (settings, context) = state.withLock {
            ($0.settings, port == .peer ? $0.loaded?.context : $0.loaded?.clientContext)
        }
        let demand: TLSSession.ClientCertificate =
            switch (port, settings.clientAuthentication) {
            case (.peer, _): .node
            case (_, .no): .ignored
            // The admin port decides for each request, since probes have no certificate.
            case (.admin, _), (_, .optional): .optional
            case (.client, .yes): .required
            }
        let refusal: [UInt8]? =
            switch port {
            case .client: Self.clientRefusal
            case .peer: Self.peerRefusal
            case .admin: nil
            }
        return TLSAcceptor.Policy(
            context: context, clientCertificate: demand,
            plaintextRefusal: settings.mode == .yes ? refusal : nil)
    }

    /// Connects to another node's peer port.
    ///
    /// - Parameter mayUsePlaintext: false to insist on TLS even with `tls optional`.
    func connect(
        loop: EventLoop, to address: SocketAddress, timeoutMs: UInt64, lookupMsMax: UInt64?,
        mayUsePlaintext: Bool = true, handler: any StreamHandler
    ) -> TCPStream {
        let (settings, context) = state.withLock { ($0.settings, $0.loaded?.context) }
        return TCPStream.connect(
            loop: loop, to: address, timeoutMs: timeoutMs, lookupMsMax: lookupMsMax,
            tls: context.map { TLSClient($0, serverName: settings.peerName) },
            allowsPlaintext: mayUsePlaintext && settings.mode != .yes, handler: handler)
    }

    // MARK: Reloading

    /// Reloads the files if they have changed. To be called every second; it blocks.
    func poll() {
        guard !isPolling.exchange(true, ordering: .acquiring) else { return }
        defer { isPolling.store(false, ordering: .releasing) }
        guard let loaded else { return }
        if polls.add(1, ordering: .relaxed).newValue.isMultiple(of: Self.pollsPerWarning) {
            warnOfExpiry(loaded)
        }
        let digest = loaded.settings.digestOfFiles()
        if state.withLock({ $0.watch.shouldReload(digest, inUse: loaded.digest) }) { reload() }
    }

    /// Reads the files again, and keeps the old certificates if that fails. It blocks.
    func reload() {
        let settings = state.withLock { $0.settings }
        do throws(TLSError) {
            if let loaded = try load(settings) { adopt(loaded, settings) }
        } catch {
            reloadFailures.add(1, ordering: .relaxed)
            log.error(
                "TLS reload failed; the previous certificates stay in use",
                ["reason": .describing(error)])
        }
    }

    private func stage(_ settings: TLSSettings) -> ConfigurationError? {
        do throws(TLSError) {
            let loaded = try load(settings)
            state.withLock { $0.staged = loaded }
            return nil
        } catch {
            reloadFailures.add(1, ordering: .relaxed)
            return .conflict(name: "tls", reason: "\(error); the TLS settings are unchanged")
        }
    }

    private func commit(_ settings: TLSSettings) {
        let adopted: LoadedCertificates? = state.withLock { state in
            defer { state.staged = nil }
            if settings.mode == .no { (state.settings, state.loaded) = (settings, nil) }
            guard let staged = state.staged, staged.settings == settings else { return nil }
            (state.settings, state.loaded) = (settings, staged)
            return staged
        }
        if let adopted { announce(adopted) }
    }

    private func load(_ settings: TLSSettings) throws(TLSError) -> LoadedCertificates? {
        guard settings.mode != .no else { return nil }
        let new = try LoadedCertificates(settings, peerName: settings.peerName ?? peerHost)
        // Only a warning at the start: a single node needs no valid peer name.
        if let old = loaded, old.hasPeerName, !new.hasPeerName {
            throw TLSError(
                "the certificate \(settings.certificateFile) is not valid for '\(new.peerName)', "
                    + "which other nodes verify")
        }
        return new
    }

    /// Does nothing if a CONFIG SET has changed the settings while the files were read.
    private func adopt(_ loaded: LoadedCertificates, _ settings: TLSSettings) {
        let isCurrent = state.withLock { state in
            if state.settings == settings { state.loaded = loaded }
            return state.settings == settings
        }
        if isCurrent { announce(loaded) }
    }

    private func announce(_ loaded: LoadedCertificates) {
        let settings = loaded.settings
        log.info(
            "TLS certificates loaded",
            [
                "tls": .text(settings.mode.rawValue), "file": .text(settings.certificateFile),
                "expires_in_days": .integer((loaded.nodeExpiry - Self.nowSeconds) / 86_400),
            ])
        if !loaded.hasPeerName {
            log.warn(
                "other nodes will reject this node's certificate: add the name to it, or set "
                    + "'peer-advertise' or 'tls-peer-name' to a name that it has",
                ["name": .text(loaded.peerName)])
        }
        if FileSystem.isPublic(settings.keyFile) {
            log.warn("every user can read the TLS key", ["file": .text(settings.keyFile)])
        }
        warnOfExpiry(loaded)
    }

    private func warnOfExpiry(_ loaded: LoadedCertificates) {
        let seconds = min(loaded.nodeExpiry, loaded.caExpiry) - Self.nowSeconds
        guard seconds < Self.expiryWarningSeconds else { return }
        log.warn(
            "a TLS certificate expires soon or has expired; new connections fail after that",
            [
                "certificate": .text(loaded.caExpiry < loaded.nodeExpiry ? "ca" : "node"),
                "hours_left": .integer(seconds / 3600),
            ])
    }

    private static var nowSeconds: Int { Int(SystemClock.wallMs() / 1000) }
}
