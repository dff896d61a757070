import MartletConsensus
import MartletControlPlane
import MartletEssentials
import MartletInjection
import MartletMembership
import MartletObjects
import MartletPlacement
import MartletRESP
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// A restored directory neither loses the cluster's values nor brings purged ones back. Each test
/// also runs with the injected bug that removes its protection, and must then see the damage.
@Suite struct RollbackTests {
    private static let keys = (0..<24).map { "k\($0)" }

    private func makeCluster(nodes: Int, _ adjust: (inout Cluster.Options) -> Void = { _ in })
        throws -> Cluster
    {
        var options = Cluster.Options()
        options.nodes = nodes
        options.comparesTrees = true
        options.confirmsEpoch = true
        options.purgeRestMs = 500
        adjust(&options)
        let cluster = try Cluster(options)
        cluster.wait(ms: 3000)
        return cluster
    }

    private func run(_ command: (String) -> String, at node: Int, _ cluster: Cluster) {
        for key in Self.keys { cluster.submit(command(key), at: node) }
        cluster.wait(ms: 300)
    }

    private func backUp(_ node: Int, _ cluster: Cluster) -> Disk {
        var disk = cluster[node].disk
        _ = disk.sync(.max)
        return disk
    }

    /// How many of the keys have a value on each of the first three nodes.
    private func values(_ cluster: Cluster) -> [Int] {
        (1...3).map { node in
            Self.keys.count {
                cluster.held(ObjectKey(Array($0.utf8)), by: node)?.hasValue ?? false
            }
        }
    }

    private func wait(_ cluster: Cluster, until isDone: () -> Bool) throws {
        for _ in 0..<600 where !isDone() { cluster.wait(ms: 100) }
        try #require(isDone())
    }

    private func growToThree(_ cluster: Cluster) throws {
        for index in 2...3 {
            cluster.addNode()
            cluster.governance.join(index, at: 1)
            try wait(cluster) {
                cluster[index].isRunning && cluster[1].disk.facts.topology?.isMoving == false
                    && !cluster.mayChange
            }
        }
        cluster.wait(ms: 2000)
        // The restored node will be the majority of a log of its own.
        cluster.agreement.isSuspended = true
    }

    @Test func `a snapshot from the moment of the first join brings no purged value back`() throws {
        let cluster = try makeCluster(nodes: 1)
        run({ "SET \($0) v" }, at: 1, cluster)
        let lone = cluster[1].disk.facts.topology
        cluster.addNode()
        cluster.governance.join(2, at: 1)
        cluster.settle()
        // The log has the join, and the stored topology does not yet.
        var backup = backUp(1, cluster)
        backup.facts.topology = lone
        try wait(cluster) {
            cluster[2].disk.keys.count == Self.keys.count
                && cluster[1].disk.facts.topology?.isMoving == false
        }
        cluster.agreement.isSuspended = true
        run({ "DEL \($0)" }, at: 1, cluster)
        try wait(cluster) { cluster.nodes.allSatisfy(\.disk.keys.isEmpty) }
        for node in 1...2 { cluster.stop(node) }
        cluster.putBack(1, to: backup)
        cluster[1].disk.facts.isRestored = false
        for node in 1...2 {
            cluster.start(node)
            cluster.wait(ms: 6000)
        }
        run({ "GET \($0)" }, at: 1, cluster)
        #expect(cluster[2].disk.keys.allSatisfy { cluster.held($0, by: 2)?.hasValue != true })
    }

    /// Three nodes that have purged the keys, and a backup of node 3 that has their values.
    private func purged() throws -> (Cluster, Disk) {
        let cluster = try makeCluster(nodes: 3)
        run({ "SET \($0) v" }, at: 1, cluster)
        let backup = backUp(3, cluster)
        run({ "DEL \($0)" }, at: 1, cluster)
        try wait(cluster) { cluster.nodes.allSatisfy { $0.disk.records.isEmpty } }
        for node in 1...3 { cluster.stop(node) }
        return (cluster, backup)
    }

