import Foundation
import RESP
import Testing

extension ClusterScenarios {
    /// Corrupt, unreadable and missing files, together with moves, flushes and purges.
    @Suite struct CorruptionScenarios {}
}

extension ClusterScenarios.CorruptionScenarios {
    private static let keys = (0..<1000).map { "key:\($0)" }
    private static let settings = [
        "purge-rest": "10", "anti-entropy-period": "5", "flush": "yes", "overload-delay-ms": "0",
    ]

    private static func value(_ index: Int) -> String {
        // Does not compress away.
        (0..<12).map { String((index * 12 + $0) &* 2_654_435_761 & 0xFFFF_FFFF) }.joined()
    }

    private func fill(_ node: Server) throws {
        let commands = Self.keys.enumerated().map { ["SET", $1, Self.value($0)] }
        try #require(try node.connect().pipeline(commands).first { $0 != .ok } == nil)
    }

    /// The keys that have the values that `fill` gave them.
    private func intactKeys(at node: Server) throws -> Set<String> {
        let replies = try node.connect().pipeline(Self.keys.map { ["GET", $0] })
        return Set(
            Self.keys.indices.filter { replies[$0] == .bulk(Self.value($0)) }.map { Self.keys[$0] })
    }

    /// Oldest first.
    private func files(of node: Server, _ part: String) throws -> [URL] {
        try FileManager.default.contentsOfDirectory(atPath: node.dataDirectory)
            .filter { $0.contains(part) }.sorted().map {
                URL(filePath: "\(node.dataDirectory)/\($0)")
            }
    }

    /// The SST files whose properties contain this text, smallest first.
    private func tables(of node: Server, naming text: String) throws -> [URL] {
        try files(of: node, ".sst").map { (try Data(contentsOf: $0), $0) }
            .filter { $0.0.suffix(2000).range(of: Data(text.utf8)) != nil }
            .sorted { $0.0.count < $1.0.count }.map(\.1)
    }

    private func change(_ file: URL, _ change: (inout Data) -> Void) throws {
        var data = try Data(contentsOf: file)
        change(&data)
        try data.write(to: file)
    }

    private func recoverWithoutManifest(_ node: Server) throws {
        try node.stop()
        for file in try files(of: node, "MANIFEST-") {
            try FileManager.default.removeItem(at: file)
        }
        node.settings["recover"] = "yes"
        try node.start()
    }

    private func waitUntilReady(_ node: Server) throws {
        try wait(for: "\(node.name) to be ready", within: .seconds(120), every: 100_000) {
            try node.get("/ready").status == 200
        }
    }

    /// One replica of each key; the second node has received its half as SST files.
    private func makeUnreplicatedPair() throws -> Cluster {
        let cluster = try Cluster(
            nodes: 1, Self.settings.merging(["n": "1", "w": "1", "r": "1"]) { $1 })
        try fill(cluster[0])
        try cluster.add()
        try wait(for: "the second node to get partitions", within: .seconds(120)) {
            try cluster[1].metric("martlet_partitions_held") == 32
        }
        try cluster.waitForRest()
        return cluster
    }

