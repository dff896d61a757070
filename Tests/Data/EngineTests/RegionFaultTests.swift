import MartletCommands
import MartletControlPlane
import MartletEngine
import MartletEssentials
import MartletMembership
import MartletObjects
import MartletPlacement
import MartletRESP
import MartletRecords
import Testing

@testable import MartletSimulator

/// Regions of three nodes, 40 ms apart. Nodes 1 to 3 are the first. `RegionKey` has the keyspaces.
@Suite struct RegionFaultTests {
    private func makeCluster(regions: Int = 2, _ change: (inout ClusterOptions) -> Void = { _ in })
        throws -> Cluster
    {
        let layout = RegionLayout(sizes: Array(repeating: 3, count: regions), hasRegionKeys: true)
        var options = ClusterOptions(hasDetectors: true, comparesTrees: true)
        (options.regions, options.nodes) = (layout, layout.nodeCount)
        (options.mode, options.control.settleNs) = (.ordered, 0)
        change(&options)
        let cluster = try Cluster(options)
        cluster.wait(ms: 1000)
        return cluster
    }

    @discardableResult
    private func call(
        _ command: String, at node: Int, _ cluster: Cluster,
        _ wanted: ConsistencyOverride = ConsistencyOverride()
    ) -> Reply? {
        let number = cluster.submit(command, at: node, wanted)
        cluster.wait(msMax: 3000, stepMs: 5) { cluster.clients[number].reply != nil }
        return cluster.clients[number].reply
    }

    private func key(_ name: String) -> ObjectKey { ObjectKey(Array(name.utf8)) }