    @Test(arguments: [(InjectedBug?.none, true), (.none, false), (.trustsBeingAlone, true)])
    func `a former single node that starts first takes nothing from the others`(
        bug: InjectedBug?, isNoticed: Bool
    ) throws {
        try injecting(bug) {
            let cluster = try makeCluster(nodes: 1)
            cluster.submit("SET other 1", at: 1)
            cluster.wait(ms: 100)
            let backup = backUp(1, cluster)
            try growToThree(cluster)
            run({ "SET \($0) v" }, at: 2, cluster)
            for node in 1...3 { cluster.stop(node) }
            cluster.putBack(1, to: backup)
            cluster[1].disk.facts.isRestored = isNoticed
            cluster.start(1)
            cluster.wait(ms: 2500)
            run({ "SET {\($0)}gone 1" }, at: 1, cluster)
            run({ "DEL {\($0)}gone" }, at: 1, cluster)
            cluster.wait(ms: 5000)
            #expect(cluster[1].disk.tombstones.isEmpty != (isNoticed && bug == .none))
            for step in [cluster.start, cluster.stop, cluster.start] {
                step(2)
                cluster.wait(ms: 2000)
            }
            cluster.start(3)
            cluster.wait(ms: 15_000)
            #expect(values(cluster) == (bug == .none ? [24, 24, 24] : [0, 0, 0]))
            #expect(bug != .none || cluster[1].disk.gaps.isEmpty)
        }
    }

    @Test(arguments: [InjectedBug?.none, .trustsOldPlacement])
    func `a former single node brings no purged key back`(bug: InjectedBug?) throws {
        try injecting(bug) {
            let cluster = try makeCluster(nodes: 1)
            run({ "SET \($0) v" }, at: 1, cluster)
            let backup = backUp(1, cluster)
            try growToThree(cluster)
            run({ "DEL \($0)" }, at: 2, cluster)
            try wait(cluster) { cluster.nodes.allSatisfy { $0.disk.records.isEmpty } }
            cluster.stop(1)
            cluster.putBack(1, to: backup)
            cluster.start(1)
            cluster.wait(ms: 15_000)
            #expect((values(cluster) == [0, 0, 0]) == (bug == .none))
        }
    }

    @Test func `a former single node that has split its partitions exits when it meets the others`()
        throws
    {
        let cluster = try makeCluster(nodes: 1)
        run({ "SET \($0) v" }, at: 1, cluster)
        let backup = backUp(1, cluster)
        try growToThree(cluster)
        for node in 1...3 { cluster.stop(node) }
        cluster.putBack(1, to: backup)
        cluster.start(1)
        cluster.wait(ms: 6000)
        let count = 2 * cluster.partitioning.count
        cluster.governance.propose(.split(partitions: count), at: 1)
        try wait(cluster) { cluster[1].disk.facts.topology?.partitioning.count == count }
        for node in 2...3 { cluster.start(node) }
        try wait(cluster) { !cluster[1].isRunning }
        #expect(cluster[2].disk.facts.topology?.members.count == 3)
    }

    /// Replicas compare keys by short digests, which are equal for one pair of states in 4,096.
    @Test func `no old increment returns into a key that was purged and created again`() throws {
        let cluster = try makeCluster(nodes: 3)
        let keys = (0..<10_000).map { "c\($0)" }
        func all(_ command: (String) -> String) {
            for key in keys { cluster.submit(command(key), at: 1) }
            cluster.wait(ms: 500)
        }
        all { "INCRBY \($0) 1" }
        let backup = backUp(3, cluster)
        all { "DEL \($0)" }
        try wait(cluster) { cluster.nodes.allSatisfy { $0.disk.records.isEmpty } }
        all { "INCRBY \($0) 10" }
        cluster.stop(3)
        cluster.putBack(3, to: backup)
        cluster.start(3)
        try wait(cluster) { cluster[3].disk.gaps.isEmpty }
        let wrong = keys.filter {
            cluster.held(ObjectKey(Array($0.utf8)), by: 3)?.visible(nowMs: 0)?.bytes
                != Array("10".utf8)
        }
        #expect(wrong == [])
    }

    @Test func `a restored single node that lets a member in is the cluster`() throws {
        let cluster = try makeCluster(nodes: 1)
        run({ "SET \($0) v" }, at: 1, cluster)
        cluster.stop(1)
        cluster.putBack(1, to: cluster[1].disk)
        cluster.start(1)
        cluster.wait(ms: 5000)
        #expect(cluster.ask("GET k1", at: 1) == .bulk(Array("v".utf8)))
        try growToThree(cluster)
        #expect(values(cluster) == [24, 24, 24])
        #expect(cluster[1].disk.gaps.isEmpty)
    }

