import Foundation
import MartletEssentials
import MartletPlatform
import Testing

@testable import martletctl

@Suite struct AutoscaleTests {
    // MARK: A cluster that one port answers for

    /// What members have at one look.
    private struct Look {
        var nodes = 3
        var keys = 100
        /// The greatest n of any keyspace.
        var nMax = 3
        var epoch = 1
        var leaving: Int?
        /// Commands and processor seconds so far, of each.
        var work = 0
    }

    /// The answers to one look: the status, and each member's metrics. All say that they are the
    /// one that was asked, or they would be looked for elsewhere.
    private static func replies(_ look: Look) -> [String] {
        let members = (1...look.nodes).map { node in
            """
            {"id":"id-\(node)","number":\(node),"peer_address":"x:\(node)","zone":"","weight":100,\
            "reachable":true,"liveness":"alive","leaving":\(node == look.leaving),"self":true}
            """
        }
        let status = """
            {"cluster":{"id":"c","epoch":\(look.epoch),"n":3,"n_max":\(look.nMax),"moving":false},\
            "consensus":{"leader":1},"members":[\(members.joined(separator: ","))]}
            """
        let samples = [
            ("topology_epoch", look.epoch), ("ready", 1), ("uptime_seconds", 1000 + look.work),
            ("cpu_seconds_total", look.work), ("processors", 2), ("keys", look.keys),
            ("storage_table_file_bytes", 1000), ("disk_free_bytes", 3000),
            ("reads_total", look.work), ("writes_total", 2 * look.work),
            ("replica_reads_total", 4 * look.work), ("replica_writes_total", 8 * look.work),
        ].map { #"{"name":"martlet_\#($0.0)","samples":[{"labels":{},"value":\#($0.1)}]}"# }
        let durations = """
            {"name":"martlet_command_duration_seconds","samples":[{"labels":{},\
            "count":\(look.work),"sum":0,"buckets":[[0.001,0],[0.002,\(look.work)]]}]}
            """
        let metrics = #"{"metrics":[\#((samples + [durations]).joined(separator: ","))]}"#
        return ([status] + members.map { _ in metrics }).map { FakeNode.reply($0) }
    }

    /// Runs it until there is nothing to do, and returns what it has told and what it has asked.
    private func run(
        _ looks: [Look], _ words: String..., extra: [String] = []
    ) throws -> (reports: [ScalingReport], requests: [String]) {
        let node = FakeNode(looks.flatMap(Self.replies) + extra)
        let client = AdminClient(address: node.address, password: nil)
        let command = CommandInvocation(
            command: .autoscale, words: words + ["--period", "0.001", "--once"], client: client,
            wantsJSON: false)
        var reports: [ScalingReport] = []
        var autoscaler = Autoscaler(try AutoscaleWords(command).plan, client) {
            reports.append($0)
        }
        try withExtendedLifetime(node) { try autoscaler.run() }
        return (reports, node.requests)
    }

    /// A program that writes down what it is called with.
    private final class Provider {
        private let folder = URL(filePath: NSTemporaryDirectory())
            .appending(path: "martletctl-\(UUID().uuidString)")

        /// - Parameter end: what it does then.
        init(_ end: String = "") throws {
            try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
            let text = folder.appending(path: "text").path
            let script = "#!/bin/sh\necho \"$@\" >>\(text).calls\n\(end)\n"
            try script.write(toFile: text, atomically: true, encoding: .utf8)
            // A file that this process had open for writing may still be open in a child that
            // another test is about to start, and cannot be run as long.
            try NodeProvider(program: "install", patienceSeconds: 60).run([text, path])
        }

        deinit { try? FileManager.default.removeItem(at: folder) }

        var path: String { folder.appending(path: "provide").path }

        var calls: String {
            let calls = folder.appending(path: "text.calls").path
            return (try? String(contentsOfFile: calls, encoding: .utf8)) ?? ""
        }
    }

    // MARK: Decisions

    @Test func `each decision has its figures, in a line and in JSON`() throws {
        let looks = (0..<4).map { Look(keys: 700, work: 100 * $0) }
        let result = try run(looks, "--nodes", "3-4", "--keys", "500", "--dry-run")
        let report = try #require(result.reports.last)
        #expect(
            report.line(stamp: "now")
                == "now would add a node: keys above 500, in 3 samples (3 nodes; cpu 50 %, "
                + "disk 25 %, p99 2.0 ms, keys 700, requests 15/s)\n")
        #expect(
            report.json(timeMs: 7, isDry: true, [.keys: 500]).text
                == #"{"time":7,"decision":"add","#
                + #""text":"would add a node: keys above 500, in 3 samples","dry_run":true,"#
                + #""node":null,"weight":null,"nodes":3,"figures":{"cpu_percent":50.0,"#
                + #""disk_percent":25.0,"p99_ms":1.99,"keys":700.0,"#
                + #""requests_per_second":15.0},"thresholds":"#
                + #"{"cpu_percent":null,"disk_percent":null,"p99_ms":null,"keys":500.0,"#
                + #""requests_per_second":null}}"#)
        #expect(!result.requests.contains { $0.hasPrefix("POST") })
    }

