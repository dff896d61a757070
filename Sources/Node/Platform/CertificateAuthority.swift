internal import MartletCCrypto
internal import MartletEssentials

/// A private CA that issues X.509 certificates with ECDSA P-256 keys, using libcrypto.
@safe
public final class CertificateAuthority {
    /// A certificate and its private key, in PEM.
    public struct Credentials: Sendable {
        public let certificate: [UInt8]
        public let key: [UInt8]

        public init(certificate: [UInt8], key: [UInt8]) {
            self.certificate = certificate
            self.key = key
        }

        /// Writes `STEM.key` with mode 0600, and `STEM.crt` with 0644.
        public func write(to stem: String) throws(PlatformError) {
            // A leftover temporary file would pass its mode on.
            try FileSystem.removeFile(stem + ".key.new")
            try FileSystem.writeAtomically(key, to: stem + ".key")
            try FileSystem.writeAtomically(certificate, to: stem + ".crt")
            try FileSystem.makePublic(stem + ".crt")
        }
    }

    public enum Subject: Sendable {
        /// Serves under these host names and IP addresses, and connects to other nodes.
        case node(names: [String])
        /// Only connects, and is refused at the peer port.
        case client(name: String)
    }

    private let certificate: OpaquePointer
    private let key: OpaquePointer

    /// Creates a CA.
    ///
    /// - Parameter validity: in seconds from now.
    public static func create(validity: ClosedRange<Int>) throws(PlatformError) -> Credentials {
        // A unique name keeps the old and the new CA apart while both are trusted.
        let suffix = Cryptography.secureRandomBytes(count: 4).map { String($0, radix: 16) }
        return try make(
            "Martlet CA " + suffix.joined(), validity, issuer: nil,
            [
                ("basicConstraints", "critical,CA:TRUE,pathlen:0"),
                ("keyUsage", "critical,keyCertSign,cRLSign"),
            ])
    }

    /// Takes the first certificate of `credentials`.
    public init(_ credentials: Credentials) throws(PlatformError) {
        // The empty passphrase keeps libcrypto from asking for one on the terminal.
        var passphrase: CChar = 0
        let certificate = unsafe Self.parse(credentials.certificate) {
            unsafe PEM_read_bio_X509($0, nil, nil, &passphrase)
        }
        let key = unsafe Self.parse(credentials.key) {
            unsafe PEM_read_bio_PrivateKey($0, nil, nil, &passphrase)
        }
        guard let found = unsafe certificate, let foundKey = unsafe key,
            unsafe X509_check_private_key(found, foundKey) == 1, unsafe X509_check_ca(found) != 0
        else {
            unsafe X509_free(certificate)
            unsafe EVP_PKEY_free(key)
            throw .failed(
                operation: "loading", subject: "the CA",
                reason: "expected a CA certificate and its unencrypted key, in PEM")
        }
        unsafe self.certificate = found
        unsafe self.key = foundKey
    }

    deinit {
        unsafe X509_free(certificate)
        unsafe EVP_PKEY_free(key)
    }

    /// Whether a certificate can be issued for this host name, wildcard or IP address.
    public static func isValidName(_ name: String) -> Bool {
        if isAddress(name) { return true }
        let labels = name.trimmingPrefix("*.").split(
            separator: ".", omittingEmptySubsequences: false)
        // A name that ends in a number is a mistyped address.
        guard name.utf8.count <= 253, labels.last?.allSatisfy(\.isNumber) == false else {
            return false
        }
        return labels.allSatisfy { label in
            1...63 ~= label.count && label.first != "-"
                && label.allSatisfy {
                    $0.isASCII && ($0.isLetter || $0.isNumber || "-_".contains($0))
                }
        }
    }

    private static func isAddress(_ name: String) -> Bool {
        !name.contains("%") && NativeAddress(SocketAddress(host: name, port: 1)) != nil
    }

    /// - Parameter validity: in seconds from now.
    /// - Precondition: a node has at least one name, and all its names are valid.
    public func issue(
        to subject: Subject, validity: ClosedRange<Int>
    ) throws(PlatformError) -> Credentials {
        let common = [
            ("basicConstraints", "critical,CA:FALSE"), ("keyUsage", "critical,digitalSignature"),
        ]
        switch subject {
        case .client(let name):
            return try Self.make(
                name, validity, issuer: self, common + [("extendedKeyUsage", "clientAuth")])
        case .node(let names):
            invariant(!names.isEmpty && names.allSatisfy(Self.isValidName), "bad names: \(names)")
            let list = names.map { (Self.isAddress($0) ? "IP:" : "DNS:") + $0 }
            let own = [
                ("extendedKeyUsage", "serverAuth,clientAuth"),
                ("subjectAltName", list.joined(separator: ",")),
            ]
            return try Self.make(names[0], validity, issuer: self, common + own)
        }
    }