    @Test(arguments: [InjectedBug?.none, .trustsOldPlacement])
    func `partitions given after the backup are not answered for`(bug: InjectedBug?) throws {
        try injecting(bug) {
            let cluster = try makeCluster(nodes: 4)
            cluster.submit("SET other 1", at: 1)
            cluster.wait(ms: 100)
            let backup = backUp(1, cluster)
            cluster.governance.propose(.leave(cluster[4].description.id), at: 1)
            try wait(cluster) {
                (1...3).allSatisfy { cluster[$0].disk.facts.topology?.members.count == 3 }
            }
            cluster.stop(4)
            cluster.stop(3)
            run({ "SET \($0) v" }, at: 1, cluster)
            for node in 1...2 { cluster.stop(node) }
            cluster.putBack(1, to: backup)
            for node in [1, 3] { cluster.start(node) }
            cluster.wait(ms: 5000)
            let reads = Self.keys.map { cluster.submit("GET \($0)", at: 3) }
            cluster.wait(ms: 2000)
            #expect(reads.contains { cluster.clients[$0].reply == .null } == (bug != .none))
            cluster.start(2)
            try wait(cluster) { values(cluster) == [24, 24, 24] && cluster[1].disk.gaps.isEmpty }
        }
    }

    @Test(arguments: [InjectedBug?.none, .stopsAskingForCuts])
    func `an unnoticed old disk that starts first brings nothing back`(bug: InjectedBug?) throws {
        try injecting(bug) {
            let (cluster, backup) = try purged()
            let facts = cluster[3].disk.facts
            cluster[3].disk = backup
            cluster[3].disk.facts = facts
            cluster.start(3)
            cluster.wait(ms: 3000)
            for node in 1...2 { cluster.start(node) }
            cluster.wait(ms: 15_000)
            #expect(values(cluster) == (bug == .none ? [0, 0, 0] : [24, 24, 24]))
        }
    }

    @Test(arguments: [InjectedBug?.none, .keepsUnreadable])
    func `a key that one replica cannot read is judged by another`(bug: InjectedBug?) throws {
        try injecting(bug) {
            let (cluster, backup) = try purged()
            for (place, key) in Self.keys.enumerated() {
                cluster[1 + place % 2].disk.tamper(ObjectKey(Array(key.utf8))) {
                    $0 = Disk.lostInBlock
                }
            }
            cluster.putBack(3, to: backup)
            for node in 1...3 { cluster.start(node) }
            cluster.wait(ms: 20_000)
            #expect((values(cluster)[2] == 0) == (bug == .none))
            #expect(bug != .none || cluster[3].disk.gaps.isEmpty)
        }
    }

    @Test func `a founder whose log was salvaged waits for the members that it forgot`() throws {
        let cluster = try makeCluster(nodes: 1)
        var salvaged = cluster[1].disk.facts.consensus
        try growToThree(cluster)
        for node in 1...3 { cluster.stop(node) }
        salvaged.doubt()
        cluster[1].disk.facts.consensus = salvaged
        cluster.start(1)
        cluster.wait(ms: 15_000)
        #expect(cluster.governance.status(of: 1)?.isLeader == false)
        for node in 2...3 { cluster.start(node) }
        try wait(cluster) {
            cluster.governance.status(of: 1).map { $0.isSure && $0.voters.count == 3 } ?? false
        }
    }

    @Test func `a restored only voter waits for a member that is no learner yet`() throws {
        let cluster = try makeCluster(nodes: 1)
        cluster.addNode()
        cluster.governance.join(2, at: 1)
        try wait(cluster) { cluster[1].disk.facts.topology?.members.count == 2 }
        var backup = backUp(1, cluster)
        let log = backup.facts.consensus
        backup.facts.consensus = RaftStored(
            ballot: log.ballot, snapshot: log.snapshot,
            entries: Array(log.entries.prefix { $0.payload.electorate == nil }))
        let lastIndex = try #require(backup.facts.consensus.entries.last?.index)
        try #require(lastIndex >= backup.facts.topology?.epoch ?? .max)
        cluster.agreement.isSuspended = true
        for node in 1...2 where cluster[node].isRunning { cluster.stop(node) }
        cluster.putBack(1, to: backup)
        cluster.start(1)
        cluster.wait(ms: 15_000)
        #expect(cluster.governance.status(of: 1)?.isLeader == false)
    }

