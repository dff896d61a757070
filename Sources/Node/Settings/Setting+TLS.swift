internal import MartletPlatform

/// Whether connections are encrypted.
public enum TLSMode: String, CaseIterable, Sendable {
    case no
    /// Ports accept TLS and plaintext, and peer links use TLS where the other node offers it.
    case optional
    case yes
}

/// The protocol versions that a node accepts and offers.
public enum TLSProtocols: String, CaseIterable, Sendable {
    case both = "TLSv1.2 TLSv1.3"
    case tls12 = "TLSv1.2"
    case tls13 = "TLSv1.3"
}

extension Setting {
    static let tls: [Setting] = [
        Setting(
            .tls, "tls", \.tls, TLSModeType(), default: "no", isChangeable: true, agreement: .same,
            "encrypt the client, peer and admin ports",
            """
            With yes, the three ports accept only TLS, nodes verify each other's certificates, and
            plaintext connections that are still open are closed. Unix domain sockets stay plaintext.
            With optional, the ports accept both, and a node uses TLS with every peer that offers it.
            To switch a running cluster, set optional on every node, move the clients, then set yes.
            """),
        Setting(
            .tls, "tls-cert-file", \.tlsCertificateFile, file, default: "", isChangeable: true,
            "the node's certificate, followed by any intermediate CAs (PEM)",
            """
            It must be valid for the hosts under which clients and other nodes reach this node;
            'martletctl tls init' creates one. The certificate, key and CA files are reloaded when
            they change and on SIGHUP. If the new ones are unusable, the old ones stay in use.
            """),
        Setting(
            .tls, "tls-key-file", \.tlsKeyFile, file, default: "", isChangeable: true,
            "the private key of 'tls-cert-file' (PEM)",
            """
            Only the user that runs the node should be able to read it.
            """),
        Setting(
            .tls, "tls-key-file-pass", \.tlsPassphrase, Password(), default: "", isChangeable: true,
            "the passphrase of an encrypted 'tls-key-file'",
            """
            Use 'tls-key-file-pass-file' or the configuration file: every user of the machine can
            read the command line.
            """),
        Setting(
            .tls, "tls-key-file-pass-file", \.tlsPassphraseFile, file, default: "",
            "file whose first line is the key's passphrase",
            """
            An alternative to 'tls-key-file-pass'; it works like 'password-file'.
            """),
        Setting(
            .tls, "tls-ca-cert-file", \.tlsCAFile, file, default: "", isChangeable: true,
            "the CAs that issue the certificates of nodes and clients (PEM)",
            """
            It must include the CA of the node's own certificate. While a CA is being replaced, it
            holds the old and the new one. Empty, for a certificate from a public CA: nodes trust
            the system's CAs and the chain in 'tls-cert-file'. Anyone can get such a certificate, so
            nodes then need 'cluster-secret', and client certificates need 'tls-client-ca-file'.
            """),
        Setting(
            .tls, "tls-client-ca-file", \.tlsClientCAFile, file, default: "", isChangeable: true,
            "the CAs that issue the certificates of clients (PEM)",
            """
            The client and admin ports trust these instead of 'tls-ca-cert-file'. The peer port
            never trusts them.
            """),
        Setting(
            .tls, "tls-auth-clients", \.tlsClientAuthentication, TLSModeType(), default: "yes",
            isChangeable: true,
            "require a certificate from TLS clients on the client and admin ports",
            """
            With optional, a certificate is verified only if the client presents one. Passwords apply
            in addition. /health, /ready and /serving never need a certificate, and the peer port
            always does.
            """),
        Setting(
            .tls, "tls-protocols", \.tlsProtocols, TLSProtocolsType(), default: "TLSv1.2 TLSv1.3",
            isChangeable: true,
            "the TLS versions to use",
            """
            Versions before 1.2 are never accepted.
            """),
        Setting(
            .tls, "tls-peer-name", \.tlsPeerName, BoundedText(range: 0...253, placeholder: "NAME"),
            default: "", isChangeable: true, agreement: .same,
            "the name to expect in other nodes' certificates",
            """
            Empty: the host name or IP address that is dialled. Where addresses change, put one name
            into the certificates of all nodes and set it here.
            """),
    ]

    private static let file = BoundedText(range: 0...4000, placeholder: "FILE")
}

extension Configuration {
    func checkTLS() throws(ConfigurationError) {
        guard tls != .no else { return }
        let files = [
            ("tls-cert-file", tlsCertificateFile), ("tls-key-file", tlsKeyFile),
        ]
        guard let missing = files.first(where: { $0.1.isEmpty })?.0 else {
            return try checkPublicCA()
        }
        throw .conflict(
            name: missing,
            reason: "'tls' is \(tls.rawValue), but '\(missing)' is not set ('martletctl tls init' "
                + "creates certificates)")
    }

    /// Without a CA file, a valid certificate says nothing about who has connected.
    private func checkPublicCA() throws(ConfigurationError) {
        guard tlsCAFile.isEmpty else { return }
        let advice: String
        if tlsClientAuthentication != .no, tlsClientCAFile.isEmpty {
            advice = "clients: set it or 'tls-client-ca-file', or use 'tls-auth-clients no'"
        } else if !peerListen.isLoopback, !clusterSecret.isSet {
            advice = "nodes: set it or 'cluster-secret'"
        } else {
            return
        }
        throw .conflict(
            name: "tls-ca-cert-file",
            reason: "'tls-ca-cert-file' is not set, so certificates cannot identify \(advice)")
    }
}

private struct TLSModeType: SettingType {
    let placeholder = "yes|no|optional"
    let rule = "yes, no or optional"

    func parse(_ text: String) -> TLSMode? {
        Flag().parse(text).map { $0 ? .yes : .no } ?? TLSMode(rawValue: text.lowercased())
    }

    func format(_ value: TLSMode) -> String { value.rawValue }
}

private struct TLSProtocolsType: SettingType {
    let placeholder = "VERSIONS"
    let rule = "TLSv1.2, TLSv1.3 or both"
    /// It may be two words.
    let hasUnits = true

    func parse(_ text: String) -> TLSProtocols? {
        let words = text.lowercased().split { $0 == " " || $0 == "," }.sorted()
        return TLSProtocols.allCases.first {
            $0.rawValue.lowercased() == words.joined(separator: " ")
        }
    }

    func format(_ value: TLSProtocols) -> String { value.rawValue }
}
