import MartletEssentials
import MartletMembership
import MartletPlacement
import MartletRESP
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// Fallback nodes count for an ordered key only once a majority of its primaries is gone.
@Suite struct FallbackRuleTests {
    private let test: SessionCluster
    private let primaries: [Int]

    init() throws {
        test = try SessionCluster(nodes: 5) {
            ($0.announcesSpace, $0.atomicity) = (true, .available)
        }
        primaries = test.replicas("k")
        try test.ask("SET k 1")
    }

    private func ask(_ text: String) throws -> Reply { try test.ask(text, at: primaries[0]) }

    private func sloppyCount() throws -> UInt64 {
        try test.plane(primaries[0]).counters.sloppyCommands
    }

    private func crash(_ nodes: some Collection<Int>) {
        for node in nodes { test.cluster.crash(node, losesPower: false) }
        test.cluster.wait(ms: 100)
    }

    @Test func `with a majority gone commands go on, and are counted`() throws {
        crash(primaries.suffix(1))
        #expect(try ask("INCR k") == .integer(2))
        #expect(try sloppyCount() == 0)
        crash(primaries.suffix(2))
        #expect(try ask("INCR k") == .integer(3))
        #expect(try ask("SET k 5; GET k") == .bulk("5"))
        #expect(try sloppyCount() == 1)
    }

    @Test func `a strict key then refuses its commands`() throws {
        test.setKeyspace("k", .strict)
        crash(primaries.suffix(2))
        for command in ["INCR k", "SET k 2 NX", "GET k", "CONSISTENCY R ONE W ONE; INCR k"] {
            #expect(try ask(command).errorLine?.outcome == .notDone, "\(command)")
        }
        #expect(try ask("CONSISTENCY R ONE; GET k") == .bulk("1"))
    }

    @Test func `beyond the majority a fallback still replaces a primary that is gone`() throws {
        crash(primaries.suffix(1))
        #expect(try ask("CONSISTENCY R ALL W ALL; SET k 2; GET k") == .bulk("2"))
    }

    @Test func `primaries behind cut links are not gone`() throws {
        for peer in primaries.suffix(2) {
            test.cluster.mail.cut(primaries[0], peer, refuses: false)
        }
        test.cluster.wait(ms: 10_000)
        #expect(try test.ask("INCR k", at: primaries[1]) == .integer(2))
        for command in ["GET k", "INCR k", "SET k 7", "MULTI; SET other 1; INCR k; EXEC"] {
            #expect(try ask(command).errorLine?.code == "NOQUORUM", "\(command)")
        }
        #expect(try test.ask("MGET k other", at: primaries[1]) == .array([.bulk("2"), .null]))
    }

    @Test func `a command waits to learn that disconnected primaries are gone`() throws {
        for peer in primaries.suffix(2) {
            test.cluster.mail.cut(primaries[0], peer, refuses: false)
        }
        let client = try test.send("INCR k", at: primaries[0])
        test.cluster.wait(ms: 100)
        #expect(client.openCount == 1)
        crash(primaries.suffix(2))
        #expect(try test.replies(client) == [.integer(2)])
    }

    @Test(arguments: [true, false])
    func `full primaries are not gone`(isAnnounced: Bool) throws {
        let full = primaries.suffix(2)
        for node in full { test.cluster.post(.spaceChanged(isLow: true), to: node, shard: 0) }
        if isAnnounced {
            let peers = FullPeers(low: full.map { test.cluster[$0].number })
            test.cluster.post(.fullPeersChanged(peers), to: primaries[0], shard: 0)
        }
        let error = try ask("SET k 2").errorLine
        #expect(error?.code == "DISKFULL" && error?.outcome == .notDone)
    }

    @Test func `an available key stays writable beside full primaries`() throws {
        test.setKeyspace("k", mode: .available)
        for node in primaries.suffix(2) {
            test.cluster.post(.spaceChanged(isLow: true), to: node, shard: 0)
        }
        #expect(try ask("SET k 2") == .ok)
    }

    @Test func `a global key has no quorum on either side of a cut`() throws {
        var layout = RegionLayout(sizes: [4, 4])
        (layout.defaultScope, layout.delayMs) = (.global, 4)
        let test = try SessionCluster(nodes: 8) { $0.regions = layout }
        try test.ask("RPUSH q a b")
        test.cluster.setCut(true, around: 1)
        test.cluster.wait(ms: 10_000)
        for node in 1...8 {
            for command in ["LPOP q", "SET lock 1 NX", "SET k 1"] {
                #expect(try test.ask(command, at: node).isError, "\(command) at \(node)")
            }
        }
        test.cluster.setCut(false, around: 1)
        test.cluster.wait(ms: 10_000)
        #expect(try test.ask("LLEN q") == .integer(2))
        #expect(try test.ask("EXISTS lock k") == .integer(0))
    }
}
