import Foundation
import MartletRESP
import Testing

extension ClusterScenarios {
    /// Nodes as containers run them: fresh volumes, wildcard addresses, DNS names, CPU limits.
    @Suite struct ContainerScenarios {}
}

extension Server {
    fileprivate func makeVolume() throws {
        try FileManager.default.createDirectory(
            atPath: dataDirectory + "/lost+found", withIntermediateDirectories: true)
    }

    /// Runs a program in the node's network namespace.
    fileprivate func inside(_ words: String...) throws -> Run {
        let line = place.launcher + words
        return try Run(line[0], Array(line.dropFirst()))
    }
}

private let needsNamespaces: Comment = "network namespaces need root, iproute2 and nftables"

extension ClusterScenarios.ContainerScenarios {
    @Test func `a node starts on a fresh volume with settings from the environment`() throws {
        let node = try Server("node")
        try node.makeVolume()
        node.settings["shards"] = nil
        let secret = node.folder.path("secret")
        try "\u{FEFF}s3cret\r\n".write(toFile: secret, atomically: false, encoding: .utf8)
        let status = try String(contentsOfFile: "/proc/self/status", encoding: .utf8)
        let processor = try #require(status.firstMatch(of: /Cpus_allowed_list:\s*(\d+)/)?.1)
        node.place.launcher = [
            "taskset", "-c", String(processor), "env", "MARTLET_PASSWORD_FILE=" + secret,
            "MARTLET_MAXCLIENTS=77", "MARTLET_PORT=tcp://10.0.0.1:7379", "MARTLET_MEMROY=1gb",
        ]
        try node.start()
        let client = try node.connect()
        #expect(try client.call("PING").text?.hasPrefix("NOAUTH") == true)
        #expect(try client.call("AUTH", "s3cret") == .ok)
        #expect(try client.call("SET", "key", "1") == .ok)
        let info = try #require(try client.call("INFO").text)
        #expect(info.contains("maxclients:77\r\n"))
        #expect(info.contains("redis_version:7.4.0\r\n"))
        #expect(node.log.contains("shards=1 cpus=1 "))
        #expect(node.log.contains("did you mean MARTLET_MEMORY?"))
        let version = try Run(Server.program, ["--version"]).output
        let commit = try #require(version.firstMatch(of: /^martlet [\d.]+ \(commit (\S+)\)/)?.1)
        #expect(info.contains("martlet_commit:\(commit)\r\n"))
    }

