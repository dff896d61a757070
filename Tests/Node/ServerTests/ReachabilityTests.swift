import MartletEngine
import MartletEssentials
import MartletMembership
import MartletPlacement
import MartletStorage
import Testing

@testable import MartletAdmin
@testable import MartletServer
@testable import MartletSessions
@testable import MartletSettings

/// What a node says of itself without asking its loops.
@Suite struct ReachabilityTests {
    private func node(_ number: UInt16) -> NodeNumber { NodeNumber(rawValue: number) }

    private func description(_ index: UInt64) -> MemberDescription {
        MemberDescription(
            id: UniqueID(high: 0, low: index),
            addresses: MemberAddresses(
                peer: "a:\(index)", client: "b:\(index)", admin: "c:\(index)"),
            zone: "z", weight: 100)
    }

    private func topology(members: UInt64) throws -> Topology {
        var topology = Topology.founded(
            by: description(1), clusterID: UniqueID(high: 0, low: 9), n: 3, partitions: 64)
        for index in 2...max(2, members) where index <= members {
            topology = try topology.applying(.join(description(index)), clusterIsEmpty: true)
        }
        return topology
    }

    private func text(_ reachability: Reachability, nowNs: UInt64 = 0) -> String? {
        reachability.beginTakingClients()
        return Readiness(state: reachability.current, configuration: Configuration())
            .obstacle(nowNs: nowNs)
    }

    @Test func `every shard must serve`() throws {
        let topology = try topology(members: 1)
        let reachability = Reachability(shards: 2, topology: topology)
        #expect(text(reachability) == "shard 0 has not started yet")
        _ = reachability.note(0, .init(heardNs: 0, connected: []), topology)
        #expect(text(reachability) == "shard 1 has not started yet")
        _ = reachability.note(1, .init(heardNs: 3_000_000_000, connected: []), topology)
        #expect(text(reachability, nowNs: 3_000_000_000) == nil)
        #expect(text(reachability, nowNs: 7_000_000_000) == "shard 0 has been unresponsive for 7 s")
        reachability.stop()
        #expect(text(reachability) == "the node is stopping")
    }

    /// All that makes a node useless, each alone; what is not here is not looked at.
    @Test func `whatever makes a node useless makes it unready`() throws {
        let topology = try topology(members: 3)
        let reachability = Reachability(shards: 1, topology: topology)
        _ = reachability.note(0, .init(heardNs: 0, connected: [node(2), node(3)]), topology)
        reachability.beginTakingClients()
        let ready = Readiness(state: reachability.current, configuration: Configuration())
        #expect(ready.obstacle(nowNs: 0) == nil)
        let defects: [(String, (inout Readiness) -> Void)] = [
            ("stopping", { $0.state.isStopping = true }),
            ("another cluster", { $0.state.obstacle = "another cluster knows it" }),
            ("not started", { $0.state.loops = [nil] }),
            ("unresponsive", { $0.state.loops[0]?.heardNs = 0 }),
            ("clock", { $0.state.clockDefect = "the clock is wrong" }),
            ("can be reached", { $0.state.loops[0]?.connected = [] }),
            ("can be reached", { $0.state.verdicts = [self.node(2): .dead, self.node(3): .dead] }),
            ("confirm the topology epoch", { $0.state.loops[0]?.uninformedNs = 0 }),
            ("nearly full", { $0.space = .low }),
            ("disk is full", { $0.space = .exhausted }),
            ("corrupt", { $0.state.damageNs = 1 }),
            ("are unverified", { $0.gaps = 1 }),
            ("catching up", { $0.state.loops[0]?.catchUp.uncomparedSinceStart = 1 }),
            ("stalled", { $0.state.loops[0]?.isDiskStalled = true }),
            ("does not accept clients yet", { $0.state.takesClients = false }),
            ("maxclients", { $0.clientsMax = $0.clients }),
        ]
        for (word, spoil) in defects {
            var spoilt = ready
            spoil(&spoilt)
            let nowNs =
                switch word {
                case "unresponsive": Reachability.silenceNsMax + 1
                case "confirm the topology epoch": Readiness.uninformedNsMax
                default: UInt64(0)
                }
            #expect(spoilt.obstacle(nowNs: nowNs)?.contains(word) == true, "\(word)")
        }
    }