    @Test func `a program adds a node, and is told whom to join`() throws {
        let program = try Provider()
        let before = (0..<4).map { _ in Look(keys: 700) }
        let after = [Look(keys: 700), Look(nodes: 4, keys: 500, epoch: 2)]
        let result = try run(
            before + after, "--nodes", "3-4", "--keys", "500", "--command", program.path)
        #expect(program.calls == "add x:1 x:2 x:3\n")
        #expect(
            result.reports.map(\.text).suffix(3) == [
                "adding a node: keys above 500, in 3 samples",
                "waiting: the new node has not joined yet",
                "waiting: the last change was less than 5 min ago",
            ])
    }

    @Test func `a member leaves, and is cleaned up after once it has gone`() throws {
        let program = try Provider()
        let calm = (0..<11).flatMap { Self.replies(Look(nodes: 4, keys: 10, work: $0)) }
        let answer = [FakeNode.reply("{}")]
        let rest = [Look(nodes: 4, epoch: 2, leaving: 4), Look(nodes: 3, epoch: 3)]
        let result = try run(
            [], "--nodes", "3-4", "--keys", "500", "--command", program.path,
            extra: calm + answer + rest.flatMap(Self.replies))
        #expect(result.requests.contains { $0.hasSuffix(#"{"nodes":[4]}"#) })
        #expect(program.calls == "remove x:4 id-4\n")
        #expect(result.reports.suffix(4).map(\.kind) == [.remove, .wait, .retire, .wait])
    }

    @Test(arguments: [3, 4])
    func `no member goes that a keyspace needs for its n`(nMax: Int) throws {
        let looks = (0..<16).map { Look(nodes: 4, keys: 10, nMax: nMax, work: $0) }
        let result = try run(looks, "--nodes", "3-4", "--keys", "500", "--dry-run")
        #expect(result.reports.contains { $0.kind == .remove } == (nMax == 3))
    }

    @Test func `a member that an admin has leave is cleaned up after, three times at most`() throws
    {
        let program = try Provider("exit 3")
        let gone = (2..<5).map { Look(epoch: $0) }
        let result = try run(
            [Look(nodes: 4, leaving: 4)] + gone, "--nodes", "3-4", "--keys", "500", "--command",
            program.path)
        #expect(program.calls == String(repeating: "remove x:4 id-4\n", count: 3))
        #expect(result.reports.count { $0.kind == .fail } == 3)
    }

    @Test func `balance shows bytes and requests, and changes nothing`() {
        let node = FakeNode([0, 100].flatMap { Self.replies(Look(nodes: 4, work: $0)) })
        let words = ["--admin", "127.0.0.1:\(node.address.port)", "balance", "--period", "0.001"]
        let lines = Program.run(words, password: nil).output.split(separator: "\n")
        #expect(
            lines.dropFirst().first?.split(separator: " ").joined(separator: " ")
                == "1 1,000 B 25 % 15/s 50 % 100 100")
        #expect(lines.last == "No weight changes needed.")
        #expect(!node.requests.contains { $0.hasPrefix("POST") })
    }

    @Test func `balance suggests nothing while partitions move`() {
        let node = FakeNode(Self.replies(Look(nodes: 4, leaving: 4)))
        let words = ["--admin", "127.0.0.1:\(node.address.port)", "balance"]
        #expect(
            Program.run(words, password: nil).complaint
                == "martletctl: cannot suggest weights now: rebalancing is in progress\n")
    }

    // MARK: The program that provides nodes

    @Test func `a program that fails, hangs or is not there is told`() {
        func failure(_ program: String, _ word: String = "add") -> martletctl.Failure? {
            do throws(martletctl.Failure) {
                try NodeProvider(program: program, patienceSeconds: 1).run([word])
                return nil
            } catch {
                return error
            }
        }
        #expect(failure("true") == nil)
        #expect(failure("false") == .failed("'false add' failed with status 1"))
        #expect(
            failure("sleep", "1000")
                == .failed("'sleep 1000' was killed: it timed out after 1 s"))
        #expect(
            failure("/none")
                == .failed("'/none add' cannot be started: No such file or directory"))
    }

    // MARK: The command line

    @Test(
        arguments: [
            ([], "specify '--cpu', '--disk', '--p99', '--keys', '--requests' or '--weigh'"),
            (["--cpu", "70"], "thresholds and '--nodes MIN-MAX' must be given together"),
            (
                ["--weigh", "--nodes", "3-5"],
                "thresholds and '--nodes MIN-MAX' must be given together"
            ),
            (["--cpu", "70", "--nodes", "3-5"], "'--command PROGRAM' is needed to start nodes"),
            (["--nodes", "5-3"], "'--nodes' must be a range such as 3-5, not '5-3'"),
            (["--nodes", "5"], "'--nodes' must be a range such as 3-5, not '5'"),
            (["--cpu", "much"], "'--cpu' must be a positive number, not 'much'"),
            (["--rest", "nan"], "'--rest' must be a positive number, not 'nan'"),
            (["--cpu"], "'--cpu' needs a value"), (["--gpu", "1"], "unknown argument '--gpu'"),
        ] as [([String], String)])
    func `what makes no sense is wrong usage`(words: [String], reason: String) {
        let outcome = Program.run(["--admin", "127.0.0.1:1", "autoscale"] + words, password: nil)
        #expect(outcome.status == .usage)
        #expect(outcome.complaint == "martletctl: \(reason) (see martletctl help)\n")
    }
}
