import MartletEssentials
import MartletMembership
import Testing

@testable import MartletAdmin

@Suite struct EventLogTests {
    private func log(of number: Int, atMs: UInt64 = 1) -> EventLog {
        EventLog(of: node(number)) { atMs }
    }

    @Test func `joins, plans, removals and flushes follow from the topology`() throws {
        let log = log(of: 1)
        var topology = try Topology.of(3)
        let changes: [TopologyChange] = [
            .join(Topology.description(4)), .steer(.pause, plan: 4), .flush(stamp: 7),
            .steer(.abort, plan: 4), .forget([Topology.description(3).id]),
        ]
        for change in changes {
            let next = try topology.planning(change)
            log.record(from: topology, to: next)
            topology = next
        }
        log.record(from: topology, to: topology)
        #expect(
            log.all.prefix(6).map(\.message) == [
                "node 4 has joined", "plan 4 is running: node 4 joins",
                "plan 4 is paused: node 4 joins", "FLUSHALL deleted all keys",
                "plan 4 was aborted: node 4 leaves", "node 3 was given up as lost",
            ])
        #expect(log.all.count == 7)
    }

    @Test func `a flapping member pushes out no other event`() {
        let log = log(of: 1)
        log.record(.flush, String(repeating: "\n", count: 1000))
        for index in 0..<100 { log.record(.down, "\(index)") }
        #expect(log.all.count == EventLog.keptMax + 1)
        #expect(log.all.last?.message == "99")
        #expect(log.shared.map(\.kind) == [.flush])
        #expect(log.all[0].message.count < 300)
        #expect(!log.all[0].message.contains("\n"))
    }

    @Test func `other members add what only they have seen, and nothing twice`() {
        let (own, other) = (log(of: 1, atMs: 9), log(of: 2, atMs: 5))
        for log in [own, other] { log.record(.flush, "flushed") }
        own.record(.down, "down")
        other.record(.restore, "restored")
        let statistics = StatisticsReport(
            nodes: [own, other].map {
                (
                    Int($0.node.rawValue),
                    ["events": .array($0.shared.map(\.json) + [["kind": "new"]])]
                )
            })
        let events = ClusterEvent.merging(own.all, statistics)
        #expect(events.map { "\($0.atMs) \($0.message)" } == ["5 flushed", "5 restored", "9 down"])
    }
}
