import MartletAntiEntropy
import MartletCommands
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

/// A replica that lacks most of a partition gets it as a stream.
@Suite struct RefillTests {
    /// All in one partition, and in a few leaves.
    private let names = (0..<1500).map { "{a}\($0)" }
    private let cluster: Cluster

    init() throws {
        var options = Cluster.Options()
        (options.nodes, options.shards, options.comparesTrees) = (3, 1, true)
        (options.hintBytesMax, options.bounds.streamBytes) = (1, 4000)
        cluster = try Cluster(options)
        cluster.profile.messageMs = 2
    }

    private func write(_ names: some Sequence<String>, _ value: String = "old") {
        for name in names { cluster.submit("SET \(name) \(value) EX 1000", at: 1) }
        cluster.wait(ms: 1000)
    }

    private func total(_ counter: KeyPath<ShardCounters, UInt64>) -> Int {
        cluster.shards.reduce(0) { $0 + Int($1.plane.counters[keyPath: counter]) }
    }

    private func expectRefilled() {
        cluster.wait(ms: 15_000)
        #expect(cluster[3].disk.gaps.isEmpty && !cluster.isBroken)
        #expect(cluster[3].disk.keys.count == names.count)
        #expect(
            cluster[3].disk.keys.allSatisfy {
                cluster[3].disk.records[$0] == cluster[1].disk.records[$0]
            })
        let count = cluster.shards[2].plane.keyCount(of: Array(cluster.partitioning.all), nowMs: 0)
            .total
        #expect(count.counted == names.count && count.expiring == names.count)
    }

    @Test(arguments: [true, false])
    func `no key comes by itself`(isWiped: Bool) {
        if isWiped { write(names) }
        cluster.stop(3)
        if isWiped { cluster.wipe(3) } else { write(names) }
        cluster.start(3)
        expectRefilled()
        #expect(total(\.keysStreamed) == names.count)
        #expect(total(\.keysRepaired) == 0)
    }

    @Test(arguments: [false, true])
    func `writes during a refill wait unless their quorum needs it, and are not replaced`(
        needsAll: Bool
    ) {
        var wanted = ConsistencyOverride()
        if needsAll { wanted.quorums.w = .all }
        write(names)
        cluster.stop(3)
        cluster.wipe(3)
        cluster.start(3)
        cluster.wait(msMax: 10_000, stepMs: 1) { total(\.keysStreamed) > 0 }
        let changed = stride(from: 0, to: names.count, by: 5).map { names[$0] }
        for name in changed {
            cluster.submit("SET \(name) new EX 2000", at: 1, wanted)
            cluster.wait(ms: 1)
        }
        expectRefilled()
        #expect(total(\.filesStreamed) > 1)
        #expect(total(\.hintsDelivered) == 0)
        // The comparison brings what was refused after the stream had passed it.
        #expect(
            needsAll
                ? total(\.keysRepaired) < 10 : (10..<changed.count).contains(total(\.keysRepaired)))
    }

    @Test func `a file that is ingested during a flush does not stay`() {
        cluster.options.bounds.ingestionMs = 5000
        write(names)
        cluster.stop(3)
        cluster.wipe(3)
        cluster.start(3)
        cluster.wait(msMax: 10_000, stepMs: 1) { total(\.keysStreamed) > 0 }
        cluster.wait(ms: 50)
        cluster.governance.flush(at: 1)
        var isIngestedLate = false
        cluster.observer = { [unowned cluster] in
            guard case .loaded = $0 else { return }
            isIngestedLate = cluster.shards[2].topology.flushStamp > 0
        }
        cluster.wait(msMax: 10_000, stepMs: 1) { isIngestedLate }
        cluster.wait(ms: 20)
        #expect(isIngestedLate && cluster[3].disk.keys.isEmpty)
    }

    @Test func `a few missing keys need no stream`() {
        write(names.dropLast())
        cluster.stop(3)
        write(names.suffix(1))
        cluster.start(3)
        expectRefilled()
        #expect(total(\.keysStreamed) == 0 && total(\.keysRepaired) == 1)
    }
}