    @Test func `an empty partition regains its watermark after an unnoticed rollback`() throws {
        let cluster = try makeCluster(nodes: 2) { $0.n = 2 }
        var empty = backUp(1, cluster)
        run({ "SET \($0) v" }, at: 1, cluster)
        let full = backUp(2, cluster)
        run({ "DEL \($0)" }, at: 1, cluster)
        try wait(cluster) { cluster.members.allSatisfy { $0.disk.keys.isEmpty } }
        cluster.stop(1)
        empty.facts = cluster[1].disk.facts
        cluster[1].disk = empty
        cluster.start(1)
        cluster.wait(ms: 15_000)
        cluster.stop(2)
        cluster.putBack(2, to: full)
        cluster.start(2)
        cluster.wait(ms: 15_000)
        #expect(cluster.members.allSatisfy { $0.disk.gaps.isEmpty && $0.disk.keys.isEmpty })
    }

    @Test func `the topology can change again after every log has lost its entries`() throws {
        let cluster = try makeCluster(nodes: 1)
        var salvaged = cluster[1].disk.facts.consensus
        try growToThree(cluster)
        for node in 1...3 { cluster.stop(node) }
        salvaged.doubt()
        for node in 1...3 {
            cluster[node].disk.facts.consensus = node == 1 ? salvaged : .empty
        }
        for node in 1...3 { cluster.start(node) }
        cluster.wait(ms: 15_000)
        cluster.governance.propose(.replicate(n: 2), at: 1)
        try wait(cluster) { cluster.members.allSatisfy { $0.disk.facts.topology?.n == 2 } }
    }

    @Test func `the only voter is restored while its first other member is joining`() throws {
        let cluster = try makeCluster(nodes: 1) { $0.control.settleNs = nil }
        run({ "SET \($0) v" }, at: 1, cluster)
        let backup = backUp(1, cluster)
        cluster.addNode()
        cluster.governance.join(2, at: 1)
        try wait(cluster) { cluster.governance.status(of: 2)?.voters == [cluster[1].number] }
        cluster.wait(ms: 2000)
        cluster.agreement.isSuspended = true
        cluster.stop(1)
        cluster.putBack(1, to: backup)
        cluster.start(1)
        cluster.wait(ms: 500)
        // A server fetches it when the other node connects.
        let current = try #require(cluster[2].disk.facts.topology)
        cluster.governance.control(.received(.topology(current), from: cluster[2].number), at: 1)
        try wait(cluster) {
            cluster[1].disk.facts.topology?.members.count == 2
                && cluster.governance.status(of: 1)?.isLeader == true
        }
    }

    @Test func `the last copy is read before the other replicas drop theirs`() throws {
        let cluster = try makeCluster(nodes: 3)
        run({ "SET \($0) v" }, at: 1, cluster)
        cluster.stop(1)
        for key in Self.keys {
            cluster[1].disk.tamper(ObjectKey(Array(key.utf8))) { $0 = Disk.lostInBlock }
        }
        cluster.start(1)
        cluster.wait(ms: 3000)
        cluster.governance.propose(.replicate(n: 1), at: 2)
        try wait(cluster) {
            cluster[2].disk.facts.topology.map { $0.n == 1 && !$0.isMoving } ?? false
        }
        let reads = Self.keys.map { cluster.submit("GET \($0)", at: 2) }
        cluster.wait(ms: 2000)
        #expect(reads.allSatisfy { cluster.clients[$0].reply == .bulk(Array("v".utf8)) })
    }

