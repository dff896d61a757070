import MartletCausality
import MartletCommands
import MartletEssentials
import MartletInjection
import MartletMembership
import MartletObjects
import MartletPeerProtocol
import MartletPlacement
import MartletRESP
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// What a purge round proves, and how fast it is.
@Suite struct PurgeRoundTests {
    private static let keys = (0..<20).map { "k\($0)" }

    private func cluster(
        _ change: (inout Cluster.Options) -> Void = { _ in }
    ) throws -> Cluster {
        var options = Cluster.Options()
        (options.comparesTrees, options.confirmsEpoch) = (true, true)
        (options.purgeRestMs, options.driftMsMax) = (500, 4000)
        change(&options)
        let cluster = try Cluster(options)
        cluster.wait(ms: 3000)
        return cluster
    }

    private func key(_ name: String) -> ObjectKey { ObjectKey(Array(name.utf8)) }

    private func records(_ cluster: Cluster) -> [Int] {
        cluster.nodes.map(\.disk.keys.count)
    }

    private func submit(_ command: String, _ suffix: String = "", _ cluster: Cluster) {
        for key in Self.keys { cluster.submit("\(command) \(key) \(suffix)", at: 1) }
        cluster.wait(ms: 100)
    }

    private func obstacles(_ node: Int, _ cluster: Cluster) -> [PurgeObstacle] {
        cluster[node].process?.shards[0].plane.maintenanceStatus.purgeStatistics.heldBack.map(
            \.obstacle) ?? []
    }

    private func setRest(ms: UInt64, _ cluster: Cluster) {
        let event = ShardEvent.maintenanceSettingsChanged(
            periodNs: 300_000_000_000, scrubNs: 1 << 60, purgeRestNs: ms * 1_000_000)
        for node in cluster.nodes { cluster.post(event, to: node.index, shard: 0) }
    }

    /// Until a replica has the tombstone, it may send the value in a repair.
    @Test(arguments: [InjectedBug?.none, .restsBeforeComparing])
    func `the rest begins when the last replica has the tombstone`(bug: InjectedBug?) throws {
        try injecting(bug) {
            let cluster = try cluster { $0.purgeRestMs = 3000 }
            let (key, replicas) = (key("k"), cluster.replicas(of: key("k")))
            #expect(cluster.ask("SET k v", at: replicas[1]) == .ok)
            let way = Network.Way(from: replicas[1], to: replicas[2])
            cluster.network.rules[way] = .hold
            cluster.submit("DEL k", at: replicas[1])
            var lastValueNs = cluster.timeNs
            cluster.onTick = { [unowned cluster] in
                if cluster.held(key, by: replicas[2])?.hasValue == true {
                    lastValueNs = cluster.timeNs
                }
            }
            cluster.wait(msMax: 7000) { cluster.graves[key] != nil }
            cluster.network.rules[way] = nil
            for frame in cluster.network.takeHeld(way) { cluster.mail.planArrival(frame) }
            #expect(cluster.wait(msMax: 30_000) { cluster.graves[key] != nil })
            #expect((cluster.timeNs - lastValueNs >= 3_000_000_000) == (bug == .none))
        }
    }

    // MARK: The watermark

    @Test(arguments: [InjectedBug?.none, .watermarkFollowsClock])
    func `an old directory brings nothing back that was written after a flush`(
        bug: InjectedBug?
    ) throws {
        try injecting(bug) {
            let cluster = try cluster()
            cluster.governance.flush(at: 1)
            cluster.wait(ms: 300)
            submit("SET", "v", cluster)
            let copy = cluster[3].disk
            submit("DEL", "", cluster)
            cluster.wait(ms: 3000)
            #expect(obstacles(1, cluster) == (bug == .none ? [.clock] : []))
            cluster.wait(ms: 6000)
            #expect(records(cluster) == [0, 0, 0])
            cluster.stop(3)
            cluster.putBack(3, to: copy)
            cluster.start(3)
            cluster.wait(ms: 15_000)
            #expect(records(cluster) == (bug == .none ? [0, 0, 0] : [20, 20, 20]))
        }
    }

    /// The first replica only ever gets the tombstone, which has no timestamp.
    @Test(arguments: [false, true])
    func `the watermark covers a timestamp that only another replica has seen`(
        restarts: Bool
    ) throws {
        let cluster = try cluster()
        let other = cluster.replicas(of: key("k"))[1]
        let aheadMs = cluster.now(other).wallMs + 3500
        let now = cluster.now(other)
        _ = cluster[other].process?.shards[0].plane.context.clock.accepts(
            Timestamp(wallMs: aheadMs), now)
        let ways = (1...3).map { Network.Way(from: other, to: $0) }
        for way in ways { cluster.network.rules[way] = .hold }
        let alone = ConsistencyOverride(exactly: Consistency(r: 1, w: 1, timeoutMs: 1000))
        #expect(cluster.ask("SET k v", at: other, alone) == .ok)
        for way in ways { (_, cluster.network.rules[way]) = (cluster.network.takeHeld(way), nil) }
        #expect(cluster.ask("DEL k", at: other) == .integer(1))
        if restarts {
            cluster.crash(other, losesPower: false)
            cluster.start(other)
        }
        cluster.wait(ms: 8000)
        #expect(records(cluster) == [0, 0, 0])
        for node in cluster.nodes {
            let cutMs = node.process?.shards[0].plane.maintenanceStatus.watermarkMs(
                at: key("k").position)
            #expect(aheadMs...cluster.now(node.index).wallMs ~= cutMs ?? 0)
        }
    }

