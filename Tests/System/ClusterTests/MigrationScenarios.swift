import Foundation
import MartletRESP
import Testing

extension ClusterScenarios {
    /// Data moves between a real Redis and Martlet.
    @Suite(.enabled(if: Run.find("redis-server") != nil, "needs redis-server from Debian"))
    struct MigrationScenarios {}
}

/// A Redis that keeps its files in `folder`.
private final class Redis {
    let connection: RedisConnection
    private let process: ChildProcess

    init(in folder: TemporaryFolder, _ options: String...) throws {
        let port = Place.loopback().client.port
        process = try ChildProcess(
            "redis-server",
            [
                "--bind", "127.0.0.1", "--port", "\(port)", "--dir", folder.url.path, "--save", "",
                "--enable-debug-command", "yes",
            ] + options, output: folder.path("redis.out"), errors: folder.path("redis.out"))
        try wait(for: "Redis to serve", within: .seconds(30)) {
            (try? RedisConnection(port: port).call("DBSIZE"))?.isError == false
        }
        connection = try RedisConnection(port: port)
    }

    deinit { process.end() }

    func run(_ lines: String...) throws {
        let replies = try connection.pipeline(
            lines.map { $0.split(separator: " ").map(String.init) })
        #expect(!replies.contains { $0.isError }, "\(replies)")
    }

    func addAllTypes() throws {
        try run(
            "SET string v PXAT 4102444800123", "HSET hash a 1 b 2", "SADD set a b", "SADD ints 1 2",
            "ZADD zset 1.5 a -inf b", "RPUSH list a b a", "PFADD hll a b c",
            "PEXPIREAT list 4102444800456")
    }

    /// Of all keys and values, and two expiry times.
    func digest() throws -> [Reply] {
        try connection.pipeline([
            ["DEBUG", "DIGEST"], ["PEXPIRETIME", "string"], ["PEXPIRETIME", "list"],
        ])
    }
}

extension ClusterScenarios.MigrationScenarios {
    /// Runs a command line in `folder`, where `dump` is `martlet-dump` for `node`.
    private func shell(_ line: String, in folder: TemporaryFolder, _ node: Server) throws -> Run {
        let prelude = #"p=$1 n=$2; cd "$3"; dump() { "$p" "$@" --node "$n"; }; "#
        let arguments = [Server.program + "-dump", node.place.client.text, folder.url.path]
        return try Run("sh", ["-c", prelude + line, "sh"] + arguments)
    }

    /// What a Redis holds after loading an export of `node`.
    private func digest(of node: Server) throws -> [Reply] {
        let folder = try TemporaryFolder()
        let run = try shell("dump export --format rdb dump.rdb", in: folder, node)
        #expect(run.isSuccess, "\(run.output)\(run.errors)")
        return try Redis(in: folder).digest()
    }

    private func writeAOF(_ lines: [String], to path: String) throws {
        let bytes = lines.flatMap { line in
            RedisConnection.encode(line.split(separator: " ").map { Array($0.utf8) })
        }
        try Data(bytes).write(to: URL(filePath: path))
    }