    @Test func `a member that is added again survives its removal in another region`() throws {
        let cluster = try makeCluster()
        call("SADD ql e", at: 1, cluster)
        cluster.wait(ms: 200)
        cluster.setCut(true, around: 1)
        #expect(call("SREM ql e", at: 1, cluster) == .integer(1))
        #expect(call("SADD ql e", at: 4, cluster) == .integer(0))
        cluster.setCut(false, around: 1)
        cluster.wait(ms: 8000)
        for node in [1, 4] { #expect(call("SISMEMBER ql e", at: node, cluster) == .integer(1)) }
    }

    /// Each write is on the WAN while the other is made, and the first expires only at its origin.
    @Test(arguments: [false, true])
    func `a sibling that one region has expired too early comes back from another`(restarts: Bool)
        throws
    {
        let cluster = try makeCluster()
        cluster.submit("SET ql old PX 25", at: 1)
        cluster.wait(ms: 15)
        cluster.submit("SET ql new", at: 4)
        cluster.wait(ms: 15)
        try #require(cluster.sweepExpired())
        func siblingCounts() -> [Int?] {
            (1...6).map { cluster.known(key("ql"), by: $0)?.siblings(nowMs: .max).count }
        }
        let differ = cluster.wait(msMax: 100, stepMs: 1) { siblingCounts() == [1, 1, 1, 2, 2, 2] }
        try #require(differ)
        cluster.setCut(true, around: 1)
        for node in 1...3 where restarts {
            cluster.crash(node, losesPower: false)
            cluster.start(node)
        }
        cluster.wait(ms: 5000)
        for node in 1...3 where restarts {
            #expect(call("GET ql", at: node, cluster) == .bulk("new"))
        }
        cluster.setCut(false, around: 1)
        cluster.wait(ms: 15_000)
        #expect(siblingCounts() == [2, 2, 2, 2, 2, 2])
    }

    @Test(arguments: ["SETNX ql 0", "SET ql 0 NX EX 900"])
    func `creating a counter keeps another region's earlier increments`(create: String) throws {
        let cluster = try makeCluster()
        cluster.setCut(true, around: 1)
        for (node, amount) in [(1, 100), (4, 10)] {
            call(create, at: node, cluster)
            #expect(call("INCRBY ql \(amount)", at: node, cluster) == .integer(Int64(amount)))
        }
        cluster.setCut(false, around: 1)
        cluster.wait(ms: 8000)
        #expect(call("GET ql", at: 4, cluster) == .bulk("110"))
        #expect(call("INCR ql", at: 1, cluster) == .integer(111))
    }

    @Test(
        arguments: [
            ["HINCRBY ql f 1"], ["HSET ql f 1"], ["HINCRBY ql f 1", "HEXPIRE ql 900 FIELDS 1 f"],
        ], [false, true])
    func `an expired field does not affect another region's later write`(
        writes: [String], isPaged: Bool
    ) throws {
        let cluster = try makeCluster { if isPaged { $0.bounds.inlineCells = 1 } }
        if isPaged { call("HSET ql a 1 b 2 c 3", at: 1, cluster) }
        cluster.wait(ms: 200)
        cluster.setCut(true, around: 1)
        call("HINCRBY ql f 100", at: 1, cluster)
        call("HPEXPIRE ql 500 FIELDS 1 f", at: 1, cluster)
        cluster.wait(ms: 1000)
        for write in writes { call(write, at: 4, cluster) }
        cluster.setCut(false, around: 1)
        cluster.wait(ms: 8000)
        for node in [1, 4] { #expect(call("HGET ql f", at: node, cluster) == .bulk("1")) }
        for node in 1...6 { cluster.crash(node, losesPower: false) }
        for node in 1...6 { cluster.start(node) }
        cluster.wait(ms: 3000)
        for node in 1...6 { #expect(call("HGET ql f", at: node, cluster) == .bulk("1")) }
    }

    @Test func `a local collection is served while it is copied from another region`() throws {
        let cluster = try makeCluster { $0.bounds.inlineCells = 1 }
        call("SADD ql a b c", at: 1, cluster)
        cluster.wait(ms: 200)
        cluster.setCut(true, around: 1)
        for batch in 0..<20 {
            let members = (0..<10).map { "e\(batch).\($0)" }.joined(separator: " ")
            call("SADD ql \(members)", at: 1, cluster)
        }
        cluster.setCut(false, around: 1)
        var (errors, count) = ([Reply?](), 0)
        let hasArrived = cluster.wait(msMax: 60_000, stepMs: 50) {
            count += 1
            call("SADD ql a", at: 1, cluster)
            let replies = ["SADD ql own\(count % 5)", "SISMEMBER ql e19.9"].map {
                call($0, at: 4 + count % 3, cluster)
            }
            errors += replies.filter { $0?.isError != false }
            return replies[1] == .integer(1)
        }
        #expect(hasArrived)
        #expect(errors == [])
    }

    /// The write is on five of nine replicas, and so on two of the six that remain.
    @Test func `lost replicas are dropped only after the others have been compared`() throws {
        let cluster = try makeCluster(regions: 3) { $0.comparesTrees = false }
        for node in 3...6 { cluster.mail.cut(7, node) }
        #expect(call("SET qg v", at: 7, cluster) == .ok)
        for node in 7...9 {
            cluster.crash(node, losesPower: false)
            cluster[node].isRetired = true
        }
        for _ in 0..<8 {
            cluster.governance.propose(.forget((7...9).map { cluster[$0].description.id }), at: 1)
            cluster.wait(ms: 1500)
        }
        #expect(cluster.newestTopology?.isMoving == true)
        #expect(cluster.newestTopology?.replicas(of: key("qg")).primaries.count == 9)
        for node in 1...6 {
            for peer in 1...6 where peer != node {
                cluster.post(
                    .peerSupportsTrees(cluster[peer].number, shards: 1), to: node, shard: 0)
            }
        }
        #expect(cluster.wait(msMax: 60_000) { cluster.newestTopology?.isMoving == false })
        #expect((1...6).allSatisfy { cluster[$0].disk.records[key("qg")] != nil })
    }

    /// The new replicas hear of each stage after the coordinator does.
    @Test func `no write with w=EACH fails while a region is added`() throws {
        let cluster = try makeCluster { $0.regions?.isLastAdded = false }
        call("SET qe v", at: 1, cluster)
        cluster.governance.propose(.region(.add(RegionLayout.name(1), defaultScope: .local)), at: 1)
        var numbers: [UInt64] = []
        let isServing = cluster.wait(msMax: 60_000, stepMs: 30) {
            numbers.append(cluster.submit("INCR qe\(numbers.count % 4)", at: 2))
            return cluster.newestTopology?.regions[RegionLayout.name(1)]?.state == .serving
        }
        cluster.wait(ms: 1000)
        #expect(isServing)
        #expect(numbers.map { cluster.clients[$0].reply }.filter { $0?.isError != false } == [])
    }

    @Test func `pops that miss another region do not drain their queue`() throws {
        let cluster = try makeCluster { $0.consistency.timeoutMs = 150 }
        #expect(call("RPUSH qe a b c d e f", at: 1, cluster) == .integer(6))
        cluster.wideArea?.silentRegion = 1
        for _ in 0..<4 { #expect(call("LPOP qe", at: 1, cluster)?.isError == true) }
        #expect(call("LLEN qe", at: 1, cluster) == .integer(5))
    }

    @Test func `a read does not wait for the other regions of a write`() throws {
        let cluster = try makeCluster()
        call("SET qe 1", at: 1, cluster)
        let (write, read) = (cluster.submit("SET qe 2", at: 1), cluster.submit("GET qe", at: 1))
        cluster.wait(ms: 30)
        #expect(cluster.clients[write].reply == nil)
        #expect(cluster.clients[read].reply == .bulk("2"))
    }

    @Test func `w=EACH is refused before storing if another region is full`() throws {
        let cluster = try makeCluster { $0.announcesSpace = true }
        for node in 5...6 { cluster[node].fullSinceNs = cluster.timeNs }
        for node in 1...6 { cluster.announceSpace(to: node) }
        cluster.wait(ms: 50)
        #expect(call("SET qe v", at: 1, cluster)?.errorLine?.outcome == .notDone)
        #expect(call("GET qe", at: 1, cluster) == .null)
        #expect(call("SET ql v", at: 1, cluster) == .ok)
    }

    @Test func `a corrupt copy of a local key is repaired from its own region`() throws {
        let cluster = try makeCluster()
        call("SET ql v", at: 1, cluster)
        cluster.wait(ms: 200)
        cluster.setCut(true, around: 1)
        cluster.stop(1)
        cluster[1].disk.tamper(key("ql")) { $0 = Disk.lostInBlock }
        cluster.start(1)
        cluster.wait(ms: 3000)
        var all = ConsistencyOverride()
        all.quorums.r = .all
        #expect(call("GET ql", at: 1, cluster, all) == .bulk("v"))
        cluster.wait(ms: 100)
        #expect(cluster[1].disk.records[key("ql")] == cluster[2].disk.records[key("ql")])
    }

    @Test func `numbers of primaries that overlap in one region overlap in all`() {
        let consistency = Consistency(r: 1, w: 1, pr: 1, pw: 3, timeoutMs: 1)
        let raised = consistency.spanning(6, eachRegionHaving: 3).among(6)
        #expect([raised.r, raised.w, raised.pr, raised.pw] == [1, 1, 4, 4])
    }

    @Test func `a transaction needs all replicas if one of its keys does`() throws {
        var (options, all) = (ClusterOptions(), Quorums())
        (options.regions, options.nodes) = (RegionLayout(sizes: [3, 3]), 6)
        (options.mode, all.w) = (.ordered, .all)
        let topology = try TopologyStore.shared.topology(options)
            .applying(.setKeyspace(prefix: [0x61], all), clusterIsEmpty: false)
        let rules = ConsistencyRules(settings: options.consistency, topology: topology)
        #expect(rules.strictest(ConsistencyOverride(), of: [[0x61], [0x62]]).w == .all)
    }
}