    @Test func `a corrupt first block fails a scan, which can go on, and a move keeps the rest`()
        throws
    {
        let cluster = try makeUnreplicatedPair()
        let node = cluster[1]
        try node.stop()
        let ingested = try tables(of: node, naming: "external_sst_file")
        try #require(ingested.count > 16)
        try change(ingested[ingested.count / 2]) { $0[10] ^= 0x10 }
        try node.start()
        var sound: Set<String> = []
        try wait(for: "both nodes to serve") {
            sound = try intactKeys(at: cluster[0])
            return sound.count > 960
        }
        #expect(sound.count < 1000)
        #expect(try cluster[0].call("KEYS", "*").text?.contains("unreadable keys") == true)
        var (cursor, found, errors) = ("0", Set<String>(), 0)
        repeat {
            let reply = try cluster[0].call("SCAN", cursor, "COUNT", "100")
            if let parts = reply.items {
                cursor = try #require(parts[0].text)
                found.formUnion(parts[1].items?.compactMap(\.text) ?? [])
            } else {
                cursor = String(try #require(reply.text?.firstMatch(of: /SCAN (\d+) continues/)).1)
                errors += 1
            }
        } while cursor != "0" && errors < 3
        #expect(errors == 1)
        #expect(found == sound)
        try cluster.leave(1)
        #expect(try intactKeys(at: cluster[0]) == sound)
    }

    @Test func `files that came by a move are salvaged without a manifest`() throws {
        let cluster = try makeUnreplicatedPair()
        try recoverWithoutManifest(cluster[1])
        try cluster.waitUntilReady()
        #expect(try intactKeys(at: cluster[0]) == Set(Self.keys))
    }

    @Test func `purged keys do not return without a manifest`() throws {
        let node = try Server.alone(Self.settings)
        try fill(node)
        try node.restart()
        #expect(
            try node.call((["DEL"] + Self.keys.prefix(100)).map { Array($0.utf8) }) == .integer(100)
        )
        try wait(for: "the purge", within: .seconds(60)) {
            try node.metric("martlet_tombstones_purged_total") >= 100
        }
        try node.restart()
        try recoverWithoutManifest(node)
        #expect(try intactKeys(at: node) == Set(Self.keys.dropFirst(100)))
    }

    @Test(arguments: [false, true])
    func `a node that is recovered after a flush becomes ready`(losesTheDeletions: Bool) throws {
        let cluster = try Cluster.voting(3, Self.settings)
        let node = cluster[2]
        try fill(cluster[0])
        try node.restart()
        try cluster.waitUntilReady()
        #expect(try cluster[0].call("FLUSHALL") == .ok)
        #expect(try cluster[0].call("SET", "after", "1") == .ok)
        try node.restart()
        if losesTheDeletions {
            try node.stop()
            let deletions = try tables(of: node, naming: "range_del")
            try #require(!deletions.isEmpty)
            for file in deletions { try FileManager.default.removeItem(at: file) }
            node.settings["recover"] = "yes"
            try node.start()
        } else {
            try recoverWithoutManifest(node)
        }
        try waitUntilReady(node)
        #expect(try node.scan() == ["after"])
    }

    @Test func `a garbage footer is refused with advice, and costs no key`() throws {
        let node = try Server.alone(Self.settings)
        try fill(node)
        try node.restart()
        try node.stop()
        let table = try #require(try tables(of: node, naming: "default").last)
        try change(table) { data in
            let handle: [UInt8] = [0, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0x7F]
            data.replaceSubrange(data.count - 52..<data.count - 38, with: handle + handle)
        }
        try node.launch()
        #expect(try node.process?.wait() == .exited(1))
        #expect(node.log.contains("invalid footer") && node.log.contains("--recover yes"))
        node.settings["recover"] = "yes"
        try node.start()
        #expect(try intactKeys(at: node) == Set(Self.keys))
        let kept = "\(node.dataDirectory)/lost/\(table.lastPathComponent)"
        #expect(FileManager.default.fileExists(atPath: kept))
    }

    @Test(.enabled(if: BadSector.isAvailable))
    func `a bad sector is repaired from the other replicas while the node serves`() throws {
        let cluster = try Cluster(nodes: 3, Self.settings)
        let node = cluster[2]
        try fill(cluster[0])
        try node.restart()
        try cluster.waitUntilReady()
        try node.stop()
        let table = try #require(try tables(of: node, naming: "default").last)
        let sector = try BadSector(in: table, of: node)
        defer { withExtendedLifetime(sector) {} }
        try node.start()
        try wait(for: "the file to be compacted away", within: .seconds(120), every: 100_000) {
            !FileManager.default.fileExists(atPath: table.path)
        }
        #expect(node.log.contains("Input/output error"))
        for other in cluster.nodes.prefix(2) { other.kill() }
        let replies = try node.connect().pipeline(
            [["CONSISTENCY", "R", "1"]] + Self.keys.map { ["GET", $0] })
        #expect(Array(replies.dropFirst()) == Self.keys.indices.map { .bulk(Self.value($0)) })
    }

