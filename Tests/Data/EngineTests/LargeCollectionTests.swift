import MartletCommands
import MartletMembership
import MartletObjects
import MartletPlacement
import MartletRESP
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// A set with a record per element, on three simulated nodes.
@Suite struct LargeCollectionTests {
    private let key = ObjectKey(Array("big".utf8))
    private let cluster: Cluster

    init() throws {
        var options = Cluster.Options()
        (options.mode, options.cacheBytesMax) = (.ordered, 16 << 20)
        cluster = try Cluster(options)
        let members = (0..<5000).map { "member\($0)" }.joined(separator: " ")
        #expect(ask("SADD big " + members, at: 1) == .integer(5000))
    }

    private func ask(_ text: String, at node: Int) -> Reply? {
        let number = cluster.submit(text, at: node)
        cluster.wait(ms: 500)
        return cluster.clients[number].reply
    }

    private func restart(_ node: Int, meanwhile: () -> Void = {}) {
        cluster.crash(node, losesPower: false)
        meanwhile()
        cluster.start(node)
        cluster.wait(ms: 2000)
    }

    private var fetchedBytes: UInt64 {
        cluster.nodes.compactMap { $0.process?.shards[0].plane.counters.cellBytesSent }.reduce(0, +)
    }

    @Test(arguments: [false, true])
    func `a replica that has missed an element fetches kilobytes`(losesJournals: Bool) {
        restart(3) { #expect(ask("SREM big member7", at: 1) == .integer(1)) }
        if losesJournals { for node in [1, 2] { restart(node) } }
        #expect(ask("SADD big new", at: 1) == .integer(1))
        #expect(cluster.held(key, by: 3) == cluster.held(key, by: 1))
        #expect(ask("SISMEMBER big member7", at: 3) == .integer(0))
        #expect(fetchedBytes < 8000)
    }

    @Test func `a request for cells that gets no response is repeated`() throws {
        let queue = try QueueCluster(nodes: 3)
        let cluster = queue.cluster
        cluster.drainAndStop(3)
        try queue.push(20..<40, at: 1)
        cluster[3].fetchDelayMs = 60_000
        cluster.start(3)
        try queue.push(40..<60, at: 1)
        cluster.wait(ms: 500)
        let key = ObjectKey(Array("q".utf8))
        #expect(cluster.held(key, by: 3) != cluster.held(key, by: 1))
        cluster[3].fetchDelayMs = 0
        cluster.wait(ms: 3000)
        #expect(cluster.held(key, by: 3) == cluster.held(key, by: 1))
    }

    @Test func `a lost cell record is repaired, and is not taken for a removal`() {
        restart(3) { cluster[3].disk.loseCell(of: key) }
        #expect(ask("SCARD big", at: 3) == .integer(5000))
        restart(3)
        #expect(cluster.held(key, by: 3)?.cellCount == 5000)
    }

    @Test func `a deleted collection leaves nothing to its successor`() {
        #expect(ask("DEL big", at: 2) == .integer(1))
        let members = (0..<40).map { "other\($0)" }.joined(separator: " ")
        #expect(ask("SADD big " + members, at: 2) == .integer(40))
        for node in 1...3 { restart(node) }
        #expect(ask("SCARD big", at: 1) == .integer(40))
    }
}