    @Test func `two replicas that missed a purge are not held up by a corrupt third`() throws {
        let cluster = try makeCluster(nodes: 3)
        for command in ["SET {t}live v", "SET {t}dead v", "DEL {t}dead"] {
            cluster.submit(command, at: 1)
            cluster.wait(ms: 50)
        }
        let earlier = [backUp(2, cluster), backUp(3, cluster)]
        try wait(cluster) { cluster.nodes.allSatisfy { $0.disk.keys.count == 1 } }
        for node in 1...3 { cluster.stop(node) }
        for (node, disk) in zip(2...3, earlier) {
            let facts = cluster[node].disk.facts
            cluster.putBack(node, to: disk)
            cluster[node].disk.facts = facts
        }
        cluster[1].disk.tamper(ObjectKey(Array("{t}live".utf8))) { $0 = Disk.lostInBlock }
        for node in 1...3 { cluster.start(node) }
        cluster.wait(ms: 20_000)
        #expect(cluster.nodes.allSatisfy { $0.disk.gaps.isEmpty })
        let reads = (1...3).map { cluster.submit("GET {t}live", at: $0) }
        cluster.wait(ms: 3000)
        #expect(reads.allSatisfy { cluster.clients[$0].reply == .bulk(Array("v".utf8)) })
    }

    private func status(_ node: Int, _ cluster: Cluster) throws -> MaintenanceStatus {
        try #require(cluster[node].process).shards[0].plane.maintenanceStatus
    }

    /// The first replica of `{t}k` cannot read it, and the second is restored from before a purge.
    private func restoreBesideCorrupt(wasPurged: Bool) throws -> (
        Cluster, ObjectKey, corrupt: Int, restored: Int
    ) {
        let cluster = try makeCluster(nodes: 3) { $0.n = 2 }
        let key = ObjectKey(Array("{t}k".utf8))
        let (corrupt, restored) = (cluster.replicas(of: key)[0], cluster.replicas(of: key)[1])
        for name in ["{t}k", "{t}dead", "{t}live"] { cluster.submit("SET \(name) v", at: 1) }
        cluster.wait(ms: 50)
        let backup = backUp(restored, cluster)
        cluster.submit("DEL {t}dead", at: 1)
        if wasPurged { cluster.submit("DEL {t}k", at: 1) }
        try wait(cluster) { cluster[corrupt].disk.keys.count == (wasPurged ? 1 : 2) }
        for node in [corrupt, restored] { cluster.stop(node) }
        cluster.putBack(restored, to: backup)
        cluster[corrupt].disk.tamper(key) { $0 = Disk.lostInBlock }
        cluster.start(corrupt)
        let partition = cluster.partitioning.partition(of: key.position)
        cluster.post(.corruptionFound([partition], keys: []), to: corrupt, shard: 0)
        cluster.wait(ms: 1000)
        cluster.start(restored)
        cluster.wait(ms: 10_000)
        return (cluster, key, corrupt, restored)
    }

    /// So neither keeping nor dropping the restored copy is safe.
    @Test func `a purged key and a live one look the same behind a corrupt block`() throws {
        let (purged, key, corrupt, restored) = try restoreBesideCorrupt(wasPurged: true)
        let (live, _, _, _) = try restoreBesideCorrupt(wasPurged: false)
        let partition = live.partitioning.partition(of: key.position)
        for (node, peer) in [(corrupt, restored), (restored, corrupt)] {
            let (left, right) = (try status(node, purged), try status(node, live))
            let root = try #require(left.root(of: partition, with: live[peer].number))
            #expect(root == right.root(of: partition, with: live[peer].number))
            #expect(left.watermarkMs(at: key.position) == right.watermarkMs(at: key.position))
            for key in purged[node].disk.keys + live[node].disk.keys {
                #expect(purged[node].disk.records[key] == live[node].disk.records[key])
            }
        }
    }

    @Test func `a restored replica is verified once the other can read the key again`() throws {
        let (cluster, key, corrupt, restored) = try restoreBesideCorrupt(wasPurged: false)
        let record = cluster[restored].disk.records[key]
        cluster.stop(corrupt)
        cluster[corrupt].disk.tamper(key) { $0 = record }
        cluster.start(corrupt)
        try wait(cluster) { cluster[restored].disk.gaps.isEmpty }
        #expect(try status(restored, cluster).undecidedPartitions.isEmpty)
        #expect(cluster.ask("GET {t}k", at: restored) == .bulk(Array("v".utf8)))
    }