    @Test(.enabled(if: BadSector.isAvailable), arguments: [".sst", ".log"])
    func `a single node recovers what lies around a bad sector`(suffix: String) throws {
        let node = try Server.alone(Self.settings)
        try fill(node)
        if suffix == ".sst" { try node.restart() }
        try node.stop()
        let sizes = try files(of: node, suffix).map { (try Data(contentsOf: $0).count, $0) }
        let file = try #require(sizes.max { $0.0 < $1.0 }).1
        let sector = try BadSector(in: file, of: node)
        defer { withExtendedLifetime(sector) {} }
        node.settings["recover"] = "yes"
        try node.start()
        try waitUntilReady(node)
        let intact = try intactKeys(at: node)
        #expect((suffix == ".sst" ? 900 : 300)..<1000 ~= intact.count)
        #expect(try Set(node.scan(count: 1000)) == intact)
        let kept = try FileManager.default.contentsOfDirectory(atPath: node.dataDirectory + "/lost")
        #expect(kept.contains(file.lastPathComponent))
    }

    /// The first block has the accounts, one in the middle has hints.
    @Test(arguments: [0.0, 0.5])
    func `a corrupt block of hints holds up neither the start nor the purge`(part: Double) throws {
        let cluster = try Cluster.voting(3, Self.settings)
        let node = cluster[0]
        cluster[2].kill()
        try fill(node)
        try node.restart()
        try node.stop()
        let hints = try #require(try tables(of: node, naming: "hints").last)
        try change(hints) { $0[Int(Double($0.count) * part) + 10] ^= 0x10 }
        try node.start()
        try cluster[2].start()
        try wait(for: "the hints to be delivered", within: .seconds(60), every: 100_000) {
            try node.metric("martlet_hints") == 0
                && !FileManager.default.fileExists(atPath: hints.path)
        }
        // Once is enough: a purge takes its time.
        guard part > 0 else { return }
        let replies = try cluster[1].connect().pipeline(Self.keys.map { ["DEL", $0] })
        try #require(replies.first { $0 != .integer(1) } == nil)
        try wait(for: "the purge", within: .seconds(120), every: 100_000) {
            try cluster.nodes.allSatisfy { try $0.metric("martlet_tombstones") == 0 }
        }
    }

    @Test func `a corrupt block of trees is dropped while the node serves`() throws {
        let node = try Server.alone(Self.settings)
        try fill(node)
        try node.restart()
        try node.stop()
        let trees = try #require(try tables(of: node, naming: "trees").last)
        try change(trees) { $0[10] ^= 0x10 }
        // Each start writes one more file, and four are compacted.
        for _ in 0..<3 { try node.restart() }
        try wait(for: "the file to go", within: .seconds(120), every: 100_000) {
            !FileManager.default.fileExists(atPath: trees.path)
        }
        try node.restart()
        try waitUntilReady(node)
        #expect(try intactKeys(at: node) == Set(Self.keys))
    }

    @Test func `a corrupt block of facts is refused with advice, and costs no key`() throws {
        let cluster = try Cluster.voting(3, Self.settings)
        let node = cluster[2]
        try fill(cluster[0])
        try node.restart()
        try node.stop()
        try change(try #require(try tables(of: node, naming: "meta").last)) { $0[10] ^= 0x10 }
        try node.launch()
        #expect(try node.process?.wait() == .exited(1))
        #expect(node.log.contains("--recover yes"))
        node.settings["recover"] = "yes"
        try node.start()
        try waitUntilReady(node)
        #expect(try intactKeys(at: node) == Set(Self.keys))
    }

    @Test func `a flush gives its disk space back by itself`() throws {
        let node = try Server.alone(Self.settings)
        try fill(node)
        try node.restart()
        let table = try #require(try tables(of: node, naming: "default").last)
        #expect(try node.call("FLUSHALL") == .ok)
        try wait(for: "the file to go", within: .seconds(120), every: 100_000) {
            !FileManager.default.fileExists(atPath: table.path)
        }
    }
}
