internal import MartletTLS

extension Martlet {
    /// How a client encrypts its connections: see <doc:Connections>.
    ///
    ///     configuration.tls = Martlet.TLS(
    ///         caFile: "ca.crt", certificateFile: "client.crt", keyFile: "client.key")
    ///
    /// The files are in PEM, and are read when the client is made. OpenSSL 3 is loaded then, so a
    /// program needs nothing of it to build, nor to run without TLS.
    public struct TLS: Sendable, Hashable {
        /// The CAs that issue the nodes' certificates; nil for those of the system.
        public var caFile: String?
        /// The client's certificate, which nodes require unless `tls-auth-clients` says otherwise.
        public var certificateFile: String?
        /// Its unencrypted key; nil if that is in `certificateFile`.
        public var keyFile: String?
        /// The name that every node's certificate must have; nil for the host that is dialled.
        public var serverName: String?
        /// Without verification, anyone on the network path can pose as a node.
        public var verifiesServer = true

        public init(
            caFile: String? = nil, certificateFile: String? = nil, keyFile: String? = nil,
            serverName: String? = nil, verifiesServer: Bool = true
        ) {
            self.caFile = caFile
            self.certificateFile = certificateFile
            self.keyFile = keyFile
            self.serverName = serverName
            self.verifiesServer = verifiesServer
        }
    }
}

extension Martlet.Configuration {
    func makeTransport() throws(ClientError) -> TransportMaker? {
        guard let tls else { return transport }
        guard transport == nil else {
            throw ClientError(.misuse, "set either tls or transport, not both", .notDone)
        }
        do throws(TLSError) {
            let context = try TLSContext(
                certificateFile: tls.certificateFile, keyFile: tls.keyFile, caFile: tls.caFile)
            let client = TLSClient(
                context, serverName: tls.serverName, verifiesServer: tls.verifiesServer)
            return { host, _ in TLSTransport(client: client, host: host) }
        } catch {
            throw ClientError(.misuse, error.description, .notDone)
        }
    }
}

private struct TLSTransport: Transport {
    private let client: TLSClient
    private let host: String
    private var session: TLSSession?
    /// What was sent before the handshake ended: the connection's first commands.
    private var waiting: [UInt8] = []

    init(client: TLSClient, host: String) {
        self.client = client
        self.host = host
    }

    private mutating func startedSession() throws(TLSError) -> TLSSession {
        if let session { return session }
        let started = try client.session(with: host)
        session = started
        return started
    }

    mutating func send(_ plain: [UInt8], wire: inout [UInt8]) throws {
        do throws(TLSError) {
            let session = try startedSession()
            if session.isEstablished { try session.encrypt(plain.span) } else { waiting += plain }
            wire += session.takeOutput()
        } catch {
            throw TLSError("TLS failed: \(error)")
        }
    }

    mutating func receive(_ arrived: [UInt8], wire: inout [UInt8]) throws -> [UInt8] {
        do throws(TLSError) {
            let session = try startedSession()
            let plain = try session.decrypt(arrived.span)
            if session.isEstablished, !waiting.isEmpty {
                let first = waiting
                waiting = []
                try session.encrypt(first.span)
            }
            wire += session.takeOutput()
            return plain
        } catch {
            throw TLSError("TLS failed: \(error)")
        }
    }
}
