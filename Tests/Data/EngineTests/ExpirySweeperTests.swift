import MartletAntiEntropy
import MartletControlPlane
import MartletEssentials
import MartletMembership
import MartletObjects
import MartletPlacement
import MartletRESP
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// Expired values and fields go without a client, and without a walk over the data.
@Suite struct ExpirySweeperTests {
    private let cluster: Cluster

    init() throws {
        var options = Cluster.Options()
        (options.nodes, options.shards, options.comparesTrees) = (3, 2, true)
        cluster = try Cluster(options)
    }

    private func run(_ command: String) {
        cluster.submit(command, at: 1)
        cluster.wait(ms: 20)
    }

    private func entries(on node: Int) -> [String] {
        let end = [UInt8](repeating: 0xFF, count: 14)
        return cluster[node].disk.scan(.trees, from: [], to: end, .unlimited).records
            .compactMap { ExpiryEntry(name: $0.key) }
            .map { String(decoding: $0.key.bytes, as: UTF8.self) }.sorted()
    }

    private func stored(_ name: String, on node: Int) -> Object? {
        cluster[node].disk.records[ObjectKey(Array(name.utf8))].flatMap {
            try? Object(decoding: $0)
        }
    }

    @Test func `a key has one entry while it has a TTL`() {
        for command in [
            "SET a 1 EX 10", "SET a 2 EX 20", "EXPIRE a 30", "SET b 1 EX 10", "SET c 1 EX 10",
        ] {
            run(command)
        }
        #expect(entries(on: 2) == ["a", "b", "c"])
        for command in ["PERSIST b", "DEL c"] { run(command) }
        #expect(entries(on: 2) == ["a"])
    }

    @Test func `keys that expire at one instant are all freed, also across a crash`() {
        let atMs = cluster.now(1).wallMs + 2000
        for number in 0..<1500 { cluster.submit("SET {a}\(number) v PXAT \(atMs)", at: 1) }
        cluster.wait(ms: 1000)
        cluster.crash(3, losesPower: false)
        cluster.wait(ms: 1500)
        #expect(cluster.expiredCopies.map(\.node) == Array(repeating: 3, count: 1500))
        cluster.start(3)
        cluster.wait(ms: 4000)
        #expect(cluster.expiredCopies.isEmpty && entries(on: 3).isEmpty)
    }

    @Test func `expired fields are removed once all replicas are back`() {
        run("HSET h a 1 b 2")
        run("HPEXPIRE h 300 FIELDS 1 a")
        cluster.stop(3)
        cluster.wait(ms: 2000)
        #expect(stored("h", on: 1)?.hasFieldTTLs == true)
        cluster.start(3)
        cluster.wait(ms: 5000)
        for node in 1...3 {
            #expect(
                stored("h", on: node)?.hasFieldTTLs == false
                    && stored("h", on: node)?.hasValue == true)
            #expect(entries(on: node).isEmpty)
        }
    }

    @Test func `the scrub continues where it was before a restart`() throws {
        var context = try #require(cluster.shards.first).plane.context
        context.settings.scrubPeriodNs = 8_000_000_000
        let own = (0..<8).map { PartitionID(rawValue: $0) }
        var trees = own.map { _ in SumTree(isKnown: true) }
        trees[4].scrubbedMs = context.now.wallMs - 1000
        var schedule = ScrubSchedule()
        #expect(schedule.next(among: own, trees, context) == own[5])
        #expect(schedule.next(among: own, trees, context) == nil)
    }
}
