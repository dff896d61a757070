import Foundation
import RESP
import Testing

extension ClusterScenarios {
    @Suite struct DumpScenarios {}
}

extension ClusterScenarios.DumpScenarios {
    private func dump(_ node: Server, _ words: String...) throws -> Run {
        try Run(Server.program + "-dump", words + ["--node", node.place.client.text])
    }

    /// All that clients can tell of a key, but for its context.
    private func state(_ key: String, _ node: Server) throws -> [Reply] {
        guard case .array(let parts) = try node.call("DGET", key) else { return [] }
        return [parts[1], try node.call("GET", key), try node.call("PEXPIRETIME", key)]
    }

    @Test func `keys go to another cluster, though export and import are cut short`() throws {
        let (source, target) = (try Server.alone(), try Server.alone(["partitions": "128"]))
        _ = try source.connect().pipeline(
            (0..<3000).map { ["SET", "key:\($0)", "\($0)"] }
                + ["a", "b", "c"].map { ["DPUT", "cart", "", $0] }
                + [
                    ["EXPIRE", "cart", "9000"], ["INCRBY", "count", "7"],
                    ["SET", "\0", "", "EX", "900"],
                ])
        try target.call("SET", "cart", "former")
        let file = URL(filePath: source.folder.path("dump"))
        #expect(try dump(source, "export", file.path).output.contains("3003 keys"))
        #expect(try dump(source, "export", file.path).errors.contains("exists"))
        var bytes = try Data(contentsOf: file)
        bytes[bytes.count / 2] ^= 1
        try bytes.write(to: file)
        #expect(try dump(target, "import", file.path).errors.contains("damaged"))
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
}

extension Reply {
    fileprivate var firstText: String? {
        if case .array(let items) = self { items.first?.text } else { nil }
    }
}