    /// A lower watermark would make its partition unverified at its next start.
    @Test func `a replica that keeps a rewritten key still stores the watermark`() throws {
        let cluster = try cluster()
        let replicas = cluster.replicas(of: key("k"))
        for command in ["SET k v", "DEL k"] {
            #expect(cluster.ask(command, at: 1)?.isError == false)
        }
        let way = Network.Way(from: replicas[0], to: replicas[1])
        func deliver() { cluster.network.takeHeld(way).forEach { cluster.mail.planArrival($0) } }
        func watermarkMs(at node: Int) -> UInt64 {
            cluster[node].process?.shards[0].plane.maintenanceStatus.watermarkMs(
                at: key("k").position) ?? 0
        }
        cluster.network.rules[way] = .hold
        for _ in 0..<10_000 where watermarkMs(at: replicas[0]) == 0 {
            deliver()
            cluster.wait(ms: 1)
        }
        #expect(cluster.ask("SET k new", at: replicas[1]) == .ok)
        cluster.network.rules[way] = nil
        deliver()
        cluster.wait(ms: 100)
        #expect(watermarkMs(at: replicas[0]) > 0)
        #expect(watermarkMs(at: replicas[1]) == watermarkMs(at: replicas[0]))
    }

    @Test(arguments: [1, 3])
    func `nothing is purged with a replica that is unverified`(nodes: Int) throws {
        let cluster = try cluster { $0.nodes = nodes }
        for command in ["SET k v", "DEL k"] { cluster.submit(command, at: 1) }
        cluster.wait(ms: 100)
        let (replicas, all) = (cluster.replicas(of: key("k")), cluster.partitioning.all)
        for _ in 0..<500 {
            // Comparisons close a gap.
            cluster[replicas[nodes - 1]].process?.shards[0].plane.context.routing.open(Array(all))
            cluster.wait(ms: 10)
        }
        #expect(records(cluster).allSatisfy { $0 == 1 })
        #expect(obstacles(replicas[0], cluster) == [.unverified])
    }

    // MARK: Old deadlines

    /// One replica misses the end of the round, and keeps the expired tombstone.
    @Test(arguments: ["INCR k", "APPEND k 1", "SETRANGE k 0 1", "SET k 1 KEEPTTL"], [false, true])
    func `a write after the purge does not fall under the old deadline`(
        command: String, isMerged: Bool
    ) throws {
        let (cluster, kept) = try halfPurged()
        try renew(command, cluster, kept, isMerged: isMerged)
        for node in 1...3 { #expect(cluster.ask("GET k", at: node) == .bulk("1")) }
        #expect(cluster.ask("PTTL k", at: kept) == .integer(-1))
        let held = (1...3).map { cluster[$0].disk.records[key("k")] }
        #expect(held.allSatisfy { $0 == held[0] })
    }

    @Test func `the counter vanishes with a plain merge`() throws {
        try injecting(.expiresUnseenIncrements) {
            let (cluster, kept) = try halfPurged()
            try renew("INCR k", cluster, kept, isMerged: true)
            #expect(cluster.ask("GET k", at: kept) == .null)
        }
    }

    /// Returns the replica that has not purged the key.
    private func halfPurged() throws -> (Cluster, Int) {
        let cluster = try cluster { $0.profile.messageMs = 20 }
        for command in ["SET k 5 PX 100", "INCR k"] {
            cluster.submit(command, at: 1)
            cluster.wait(ms: 40)
        }
        cluster.wait(ms: 200)
        for node in 1...3 { cluster.sweep(node) }
        for _ in 0..<5000 where cluster.graves.isEmpty { cluster.wait(ms: 1) }
        let replicas = cluster.replicas(of: key("k"))
        cluster.mail.cut(replicas[0], replicas[2])
        cluster.profile = .calm
        cluster.wait(ms: 50)
        try #require(
            replicas.map { cluster.held(key("k"), by: $0) != nil } == [false, false, true])
        return (cluster, replicas[2])
    }

    /// - Parameter isMerged: the write reaches the replica with the tombstone at once, and not
    ///   later by a hint.
    private func renew(_ command: String, _ cluster: Cluster, _ kept: Int, isMerged: Bool) throws {
        let replicas = cluster.replicas(of: key("k"))
        let wanted = ConsistencyOverride(exactly: Consistency(r: 1, w: 2, timeoutMs: 1000))
        let reply = try #require(cluster.ask(command, at: replicas[isMerged ? 1 : 0], wanted))
        #expect(reply == .integer(1) || reply == .ok)
        cluster.mail.heal(replicas[0], kept)
        cluster.wait(ms: 12_000)
    }

