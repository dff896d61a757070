import Foundation
import MartletClient

/// What `martletctl tls init` has created, in a temporary folder.
final class Certificates: Sendable {
    let folder: TemporaryFolder

    /// Creates a CA, a client certificate, and one node certificate for the loopback addresses.
    init() throws {
        folder = try TemporaryFolder()
        try create("node")
    }

    /// Runs `martletctl tls init` again.
    func create(_ words: String...) throws {
        let run = try Self.run("martletctl", ["tls", "init", "--dir", folder.url.path] + words)
        guard run.isSuccess else { throw Failure("tls init: \(run.errors)") }
    }

    /// Runs one of the project's programs.
    static func run(_ name: String, _ arguments: [String]) throws -> Run {
        let folder = URL(filePath: Server.program).deletingLastPathComponent()
        return try Run(folder.appending(path: name).path, arguments)
    }

    func path(_ name: String) -> String { folder.path(name) }

    func settings(_ mode: String) -> [String: String] {
        [
            "tls": mode, "tls-cert-file": path("node.crt"), "tls-key-file": path("node.key"),
            "tls-ca-cert-file": path("ca.crt"),
        ]
    }

    /// For the project's tools and for redis-cli.
    var flags: [String] {
        ["--tls", "--cacert", path("ca.crt")]
            + ["--cert", path("client.crt"), "--key", path("client.key")]
    }

    func martletctl(_ node: Server, _ words: String...) throws -> Run {
        try node.martletctl(flags + words)()
    }

    /// The value of the first metric line that begins with `prefix`.
    func metric(_ prefix: String, of node: Server) throws -> Double? {
        let run = try Run(
            "curl",
            ["--silent", "--noproxy", "*"] + flags.dropFirst()
                + ["https://\(node.place.admin.text)/metrics"])
        let line = run.output.split(separator: "\n").first { $0.hasPrefix(prefix) }
        return line?.split(separator: " ").last.flatMap { Double($0) }
    }

    func client(
        _ nodes: [Server], _ change: (inout Martlet.TLS) -> Void = { _ in }
    ) throws -> Martlet {
        var tls = Martlet.TLS(
            caFile: path("ca.crt"), certificateFile: path("client.crt"),
            keyFile: path("client.key"))
        change(&tls)
        var configuration = Martlet.Configuration(nodes: nodes.map(\.place.client.text))
        configuration.tls = tls
        configuration.timeout = .seconds(20)
        return try Martlet(configuration)
    }
}
