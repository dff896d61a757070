internal import MartletPlatform
internal import MartletSettings
internal import MartletTLS

/// The TLS part of the configuration.
struct TLSSettings: Equatable {
    /// Stops a wrong path, such as a device, from filling the memory.
    private static let fileBytesMax = 4 << 20

    let mode: TLSMode
    let clientAuthentication: TLSMode
    let certificateFile: String
    let keyFile: String
    let passphrase: Secret
    let caFile: String
    let clientCAFile: String
    let peerName: String?
    let versions: ClosedRange<TLSContext.Version>

    init(_ configuration: Configuration) {
        mode = configuration.tls
        clientAuthentication = configuration.tlsClientAuthentication
        certificateFile = configuration.tlsCertificateFile
        keyFile = configuration.tlsKeyFile
        passphrase = configuration.tlsPassphrase
        caFile = configuration.tlsCAFile
        clientCAFile = configuration.tlsClientCAFile
        peerName = configuration.tlsPeerName.isEmpty ? nil : configuration.tlsPeerName
        versions =
            switch configuration.tlsProtocols {
            case .both: .tls12 ... .tls13
            case .tls12: .tls12 ... .tls12
            case .tls13: .tls13 ... .tls13
            }
    }

    /// - Parameter file: empty for the system's CAs and the node's own chain.
    func context(trusting file: String) throws(TLSError) -> TLSContext {
        try TLSContext(
            certificateFile: certificateFile, keyFile: keyFile,
            caFile: file.isEmpty ? certificateFile : file,
            trustsSystem: file.isEmpty, passphrase: passphrase.revealed, versions: versions)
    }

    /// Of the contents, not the times: Kubernetes replaces a secret by switching a link.
    func digestOfFiles() -> [UInt8] {
        [certificateFile, keyFile, caFile, clientCAFile].flatMap { path in
            // An unreadable file counts as empty here; loading it reports the cause.
            Cryptography.sha256((try? FileSystem.read(path, bytesMax: Self.fileBytesMax)) ?? [])
        }
    }
}

/// A node's certificate, key and CAs, read and proved to work together.
struct LoadedCertificates {
    let settings: TLSSettings
    /// For peers.
    let context: TLSContext
    /// For the client and admin ports.
    let clientContext: TLSContext
    /// Taken before the files were loaded, so that a change meanwhile is noticed.
    let digest: [UInt8]
    /// In Unix seconds. For the CAs it is the earliest in the chain above the node's certificate.
    let nodeExpiry: Int
    let caExpiry: Int
    /// The name that other nodes verify, and whether the certificate has it.
    let peerName: String
    let hasPeerName: Bool

    init(_ settings: TLSSettings, peerName: String) throws(TLSError) {
        self.settings = settings
        self.peerName = peerName
        digest = settings.digestOfFiles()
        context = try settings.context(trusting: settings.caFile)
        clientContext =
            settings.clientCAFile.isEmpty
            ? context : try settings.context(trusting: settings.clientCAFile)
        let expiry: [Int]
        do throws(TLSError) {
            expiry = try context.verifyOwnCertificate()
        } catch {
            let advice =
                settings.caFile.isEmpty || !settings.clientCAFile.isEmpty
                ? ""
                : ". 'tls-ca-cert-file' must have the CA of the nodes; a CA that issues only "
                    + "client certificates belongs in 'tls-client-ca-file'"
            throw TLSError(
                "\(settings.certificateFile) is not a valid node certificate under the CAs in "
                    + "\(settings.caFile.isEmpty ? "that file" : settings.caFile): \(error)"
                    + advice)
        }
        nodeExpiry = expiry.first ?? 0
        caExpiry = expiry.dropFirst().min() ?? nodeExpiry
        hasPeerName = (try? context.verifyOwnCertificate(name: peerName)) != nil
    }
}