    /// - Parameter issuer: nil for a self-signed certificate.
    private static func make(
        _ name: String, _ validity: ClosedRange<Int>, issuer: CertificateAuthority?,
        _ extensions: [(name: String, value: String)]
    ) throws(PlatformError) -> Credentials {
        func check(_ isDone: Bool, _ step: String) throws(PlatformError) {
            guard !isDone else { return }
            throw .failed(
                operation: "creating a certificate", subject: name,
                reason: "libcrypto could not \(step)")
        }
        let key = unsafe generateKey()
        let certificate = unsafe X509_new()
        defer {
            unsafe X509_free(certificate)
            unsafe EVP_PKEY_free(key)
        }
        try check(unsafe key != nil && certificate != nil, "generate a key")
        let signer = unsafe issuer?.certificate ?? certificate
        let serial = Cryptography.secureRandomBytes(count: 8).reduce(UInt64(0)) {
            $0 << 8 | UInt64($1)
        }
        // X.509 limits a common name to 64 characters.
        let commonName = Array(name.utf8.prefix(64))
        let subject = unsafe X509_get_subject_name(certificate)
        let (version3, utf8): (Int, Int32) = (2, 0x1000)
        let results: [Int32] = unsafe [
            X509_set_version(certificate, version3),
            ASN1_INTEGER_set_uint64(X509_get_serialNumber(certificate), max(1, serial)),
            X509_NAME_add_entry_by_txt(
                subject, "CN", utf8, commonName, Int32(commonName.count), -1, 0),
            X509_set_issuer_name(certificate, X509_get_subject_name(signer)),
            X509_set_pubkey(certificate, key),
        ]
        try check(results.allSatisfy { $0 == 1 }, "set the subject")
        let from = unsafe X509_gmtime_adj(X509_getm_notBefore(certificate), validity.lowerBound)
        let until = unsafe X509_gmtime_adj(X509_getm_notAfter(certificate), validity.upperBound)
        try check(unsafe from != nil && until != nil, "set the validity")
        var context = unsafe X509V3_CTX()
        unsafe X509V3_set_ctx(&context, signer, certificate, nil, nil, 0)
        let identifiers: [(name: String, value: String)] = [
            ("subjectKeyIdentifier", "hash"), ("authorityKeyIdentifier", "keyid,issuer"),
        ]
        for (kind, value) in extensions + identifiers {
            let made = unsafe X509V3_EXT_nconf(nil, &context, kind, value)
            defer { unsafe X509_EXTENSION_free(made) }
            try check(unsafe made != nil && X509_add_ext(certificate, made, -1) == 1, "add \(kind)")
        }
        try check(unsafe X509_sign(certificate, issuer?.key ?? key, EVP_sha256()) > 0, "sign")
        let credentials = unsafe Credentials(
            certificate: encode { unsafe PEM_write_bio_X509($0, certificate) },
            key: encode { unsafe PEM_write_bio_PrivateKey($0, key, nil, nil, 0, nil, nil) })
        try check(!credentials.certificate.isEmpty && !credentials.key.isEmpty, "write PEM")
        return credentials
    }

    private static func generateKey() -> OpaquePointer? {
        let context = unsafe EVP_PKEY_CTX_new_from_name(nil, "EC", nil)
        defer { unsafe EVP_PKEY_CTX_free(context) }
        var key: OpaquePointer?
        guard unsafe EVP_PKEY_keygen_init(context) == 1,
            unsafe EVP_PKEY_CTX_set_group_name(context, "P-256") == 1,
            unsafe EVP_PKEY_keygen(context, &key) == 1
        else { return nil }
        return unsafe key
    }

    private static func parse(
        _ text: [UInt8], by read: (OpaquePointer?) -> OpaquePointer?
    ) -> OpaquePointer? {
        let buffer = unsafe BIO_new(BIO_s_mem())
        defer { unsafe BIO_free(buffer) }
        guard unsafe BIO_write(buffer, text, Int32(clamping: text.count)) > 0 else { return nil }
        return unsafe read(buffer)
    }

    /// Empty if `write` fails.
    private static func encode(by write: (OpaquePointer?) -> Int32) -> [UInt8] {
        let buffer = unsafe BIO_new(BIO_s_mem())
        defer { unsafe BIO_free(buffer) }
        guard unsafe buffer != nil, unsafe write(buffer) == 1 else { return [] }
        var bytes = [UInt8](repeating: 0, count: unsafe BIO_ctrl_pending(buffer))
        let count = Int32(bytes.count)
        return unsafe BIO_read(buffer, &bytes, count) == count ? bytes : []
    }
}