    @Test func `every type goes from an RDB file through a dump and back to Redis`() throws {
        let (folder, cluster) = (try TemporaryFolder(), try Cluster(nodes: 3))
        let redis = try Redis(in: folder, "--databases", "17")
        try redis.addAllTypes()
        try redis.run("SELECT 1", "SET string other", "SELECT 15", "SADD set c", "SELECT 0")
        let expected = try redis.digest()
        try redis.run("XADD events 1-1 a b", "SELECT 16", "SET string far", "SAVE")
        try cluster[0].call("HSET", "hash", "stale", "1")

        let cut = try shell("head -c -3 dump.rdb >cut; dump import cut", in: folder, cluster[0])
        #expect(cut.ending == .exited(1) && cut.errors.contains("truncated"), "\(cut.errors)")
        #expect(try cluster[0].call("EXISTS", "string") == .integer(0))

        let run = try shell("gzip <dump.rdb | dump import -", in: folder, cluster[0])
        #expect(run.ending == .exited(3), "\(run.errors)")
        #expect(run.output.hasPrefix("Partial: 10 keys"), "\(run.output)")
        #expect(try cluster[0].call("XLEN", "events") == .integer(1))
        try cluster[0].call("DEL", "events")
        #expect(run.output.contains("Skipped 1: key in database 16 (see --database): 'string'"))

        // After the flush the records cannot be kept, and the keys are written anew.
        let other = try Server.alone(["flush": "yes"])
        #expect(try shell("dump export own", in: folder, cluster[1]).isSuccess)
        #expect(try shell("dump export --whole-max 0 parts", in: folder, cluster[1]).isSuccess)
        for file in ["own", "own", "parts"] {
            #expect(try shell("dump import \(file)", in: folder, other).isSuccess)
            #expect(try digest(of: other) == expected)
            try other.call("FLUSHALL")
        }
        for (options, value) in [("16 --into 0 dump.rdb", "far"), ("1 --into 0 own", "other")] {
            #expect(try shell("dump import --database \(options)", in: folder, other).isSuccess)
            #expect(try other.call("MGET", "string", "hll") == .array([.bulk(value), .null]))
        }
    }

    @Test func `collections that do not fit one command are imported in parts`() throws {
        let (folder, node) = (try TemporaryFolder(), try Server.alone(["value-max": "64kb"]))
        let redis = try Redis(in: folder)
        for index in 1...150 {
            let element = String(repeating: "e", count: 1_000) + "\(index)"
            try redis.run("RPUSH list \(element)", "XADD stream \(index) f \(element)")
        }
        try redis.run(
            "XGROUP CREATE stream g 0", "XREADGROUP GROUP g c COUNT 2 STREAMS stream >",
            "XDEL stream 1", "PEXPIREAT list 4102444800123", "SAVE")
        let own = "dump export own; dump import own"
        let parts = ["martlet", "rdb"].map {
            "dump export --whole-max 0 --format \($0) \($0) && dump import \($0)"
        }
        for line in ["dump import dump.rdb", "dump import dump.rdb", own] + parts {
            let run = try shell(line, in: folder, node)
            #expect(run.isSuccess, "\(run.errors)")
            #expect(try node.call("LLEN", "list") == .integer(150))
            #expect(try node.call("PEXPIRETIME", "list") == .integer(4_102_444_800_123))
            #expect(try node.call("XLEN", "stream") == .integer(149))
        }
        #expect(try node.call("XACK", "stream", "g", "1", "2", "3") == .integer(2))
        try redis.run("MIGRATE 127.0.0.1 \(node.place.client.port) list 0 5000 REPLACE")
    }

    @Test(arguments: ["martlet", "rdb"])
    func `a queue that is written to during its export is saved whole, as of one moment`(
        format: String
    )
        throws
    {
        let (node, target) = (try Server.alone(), try Server.alone())
        let jobs = (0..<300).map { "\($0) " + String(repeating: "j", count: 8_000) }
        _ = try node.connect().call(["RPUSH", "queue"] + jobs)
        let rotate = "redis-cli -p \(node.place.client.port) -r -1 lmove queue queue left right"
        let export = try shell(
            """
            \(rotate) >moved & while [ ! -s moved ]; do sleep 0.01; done
            dump export --whole-max 0 --format \(format) busy; s=$?; kill $!; exit $s
            """, in: node.folder, node)
        #expect(export.isSuccess, "\(export.output)\(export.errors)")
        #expect(try shell("dump import busy", in: node.folder, target).isSuccess)
        let first = try target.call("LINDEX", "queue", "0").text
        let start = try #require(jobs.firstIndex { $0 == first })
        let expected = (jobs[start...] + jobs[..<start]).map { Reply.bulk($0) }
        let isRotation = try target.call("LRANGE", "queue", "0", "-1") == .array(expected)
        #expect(isRotation)
    }

