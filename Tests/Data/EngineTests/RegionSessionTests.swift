import MartletEngine
import MartletEssentials
import MartletMembership
import MartletObjects
import MartletRESP
import MartletRecords
import Testing

@testable import MartletSimulator

/// Two regions of three nodes, 40 ms apart, and a witness. The default scope is local.
@Suite struct RegionSessionTests {
    private func makeCluster(hasKeyspaces: Bool) throws -> SessionCluster {
        let layout = RegionLayout(sizes: [3, 3], hasWitness: true, hasRegionKeys: hasKeyspaces)
        return try SessionCluster(nodes: layout.nodeCount) { $0.regions = layout }
    }

    @Test func `a token that is sent to two regions runs once`() throws {
        let test = try makeCluster(hasKeyspaces: false)
        let call = "DCALL ONCE token UNTIL 4102444800000 DO INCR n"
        for connection in try [1, 4].map({ try test.send(call, at: $0) }) {
            try test.replies(connection)
        }
        test.cluster.wait(ms: 500)
        // Both attempts may have withdrawn.
        #expect(try test.ask(call) == .integer(1))
        #expect(try test.ask("INCR n") == .integer(2))
    }

    @Test(arguments: ["MSET qe1 v qe2 v", "[SET ql3 v, SET qe1 v]"])
    func `a local transaction does not wait for another one's w=EACH`(other: String) throws {
        let test = try makeCluster(hasKeyspaces: true)
        try test.ask(other)
        test.cluster.profile = FaultProfile(messageMs: 0, passMs: 1, keepsOrder: true)
        for _ in 0..<5 {
            let startNs = test.cluster.timeNs
            let (slow, fast) = (try test.send(other), try test.send("MSET ql1 v ql2 v"))
            #expect(try test.replies(fast) == [.ok])
            #expect(test.cluster.timeNs - startNs < 80_000_000)
            try test.replies(slow)
        }
    }

    /// The other region finds the field expired before the renewal comes as a hint.
    @Test func `the removal of expired fields waits for another region's renewal`() throws {
        let layout = RegionLayout(sizes: [3, 3], hasWitness: true, hasRegionKeys: false)
        let test = try SessionCluster(nodes: layout.nodeCount) {
            ($0.regions, $0.comparesTrees) = (layout, true)
        }
        try test.ask("HSET h kept 1; HSETEX h PX 1000 FIELDS 1 saved 1")
        try test.ask("HSET other kept 1; HSETEX other PX 1000 FIELDS 1 timed 1")
        test.cluster.wait(ms: 800)
        let ways = (1...3).flatMap { from in (4...6).map { Network.Way(from: from, to: $0) } }
        for way in ways { test.cluster.network.rules[way] = .lose }
        #expect(try test.ask("HPERSIST h FIELDS 1 saved") == .array([.integer(1)]))
        test.cluster.wait(ms: 20)
        for way in ways { test.cluster.network.rules[way] = nil }
        test.cluster.wait(ms: 15_000)
        for node in [1, 4] {
            #expect(try test.ask("HGET h saved", at: node) == .bulk("1"))
            #expect(
                test.cluster.held(ObjectKey(Array("other".utf8)), by: node)?.hasFieldTTLs == false)
        }
    }

    @Test func `a flush is refused while a region is cut off`() throws {
        let test = try makeCluster(hasKeyspaces: false)
        func flush() {
            test.cluster.governance.flush(at: 1)
            test.cluster.wait(ms: 15_000)
        }
        test.cluster.setCut(true, around: 1)
        flush()
        #expect(try test.ask("SET k v", at: 4) == .ok)
        test.cluster.setCut(false, around: 1)
        test.cluster.wait(ms: 8000)
        #expect(try test.ask("EXISTS k") == .integer(1))
        test.cluster.crash(6, losesPower: false)
        flush()
        #expect(try test.ask("EXISTS k", at: 4) == .integer(0))
    }
}