    @Test func `a clock that is not yet compared is not blamed for missing members`() throws {
        let topology = try topology(members: 3)
        let reachability = Reachability(shards: 1, topology: topology)
        reachability.judgeClock(.unknown)
        _ = reachability.note(0, .init(heardNs: 0, connected: []), topology)
        #expect(reachability.current.clockDefect == nil)
        #expect(text(reachability) == "1 of 3 members can be reached, requests need 2")
        _ = reachability.note(0, .init(heardNs: 0, connected: [node(2)]), topology)
        #expect(text(reachability)?.hasSuffix("to confirm the cluster clock") == true)
        reachability.judgeClock(.ahead(70_000))
        #expect(reachability.current.clockDefect?.contains("70 s ahead") == true)
    }

    @Test func `enough members must be reachable from all shards`() throws {
        let topology = try topology(members: 3)
        let reachability = Reachability(shards: 2, topology: topology)
        _ = reachability.note(0, .init(heardNs: 0, connected: [node(2), node(3)]), topology)
        _ = reachability.note(1, .init(heardNs: 0, connected: []), topology)
        #expect(text(reachability) == "1 of 3 members can be reached, requests need 2")
        let state = reachability.current
        #expect(state.unavailablePartitions(Configuration(), own: node(1)) == 64)
        _ = reachability.note(1, .init(heardNs: 0, connected: [node(3)]), topology)
        #expect(text(reachability) == nil)
        #expect(reachability.current.reachable == [node(3)])
        #expect(reachability.current.unavailablePartitions(Configuration(), own: node(1)) == 0)
    }

    @Test func `partitions without a quorum are counted though the node serves others`() throws {
        let topology = try topology(members: 6)
        let reachability = Reachability(shards: 1, topology: topology)
        _ = reachability.note(0, .init(heardNs: 0, connected: [node(2), node(3)]), topology)
        #expect(text(reachability) == nil)
        let away = [node(4), node(5), node(6)]
        let expected = topology.partitioning.all.count { partition in
            topology.placement.replicas(of: partition).count { away.contains($0) } > 1
        }
        let state = reachability.current
        #expect(expected > 0)
        #expect(state.unavailablePartitions(Configuration(), own: node(1)) == expected)
    }

    @Test func `who comes and goes is told once`() throws {
        let topology = try topology(members: 3)
        let reachability = Reachability(shards: 2, topology: topology)
        let linked = Reachability.Loop(heardNs: 0, connected: [node(2)])
        #expect(reachability.note(0, linked, topology).found == [])
        #expect(reachability.note(1, linked, topology).found == [node(2)])
        #expect(reachability.note(1, linked, topology).found == [])
        #expect(reachability.note(0, .init(heardNs: 0, connected: []), topology).lost == [node(2)])
        #expect(reachability.note(1, .init(heardNs: 0, connected: []), topology).lost == [])
        let absentees = reachability.current.absentees(besides: node(1), nowNs: 6_000_000_000)
        #expect(absentees.map(\.seconds) == [6, nil])
        let all = Reachability.Loop(heardNs: 0, connected: [node(2), node(3)])
        _ = reachability.note(0, all, topology)
        #expect(reachability.note(1, all, topology).returned == [node(2)])
    }

    @Test func `an earlier topology does not replace a later one`() throws {
        let later = try topology(members: 3)
        let reachability = Reachability(shards: 1, topology: later)
        _ = reachability.note(0, .init(heardNs: 0, connected: []), try topology(members: 1))
        #expect(reachability.current.topology == later)
    }
}

@Suite struct LatencyMetricTests {
    @Test func `each power of two has a bucket, and none is lost`() {
        var latencies = LatencyHistogram()
        for us: UInt64 in [0, 1, 2, 3, 4, 1000, 100_000_000_000] {
            latencies.note(ns: us * 1000)
        }
        let seconds = latencies.seconds
        #expect(seconds.bounds.first == 0.000002)
        #expect(Array(seconds.counts.prefix(3)) == [2, 2, 1])
        let millisecond = seconds.bounds.firstIndex { $0 >= 0.001 }
        #expect(millisecond.map { seconds.counts[$0] } == 1)
        #expect(seconds.count == 7)
        #expect(seconds.counts.reduce(0, +) == 6)
    }
}
