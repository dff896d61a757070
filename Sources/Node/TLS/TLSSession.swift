internal import Glibc

/// One end of a TLS connection, without I/O: records in, plaintext out, and the reverse.
///
/// After every call, also one that throws, `takeOutput` may have records to send. Between calls it
/// holds at most one incomplete record or handshake message. Confined to one thread.
@safe
public final class TLSSession {
    public enum Role: Sendable {
        /// `name` is a host name or IP address; nil accepts any certificate from a trusted CA.
        case client(name: String?, verifies: Bool)
        case server(ClientCertificate)
    }

    /// What a server demands of its clients.
    public enum ClientCertificate: Sendable {
        case ignored
        /// Verified if there is one.
        case optional
        case required
        /// Required, and valid for a server: the certificate of an application is refused.
        case node
    }

    /// The plaintext of one record at most.
    public static let recordBytesMax = 16 << 10
    /// What the other side may send before the handshake ends. Long chains are some 10 KiB.
    private static let handshakeBytesMax = 64 << 10

    /// Whether these first bytes of a connection begin a TLS handshake record.
    public static func isHandshake(_ bytes: Span<UInt8>) -> Bool {
        !bytes.isEmpty && bytes[0] == 0x16 && (bytes.count < 2 || bytes[1] == 3)
    }

    public private(set) var isEstablished = false
    /// Whether the other side has said that it will send nothing more.
    public private(set) var isEnded = false
    /// Whether the other side has sent anything that looks like TLS.
    public private(set) var hasAnswered = false

    private let library: OpenSSL
    private let handle: OpaquePointer
    private let role: Role
    /// The unread part of the caller's records, during `decrypt`.
    private var input = unsafe UnsafeRawBufferPointer(start: nil, count: 0)
    private var output: [UInt8] = []
    private var handshakeBytes = 0
    private var failure: TLSError?

    public init(_ context: TLSContext, as role: Role) throws(TLSError) {
        let library = context.library
        guard let handle = unsafe library.newSession(context.handle) else { throw .outOfMemory }
        self.library = library
        self.role = role
        unsafe self.handle = handle
        guard let channel = unsafe library.newChannel(library.channelKind) else {
            throw .outOfMemory
        }
        unsafe library.setChannelOwner(channel, Unmanaged.passUnretained(self).toOpaque())
        unsafe library.markChannelReady(channel, 1)
        unsafe library.setChannels(handle, channel, channel)
        // X509_V_FLAG_PARTIAL_CHAIN: an intermediate CA in the CA file is trusted like a root.
        _ = unsafe library.setVerificationFlags(library.parameters(handle), 0x8_0000)
        switch role {
        case .client(let name, let verifies): try connect(to: name, verifies: verifies)
        case .server(let demand): try accept(demand)
        }
    }

    deinit { unsafe library.freeSession(handle) }

    /// SSL_VERIFY_PEER and SSL_VERIFY_FAIL_IF_NO_PEER_CERT.
    private static let verifiesPeer: Int32 = 1
    private static let requiresPeer: Int32 = 2

    private func connect(to name: String?, verifies: Bool) throws(TLSError) {
        unsafe library.becomeClient(handle)
        unsafe library.setVerification(handle, verifies ? Self.verifiesPeer : 0, nil)
        if let name { try expect(name) }
        try continueHandshake()
    }

    private func expect(_ name: String) throws(TLSError) {
        let parameters = unsafe library.parameters(handle)
        // Neither the zone of an IPv6 address nor a name's final dot is part of a certificate.
        let address = String(name.prefix { $0 != "%" })
        let host = name.hasSuffix(".") ? String(name.dropLast()) : name
        // OpenSSL takes an empty name for "do not check", and a leading dot for "any subdomain".
        guard !host.isEmpty, !host.hasPrefix("."), !host.utf8.contains(0) else {
            throw TLSError("'\(name)' is not a valid server name")
        }
        if unsafe library.expectAddress(parameters, address) == 1 { return }
        guard unsafe library.expectHost(parameters, host, 0) == 1,
            unsafe library.control(handle, OpenSSL.Control.serverName, 0, host) == 1
        else { throw TLSError("'\(name)' is not a valid server name: \(library.takeError())") }
    }

    private func accept(_ demand: ClientCertificate) throws(TLSError) {
        unsafe library.becomeServer(handle)
        let mode: Int32 =
            switch demand {
            case .ignored: 0
            case .optional: Self.verifiesPeer
            case .required, .node: Self.verifiesPeer | Self.requiresPeer
            }
        unsafe library.setVerification(handle, mode, nil)
        // X509_PURPOSE_SSL_SERVER.
        if demand == .node, unsafe library.setPurpose(handle, 2) != 1 {
            throw TLSError(library.takeError())
        }
    }

    /// Whether the other side has presented a certificate that was verified.
    public var hasPeerCertificate: Bool {
        unsafe isEstablished && library.peerCertificate(handle) != nil
            && library.verificationResult(handle) == 0
    }

    /// When each certificate of the other side's verified chain expires, in Unix seconds.
    var peerChainExpiry: [Int] {
        let chain = unsafe library.verifiedChain(handle)
        return (0..<max(0, unsafe library.stackCount(chain))).map { index in
            var parts = unsafe tm()
            let time = unsafe library.notAfter(library.stackElement(chain, index))
            return unsafe withUnsafeMutablePointer(to: &parts) { parts in
                unsafe library.splitTime(time, parts) == 1 ? timegm(parts) : 0
            }
        }
    }

    // MARK: Records