    @Test(arguments: ["yes", "no"])
    func `a multi-part AOF gives the same keys however often it is imported`(preamble: String)
        throws
    {
        let (folder, node) = (try TemporaryFolder(), try Server.alone())
        let redis = try Redis(in: folder, "--aof-use-rdb-preamble", preamble)
        try redis.run(
            "SET string v PXAT 4102444800123", "HSET hash a 1", "CONFIG SET appendfsync always",
            "CONFIG SET appendonly yes")
        try wait(for: "the base file", within: .seconds(30)) {
            try redis.connection.call("INFO", "persistence").text?.contains(
                "aof_rewrite_in_progress:0")
                == true
        }
        try redis.run(
            "INCR count", "MULTI", "HINCRBY hash a 2", "APPEND text a", "EXEC", "APPEND text b",
            "RENAME text moved", "APPEND moved c", "HINCRBY new a 1", "EXPIRE new 9000")
        for _ in 0..<2 {
            let run = try shell("dump import appendonlydir", in: folder, node)
            #expect(run.isSuccess, "\(run.output)\(run.errors)")
            #expect(try digest(of: node) == redis.digest())
        }
    }

    @Test func `nothing expires until an AOF has been replayed`() throws {
        let node = try Server.alone()
        try writeAOF(
            [
                "SET renewed v PXAT 1000", "PEXPIREAT renewed 4102444800123",
                "SET expired 1", "EXPIREAT expired 1", "INCR expired", "RENAME expired renamed",
                "HSET hash a 1 b 2", "HPEXPIREAT hash 1000 FIELDS 2 a b",
                "HPEXPIREAT hash 4102444800456 FIELDS 1 a",
            ], to: node.folder.path("log"))
        let run = try shell("dump import log", in: node.folder, node)
        #expect(run.isSuccess, "\(run.output)\(run.errors)")
        #expect(try node.call("PEXPIRETIME", "renewed") == .integer(4_102_444_800_123))
        #expect(try node.call("EXISTS", "expired", "renamed") == .integer(0))
        #expect(
            try node.call("HPEXPIRETIME", "hash", "FIELDS", "2", "a", "b")
                == .array([.integer(4_102_444_800_456), .integer(-2)]))
    }

    @Test func `an RDB file has a version that holds its keys, unless an older one is asked for`()
        throws
    {
        let (node, target) = (try Server.alone(), try Server.alone())
        _ = try node.connect().pipeline([
            ["XADD", "stream", "1", "a", "b"], ["XADD", "stream", "MAXLEN", "1", "2", "a", "b"],
        ])
        #expect(try shell("dump export --format rdb dump.rdb", in: node.folder, node).isSuccess)
        let redis = try Redis(in: node.folder)
        let loaded = try redis.connection.call("XINFO", "STREAM", "stream")
        guard case .array(let fields) = loaded else { throw CocoaError(.fileReadCorruptFile) }
        #expect(fields.drop { $0 != .bulk("entries-added") }.dropFirst().first == .integer(2))
        try node.call("HSETEX", "hash", "PXAT", "4102444800456", "FIELDS", "1", "a", "b")
        for line in ["dump export --format rdb file", "dump export --format rdb - | cat >file"] {
            let run = try shell("rm -f file; \(line) && head -c 9 file", in: node.folder, node)
            #expect(run.isSuccess && run.output.hasSuffix("REDIS0012"), "\(run.errors)")
            try target.call("DEL", "hash")
            #expect(try shell("dump import file", in: node.folder, target).isSuccess)
            #expect(
                try target.call("HPEXPIRETIME", "hash", "FIELDS", "1", "a")
                    == .array([.integer(4_102_444_800_456)]))
            #expect(
                try target.call("XINFO", "STREAM", "stream")
                    == node.call("XINFO", "STREAM", "stream"))
        }
        let old = try shell("dump export --format rdb --rdb-version 9 old", in: node.folder, node)
        #expect(old.ending == .exited(3))
        #expect(old.output.contains("hash field expiries") && old.output.contains("of a stream"))
    }

    @Test func `an export of several databases resumes only as it was started`() throws {
        let (source, target) = (try Server.alone(), try Server.alone())
        for database in ["0", "3", "9"] {
            let writes = (0..<700).map { ["SET", "key:\($0)", database] }
            _ = try source.connect().pipeline([["SELECT", database]] + writes)
        }
        func dump(_ line: String, _ node: Server) throws -> Run {
            try shell(line, in: source.folder, node)
        }
        let halve = "truncate -s $(($(stat -c %s all) / 2)) all; truncate -s -9 one"
        #expect(
            try dump("dump export all && dump export --database 3 one && \(halve)", source)
                .isSuccess)
        #expect(try dump("dump export --resume one", source).errors.contains("--database 3"))
        #expect(try !dump("dump export --resume --database 3 all", source).isSuccess)
        #expect(try dump("dump export --resume all", source).output.hasPrefix("Done: 2100 keys"))
        #expect(try dump("dump import all", target).isSuccess)
        let replies = try target.connect().pipeline([
            ["SELECT", "9"], ["KEYS", "*"], ["GET", "key:1"],
        ])
        #expect(replies[1].items?.count == 700 && replies[2] == .bulk("9"))
    }

    @Test func `an AOF changes only the keys that it names, and reports what it cannot`() throws {
        let node = try Server.alone(["flush": "yes"])
        try node.call("SET", "own", "1")
        try writeAOF(
            [
                "SET flushed 1", "FLUSHALL", "SET a x", "INCR a", "TS.ADD s 1 1", "SHUTDOWN",
                "SET moved 1", "MOVE moved 1", "SELECT 1", "SET a other", "FLUSHDB", "SELECT 20",
                "SET far 1",
                "SELECT 2", "SET back 2 PXAT 4102444800123", "MOVE back 0", "SELECT 0",
                "MULTI", "DEL a",
            ], to: node.folder.path("log"))
        let run = try shell("dump import log", in: node.folder, node)
        #expect(run.ending == .exited(3), "\(run.errors)")
        for reason in [
            "INCR rejected with ERR", "command TS.ADD: 's'", "command SHUTDOWN",
            "in database 20", "incomplete command",
        ] {
            #expect(run.output.contains(reason), "\(run.output)")
        }
        #expect(
            try node.call("MGET", "own", "flushed", "a", "moved")
                == .array([.bulk("1"), .null, .bulk("x"), .null]))
        #expect(try node.call("PEXPIRETIME", "back") == .integer(4_102_444_800_123))
        #expect(try node.call("INFO", "keyspace").text?.contains(/db[12]:/) == false)
    }

    @Test(arguments: ["no", "yes"])
    func `Redis migrates every type, also in cluster mode`(clusterMode: String) throws {
        let (folder, node) = (
            try TemporaryFolder(), try Server.alone(["cluster-mode": clusterMode])
        )
        let busPort = Place.loopback().client.port
        let redis = try Redis(
            in: folder, "--cluster-enabled", clusterMode, "--cluster-port", "\(busPort)")
        if clusterMode == "yes" {
            try redis.run("CLUSTER ADDSLOTSRANGE 0 16383")
            try wait(for: "Redis' cluster to be up", within: .seconds(30)) {
                try !redis.connection.call("GET", "string").isError
            }
        }
        try redis.addAllTypes()
        let expected = try redis.digest()[0]
        for key in ["string", "hash", "set", "ints", "zset", "list", "hll"] {
            try redis.run("MIGRATE 127.0.0.1 \(node.port) \(key) 0 20000")
        }
        #expect(try digest(of: node)[0] == expected)
    }
}
