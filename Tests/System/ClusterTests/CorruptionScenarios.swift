import Foundation
import MartletRESP
import Testing

extension ClusterScenarios {
    /// Corrupt, unreadable and missing files, together with moves, flushes and purges.
    @Suite struct CorruptionScenarios: CorruptsFiles {}
}

extension ClusterScenarios.CorruptionScenarios {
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

    /// One node loses the files with the flush's deletions, and then another one its manifest.
    @Test func `a node that is recovered after a flush becomes ready`() throws {
        let cluster = try Cluster(nodes: 3, Self.settings)
        try fill(cluster[0])
        for node in cluster.nodes.suffix(2) { try node.restart() }
        try cluster.waitUntilReady()
        #expect(try cluster[0].call("FLUSHALL") == .ok)
        #expect(try cluster[0].call("SET", "after", "1") == .ok)
        try cluster[1].restart()
        try cluster[1].stop()
        let deletions = try tables(of: cluster[1], naming: "range_del")
        try #require(!deletions.isEmpty)
        for file in deletions { try FileManager.default.removeItem(at: file) }
        cluster[1].settings["recover"] = "yes"
        try cluster[1].start()
        try waitUntilReady(cluster[1])
        #expect(try cluster[1].scan() == ["after"])

        try cluster[2].restart()
        try recoverWithoutManifest(cluster[2])
        try waitUntilReady(cluster[2])
        #expect(try cluster[2].scan() == ["after"])
    }

