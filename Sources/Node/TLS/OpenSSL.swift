internal import Glibc

/// The functions of OpenSSL 3 that TLS connections need, loaded at first use.
///
/// Loading the library at run time lets programs that use MartletClient build without OpenSSL's
/// headers, and run without the library unless they use TLS. The constants are part of its ABI.
/// `@unchecked` because the one stored pointer refers to a table that never changes.
@safe
final class OpenSSL: @unchecked Sendable {
    typealias Handle = OpaquePointer?
    typealias Text = UnsafePointer<CChar>?
    typealias Bytes = UnsafeMutableRawPointer?

    enum Control {
        static let mode: Int32 = 33
        static let sessionCacheMode: Int32 = 44
        static let serverName: Int32 = 55
        static let versionMin: Int32 = 123
        static let versionMax: Int32 = 124
    }

    private static let fileName = "libssl.so.3"
    private static let loaded = Result { () throws(TLSError) in try OpenSSL() }

    static func shared() throws(TLSError) -> OpenSSL { try loaded.get() }

    // SSL_CTX.
    let method: @convention(c) () -> Handle
    let newContext: @convention(c) (Handle) -> Handle
    let freeContext: @convention(c) (Handle) -> Void
    let controlContext: @convention(c) (Handle, Int32, Int, Bytes) -> Int
    let setOptions: @convention(c) (Handle, UInt64) -> UInt64
    let setTicketCount: @convention(c) (Handle, Int) -> Int32
    let setCiphers: @convention(c) (Handle, Text) -> Int32
    let setPassphrase: @convention(c) (Handle, Text) -> Void
    let useChainFile: @convention(c) (Handle, Text) -> Int32
    let useKeyFile: @convention(c) (Handle, Text, Int32) -> Int32
    let checkKey: @convention(c) (Handle) -> Int32
    let trustFile: @convention(c) (Handle, Text) -> Int32
    let trustSystem: @convention(c) (Handle) -> Int32

    // SSL.
    let newSession: @convention(c) (Handle) -> Handle
    let freeSession: @convention(c) (Handle) -> Void
    let control: @convention(c) (Handle, Int32, Int, Text) -> Int
    let setChannels: @convention(c) (Handle, Handle, Handle) -> Void
    let becomeClient: @convention(c) (Handle) -> Void
    let becomeServer: @convention(c) (Handle) -> Void
    let setVerification: @convention(c) (Handle, Int32, Bytes) -> Void
    let setPurpose: @convention(c) (Handle, Int32) -> Int32
    let parameters: @convention(c) (Handle) -> Handle
    let handshake: @convention(c) (Handle) -> Int32
    let read: @convention(c) (Handle, Bytes, Int32) -> Int32
    let write: @convention(c) (Handle, UnsafeRawPointer?, Int32) -> Int32
    let shutdown: @convention(c) (Handle) -> Int32
    let status: @convention(c) (Handle, Int32) -> Int32
    let verificationResult: @convention(c) (Handle) -> Int
    let peerCertificate: @convention(c) (Handle) -> Handle
    let verifiedChain: @convention(c) (Handle) -> Handle

    // X509.
    let expectAddress: @convention(c) (Handle, Text) -> Int32
    let expectHost: @convention(c) (Handle, Text, Int) -> Int32
    let setVerificationFlags: @convention(c) (Handle, UInt) -> Int32
    let verificationText: @convention(c) (Int) -> Text
    let notAfter: @convention(c) (Handle) -> Handle
    let splitTime: @convention(c) (Handle, Bytes) -> Int32
    let stackCount: @convention(c) (Handle) -> Int32
    let stackElement: @convention(c) (Handle, Int32) -> Handle

    // BIO.
    let newChannel: @convention(c) (Handle) -> Handle
    let setChannelOwner: @convention(c) (Handle, Bytes) -> Void
    let markChannelReady: @convention(c) (Handle, Int32) -> Void
    let channelOwner: @convention(c) (Handle) -> Bytes
    let setChannelFlags: @convention(c) (Handle, Int32) -> Void
    let clearChannelFlags: @convention(c) (Handle, Int32) -> Void
    /// A kind of BIO that reads from and writes to the memory of a `TLSSession`.
    let channelKind: Handle

    // The thread's error queue.
    let clearErrors: @convention(c) () -> Void
    private let nextError: @convention(c) () -> UInt
    private let errorText: @convention(c) (UInt) -> Text