    @Test(.enabled(if: NamespaceNetwork.isPossible, needsNamespaces))
    func `nodes on fresh volumes and wildcard addresses form a cluster and name each other`() throws
    {
        let network = try NamespaceNetwork(nodes: 3)
        defer { withExtendedLifetime(network) {} }
        let nodes = try network.places.map { place in
            let host = place.client.host.hasSuffix(".2") ? "[::]" : "0.0.0.0"
            let settings = [
                "listen": "\(host):\(place.client.port)",
                "admin-listen": "\(host):\(place.admin.port)",
            ]
            let node = try Server(place.client.host, settings: settings, at: place)
            node.seeds = network.places.map(\.peer.text)
            try node.makeVolume()
            return node
        }
        for node in nodes { try node.launch() }
        for node in nodes { try node.waitUntilServing() }
        #expect(
            nodes.map { $0.log.contains("bootstrapped a new cluster") } == [true, false, false])
        try wait(for: "three members everywhere") {
            try nodes.allSatisfy { try $0.info("members_connected") == "2" && $0.isReady }
        }
        for node in nodes {
            let listing = try #require(try node.call("CLUSTER", "NODES").text)
            let status = try node.get("/v1/status").body
            for place in network.places {
                #expect(listing.contains(" \(place.client.text)@"))
                #expect(status.contains("\"admin_address\":\"\(place.admin.text)\""))
            }
            // Also at the dual-stack node, whose clients have IPv4-mapped addresses.
            #expect(try node.call("CLIENT", "INFO").text?.contains(" addr=198.18.0.254:") == true)
        }
    }

    @Test(.enabled(if: Run.find("redis-cli") != nil, "redis-cli is not installed"))
    func `listen takes several addresses and a Unix socket`() throws {
        let node = try Server("node", settings: ["found": "yes", "unixsocketperm": "770"])
        let path = node.folder.path("m.sock")
        node.settings["listen"] = "unix:\(path),\(node.place.client.text),127.0.0.2:\(node.port)"
        func cli(_ words: String...) throws -> String { try Run("redis-cli", words).output }
        try node.start()
        #expect(try cli("-s", path, "set", "key", "1") == "OK\n")
        #expect(try cli("-h", "127.0.0.2", "-p", "\(node.port)", "get", "key") == "1\n")
        #expect(try cli("-s", path, "client", "info").contains(" addr=\(path):0 "))
        #expect(try cli("-s", path, "cluster", "nodes").contains(" \(node.place.client.text)@"))
        let mode = try FileManager.default.attributesOfItem(atPath: path)[.posixPermissions]
        #expect(mode as? Int == 0o770)

        // Neither a socket in use nor another kind of file is replaced.
        for (taken, reason) in [
            (path, "already in use"), (node.folder.path("out.1"), "not a socket"),
        ] {
            let second = try Server("second", settings: ["listen": "127.0.0.1:0,\(taken)"])
            try second.launch()
            #expect(try second.process?.wait() == .exited(1))
            #expect(second.log.contains(reason))
        }
        node.kill()
        try node.start()
        #expect(try cli("-s", path, "ping") == "PONG\n")
        try node.stop()
        #expect(!FileManager.default.fileExists(atPath: path))
    }

    /// Names are in a hosts file of the test's. All others go to a name server on the node's own
    /// loopback interface, where the packets are dropped.
    @Test(.enabled(if: NamespaceNetwork.isPossible, needsNamespaces))
    func `hanging lookups delay neither a restart nor a shutdown`() throws {
        let network = try NamespaceNetwork(nodes: 3)
        defer { withExtendedLifetime(network) {} }
        let etc = try TemporaryFolder()
        func write(_ name: String, _ text: String) throws {
            try text.write(toFile: etc.path(name), atomically: false, encoding: .utf8)
        }
        try write("hosts", (1...3).map { "198.18.0.\($0) node\($0).test\n" }.joined())
        try write("resolv.conf", "nameserver 127.0.0.1\noptions timeout:30 attempts:5\n")
        try write("nsswitch.conf", "hosts: files dns\n")
        let mounts = "for f in hosts resolv.conf nsswitch.conf; do mount --bind $0/$f /etc/$f; done"
        let nodes = try network.places.enumerated().map { index, place in
            let node = try Server("node \(index + 1)", at: place)
            let drop = try node.inside(
                "nft",
                "add table inet dns; add chain inet dns in { type filter hook input priority 0; }; "
                    + "add rule inet dns in udp dport 53 drop")
            try #require(drop.isSuccess, "\(drop.errors)")
            node.place.advertisedPeer = Endpoint(
                host: "node\(index + 1).test", port: place.peer.port)
            node.place.launcher += [
                "unshare", "--mount", "sh", "-ec", mounts + "; exec \"$@\"", etc.url.path,
            ]
            if index == 0 { node.settings["found"] = "yes" }
            // The first seed's lookup never ends.
            if index == 2 { node.seeds = ["gone.test:\(place.peer.port)"] }
            if index > 0 { node.seeds.append("node1.test:\(place.peer.port)") }
            if index == 2 { node.seeds.append(node.peerAddress) }
            try node.start()
            return node
        }
        try wait(for: "a write to all replicas") {
            try nodes[1].call("DPUT", "key", "", "1", "W", "ALL").isError == false
                && nodes[1].folder.text("data/KNOWN_HOSTS").contains("node1.test")
                && nodes[1].info("members_connected") == "2"
        }
        nodes[2].kill()
        try write("hosts", "")
        try nodes[1].restart()
        try wait(for: "a quorum without DNS") {
            try nodes[1].call("SET", "other", "1") == .ok
                && nodes[0].call("SET", "other", "2") == .ok
        }
        try wait(for: "the log to name DNS") {
            nodes[1].log.contains("node3.test: DNS lookup failed")
                && nodes[1].log.contains("connected to a member at its last known address")
        }
        for node in nodes[..<2] { #expect(try node.stop() == .exited(0)) }
    }
}
