import Foundation
import MartletClient
import MartletHistories
import MartletPlatform
import MartletRESP
import Testing

extension ClusterScenarios {
    @Suite(.enabled(if: Run.find("curl") != nil, "curl is not installed")) struct TLSScenarios {}
}

extension ClusterScenarios.TLSScenarios {
    private static let python = "/usr/bin/python3"
    private static let hasClients =
        Run.find("redis-cli") != nil
        && (try? Run(python, ["-c", "import redis"]))?.isSuccess == true
    private static let expiry =
        #"martlet_tls_certificate_expiry_timestamp_seconds{certificate="node"}"#
    private static let plaintextPeers = #"martlet_tls_plaintext_connections{port="peer"}"#

    private func start(_ count: Int, _ settings: [String: String]) throws -> [Server] {
        var nodes: [Server] = []
        for index in 0..<count {
            let node = try Server("node \(index + 1)", settings: settings)
            if index == 0 { node.settings["found"] = "yes" }
            node.seeds = nodes.map(\.peerAddress)
            try node.start()
            nodes.append(node)
        }
        return nodes
    }

    private func call(_ client: Martlet, _ words: String...) -> String {
        switch client.callAndWait(words.map { Array($0.utf8) }) {
        case .reply(let reply): reply.text ?? "\(reply)"
        case .refused(let reason), .unknown(let reason): reason
        }
    }

    private func status(_ url: String, _ flags: [String]) throws -> String {
        let quiet = ["--silent", "--noproxy", "*", "--output", "/dev/null"]
        return try Run("curl", quiet + ["--write-out", "%{http_code}"] + flags + [url]).output
    }

    @Test func `nodes have an encrypted key and no CA file, and clients a CA of their own`() throws
    {
        let (files, others) = (try Certificates(), try Certificates())
        let key = files.path("encrypted.key")
        let encrypt = [
            "pkey", "-aes256", "-passout", "pass:word", "-in", files.path("node.key"), "-out", key,
        ]
        try #require(try Run("openssl", encrypt).isSuccess)
        let nodes = try start(
            2,
            [
                "tls": "yes", "tls-cert-file": files.path("node.crt"), "tls-key-file": key,
                "tls-key-file-pass": "word", "tls-client-ca-file": others.path("ca.crt"),
                "cluster-secret": "sesame",
            ])
        let client = try others.client(nodes) { $0.caFile = files.path("ca.crt") }
        #expect(call(client, "SET", "k", "v").contains("OK"))
        #expect(try !files.martletctl(nodes[1], "status").isSuccess)
    }

