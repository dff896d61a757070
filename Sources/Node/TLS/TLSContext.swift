/// A certificate with its key and the trusted CAs, as they were when the files were read.
///
/// It never changes: reloading makes a new one, and sessions keep the one they began with.
/// `@unchecked` because OpenSSL allows any thread to make sessions from a finished context.
@safe
public final class TLSContext: @unchecked Sendable {
    /// A protocol version, with its number on the wire.
    public enum Version: Int, Sendable, Comparable, CaseIterable {
        case tls12 = 0x0303
        case tls13 = 0x0304

        public static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }
    }

    /// For TLS 1.2: forward secrecy and authenticated encryption, which TLS 1.3 always has.
    private static let ciphers = "ECDHE+AESGCM:ECDHE+CHACHA20"
    /// SSL_OP_NO_TICKET, NO_COMPRESSION and NO_RENEGOTIATION. Without session resumption, every
    /// connection is verified against the current CAs.
    private static let options: UInt64 = 1 << 14 | 1 << 17 | 1 << 30
    /// SSL_MODE_RELEASE_BUFFERS: an idle connection keeps no record buffers (34 KiB).
    private static let releasesBuffers = 0x10

    let library: OpenSSL
    let handle: OpaquePointer

    /// Reads PEM files.
    ///
    /// - Parameters:
    ///   - certificateFile: the certificate to present, followed by any intermediate CAs.
    ///   - keyFile: its key; nil if that is in `certificateFile`.
    ///   - caFile: the CAs to trust; nil for those of the system.
    ///   - trustsSystem: whether to trust those of the system beside `caFile`.
    ///   - passphrase: of an encrypted key.
    public init(
        certificateFile: String?, keyFile: String?, caFile: String?, trustsSystem: Bool = false,
        passphrase: String = "",
        versions: ClosedRange<Version> = .tls12 ... .tls13
    ) throws(TLSError) {
        let library = try OpenSSL.shared()
        guard let handle = unsafe library.newContext(library.method()) else {
            throw TLSError("cannot set up TLS: \(library.takeError())")
        }
        self.library = library
        unsafe self.handle = handle
        try restrict(to: versions)
        if let certificateFile {
            try present(certificateFile, keyFile: keyFile ?? certificateFile, passphrase)
        } else if let keyFile {
            throw TLSError("the key \(keyFile) was given without a certificate")
        }
        if let caFile {
            try check(unsafe library.trustFile(handle, caFile), "load the CA file \(caFile)")
        }
        if caFile == nil || trustsSystem {
            try check(unsafe library.trustSystem(handle), "load the system's CAs")
        }
        library.clearErrors()
    }

    deinit { unsafe library.freeContext(handle) }

    private func restrict(to versions: ClosedRange<Version>) throws(TLSError) {
        func control(_ command: Int32, _ value: Int) -> Int32 {
            Int32(truncatingIfNeeded: unsafe library.controlContext(handle, command, value, nil))
        }
        let what = "set the TLS versions and ciphers"
        try check(control(OpenSSL.Control.versionMin, versions.lowerBound.rawValue), what)
        try check(control(OpenSSL.Control.versionMax, versions.upperBound.rawValue), what)
        try check(unsafe library.setCiphers(handle, Self.ciphers), what)
        _ = control(OpenSSL.Control.mode, Self.releasesBuffers)
        _ = control(OpenSSL.Control.sessionCacheMode, 0)
        _ = unsafe library.setOptions(handle, Self.options)
        _ = unsafe library.setTicketCount(handle, 0)
    }

    private func present(_ certificateFile: String, keyFile: String, _ passphrase: String)
        throws(TLSError)
    {
        // The key first, so that a mismatch is reported by the last step whatever the key's type.
        let pem: Int32 = 1
        let status = unsafe passphrase.withCString { text in
            // Also an empty one, or OpenSSL would ask on the terminal.
            unsafe library.setPassphrase(handle, text)
            defer { unsafe library.setPassphrase(handle, nil) }
            return unsafe library.useKeyFile(handle, keyFile, pem)
        }
        let form = passphrase.isEmpty ? "an unencrypted PEM key" : "a PEM key with the passphrase"
        try check(status, "load \(keyFile) as \(form)")
        try check(
            unsafe library.useChainFile(handle, certificateFile),
            "load \(certificateFile) as a PEM certificate")
        guard unsafe library.checkKey(handle) == 1 else {
            library.clearErrors()
            throw TLSError("the key \(keyFile) does not match the certificate \(certificateFile)")
        }
    }

    private func check(_ status: Int32, _ action: String) throws(TLSError) {
        guard status == 1 else { throw TLSError("cannot \(action): \(library.takeError())") }
    }

    /// Shakes hands with itself in memory, as two nodes with these files would.
    ///
    /// - Parameter name: that the certificate must be valid for; nil for any.
    /// - Returns: when each certificate of the chain expires, in Unix seconds, its own first.
    @discardableResult
    public func verifyOwnCertificate(name: String? = nil) throws(TLSError) -> [Int] {
        let client = try TLSSession(self, as: .client(name: name, verifies: true))
        let server = try TLSSession(self, as: .server(.node))
        // TLS 1.2 takes two round trips.
        for _ in 0..<2 {
            let request = client.takeOutput()
            _ = try server.decrypt(request.span)
            let response = server.takeOutput()
            _ = try client.decrypt(response.span)
        }
        guard client.isEstablished, server.isEstablished else {
            throw TLSError("the handshake did not finish")
        }
        return client.peerChainExpiry
    }
}
