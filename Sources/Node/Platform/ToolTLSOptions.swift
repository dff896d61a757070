public import MartletTLS

/// The TLS options of the client tools, under redis-cli's names.
public struct ToolTLSOptions: Sendable, Equatable {
    public struct Option: Sendable {
        public let name: String
        /// Nil if it takes no value.
        public let placeholder: String?
        public let help: String
    }

    public static let all = [
        Option(name: "--tls", placeholder: nil, help: "Connect with TLS (MARTLET_TLS=yes)."),
        Option(
            name: "--cacert", placeholder: "FILE",
            help: "Trust these CAs, not the system's (MARTLET_CACERT)."),
        Option(name: "--cert", placeholder: "FILE", help: "The client certificate (MARTLET_CERT)."),
        Option(name: "--key", placeholder: "FILE", help: "Its private key (MARTLET_KEY)."),
        Option(
            name: "--sni", placeholder: "NAME",
            help: "Verify this name instead of the host (MARTLET_SNI)."),
        Option(
            name: "--insecure", placeholder: nil,
            help: "Do not verify the server (MARTLET_INSECURE=yes)."),
    ]

    /// The lines for a tool's help, with the explanations from `column` on.
    public static func help(column: Int) -> String {
        all.map { option in
            let name = "  " + option.name + (option.placeholder.map { " " + $0 } ?? "")
            return name + String(repeating: " ", count: max(2, column - name.count)) + option.help
        }.joined(separator: "\n")
    }

    public static func named(_ name: String) -> Option? { all.first { $0.name == name } }

    public private(set) var isEnabled = false
    public private(set) var caFile: String?
    public private(set) var certificateFile: String?
    public private(set) var keyFile: String?
    public private(set) var serverName: String?
    public private(set) var verifiesServer = true

    public init() {}

    /// Takes one of `all`. Each implies `--tls`, so that none leads to plaintext by oversight.
    public mutating func set(_ name: String, to value: String) {
        isEnabled = true
        switch name {
        case "--cacert": caFile = value
        case "--cert": certificateFile = value
        case "--key": keyFile = value
        case "--sni": serverName = value
        case "--insecure": verifiesServer = false
        default: break
        }
    }

    /// Fills in from the environment what the command line has left out. Beside a node that is
    /// configured by variables, that node's files are used.
    public mutating func complete(
        from environment: [String: String]
    ) throws(CommandLineTool.Failure) {
        func text(_ name: String) -> String? {
            environment["MARTLET_" + name].map(Secrets.trimmed).flatMap { $0.isEmpty ? nil : $0 }
        }
        func flag(_ name: String) throws(CommandLineTool.Failure) -> Bool? {
            guard let value = text(name)?.lowercased() else { return nil }
            if ["yes", "true", "on", "1"].contains(value) { return true }
            if ["no", "false", "off", "0"].contains(value) { return false }
            if name == "TLS", value == "optional" { return true }
            throw .usage("MARTLET_\(name) must be yes or no, not '\(value)'")
        }
        let isInsecure = try flag("INSECURE") ?? false
        let isImplied = isInsecure || ["CACERT", "CERT", "KEY", "SNI"].contains { text($0) != nil }
        if try flag("TLS") ?? isImplied { isEnabled = true }
        guard isEnabled else { return }
        if isInsecure { verifiesServer = false }
        serverName = serverName ?? text("SNI")
        caFile = caFile ?? text("CACERT") ?? text("TLS_CA_CERT_FILE")
        certificateFile = certificateFile ?? text("CERT")
        keyFile = keyFile ?? text("KEY")
        if certificateFile == nil, keyFile == nil {
            (certificateFile, keyFile) = (text("TLS_CERT_FILE"), text("TLS_KEY_FILE"))
        }
    }

    /// Reads the files; nil without TLS.
    public func makeClient() throws(CommandLineTool.Failure) -> TLSClient? {
        guard isEnabled else { return nil }
        do throws(TLSError) {
            let context = try TLSContext(
                certificateFile: certificateFile, keyFile: keyFile, caFile: caFile)
            return TLSClient(context, serverName: serverName, verifiesServer: verifiesServer)
        } catch {
            throw .failed(error.description)
        }
    }
}