    @Test(.enabled(if: hasClients, "redis-cli or python3-redis is not installed"))
    func `clients and tools work with a cluster that requires TLS`() throws {
        let files = try Certificates()
        let nodes = try start(3, files.settings("yes"))
        let (node, address) = (nodes[0], nodes[0].place.client.text)
        let client = try files.client(nodes)
        try wait(for: "all replicas") {
            call(client, "DCALL", "W", "ALL", "PW", "ALL", "DO", "SET", "k", "v").contains("OK")
        }
        #expect(call(client, "GET", "k") == "v")
        for node in nodes {
            let run = try Run("redis-cli", files.flags + ["-p", "\(node.port)", "GET", "k"])
            #expect(run.output == "v\n", "\(run.errors)")
        }
        let script = URL(filePath: #filePath).deletingLastPathComponent()
            .appending(path: "Clients/tls.py").path
        let dump = files.path("dump")
        let load = ["--server", address, "--operations", "200", "--connections", "4", "set"]
        let runs = [
            try Run(Self.python, ["-B", script, files.folder.url.path, "\(node.port)"]),
            try files.martletctl(node, "status"),
            try files.martletctl(node, "backup", files.path("backup")),
            try Certificates.run(
                "martlet-dump", ["export", dump, "--node", address] + files.flags),
            try Certificates.run("martlet-bench", files.flags + ["--cluster"] + load),
            try Certificates.run("martlet-bench", files.flags + ["--library"] + load),
        ]
        for run in runs { #expect(run.isSuccess, "\(run.output)\(run.errors)") }
        #expect(try files.metric(Self.plaintextPeers, of: node) == 0)
    }

    @Test func `whoever lacks TLS or the right certificate is told why`() throws {
        let (files, foreign) = (try Certificates(), try Certificates())
        let node = try start(1, files.settings("yes"))[0]
        #expect(try "\(node.connect().call("PING"))".contains("this port requires TLS"))
        let trusting = ["--cacert", files.path("ca.crt")]
        let refusals = [
            ([], "this port requires TLS"), (trusting, "a client certificate is required"),
            (files.flags + ["--sni", "other.test"], "not valid for 'other.test'"),
            (foreign.flags, "certificate verification failed"),
            (["--tls"], "certificate verification failed"),
            (foreign.flags + ["--insecure"], "rejected our certificate"),
        ]
        for (flags, reason) in refusals {
            let run = try node.martletctl(flags + ["status"])()
            #expect(run.errors.contains(reason) && !run.isSuccess, "\(flags): \(run.errors)")
        }
        let admin = "https://\(node.place.admin.text)"
        #expect(try status(admin + "/health", trusting) == "200")
        #expect(try status(admin + "/metrics", trusting) == "403")
        let change = ["--header", "Origin: \(admin)", "--json", #"{"name":"flush","value":"yes"}"#]
        #expect(try status(admin + "/v1/config", files.flags.dropFirst() + change) == "200")

        let misnamed = try files.client([node]) { $0.serverName = "other.test" }
        try wait(for: "the client to tell why") {
            call(misnamed.with(timeout: .milliseconds(100)), "GET", "k")
                .contains("not valid for 'other.test'")
        }
        #expect(throws: ClientError.self) { try files.client([node]) { $0.keyFile = "missing" } }

        let joiners = [
            ([:], "the peer port requires TLS"),
            (foreign.settings("optional"), "certificate verification failed"),
            (
                files.settings("yes").merging(["tls-peer-name": "other.test"]) { $1 },
                "not valid for 'other.test'"
            ),
        ]
        for (settings, reason) in joiners {
            let joiner = try Server("joiner", settings: settings)
            joiner.seeds = [node.peerAddress]
            try joiner.launch()
            try wait(for: reason) { joiner.log.contains(reason) }
            joiner.kill()
        }
    }

    @Test func `a CA of clients in the place of the nodes' is told where it belongs`() throws {
        let (files, clients) = (try Certificates(), try Certificates())
        let node = try Server("node", settings: files.settings("yes"))
        node.settings["tls-ca-cert-file"] = clients.path("ca.crt")
        try node.launch()
        #expect(try node.process?.wait() == .exited(1))
        #expect(node.log.contains("belongs in 'tls-client-ca-file'"))
    }

    @Test func `stalled and malformed handshakes keep nobody out`() throws {
        let files = try Certificates()
        let node = try start(1, files.settings("yes"))[0]
        var stalled: [RedisConnection] = []
        for port in [node.port, node.peerPort, node.adminPort] {
            for index in 0..<80 {
                let connection = try RedisConnection(port: port)
                // The admin port may have made room already.
                try? connection.send(Array([0x16, 3, 1, 2, 0, 1, 0, 1].prefix(index % 9)))
                stalled.append(connection)
            }
            var bytes = BadBytes(seed: 1, seeds: [[0x16, 3, 1, 0, 160] + Array(0..<160)])
            for _ in 0..<20 { try? RedisConnection(port: port).send(bytes.next()) }
        }
        #expect(try call(files.client([node]), "SET", "k", "v").contains("OK"))
        try wait(for: "the admin port") { try files.martletctl(node, "status").isSuccess }
        let joiner = try Server("joiner", settings: files.settings("yes"))
        joiner.seeds = [node.peerAddress]
        try joiner.start()
        #expect(try files.metric("martlet_tls_handshake_failures_total", of: node) ?? 0 > 0)
        withExtendedLifetime(stalled) {}
    }

    @Test func `certificates are reloaded, and bad ones leave the old in use`() throws {
        let files = try Certificates()
        for key in ["ca.key", "node.key", "client.key"] {
            let mode = try FileManager.default.attributesOfItem(atPath: files.path(key))
            #expect(mode[.posixPermissions] as? Int == 0o600)
        }
        let node = try start(1, files.settings("yes"))[0]
        let client = try files.client([node])
        #expect(call(client, "SET", "k", "v").contains("OK"))
        func daysLeft() throws -> Int {
            let expiry = try files.metric(Self.expiry, of: node) ?? 0
            return Int(((expiry - Date().timeIntervalSince1970) / 86_400).rounded())
        }
        #expect(try daysLeft() == 825)
        try files.create("node", "--renew", "--days", "30")
        try wait(for: "the changed files to be noticed", every: 100_000) { try daysLeft() == 30 }

        let authority = try CertificateAuthority(
            CertificateAuthority.Credentials(
                certificate: FileSystem.read(files.path("ca.crt")),
                key: FileSystem.read(files.path("ca.key"))))
        let bad = [
            (["127.0.0.1"], -7200 ... -3600, "has expired"),
            (["other.test"], -3600...3600, "which other nodes verify"),
        ]
        for (names, validity, reason) in bad {
            try authority.issue(to: .node(names: names), validity: validity)
                .write(to: files.path("node"))
            let run = try files.martletctl(
                node, "config", "set", "tls-cert-file", files.path("node.crt"))
            #expect(run.errors.contains(reason), "\(run.errors)")
        }
        try FileSystem.writeAtomically([], to: files.path("node.key"))
        node.process?.signal(SIGHUP)
        try wait(for: "the failure") { node.log.contains("previous certificates stay in use") }
        #expect(try daysLeft() == 30)
        #expect(try files.metric("martlet_tls_reload_failures_total", of: node) ?? 0 >= 3)
        let other = try Server("other", settings: files.settings("yes"))
        try other.launch()
        #expect(try other.process?.wait() == .exited(1))
        #expect(other.log.contains("node.key"))

        try files.create("node", "--renew", "--days", "60")
        #expect(try files.martletctl(node, "config", "set", "tls", "yes").isSuccess)
        #expect(try daysLeft() == 60)
        #expect(call(client, "GET", "k") == "v")
    }

    @Test func `a cluster switches to TLS node by node without failing a request`() throws {
        let files = try Certificates()
        let cluster = try Cluster(
            nodes: 3, files.settings("no").merging(["log-level": "debug"]) { $1 })
        func set(_ mode: String, on node: Server) throws {
            #expect(try files.martletctl(node, "config", "set", "tls", mode).isSuccess)
        }
        let plain = Load(on: cluster.nodes, Load.Plan(clients: 3, seed: 1, patience: .seconds(20)))
        for node in cluster.nodes {
            try plain.waitFor(more: 100)
            #expect(try node.call("CONFIG", "SET", "tls", "optional") == .ok)
        }
        try wait(for: "all links to be encrypted", every: 100_000) {
            try cluster.nodes.allSatisfy { try files.metric(Self.plaintextPeers, of: $0) == 0 }
        }
        try plain.waitFor(more: 100)
        let record = plain.stop()
        #expect(record.troubles.isEmpty, "\(record.troubles)")
        for node in cluster.nodes { #expect(!node.log.contains("lost the connection")) }
        #expect(try cluster.defects(in: record, plain.plan, .regular, after: .reads) == [])

        var plan = Load.Plan(clients: 3, seed: 2)
        plan.libraries = [try files.client(cluster.nodes)]
        let encrypted = Load(on: cluster.nodes, plan)
        let leftOver = try cluster[0].connect()
        #expect(try !leftOver.call("PING").isError)
        for node in cluster.nodes {
            try encrypted.waitFor(more: 100)
            try set("yes", on: node)
        }
        #expect(try leftOver.receiveToEnd() == [])
        try encrypted.waitFor(more: 100)
        let troubles = encrypted.stop().troubles
        #expect(troubles.isEmpty, "\(troubles)")
    }
}
