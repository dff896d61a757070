import MartletRESP
import Testing

@testable import MartletSimulator

@Suite struct JobSimulationTests {
    @Test func `a job sees each acknowledged write once, under faults and moves`() throws {
        let results = try (1...8).map { try RunSpec(.queries).run($0) }
        #expect(results.flatMap(\.findings) == [])
        #expect(results.count { $0.exercise.checks[Rule.jobsWhole.rawValue] > 0 } >= 4)
    }

    @Test func `the check notices a job that reads one replica`() throws {
        var spec = RunSpec(.queries, isLong: true)
        spec.needs.append(.fastJobs)
        let isNoticed = try (UInt64(1)...40).contains { seed in
            try spec.run(seed).findings
                .contains { $0.text.contains("has seen") }
        }
        #expect(isNoticed)
    }

    @Test func `the time falls with the number of nodes`() throws {
        let times = try [5, 20, 100].map { nodes in
            var options = ClusterOptions(seed: 1)
            (options.nodes, options.partitions, options.jobRecordNs) = (nodes, 2048, 5_000_000)
            let cluster = try Cluster(options)
            for index in 0..<4096 { cluster.submit("SET k\(index) 1", at: 1 + index % nodes) }
            cluster.wait(ms: 100)
            let startNs = cluster.timeNs
            var end: (reply: Reply, ns: UInt64)?
            NodeJobs.start("AGGREGATE", at: 1, in: cluster) { end = ($0, cluster.timeNs) }
            while end == nil { cluster.wait(ms: 50) }
            #expect(end?.reply.field("keys") == .integer(4096))
            return Double((end?.ns ?? 0) - startNs) / 1e9
        }
        print("virtual seconds of a job on 5, 20 and 100 nodes: \(times)")
        #expect(times[0] / times[1] > 3.2 && times[0] / times[2] > 13)
    }
}
