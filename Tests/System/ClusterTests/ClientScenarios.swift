import Foundation
import MartletRESP
import MartletTestSupport
import Testing

extension ClusterScenarios {
    /// Programs and libraries that others wrote, as Debian packages them, unmodified.
    @Suite struct ClientScenarios {}
}

/// What must be there for a client to run; `tools/setup` installs all of it.
private enum Installed {
    static let python = "/usr/bin/python3"

    static let redisCLI = Run.find("redis-cli") != nil
    static let redisBenchmark = Run.find("redis-benchmark") != nil
    static let redisPy = (try? Run(python, ["-c", "import redis"]))?.isSuccess ?? false
    static let redisPyCluster =
        (try? Run(python, ["-c", "import redis.cluster"]))?.isSuccess ?? false
    static let redisPerl = (try? Run("perl", ["-MRedis", "-e", "1"]))?.isSuccess ?? false
    static let hiredis =
        Run.find("cc") != nil
        && FileManager.default.fileExists(atPath: "/usr/include/hiredis/hiredis.h")

    /// Debian's own node looks for libraries there anyway.
    static let node = ["NODE_PATH=/usr/share/nodejs", "node"]
    static let nodeRedis = runs("env", node + ["-e", "require('redis')"])
    static let phpRedis = runs("php", ["-r", "new ReflectionClass('RedisCluster');"])
    static let predis = runs("php", ["-r", "require 'Predis/autoload.php';"])
    static let rubyRedis = runs("ruby", ["-e", "require 'redis'"])
    static let djangoRedis = runs(python, ["-c", "import django, django_redis"])
    static let flaskCaching = runs(python, ["-c", "import flask_caching, redis"])
    static let exporter = Run.find("prometheus-redis-exporter") != nil

    static let clusterClients =
        redisPyCluster && nodeRedis && phpRedis && predis && rubyRedis && hiredis && redisPerl

    private static func runs(_ program: String, _ arguments: [String]) -> Bool {
        (try? Run(program, arguments))?.isSuccess ?? false
    }
}

