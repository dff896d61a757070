import MartletEssentials
import MartletMembership
import MartletObjects
import MartletPlacement
import MartletRESP
import MartletRecords
import Testing

@testable import MartletCommands
@testable import MartletEngine
@testable import MartletSimulator

/// Expiry and purges neither stop a partition log nor undo what it has replied.
@Suite struct LogProgressTests {
    private let push = "RPUSH k " + (0..<100).map { "e\($0)" }.joined(separator: " ")

    @Test(arguments: [false, true])
    func `a purge waits for a transaction that removes a TTL`(isLinearizable: Bool) throws {
        let one = try OneKeyCluster(isLinearizable: isLinearizable, purgeRestMs: 500)
        one.call(push)
        one.call("PEXPIRE k 500")
        one.begin(Operation("PERSIST"))
        one.sweep(seconds: 10)
        #expect(one.cluster.nodes.allSatisfy { $0.disk.keys.contains(one.key) })
        #expect(one.step(.commit(record: nil)) == .integer(1))
        one.sweep(seconds: 2)
        #expect(one.call("LLEN k") == .integer(100))
        #expect(one.logs.allSatisfy { $0.entries == 0 && $0.skipped == 0 })
        one.call("DEL k")
        one.sweep(seconds: 10)
        #expect(one.cluster.nodes.allSatisfy { $0.disk.keys.isEmpty })
    }

    /// Leaves a patch in the log, and its collection on no disk. The third replica stays down.
    private func loseBaseOfPatch(_ one: OneKeyCluster) {
        one.call(push)
        one.cluster.wait(ms: 1000)
        one.call("RPUSH k last")
        for node in 1...3 { one.cluster.crash(node, losesPower: false) }
        for node in 1...3 { one.cluster[node].disk.tamper(one.key) { $0 = nil } }
        for node in [one.home, one.second] { one.cluster.start(node) }
    }

    @Test func `a log is reported as stuck until no replica has the base of its patch`() throws {
        let one = try OneKeyCluster(isLinearizable: true)
        loseBaseOfPatch(one)
        one.cluster.wait(ms: 15_000)
        let partition = one.cluster.partitioning.partition(of: one.key.position).index
        #expect(one.logs.map(\.stuck) == [[partition], [partition]])
        one.cluster.start(one.third)
        one.cluster.wait(ms: 5000)
        #expect(one.logs.allSatisfy { $0.stuck.isEmpty && $0.entries == 0 })
        #expect(one.logs.contains { $0.skipped > 0 })
        #expect(one.call("SET k v") == .ok)
    }

    @Test func `followers learn of commits at once while a backup waits`() throws {
        let one = try OneKeyCluster(isLinearizable: true)
        func isSettled() -> Bool {
            one.cluster.wait(ms: 10)
            return one.cluster.nodes.allSatisfy {
                $0.process?.shards[0].plane.cutState.obstacle == nil
            }
        }
        for _ in 0..<2 { one.call("INCR k") }
        #expect(!isSettled())
        for node in 1...3 {
            one.cluster.post(.instructed(.pausedForBackup(true)), to: node, shard: 0)
        }
        #expect(isSettled())
        one.call("INCR k")
        #expect(isSettled())
    }

    @Test func `a log that is never empty is not stuck`() throws {
        let one = try OneKeyCluster(isLinearizable: true)
        for _ in 0..<600 {
            one.cluster.wait(ms: 20)
            one.call("INCR k")
        }
        #expect(one.logs.allSatisfy { $0.stuck.isEmpty && $0.entries > 0 })
    }

    @Test(arguments: [1, 100])
    func `an expired field does not return under a leader with a slow clock`(count: Int) throws {
        let one = try OneKeyCluster(isLinearizable: true)
        one.call("HSET k f v " + (0..<count).map { "f\($0) v" }.joined(separator: " "))
        one.call("HPEXPIRE k 500 FIELDS 1 f")
        one.cluster.wait(ms: 600)
        #expect(one.call("HGET k f") == .null)
        one.cluster.stop(one.home)
        for node in one.cluster.nodes { node.hiddenSkewMs = -10_000 }
        one.cluster.wait(ms: 1000)
        #expect(one.call("HGET k f") == .null)
        #expect(one.call("HLEN k") == .integer(Int64(count)))
    }
}