    @Test func `a garbage footer is refused with advice, and costs no key`() throws {
        let node = try Server.alone(Self.settings)
        try fill(node)
        try node.restart()
        try node.stop()
        let table = try #require(try tables(of: node, family: "default").last)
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

    @Test(.enabled(if: BadSector.isAvailable), arguments: [".sst", ".log"])
    func `a single node recovers what lies around a bad sector`(suffix: String) throws {
        let node = try Server.alone(Self.settings)
        try fill(node)
        if suffix == ".sst" { try node.restart() }
        try node.stop()
        let sizes = try files(of: node, suffix).map { (try Data(contentsOf: $0).count, $0) }
        let file = try #require(sizes.max { $0.0 < $1.0 }).1
        // The middle of a log can be a batch without keys.
        let data = try Data(contentsOf: file)
        let values = (500..<510).compactMap { data.range(of: Data(Self.value($0).utf8)) }
        let offset = suffix == ".log" ? try #require(values.first).lowerBound : nil
        let sector = try BadSector(in: file, at: offset, of: node)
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

    @Test func `a corrupt block of facts is refused with advice, and costs no key`() throws {
        let cluster = try Cluster(nodes: 3, Self.settings)
        let node = cluster[2]
        try fill(cluster[0])
        try node.restart()
        try node.stop()
        try change(try #require(try tables(of: node, family: "meta").last)) { $0[10] ^= 0x10 }
        try node.launch()
        #expect(try node.process?.wait() == .exited(1))
        #expect(node.log.contains("--recover yes"))
        node.settings["recover"] = "yes"
        try node.start()
        try waitUntilReady(node)
        #expect(try intactKeys(at: node) == Set(Self.keys))
    }

}

/// What nodes do in the background. A purge takes up to twice `purge-rest`, so the slow cases are
/// begun first and return the rest of their work, and the others run meanwhile.
extension ClusterScenarios.CorruptionScenarios {
    private typealias Rest = () throws -> Void

    @Test func `repairs, purges and the reclaiming of space finish by themselves`() throws {
        let rests = [
            try corruptHintsDoNotHoldUpThePurge(), try purgedKeysDoNotReturnWithoutManifest(),
            try flushGivesSpaceBack(),
        ]
        try corruptTreesAreDropped()
        try corruptHintAccountsDoNotHoldUpTheStart()
        if BadSector.isAvailable { try badSectorIsRepairedWhileServing() }
        for rest in rests.reversed() { try rest() }
    }

    /// A cluster in which a node has delivered hints of which one block was corrupt.
    private func corruptHints(at part: Double) throws -> Cluster {
        let cluster = try Cluster(nodes: 3, Self.settings)
        let node = cluster[0]
        cluster[2].kill()
        try fill(node)
        try node.restart()
        try node.stop()
        let hints = try #require(try tables(of: node, family: "hints").last)
        try change(hints) { $0[Int(Double($0.count) * part) + 10] ^= 0x10 }
        try node.start()
        try cluster[2].start()
        try wait(for: "the hints to be delivered", within: .seconds(60), every: 100_000) {
            try cluster[0].metric("martlet_hints") == 0
        }
        try waitUntilGone(hints)
        return cluster
    }

    /// The first block has the accounts.
    private func corruptHintAccountsDoNotHoldUpTheStart() throws {
        for node in try corruptHints(at: 0).nodes { node.kill() }
    }

    private func corruptHintsDoNotHoldUpThePurge() throws -> Rest {
        let cluster = try corruptHints(at: 0.5)
        let replies = try cluster[1].connect().pipeline(Self.keys.map { ["DEL", $0] })
        try #require(replies.first { $0 != .integer(1) } == nil)
        return {
            try wait(for: "the purge beside hints", within: .seconds(120), every: 100_000) {
                try cluster.nodes.allSatisfy { try $0.metric("martlet_tombstones") == 0 }
            }
        }
    }

    private func purgedKeysDoNotReturnWithoutManifest() throws -> Rest {
        let node = try Server.alone(Self.settings)
        try fill(node)
        try node.restart()
        let words = ["DEL"] + Self.keys.prefix(100)
        #expect(try node.call(words.map { Array($0.utf8) }) == .integer(100))
        return {
            try wait(for: "the purge", within: .seconds(60), every: 100_000) {
                try node.metric("martlet_tombstones_purged_total") >= 100
            }
            try node.restart()
            try recoverWithoutManifest(node)
            let intact = try intactKeys(at: node)
            #expect(intact == Set(Self.keys.dropFirst(100)))
        }
    }

    private func flushGivesSpaceBack() throws -> Rest {
        let node = try Server.alone(Self.settings)
        try fill(node)
        try node.restart()
        let table = try #require(try tables(of: node, family: "default").last)
        #expect(try node.call("FLUSHALL") == .ok)
        return {
            try waitUntilGone(table)
            #expect(node.isRunning)
        }
    }

    private func corruptTreesAreDropped() throws {
        let node = try Server.alone(Self.settings)
        try fill(node)
        try node.restart()
        try node.stop()
        let trees = try #require(try tables(of: node, family: "trees").last)
        try change(trees) { $0[10] ^= 0x10 }
        // Each start writes one more file, and four are compacted.
        for _ in 0..<3 { try node.restart() }
        try waitUntilGone(trees)
        try node.restart()
        try waitUntilReady(node)
        let intact = try intactKeys(at: node)
        #expect(intact == Set(Self.keys))
        node.kill()
    }

    private func badSectorIsRepairedWhileServing() throws {
        let cluster = try Cluster(nodes: 3, Self.settings)
        let node = cluster[2]
        try fill(cluster[0])
        try node.restart()
        try cluster.waitUntilReady()
        try node.stop()
        let table = try #require(try tables(of: node, family: "default").last)
        let sector = try BadSector(in: table, of: node)
        try node.start()
        defer { withExtendedLifetime(sector) {} }
        try waitUntilGone(table)
        #expect(node.log.contains("Input/output error"))
        for other in cluster.nodes.prefix(2) { other.kill() }
        let replies = try node.connect().pipeline(
            [["CONSISTENCY", "R", "1"]] + Self.keys.map { ["GET", $0] })
        #expect(Array(replies.dropFirst()) == Self.keys.indices.map { .bulk(Self.value($0)) })
        node.kill()
    }
}
