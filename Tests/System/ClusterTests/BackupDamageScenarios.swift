import Foundation
import MartletRESP
import Testing

extension ClusterScenarios {
    /// Backups that are damaged, and backups of members that have changed since.
    @Suite struct BackupDamageScenarios {}
}

extension ClusterScenarios.BackupDamageScenarios {
    private static let keyCount = 2000

    private func fill(_ node: Server) throws {
        let commands = (0..<Self.keyCount).map { index in
            // Does not compress away.
            let parts = (0..<12).map { String((index * 12 + $0) &* 2_654_435_761 & 0xFFFF_FFFF) }
            return ["SET", "key:\(index)", parts.joined()]
        }
        #expect(try node.connect().pipeline(commands).allSatisfy { $0 == .ok })
    }

    private func names(in folder: String) throws -> [String] {
        try FileManager.default.contentsOfDirectory(atPath: folder).sorted()
    }

    /// Flips a bit in a data block of the largest SST file or chunk.
    private func corruptTable(in folder: String) throws {
        let tables = try FileManager.default.subpathsOfDirectory(atPath: folder)
            .filter { $0.hasSuffix(".sst") || $0.hasPrefix("chunks/") }.map {
                URL(filePath: folder + "/" + $0)
            }
            .map { (url: $0, data: try Data(contentsOf: $0)) }
        var (url, data) = try #require(tables.max { $0.data.count < $1.data.count })
        data[data.count / 3] ^= 0x10
        // In place: a node may have it open.
        let file = try FileHandle(forWritingTo: url)
        try file.write(contentsOf: data)
        try file.close()
    }

    private func restored(from path: String, isLenient: Bool = false) throws -> Server {
        let node = try Server(
            "restored",
            settings: ["restore": path, "found": "yes", "recover": isLenient ? "yes" : "no"])
        try node.launch()
        return node
    }

    /// The log of a start that must fail.
    private func refusal(of path: String, isLenient: Bool = false) throws -> String {
        let node = try restored(from: path, isLenient: isLenient)
        try wait(for: "the restore to end") {
            !node.isRunning || node.log.contains("restore finished")
        }
        #expect(!node.log.contains("restore finished"), "\(node.log)")
        return node.log
    }

    @Test func `a newest backup that lacks a file is not replaced by an older one`() throws {
        let (node, file) = (try Server.alone(), "manifests/2")
        let all = node.folder.path("backups")
        for name in ["old", "new"] {
            try node.call("SET", "k", name)
            try node.order("backup", all, "--name", name)
        }
        try FileManager.default.removeItem(atPath: all + "/node-1/" + file)
        let check = try node.martletctl("backup", "--check", all)
        #expect(!check.isSuccess && check.errors.contains(file), "\(check.errors)")
        #expect(try node.order("backup", "--list", all).contains(file))
        try node.order("backup", "--check", all, "--name", "old")
        for path in [all, all + "/node-1"] {
            for isLenient in [false, true] {
                let log = try refusal(of: path, isLenient: isLenient)
                #expect(log.contains(file) && log.contains("is 'old'"), "\(log)")
            }
        }
        let older = try restored(from: all + "@old")
        try older.waitUntilServing()
        #expect(try older.call("GET", "k") == .bulk("old"))
        try node.order("backup", all, "--name", "next", "--keep", "1")
        #expect(try !node.order("backup", "--list", all).contains("Incomplete"))
        #expect(try names(in: all + "/node-1/" + file.prefix { $0 != "/" }).count == 1)
    }

    @Test func `a node with a corrupt block makes no backup, and keeps the older ones`() throws {
        let node = try Server.alone()
        let all = node.folder.path("backups")
        try node.order("backup", all, "--name", "sound")
        try fill(node)
        // Opening writes the WAL as SST files.
        try node.restart()
        try corruptTable(in: node.dataDirectory)
        let run = try node.martletctl("backup", all, "--keep", "1")
        #expect(!run.isSuccess && run.errors.contains("corrupt before"), "\(run.errors)")
        #expect(run.errors.contains("--recover yes"), "\(run.errors)")
        #expect(try node.order("backup", "--check", all).contains("sound"))
    }

    @Test func `a corrupt block that fails a backup is repaired from another replica`() throws {
        let cluster = try Cluster(nodes: 2, ["n": "2"])
        let all = cluster[0].folder.path("backups")
        try cluster.waitForRest()
        try fill(cluster[0])
        // Flushes the keys to an SST file.
        try cluster[0].order("backup", cluster[0].folder.path("other"))
        try corruptTable(in: cluster[1].dataDirectory)
        try wait(for: "a backup to succeed", within: .seconds(120), every: 500_000) {
            try cluster[0].martletctl("backup", all).isSuccess
        }
        #expect(cluster[1].log.contains("dropped corrupt blocks:"), "\(cluster[1].log)")
    }

    @Test func `list, check and prune go by the backup's own members`() throws {
        let (cluster, files) = (try Cluster(nodes: 2, ["n": "2"]), "chunks")
        let folder = try TemporaryFolder()
        let all = folder.path("all")
        try fill(cluster[0])
        try cluster.waitForRest()
        try cluster[0].order("backup", all, "--name", "before")
        try cluster.add()
        try cluster.waitUntilReady()
        try cluster.waitForRest()
        let list = try cluster[2].order("backup", "--list", all)
        #expect(list.contains("before") && !list.contains("Incomplete"), "\(list)")
        #expect(try cluster[2].order("backup", "--check", all).contains("before"))

        try cluster.leave(1)
        try cluster.waitForRest()
        try cluster[0].order("backup", "--check", all)
        try corruptTable(in: all + "/node-2")
        let check = try cluster[0].martletctl("backup", "--check", all)
        #expect(!check.isSuccess && check.errors.contains("node-2"), "\(check.errors)")
        #expect(try refusal(of: all).contains("node-2"))
        let lenient = try restored(from: all, isLenient: true)
        try lenient.waitUntilServing()
        #expect(lenient.log.contains("missing or outdated") && !lenient.log.contains("all data"))
        #expect(try lenient.call("KEYS", "key:*").items?.count == Self.keyCount)

        try cluster[0].order("backup", all, "--name", "after", "--keep", "1")
        #expect(try names(in: all + "/node-2/" + files) == [])
        #expect(try !cluster[0].order("backup", "--list", all).contains("before"))
        #expect(try cluster[1].order("backup", "--check", all).contains("after"))
    }
}