    // MARK: Speed

    @Test func `one round purges any number of tombstones of a partition`() throws {
        let cluster = try cluster { ($0.nodes, $0.purgeRestMs) = (1, 60_000) }
        for index in 0..<9000 {
            for command in ["SET {q}\(index) v", "DEL {q}\(index)"] {
                cluster.submit(command, at: 1)
            }
            if index % 500 == 0 { cluster.settle() }
        }
        cluster.wait(ms: 100)
        #expect(records(cluster) == [9000])
        setRest(ms: 3000, cluster)
        for _ in 0..<100 where cluster.graves.isEmpty { cluster.wait(ms: 100) }
        cluster.wait(ms: 2500)
        #expect(records(cluster) == [0])
    }

    /// Some write to the counter is always in flight, so its leaf is never equal on two replicas.
    @Test func `a hot partition is purged`() throws {
        let cluster = try cluster { $0.profile.messageMs = 20 }
        let quick = ConsistencyOverride(exactly: Consistency(r: 1, w: 1, timeoutMs: 1000))
        var most = 0
        for step in 0..<600 {
            for node in 1...3 { cluster.submit("INCR {q}count", at: node, quick) }
            for command in ["SET {q}\(step) v", "DEL {q}\(step)"] {
                cluster.submit(command, at: 1 + step % 3, quick)
            }
            cluster.wait(ms: 10)
            most = max(most, records(cluster).max() ?? 0)
        }
        #expect(most < 300)
        cluster.wait(ms: 5000)
        #expect(records(cluster) == [1, 1, 1])
        cluster.profile = .calm
        #expect(cluster.ask("GET {q}count", at: 1) == .bulk("1800"))
        #expect(!cluster.isBroken)
    }

    /// The value is on one replica only, and nobody keeps a hint of it.
    @Test(arguments: 0..<3)
    func `every replica of a hot partition gets what the watermark covers`(place: Int) throws {
        let cluster = try cluster { $0.profile.messageMs = 20 }
        cluster.wait(ms: 5000)
        let (alone, lonely) = (cluster.replicas(of: key("{q}"))[place], key("{q}lonely"))
        var object = Object()
        object.write(
            .assign([7], deadline: .remove),
            dot: Dot(actor: Actor(node: NodeNumber(rawValue: 9), epochMs: 1), counter: 1),
            stamp: Timestamp(wallMs: cluster.trueMs), nowMs: 0)
        let write = PeerMessage.write(
            id: 0, key: PeerKey(lonely), wantsDurability: false, record: object.encoded())
        let header = cluster.header(alone, epoch: cluster[alone].disk.facts.topology?.epoch ?? 0)
        let sender = cluster[alone % 3 + 1].number
        cluster.post(
            .received(write, from: sender, link: LinkID(rawValue: 0), header), to: alone, shard: 0)
        let quick = ConsistencyOverride(exactly: Consistency(r: 1, w: 1, timeoutMs: 1000))
        for command in ["SET {q}gone v", "DEL {q}gone"] { cluster.submit(command, at: 1) }
        for _ in 0..<600 where cluster.graves.isEmpty {
            for node in 1...3 { cluster.submit("INCR {q}count", at: node, quick) }
            cluster.wait(ms: 10)
        }
        #expect(!cluster.graves.isEmpty)
        #expect((1...3).allSatisfy { cluster.held(lonely, by: $0) == object })
    }

    @Test func `lowering the rest shortens a round that has begun`() throws {
        let cluster = try cluster()
        submit("SET", "v", cluster)
        submit("DEL", "", cluster)
        setRest(ms: 3_600_000, cluster)
        cluster.wait(ms: 3000)
        #expect(records(cluster) == [20, 20, 20])
        setRest(ms: 1000, cluster)
        cluster.wait(ms: 3000)
        #expect(records(cluster) == [0, 0, 0])
    }

    @Test func `a tombstone that is made during a round stays for a whole rest`() throws {
        let cluster = try cluster { $0.purgeRestMs = 2000 }
        var deletedNs: [ObjectKey: UInt64] = [:]
        var agesNs: [UInt64] = []
        cluster.observer = { [unowned cluster] observation in
            guard case .purged(_, let key, _) = observation else { return }
            agesNs.append(cluster.timeNs - (deletedNs[key] ?? 0))
        }
        for index in 0..<50 {
            for command in ["SET {q}\(index) v", "DEL {q}\(index)"] {
                cluster.submit(command, at: 1)
            }
            deletedNs[key("{q}\(index)")] = cluster.timeNs
            cluster.wait(ms: 100)
        }
        cluster.wait(ms: 7000)
        #expect(agesNs.count == 150)
        #expect(agesNs.allSatisfy { $0 >= 2_000_000_000 })
    }
}