    @Test(arguments: [false, true])
    func `a restored replica beside a corrupt one waits to be rebuilt`(wasPurged: Bool) throws {
        let (cluster, key, corrupt, restored) = try restoreBesideCorrupt(wasPurged: wasPurged)
        let partition = cluster.partitioning.partition(of: key.position)
        #expect(try status(restored, cluster).undecidedPartitions == [partition])
        #expect(cluster[restored].disk.gaps.count == 1)
        #expect(cluster.held(key, by: restored)?.hasValue == true)
        cluster.governance.propose(.replicate(n: 3), at: corrupt)
        cluster.wait(ms: 3000)
        cluster.stop(restored)
        cluster.wipe(restored)
        cluster.start(restored)
        try wait(cluster) {
            cluster[corrupt].disk.facts.topology.map { $0.n == 3 && !$0.isMoving } ?? false
        }
        let reads = ["GET {t}k", "GET {t}live"].map { cluster.submit($0, at: corrupt) }
        cluster.wait(ms: 2000)
        #expect(reads.map { cluster.clients[$0].reply } == [.null, .bulk(Array("v".utf8))])
    }

    /// The replica has missed the purge of the old value, and has the write after it.
    @Test(arguments: [true, false])
    func `an old value beside a new one is undecided unless it has expired`(hasExpired: Bool) throws
    {
        let cluster = try makeCluster(nodes: 2) { $0.n = 2 }
        let key = ObjectKey(Array("k".utf8))
        cluster.submit(hasExpired ? "SET k v PX 1" : "SET k v", at: 1)
        cluster.wait(ms: 50)
        cluster.sweepAll()
        cluster.wait(ms: 50)
        var object = try #require(cluster.held(key, by: 2))
        try #require(object.hasValue != hasExpired)
        let backup = backUp(2, cluster)
        if !hasExpired { cluster.submit("DEL k", at: 1) }
        try wait(cluster) { cluster[1].disk.keys.isEmpty }
        #expect(cluster.ask("INCR k", at: 1) == .integer(1))
        _ = object.merge(try #require(cluster.held(key, by: 1)))
        for node in 1...2 { cluster.stop(node) }
        cluster.putBack(2, to: backup)
        cluster[2].disk.tamper(key) { $0 = object.encoded() }
        cluster[1].disk.tamper(key) { $0 = Disk.lostInBlock }
        for node in 1...2 { cluster.start(node) }
        cluster.wait(ms: 10_000)
        #expect(cluster[2].disk.gaps.isEmpty == hasExpired)
        if hasExpired { #expect(cluster.ask("GET k", at: 1) == .bulk(Array("1".utf8))) }
    }

    @Test func `a key that no other replica can read keeps its partition unverified`() throws {
        let (cluster, backup) = try purged()
        let key = ObjectKey(Array("k1".utf8))
        for node in 1...2 { cluster[node].disk.tamper(key) { $0 = Disk.lostInBlock } }
        cluster.putBack(3, to: backup)
        for node in 1...3 { cluster.start(node) }
        cluster.wait(ms: 20_000)
        #expect(values(cluster) == [0, 0, 1])
        #expect(cluster[3].disk.gaps.count == 1)
        let reads = (1...3).map { cluster.submit("GET k1", at: $0) }
        cluster.wait(ms: 3000)
        #expect(reads.allSatisfy { cluster.clients[$0].reply?.isError == true })
    }

    /// The other members have promised to hold writes for a change of an empty cluster's placement.
    /// So has node 3, but its directory is from before that.
    @Test func `a restored member takes no write while the others hold theirs`() throws {
        func acknowledged() throws -> [Int] {
            let cluster = try makeCluster(nodes: 3) { $0.n = 1 }
            let disk = backUp(3, cluster)
            let key = try #require(
                Self.keys.first { cluster.replicas(of: ObjectKey(Array($0.utf8))) == [3] })
            cluster.crash(3, losesPower: false)
            cluster.putBack(3, to: disk)
            return [true, false].map { areHeld in
                for node in [1, 2] { cluster.post(.writesHeld(areHeld), to: node, shard: 0) }
                if areHeld { cluster.start(3) }
                cluster.wait(ms: 3000)
                let number = cluster.submit("SET \(key) v", at: 3)
                cluster.wait(ms: 1500)
                return cluster.clients[number].reply == .ok ? 1 : 0
            }
        }
        #expect(try acknowledged() == [0, 1])
        #expect(try injecting(.confirmsHeldEpoch, acknowledged) == [1, 1])
    }
}
