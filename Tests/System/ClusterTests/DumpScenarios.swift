import Foundation
import MartletEssentials
import MartletHashing
import MartletRESP
import Testing

extension ClusterScenarios {
    @Suite struct DumpScenarios {}
}

extension ClusterScenarios.DumpScenarios {
    private func dump(_ node: Server, _ words: String...) throws -> Run {
        try Run(Server.program + "-dump", words + ["--node", node.place.client.text])
    }

    @Test(arguments: [
        "export --match a* --match b* -", "export --database 1 --database 2 -", "list --resume f",
        "import-users --database 1 f", "cutover --spool s --undo --no-fence",
    ])
    func `an option that would not be honored is refused`(line: String) throws {
        let words = line.split(separator: " ").map(String.init)
        #expect(try Run(Server.program + "-dump", words).ending == .exited(2))
    }

    /// All that clients can tell of a key, but for its context.
    private func state(_ key: String, _ node: Server) throws -> [Reply] {
        guard case .array(let parts) = try node.call("DGET", key) else { return [] }
        return [parts[1], try node.call("GET", key), try node.call("PEXPIRETIME", key)]
    }

    @Test func `keys go to another cluster, though export and import are cut short`() throws {
        let source = try Server.alone()
        let target = try Server.alone(["partitions": "128"])
        let replies = try source.connect().pipeline(
            (0..<3000).map { ["SET", "key:\($0)", "\($0)"] }
                + ["a", "b", "c"].map { ["DPUT", "cart", "", $0] }
                + [
                    ["EXPIRE", "cart", "9000"], ["INCRBY", "count", "7"],
                    ["SET", "\0", "", "EX", "900"],
                ])
        #expect(replies.allSatisfy { !$0.isError })
        try target.call("SET", "cart", "former")
        let file = URL(filePath: source.folder.path("dump"))
        #expect(try dump(source, "export", file.path).output.contains("3003 keys"))
        #expect(try dump(source, "export", file.path).errors.contains("exists"))
        var bytes = try Data(contentsOf: file)
        bytes[bytes.count / 2] ^= 1
        try bytes.write(to: file)
        #expect(try dump(target, "import", file.path).errors.contains("corrupt"))
        #expect(try dump(target, "export", "--resume", file.path).errors.contains("another"))
        #expect(try dump(source, "export", "--resume", file.path).output.contains("3003 keys"))
        #expect(try dump(source, "import", "--resume", file.path).errors.contains("another"))
        // What was written before is not written again.
        let first = try #require(try target.call("KEYS", "key:*").firstText)
        try target.call("SET", first, "changed")
        #expect(try dump(target, "import", "--resume", file.path).isSuccess)
        #expect(try target.call("GET", first) == .bulk("changed"))
        for key in ["cart", "count", "\0"] { #expect(try state(key, target) == state(key, source)) }
        let reads = (0..<3000).map { ["GET", "key:\($0)"] }.filter { $0[1] != first }
        #expect(try target.connect().pipeline(reads) == source.connect().pipeline(reads))
        #expect(try dump(source, "list", file.path).output.contains(#""%00""#))
    }

    private func context(_ key: String, _ node: Server) throws -> [UInt8] {
        try #require(try node.call("DGET", key).items?.first?.bytes)
    }

    /// The siblings that a write with this context leaves.
    private func put(_ key: String, _ context: [UInt8], _ node: Server) throws -> [String]? {
        _ = try node.call([Array("DPUT".utf8), Array(key.utf8), context, Array("new".utf8)])
        return try node.call("DGET", key).items?.last?.items?.compactMap(\.text)
    }

    @Test func `contexts from before an export cover what they have seen, and no more`() throws {
        let (source, target) = (try Cluster(nodes: 3), try Cluster(nodes: 3))
        let keys = ["cart", "count", "later"]
        try source[0].call("DPUT", "cart", "", "seen")
        try source[0].call("INCRBY", "count", "5")
        try source[0].call("SET", "later", "1", "EX", "9000")
        let (cart, count) = (try context("cart", source[0]), try context("count", source[0]))
        try source[1].call("DPUT", "cart", "", "unseen")
        try source[1].call("INCRBY", "count", "3")
        try target[0].call("SET", "cart", "former")
        let (first, second) = (source[0].folder.path("first"), source[0].folder.path("second"))
        #expect(try dump(source[0], "export", first).isSuccess)
        #expect(try dump(target[0], "import", first).output.hasSuffix("bytes of values.\n"))
        let contexts = try keys.map { try context($0, target[1]) }
        #expect(try dump(target[2], "import", first).output.hasSuffix("bytes of values.\n"))
        #expect(try keys.map { try context($0, target[2]) } == contexts)
        try source[0].call("SET", "later", "2", "KEEPTTL")
        try source[0].call("INCRBY", "count", "2")
        let later = try context("later", source[0])
        #expect(try dump(source[0], "export", second).isSuccess)
        #expect(try dump(target[1], "import", second).output.hasSuffix("bytes of values.\n"))
        for key in keys { #expect(try state(key, target[2]) == state(key, source[2])) }
        #expect(try put("cart", cart, target[1]) == ["new", "unseen"])
        #expect(try put("later", later, target[2]) == ["new"])
        let reset = [Array("DDEL".utf8), Array("count".utf8), count]
        #expect(try !target[0].call(reset).isError)
        #expect(try target[1].call("INCR", "count") == .integer(6))
    }

    @Test(arguments: ["deleted", "purged", "flushed"])
    func `keys that are gone come back by new writes, once`(how: String) throws {
        let node = try Server.alone([
            "flush": "yes", "purge-rest": "10", "anti-entropy-period": "10",
        ])
        try node.call("SET", "key", "value", "EX", "9000")
        let (before, file) = (try state("key", node), node.folder.path("dump"))
        #expect(try dump(node, "export", file).isSuccess)
        let reply = how == "flushed" ? try node.call("FLUSHALL") : try node.call("DEL", "key")
        #expect(!reply.isError)
        if how == "purged" {
            try wait(for: "a purge", within: .seconds(60)) { try context("key", node).isEmpty }
        }
        #expect(try dump(node, "import", file).output.contains("1 with new contexts"))
        #expect(try state("key", node) == before)
        let written = try context("key", node)
        #expect(try dump(node, "import", "--json", file).output.contains(#""new_contexts":1"#))
        #expect(try context("key", node) == written)
    }

    @Test func `records that are damaged, too large or from the future change nothing`() throws {
        let (source, target) = (try Server.alone(), try Server.alone(["value-max": "1kb"]))
        func offer(_ record: [UInt8]) throws -> Reply {
            try target.call([Array("DIMPORT".utf8), Array("key".utf8), record])
        }
        try source.call("SET", "large", String(repeating: "x", count: 2000))
        try source.call("SET", "key", "v")
        let large = try #require(try source.call("DEXPORT", "large").bytes)
        let record = try #require(try source.call("DEXPORT", "key").bytes)
        var ahead = Array(record.dropLast(4))
        // The second highest byte of the stamp, before the kinds, the size and the value.
        ahead[ahead.count - 5] += 1
        ahead.appendLittleEndian(UInt32(truncatingIfNeeded: xxh3(ahead)))
        #expect(try offer(record.dropLast()).isError)
        #expect(try offer(large) == .simple("UNFIT"))
        #expect(try offer(ahead) == .simple("UNFIT"))
        #expect(try target.call("DEXPORT", "key") == .null)
        #expect(try offer(record) == .simple("KEPT"))
    }
}

extension Reply {
    fileprivate var firstText: String? {
        if case .array(let items) = self { items.first?.text } else { nil }
    }
}
