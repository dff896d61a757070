/// How the connecting side sets up TLS.
public struct TLSClient: Sendable {
    private let context: TLSContext
    private let serverName: String?
    private let verifiesServer: Bool

    /// - Parameter serverName: sent as SNI and expected in the certificate, instead of the host.
    public init(_ context: TLSContext, serverName: String? = nil, verifiesServer: Bool = true) {
        self.context = context
        self.serverName = serverName
        self.verifiesServer = verifiesServer
    }

    /// A session whose output holds the first message of the handshake.
    public func session(with host: String) throws(TLSError) -> TLSSession {
        try TLSSession(context, as: .client(name: serverName ?? host, verifies: verifiesServer))
    }
}
