public import MartletTLS

/// How a port treats TLS. The first byte of a connection tells whether it is TLS or plaintext.
public struct TLSAcceptor: Sendable {
    public struct Policy: Sendable {
        /// Nil if TLS is refused.
        public var context: TLSContext?
        public var clientCertificate: TLSSession.ClientCertificate
        /// The last words for a plaintext connection; nil if plaintext is served.
        public var plaintextRefusal: [UInt8]?

        public init(
            context: TLSContext?, clientCertificate: TLSSession.ClientCertificate,
            plaintextRefusal: [UInt8]?
        ) {
            self.context = context
            self.clientCertificate = clientCertificate
            self.plaintextRefusal = plaintextRefusal
        }
    }

    /// What handshakes may cost, for each port and loop.
    public struct Limits: Sendable {
        /// From the connection to the end of its handshake.
        public var timeoutMs: UInt64 = 10_000
        /// Handshakes in flight. Each holds some 50 KiB.
        public var handshakesMax = 512
        /// After so long, a handshake gives its place to one that waits.
        public var graceMs: UInt64 = 1000

        public init() {}
    }

    /// Ports with different names do not wait for each other's handshakes.
    let port: String
    let limits: Limits
    /// Asked for each connection, so that settings and certificates can change.
    let policy: @Sendable () -> Policy
    /// Told of each connection that was refused or whose handshake failed, and why.
    let failed: @Sendable (SocketAddress, String) -> Void

    public init(
        port: String, limits: Limits = Limits(), policy: @escaping @Sendable () -> Policy,
        failed: @escaping @Sendable (SocketAddress, String) -> Void
    ) {
        self.port = port
        self.limits = limits
        self.policy = policy
        self.failed = failed
    }
}