    private init() throws(TLSError) {
        guard let library = unsafe dlopen(Self.fileName, RTLD_NOW) else {
            let reason = unsafe dlerror().map { unsafe String(cString: $0) } ?? Self.fileName
            throw TLSError("TLS needs OpenSSL 3 (package libssl3): \(reason)")
        }
        func find<Function>(_ name: String) throws(TLSError) -> Function {
            guard let address = unsafe dlsym(library, name) else {
                throw TLSError("\(Self.fileName) has no function \(name)")
            }
            return unsafe unsafeBitCast(address, to: Function.self)
        }
        // OPENSSL_INIT_NO_ATEXIT: other threads may still use the library while the process exits.
        let initialise: @convention(c) (UInt64, Bytes) -> Int32 =
            try unsafe find("OPENSSL_init_ssl")
        guard initialise(0x8_0000, nil) == 1 else {
            throw TLSError("OpenSSL failed to initialise")
        }
        unsafe method = try unsafe find("TLS_method")
        unsafe newContext = try unsafe find("SSL_CTX_new")
        unsafe freeContext = try unsafe find("SSL_CTX_free")
        unsafe controlContext = try unsafe find("SSL_CTX_ctrl")
        unsafe setOptions = try unsafe find("SSL_CTX_set_options")
        unsafe setTicketCount = try unsafe find("SSL_CTX_set_num_tickets")
        unsafe setCiphers = try unsafe find("SSL_CTX_set_cipher_list")
        unsafe setPassphrase = try unsafe find("SSL_CTX_set_default_passwd_cb_userdata")
        unsafe useChainFile = try unsafe find("SSL_CTX_use_certificate_chain_file")
        unsafe useKeyFile = try unsafe find("SSL_CTX_use_PrivateKey_file")
        unsafe checkKey = try unsafe find("SSL_CTX_check_private_key")
        unsafe trustFile = try unsafe find("SSL_CTX_load_verify_file")
        unsafe trustSystem = try unsafe find("SSL_CTX_set_default_verify_paths")
        unsafe newSession = try unsafe find("SSL_new")
        unsafe freeSession = try unsafe find("SSL_free")
        unsafe control = try unsafe find("SSL_ctrl")
        unsafe setChannels = try unsafe find("SSL_set_bio")
        unsafe becomeClient = try unsafe find("SSL_set_connect_state")
        unsafe becomeServer = try unsafe find("SSL_set_accept_state")
        unsafe setVerification = try unsafe find("SSL_set_verify")
        unsafe setPurpose = try unsafe find("SSL_set_purpose")
        unsafe parameters = try unsafe find("SSL_get0_param")
        unsafe handshake = try unsafe find("SSL_do_handshake")
        unsafe read = try unsafe find("SSL_read")
        unsafe write = try unsafe find("SSL_write")
        unsafe shutdown = try unsafe find("SSL_shutdown")
        unsafe status = try unsafe find("SSL_get_error")
        unsafe verificationResult = try unsafe find("SSL_get_verify_result")
        unsafe peerCertificate = try unsafe find("SSL_get0_peer_certificate")
        unsafe verifiedChain = try unsafe find("SSL_get0_verified_chain")
        unsafe expectAddress = try unsafe find("X509_VERIFY_PARAM_set1_ip_asc")
        unsafe expectHost = try unsafe find("X509_VERIFY_PARAM_set1_host")
        unsafe setVerificationFlags = try unsafe find("X509_VERIFY_PARAM_set_flags")
        unsafe verificationText = try unsafe find("X509_verify_cert_error_string")
        unsafe notAfter = try unsafe find("X509_get0_notAfter")
        unsafe splitTime = try unsafe find("ASN1_TIME_to_tm")
        unsafe stackCount = try unsafe find("OPENSSL_sk_num")
        unsafe stackElement = try unsafe find("OPENSSL_sk_value")
        unsafe newChannel = try unsafe find("BIO_new")
        unsafe setChannelOwner = try unsafe find("BIO_set_data")
        unsafe markChannelReady = try unsafe find("BIO_set_init")
        unsafe channelOwner = try unsafe find("BIO_get_data")
        unsafe setChannelFlags = try unsafe find("BIO_set_flags")
        unsafe clearChannelFlags = try unsafe find("BIO_clear_flags")
        clearErrors = try find("ERR_clear_error")
        nextError = try find("ERR_get_error")
        unsafe errorText = try unsafe find("ERR_reason_error_string")

        typealias Transfer = @convention(c) (Handle, Bytes, Int32) -> Int32
        typealias Command = @convention(c) (Handle, Int32, Int, Bytes) -> Int
        let newKind: @convention(c) (Int32, Text) -> Handle = try unsafe find("BIO_meth_new")
        let setRead: @convention(c) (Handle, Transfer) -> Int32 =
            try unsafe find("BIO_meth_set_read")
        let setWrite: @convention(c) (Handle, Transfer) -> Int32 =
            try unsafe find("BIO_meth_set_write")
        let setCommand: @convention(c) (Handle, Command) -> Int32 =
            try unsafe find("BIO_meth_set_ctrl")
        let (sourceAndSink, name): (Int32, StaticString) = (0x400, "martlet")
        let text = unsafe UnsafeRawPointer(name.utf8Start).assumingMemoryBound(to: CChar.self)
        guard let kind = unsafe newKind(sourceAndSink, text) else { throw TLSError.outOfMemory }
        _ = unsafe setRead(kind) { unsafe OpenSSL.session(of: $0)?.supply($0, $1, $2) ?? -1 }
        _ = unsafe setWrite(kind) { unsafe OpenSSL.session(of: $0)?.collect($1, $2) ?? -1 }
        // BIO_CTRL_FLUSH succeeds, and nothing else is supported.
        _ = unsafe setCommand(kind) { _, command, _, _ in command == 11 ? 1 : 0 }
        unsafe channelKind = kind
    }

    private static func session(of channel: Handle) -> TLSSession? {
        guard case .success(let library) = loaded, let owner = unsafe library.channelOwner(channel)
        else { return nil }
        return unsafe Unmanaged<TLSSession>.fromOpaque(owner).takeUnretainedValue()
    }

    /// Returns the cause of the call that has just failed, and empties the thread's error queue.
    func takeError() -> String {
        defer { clearErrors() }
        let code = nextError()
        // ERR_SYSTEM_FLAG: the rest is an error number of the system.
        let systemFlag: UInt = 1 << 31
        if code & systemFlag != 0 {
            return unsafe String(cString: strerror(Int32(code & (systemFlag - 1))))
        }
        return unsafe errorText(code).map { unsafe String(cString: $0) } ?? "unknown error"
    }
}