extension ClusterScenarios.ClientScenarios {
    private static let scripts =
        URL(filePath: #filePath).deletingLastPathComponent().appending(path: "Clients").path

    /// Runs a program that prints what failed.
    private func expectSuccess(
        _ program: String, _ arguments: [String],
        sourceLocation: SourceLocation = #_sourceLocation
    ) throws {
        let run = try Run(program, arguments, within: .seconds(120))
        #expect(run.isSuccess, "\(run.output)\(run.errors)", sourceLocation: sourceLocation)
    }

    // MARK: redis-cli

    private func cli(_ server: Server, _ arguments: String...) throws -> String {
        let run = try Run("redis-cli", ["-p", "\(server.port)"] + arguments)
        return (run.output + run.errors).trimmingCharacters(in: .newlines)
    }

    @Test(.enabled(if: Installed.redisCLI, "redis-cli is not installed"))
    func `redis-cli works on every node`() throws {
        let cluster = try Cluster(nodes: 3)
        #expect(try cli(cluster[0], "set", "a", "1") == "OK")
        #expect(try cli(cluster[1], "get", "a") == "1")
        #expect(try cli(cluster[2], "incr", "a") == "2")
        #expect(try cli(cluster[0], "-3", "hello").contains("proto 3"))
        #expect(try cli(cluster[0], "get", "absent").isEmpty)
        #expect(try cli(cluster[0], "nosuch").contains("ERR unknown command"))
        #expect(try cli(cluster[1], "-r", "10", "incr", "b").hasSuffix("10"))
        #expect(try cli(cluster[2], "--scan").split(separator: "\n").sorted() == ["a", "b"])
        #expect(try cli(cluster[0], "--bigkeys").contains("Sampled 2 keys"))
        #expect(try cli(cluster[0], "info", "server").contains("redis_version:"))
        #expect(try cli(cluster[0], "--no-raw", "config", "get", "timeout").contains("\"0\""))
        #expect(try cli(cluster[0], "--csv", "mget", "a", "b") == "\"2\",\"10\"")
    }

    @Test(.enabled(if: Installed.redisCLI, "redis-cli is not installed"))
    func `redis-cli -c follows the cluster`() throws {
        let cluster = try Cluster(nodes: 3, ["cluster-mode": "yes"])
        for index in 0..<10 {
            #expect(try cli(cluster[index % 3], "-c", "set", "key:\(index)", "\(index)") == "OK")
            #expect(try cli(cluster[(index + 1) % 3], "-c", "get", "key:\(index)") == "\(index)")
        }
        #expect(try cli(cluster[0], "cluster", "info").contains("cluster_state:ok"))
        #expect(try cli(cluster[0], "cluster", "nodes").split(separator: "\n").count == 3)
        let check = try cli(cluster[0], "--cluster", "check", "127.0.0.1:\(cluster[0].port)")
        #expect(check.contains("All 16384 slots covered"))
    }

    @Test(.enabled(if: Installed.redisCLI, "redis-cli is not installed"))
    func `redis-cli --pipe loads data`() throws {
        let node = try Server.alone()
        let commands = (0..<1000).flatMap { index in
            RedisConnection.encode(["SET", "key:\(index)", "x"].map { Array($0.utf8) })
        }
        let file = node.folder.path("commands")
        try Data(commands).write(to: URL(filePath: file))
        let run = try Run("sh", ["-c", "redis-cli -p \(node.port) --pipe < '\(file)'"])
        #expect(run.output.contains("errors: 0, replies: 1000"))
        #expect(try node.scan(count: 1000).count == 1000)
    }

    // MARK: redis-benchmark

    @Test(
        .enabled(if: Installed.redisBenchmark, "redis-benchmark is not installed"),
        arguments: [
            ["-P", "1"], ["-P", "16"], ["-P", "16", "-3"], ["-r", "1000", "--threads", "2"],
        ]
    )
    func `redis-benchmark runs all its default tests`(_ options: [String]) throws {
        let cluster = try Cluster(nodes: 3)
        let run = try Run(
            "redis-benchmark",
            ["-p", "\(cluster[0].port)", "-n", "400", "-c", "20", "-q"] + options,
            within: .seconds(120))
        #expect(run.isSuccess, "\(run.output)\(run.errors)")
        #expect(!run.output.contains("Error"), "\(run.output)")
        let lines = run.output.split { $0 == "\n" || $0 == "\r" }
        #expect(lines.count { $0.contains("requests per second") } == 20, "\(run.output)")
    }

    @Test(.enabled(if: Installed.redisBenchmark, "redis-benchmark is not installed"))
    func `redis-benchmark --cluster finds all nodes`() throws {
        let cluster = try Cluster(nodes: 3, ["cluster-mode": "yes"])
        let run = try Run(
            "redis-benchmark",
            [
                "-p", "\(cluster[0].port)", "--cluster", "-t", "set,get", "-n", "1000", "-c", "12",
                "-q",
            ], within: .seconds(120))
        #expect(run.isSuccess, "\(run.output)\(run.errors)")
        #expect(run.output.contains("Cluster has 3 master nodes"), "\(run.output)")
    }

    // MARK: Libraries

    @Test(.enabled(if: Installed.redisPy, "python3-redis is not installed"))
    func `redis-py works`() throws {
        let cluster = try Cluster(nodes: 3)
        let ports = cluster.ports.map { "\($0)" }
        try expectSuccess(Installed.python, ["-B", "\(Self.scripts)/plain.py"] + ports)
    }

    @Test(
        .enabled(if: Installed.redisPyCluster, "python3-redis is not installed"),
        arguments: [3, 5])
    func `redis-py's cluster client works`(_ nodes: Int) throws {
        let cluster = try Cluster(nodes: nodes, ["cluster-mode": "yes"])
        try expectSuccess(
            Installed.python,
            ["-B", "\(Self.scripts)/cluster.py", "\(cluster[0].port)", "\(nodes)"])
    }

    @Test(.enabled(if: Installed.hiredis, "libhiredis-dev is not installed"))
    func `hiredis works`() throws {
        let cluster = try Cluster(nodes: 3)
        let program = cluster[0].folder.path("hiredis")
        try expectSuccess("cc", ["-o", program, "\(Self.scripts)/hiredis.c", "-lhiredis"])
        try expectSuccess(program, ["\(cluster[1].port)"])
    }

    @Test(.enabled(if: Installed.redisPerl, "libredis-perl is not installed"))
    func `Perl's client works`() throws {
        let cluster = try Cluster(nodes: 3)
        try expectSuccess("perl", ["\(Self.scripts)/perl.pl", "\(cluster[2].port)"])
    }

    // MARK: Libraries with a plain client and one for clusters

    enum Client: CaseIterable { case plain, cluster }

    /// Runs a library's script on all nodes of a cluster. Its client for clusters must find again
    /// what it has written while a node is away, and when that is back.
    private func expect(
        _ client: Client, toWorkIn program: String, _ arguments: [String]
    ) throws {
        let isCluster = client == .cluster
        let cluster = try Cluster(nodes: 3, ["cluster-mode": isCluster ? "yes" : "no"])
        let ports = cluster.ports.map { "\($0)" }
        guard isCluster else {
            return try expectSuccess(program, arguments + ["plain"] + ports)
        }
        try expectSuccess(program, arguments + ["fill"] + ports)
        // It is the first that clients ask for the others.
        cluster[0].kill()
        try waitUntilClientsAreTold(away: 1, in: cluster)
        try expectSuccess(program, arguments + ["check"] + ports)
        try cluster[0].start()
        try waitUntilClientsAreTold(away: 0, in: cluster)
        try expectSuccess(program, arguments + ["check"] + ports)
    }

    private func waitUntilClientsAreTold(away count: Int, in cluster: Cluster) throws {
        for node in cluster.nodes where node.isRunning {
            try wait(for: "\(node.name) to tell that \(count) are away") {
                let lines = try node.call("CLUSTER", "NODES").text?.split(separator: "\n") ?? []
                return lines.count == 3 && lines.count { $0.contains(" disconnected") } == count
            }
        }
    }

    @Test(
        .enabled(if: Installed.nodeRedis, "node-redis is not installed"),
        arguments: Client.allCases)
    func `node-redis works`(_ client: Client) throws {
        let arguments = Installed.node + ["\(Self.scripts)/node-redis.js"]
        try expect(client, toWorkIn: "env", arguments)
    }

    @Test(
        .enabled(if: Installed.phpRedis, "php-redis is not installed"),
        arguments: Client.allCases)
    func `phpredis works`(_ client: Client) throws {
        try expect(client, toWorkIn: "php", ["\(Self.scripts)/phpredis.php"])
    }

    @Test(
        .enabled(if: Installed.predis, "php-predis is not installed"),
        arguments: Client.allCases)
    func `Predis works`(_ client: Client) throws {
        try expect(client, toWorkIn: "php", ["\(Self.scripts)/predis.php"])
    }

    @Test(
        .enabled(if: Installed.rubyRedis, "ruby-redis is not installed"),
        arguments: Client.allCases)
    func `redis-rb works`(_ client: Client) throws {
        try expect(client, toWorkIn: "ruby", ["\(Self.scripts)/redis.rb"])
    }

    // MARK: While members change

    /// Each program writes and reads its keys round after round, and prints `round` for each that
    /// had no error. It ends where a value is wrong.
    @Test(.enabled(if: Installed.clusterClients, "not all clients are installed"))
    func `libraries go on while of five nodes one is killed, one added and one removed`() throws {
        let cluster = try Cluster(nodes: 5, ["cluster-mode": "yes", "shards": "1"])
        let (folder, steady) = (cluster[1].folder, "\(Self.scripts)/steady")
        try expectSuccess("cc", ["-o", folder.path("steady"), "\(steady).c", "-lhiredis"])
        let programs = [
            "redis-py": [Installed.python, "-B", "\(steady).py"],
            "node-redis": ["env"] + Installed.node + ["\(steady).js"],
            "phpredis": ["php", "\(steady).php", "phpredis"],
            "predis": ["php", "\(steady).php", "predis"],
            "redis-rb": ["ruby", "\(steady).rb"], "perl": ["perl", "\(steady).pl"],
            "hiredis": [folder.path("steady")],
        ]
        let processes = try programs.map { name, words in
            let process = try ChildProcess(
                words[0], words[1...] + cluster.ports.map { "\($0)" }, output: folder.path(name),
                errors: folder.path("\(name).err"))
            Scenario.keepLog(of: name, folder, "\(name).err")
            return (name: name, process: process)
        }
        func goOn(_ when: String) throws {
            let rounds = { folder.text($0).split(separator: "\n").count { $0 == "round" } }
            for ((name, process), before) in zip(processes, processes.map { rounds($0.name) }) {
                try wait(for: "\(name) to go on \(when)", within: .seconds(60)) {
                    if let ending = process.poll() { throw Failure("\(name) \(when): \(ending)") }
                    return rounds(name) >= before + 3
                }
            }
        }
        try goOn("with all nodes")
        cluster[0].kill()
        try goOn("without the first")
        try cluster[0].start()
        try cluster.waitUntilReady()
        try cluster.add()
        try goOn("while one joins")
        try cluster.leave(2)
        try goOn("when one has left")
    }

    // MARK: What is built on libraries

    @Test(.enabled(if: Installed.djangoRedis, "python3-django-redis is not installed"))
    func `Django's cache works`() throws {
        let cluster = try Cluster(nodes: 3)
        let ports = cluster.ports.map { "\($0)" }
        try expectSuccess(Installed.python, ["-B", "\(Self.scripts)/django_cache.py"] + ports)
    }

    @Test(.enabled(if: Installed.flaskCaching, "python3-flask-caching is not installed"))
    func `Flask-Caching works`() throws {
        let cluster = try Cluster(nodes: 3)
        try expectSuccess(
            Installed.python, ["-B", "\(Self.scripts)/flask_cache.py", "\(cluster[1].port)"])
    }

    @Test(.enabled(if: Installed.exporter, "prometheus-redis-exporter is not installed"))
    func `prometheus-redis-exporter tells how many keys there are`() throws {
        let cluster = try Cluster(nodes: 3)
        for index in 0..<100 {
            #expect(try cluster[index % 3].call("SET", "key:\(index)", "x") == .ok)
        }
        let endpoint = Endpoint(port: Ports.take(1)[0])
        let folder = cluster[0].folder
        _ = try ChildProcess(
            "prometheus-redis-exporter",
            [
                "-redis.addr", cluster[0].place.client.text, "-web.listen-address",
                endpoint.text,
            ], output: folder.path("exporter.out"), errors: folder.path("exporter.err"))
        try expectSuccess(
            Installed.python, ["-B", "\(Self.scripts)/exporter.py", "\(endpoint.port)", "100"])
    }

    // MARK: RESP3

    @Test func `a session in RESP3 gets its types`() throws {
        let cluster = try Cluster(nodes: 3)
        let client = try cluster[0].connect()
        guard case .map(let greeting) = try client.call("HELLO", "3") else {
            throw Failure("HELLO 3 does not answer with a map")
        }
        #expect(greeting.contains(.bulk("proto")) && greeting.contains(.integer(3)))
        #expect(try client.call("SET", "key", "1") == .ok)
        #expect(try client.call("GET", "absent") == .null)
        #expect(try client.call("MGET", "key", "absent") == .array([.bulk("1"), .null]))
        guard case .map = try client.call("CONFIG", "GET", "timeout"),
            case .verbatim = try client.call("INFO", "server"),
            case .map = try client.call("COMMAND", "DOCS", "get"),
            case .array(let commands) = try client.call("COMMAND", "INFO", "get"),
            case .array(let get)? = commands.first
        else { throw Failure("a reply is not of the type that Redis gives it in RESP3") }
        #expect(get.contains { if case .set = $0 { true } else { false } })
        #expect(try client.call("HELLO", "4").isError("NOPROTO"))
        // Back to the old protocol, on the same connection.
        guard case .array = try client.call("HELLO", "2") else {
            throw Failure("HELLO 2 does not answer with an array")
        }
        #expect(try client.call("GET", "absent") == .null)
    }
}
