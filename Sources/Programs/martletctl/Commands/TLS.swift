internal import MartletEssentials
internal import MartletPlatform

extension Subcommand {
    static let tls = Subcommand(
        name: "tls", synopsis: "tls init [NODE]...",
        summary: "Create a CA and certificates for nodes and clients.",
        details: """
            Writes these files, without contacting a node. Keys are readable by their owner only.

              ca.crt, ca.key           the CA; keep ca.key away from the nodes
              NAME.crt, NAME.key       for each NODE: its 'tls-cert-file' and 'tls-key-file'
              client.crt, client.key   for applications and tools; not accepted on the peer port

            NODE is NAME[,NAME]...: the host names and IP addresses under which clients and other nodes
            reach one node. The first one names the files. Every node certificate is also valid for
            localhost, 127.0.0.1 and ::1. Without a NODE, localhost.crt is created.

            Existing files are kept, so run it again to add nodes or clients under the same CA.

              --dir DIRECTORY   where to write (tls)
              --client NAME     create NAME.crt and NAME.key for a client; repeatable
              --days COUNT      how long node and client certificates are valid (\(CertificatePlan.daysDefault))
              --renew           replace the certificates of the given nodes and clients

            Example: martletctl tls init --dir tls 10.0.0.1 10.0.0.2 db3.example.com,10.0.0.3
            """,
        run: { invocation throws(Failure) in
            let results = try CertificatePlan(invocation.words).carryOut()
            guard !invocation.wantsJSON else {
                let files = results.map { result -> JSON in
                    [
                        "certificate": .string(result.stem + ".crt"),
                        "key": .string(result.stem + ".key"), "created": .bool(result.isCreated),
                    ]
                }
                let json: JSON = ["certificates": .array(files)]
                return json.text + "\n"
            }
            return results.map { result in
                let files = "\(result.stem).crt and \(result.stem).key"
                return result.isCreated ? "Created \(files).\n" : "Kept the existing \(files).\n"
            }.joined()
        })
}

/// What `martletctl tls init` is asked to create.
private struct CertificatePlan {
    /// The longest that Apple's systems accept for a server certificate from a private CA.
    static let daysDefault = 825
    private static let caDays = 3650
    /// Certificates are valid from a day ago, for machines whose clocks are behind.
    private static let daySeconds = 86_400
    private static let loopback = ["localhost", "127.0.0.1", "::1"]

    private var directory = "tls"
    private var days = Self.daysDefault
    private var renews = false
    private var subjects: [(file: String, subject: CertificateAuthority.Subject)] = []

    init(_ words: [String]) throws(Failure) {
        guard words.first == "init" else { throw .usage("usage: martletctl tls init [NODE]...") }
        var rest = words.dropFirst().flatMap { word in
            guard word.hasPrefix("--") else { return [word] }
            return word.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
                .map(String.init)
        }[...]
        while let word = rest.popFirst() {
            switch word {
            case "--renew": renews = true
            case "--dir", "--client", "--days":
                guard let value = rest.popFirst(), !value.isEmpty else {
                    throw .usage("'\(word)' needs a value")
                }
                try set(word, to: value)
            case _ where word.hasPrefix("-"): throw .usage("unknown option '\(word)'")
            default: try addNode(word)
            }
        }
        guard !renews || !subjects.isEmpty else {
            throw .usage("'--renew' needs the nodes or clients to renew")
        }
        if subjects.isEmpty { try addNode("localhost") }
        if !renews, !subjects.contains(where: { $0.file == "client" }) {
            subjects.append(("client", .client(name: "client")))
        }
    }

    private mutating func set(_ option: String, to value: String) throws(Failure) {
        switch option {
        case "--dir": directory = value
        case "--client":
            guard CertificateAuthority.isValidName(value) else {
                throw .usage("'--client' takes letters, digits, '-', '_' and '.', not '\(value)'")
            }
            try add(value, .client(name: value))
        default:
            guard let count = Int(value), 1...Self.caDays ~= count else {
                throw .usage("'--days' must be from 1 to \(Self.caDays), not '\(value)'")
            }
            days = count
        }
    }

    private mutating func addNode(_ list: String) throws(Failure) {
        let names = list.split(separator: ",", omittingEmptySubsequences: false).map(String.init)
        if let bad = names.first(where: { !CertificateAuthority.isValidName($0) }) {
            throw .usage("'\(bad)' is not a host name or an IP address (leave out the port)")
        }
        guard names[0] != "client" else { throw .usage("a node cannot be called 'client'") }
        try add(names[0], .node(names: names + Self.loopback.filter { !names.contains($0) }))
    }

    private mutating func add(
        _ name: String, _ subject: CertificateAuthority.Subject
    ) throws(Failure) {
        let file = String(name.map { ":*".contains($0) ? "_" : $0 })
        guard file != "ca", !subjects.contains(where: { $0.file == file }) else {
            throw .usage("two certificates would be written to \(file).crt")
        }
        subjects.append((file, subject))
    }

    /// Returns each pair of files, as a path without the extension.
    func carryOut() throws(Failure) -> [(stem: String, isCreated: Bool)] {
        let caStem = directory + "/ca"
        let hasCA = [".crt", ".key"].contains { FileSystem.exists(caStem + $0) }
        guard hasCA || !renews else { throw .failed("\(directory) has no CA to renew with") }
        let existing = subjects.map { directory + "/" + $0.file + ".crt" }.filter(FileSystem.exists)
        if !hasCA, let stray = existing.first {
            throw .failed("\(stray) exists without its CA: use an empty directory")
        }
        do throws(PlatformError) {
            try FileSystem.createDirectory(directory)
            if !hasCA {
                try CertificateAuthority.create(validity: validity(Self.caDays)).write(to: caStem)
            }
            let authority = try CertificateAuthority(
                CertificateAuthority.Credentials(
                    certificate: FileSystem.read(caStem + ".crt", bytesMax: TextFile.bytesMax),
                    key: FileSystem.read(caStem + ".key", bytesMax: TextFile.bytesMax)))
            var results = [(stem: caStem, isCreated: !hasCA)]
            for (file, subject) in subjects {
                let stem = directory + "/" + file
                let isWanted = renews || !FileSystem.exists(stem + ".crt")
                if isWanted {
                    try authority.issue(to: subject, validity: validity(days)).write(to: stem)
                }
                results.append((stem, isWanted))
            }
            return results
        } catch {
            throw .failed(error.description)
        }
    }

    private func validity(_ days: Int) -> ClosedRange<Int> {
        (-Self.daySeconds)...(days * Self.daySeconds)
    }
}
