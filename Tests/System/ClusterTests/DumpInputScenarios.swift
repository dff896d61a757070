import Foundation
import MartletRESP
import Testing

extension ClusterScenarios {
    /// What `martlet-dump` makes of concatenated, compressed and incomplete input.
    @Suite struct DumpInputScenarios {}
}

extension ClusterScenarios.DumpInputScenarios {
    /// A node, and in its folder the dumps `a` (600 keys) and `b` (one key, one page).
    private func makeDumps() throws -> Server {
        let node = try Server.alone()
        for (name, count) in [("b", 1), ("a", 600)] {
            let keys = (0..<count).map { "\(name):\($0)" }
            _ = try node.connect().pipeline(keys.map { ["SET", $0, "v"] })
            #expect(try shell("dump export --match '\(name):*' \(name)", node).isSuccess)
        }
        return node
    }

    /// Runs a command line in the node's folder, where `dump` is `martlet-dump` for that node.
    private func shell(_ line: String, _ node: Server) throws -> Run {
        let prelude = #"p=$1 n=$2; cd "$3"; dump() { "$p" "$@" --node "$n"; }; "#
        return try Run(
            "sh",
            [
                "-c", prelude + line, "sh", Server.program + "-dump", node.place.client.text,
                node.folder.url.path,
            ])
    }

    @Test func `output that cannot be written fails the tools`() throws {
        let node = try makeDumps()
        let control = "\(Server.program)ctl --admin \(node.place.admin.text)"
        for line in ["dump list a", "dump import b", "dump --version", control + " status"] {
            let run = try shell(line + " >/dev/full; echo $?", node)
            #expect(run.output == "1\n", "\(line)")
            #expect(run.errors.contains("standard output: No space left"), "\(run.errors)")
        }
    }

    @Test func `concatenated and compressed dumps are imported whole`() throws {
        let node = try makeDumps()
        for line in [
            "cat a b | dump import -",
            "cat a b | gzip | dump import -",
            "gzip -c a b >both.gz && dump import both.gz",
            "(gzip -c a; cat b) | dump import -",
            "(cat a; gzip -c b) | dump import -",
            // Members need not end where dumps do.
            "(head -c 7 a | gzip; gzip </dev/null; tail -c +8 a | cat - b | gzip) | dump import -",
        ] {
            try node.call("DEL", "a:0", "b:0")
            let run = try shell(line, node)
            #expect(run.output.hasPrefix("Done: 601 keys"), "\(line): \(run.output)\(run.errors)")
            #expect(try node.call("EXISTS", "a:0", "b:0") == .integer(2))
        }
        #expect(try shell("dump list both.gz", node).output.count { $0 == "\n" } == 601)
    }

    @Test func `incomplete input fails, and says how many keys were imported`() throws {
        let node = try makeDumps()
        for (input, reason, count) in [
            ("cat a; head -c -3 b", "truncated", 600),
            ("cat a; head -c 5 b", "truncated", 600),
            ("cat a; head -c 13 b", "truncated", 600),
            ("head -c 40 a; cat b", "truncated", 0),
            ("cat a b; echo", "trailing data", 601),
            ("gzip -c a; echo garbage", "trailing data", 600),
            ("gzip -c a | head -c -2", "gzip stream is truncated", 600),
            ("cat a; gzip -c b | head -c -4; printf 1234", "gzip stream is corrupt", 600),
            ("true", "is not a dump", 0),
        ] {
            let run = try shell("(\(input)) | dump import -", node)
            #expect(run.ending == .exited(1), "\(input)")
            #expect(run.errors.contains(reason), "\(input): \(run.errors)")
            #expect(run.errors.contains("before that: \(count) keys"), "\(input): \(run.errors)")
            #expect(try shell("(\(input)) | dump list -", node).ending == .exited(1))
        }
    }

    @Test func `resuming an export never cuts off a dump behind the first`() throws {
        let node = try makeDumps()
        let run = try shell("cat a b >both; dump export --resume --match 'a:*' both", node)
        #expect(run.errors.contains("nothing to resume"), "\(run.errors)")
        #expect(try shell("cat a b | cmp - both", node).isSuccess)
    }
}