    /// Consumes all of `records`, in pieces of any size, and returns the plaintext they complete.
    public func decrypt(_ records: Span<UInt8>) throws(TLSError) -> [UInt8] {
        if let failure { throw failure }
        guard !records.isEmpty, !isEnded else { return [] }
        if !hasAnswered { try checkFirst(records) }
        return try unsafe records.withUnsafeBytes { bytes throws(TLSError) in
            unsafe input = bytes
            defer { unsafe input = UnsafeRawBufferPointer(start: nil, count: 0) }
            if !isEstablished {
                try continueHandshake()
                handshakeBytes += unsafe bytes.count - input.count
                guard isEstablished || handshakeBytes <= Self.handshakeBytesMax else {
                    throw fail("the handshake exceeds \(Self.handshakeBytesMax) bytes")
                }
            }
            return isEstablished ? try readAll() : []
        }
    }

    /// A server without TLS often answers with an error line, which says more than OpenSSL would.
    private func checkFirst(_ records: Span<UInt8>) throws(TLSError) {
        let (alert, handshake): (UInt8, UInt8) = (0x15, 0x16)
        hasAnswered = records[0] == alert || records[0] == handshake
        guard !hasAnswered else { return }
        let line = (0..<min(records.count, 120)).map { records[$0] }.prefix { 0x20..<0x7F ~= $0 }
        let quoted = line.count < 4 ? "" : ": \(String(decoding: line, as: UTF8.self))"
        throw fail("the other side answered without TLS\(quoted)")
    }

    private func readAll() throws(TLSError) -> [UInt8] {
        guard unsafe !input.isEmpty else { return [] }
        // There is always room for a whole record, so no plaintext stays inside OpenSSL.
        let capacity = unsafe input.count + 2 * Self.recordBytesMax
        var result: Int32 = 1
        let plain = unsafe [UInt8](unsafeUninitializedCapacity: capacity) { buffer, count in
            while result > 0, unsafe !input.isEmpty {
                let room = Int32(clamping: capacity - count)
                result = unsafe library.read(handle, buffer.baseAddress?.advanced(by: count), room)
                count += Int(max(0, result))
            }
        }
        if result <= 0 { try checkStatus(of: result) }
        return plain
    }

    /// Appends the records for `plain` to the output. The session must be established.
    public func encrypt(_ plain: Span<UInt8>) throws(TLSError) {
        if let failure { throw failure }
        // A record adds 22 bytes in TLS 1.3, and up to 29 in TLS 1.2.
        let overhead = 32 * (1 + plain.count / Self.recordBytesMax)
        if output.isEmpty { output.reserveCapacity(plain.count + overhead) }
        var offset = 0
        while offset < plain.count {
            let result = unsafe plain.withUnsafeBytes { bytes in
                let rest = unsafe bytes.baseAddress?.advanced(by: offset)
                return unsafe library.write(handle, rest, Int32(clamping: bytes.count - offset))
            }
            guard result > 0 else { throw fail(library.takeError()) }
            offset += Int(result)
        }
    }

    /// Appends the alert that tells the other side that nothing more will be sent.
    public func end() {
        guard isEstablished, failure == nil else { return }
        failure = TLSError("the session has ended")
        if unsafe library.shutdown(handle) < 0 { library.clearErrors() }
    }

    /// The records that are to be sent.
    public func takeOutput() -> [UInt8] {
        var taken: [UInt8] = []
        swap(&taken, &output)
        return taken
    }

    private func continueHandshake() throws(TLSError) {
        library.clearErrors()
        let result = unsafe library.handshake(handle)
        isEstablished = result == 1
        if !isEstablished { try checkStatus(of: result) }
        library.clearErrors()
    }

    // MARK: Failures

    private func checkStatus(of result: Int32) throws(TLSError) {
        let (wantsInput, wasEnded): (Int32, Int32) = (2, 6)
        let status = unsafe library.status(handle, result)
        if status == wantsInput { return }
        guard status == wasEnded, isEstablished else { throw fail(explain(library.takeError())) }
        isEnded = true
    }

    private func explain(_ reason: String) -> String {
        let result = unsafe library.verificationResult(handle)
        guard reason == "certificate verify failed",
            let text = unsafe library.verificationText(result)
        else {
            if reason.hasSuffix("alert certificate required") {
                return "the server requires a client certificate"
            }
            let isAboutOurs = reason.hasSuffix("alert unknown ca") || reason.hasSuffix("expired")
            return isAboutOurs ? "the other side rejected our certificate: \(reason)" : reason
        }
        // X509_V_ERR_HOSTNAME_MISMATCH and X509_V_ERR_IP_ADDRESS_MISMATCH.
        if result == 62 || result == 64, case .client(let name?, _) = role {
            return "the certificate is not valid for '\(name)'"
        }
        return "certificate verification failed: \(unsafe String(cString: text))"
    }

    private func fail(_ reason: String) -> TLSError {
        let error = TLSError(reason)
        failure = error
        return error
    }

    // MARK: Called by OpenSSL

    func supply(_ channel: OpenSSL.Handle, _ target: OpenSSL.Bytes, _ room: Int32) -> Int32 {
        // BIO_FLAGS_READ and BIO_FLAGS_SHOULD_RETRY.
        let retryLater: Int32 = 0x09
        let count = unsafe min(Int(room), input.count)
        guard count > 0, let source = unsafe input.baseAddress else {
            unsafe library.setChannelFlags(channel, retryLater)
            return -1
        }
        unsafe library.clearChannelFlags(channel, retryLater)
        unsafe target?.copyMemory(from: source, byteCount: count)
        unsafe input = UnsafeRawBufferPointer(rebasing: input[count...])
        return Int32(count)
    }

    func collect(_ source: OpenSSL.Bytes, _ count: Int32) -> Int32 {
        unsafe output.append(contentsOf: UnsafeRawBufferPointer(start: source, count: Int(count)))
        return count
    }
}
