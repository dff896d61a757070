import MartletCommands
import MartletEssentials
import MartletInjection
import MartletMembership
import MartletObjects
import MartletPlacement
import MartletRESP
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletPeerProtocol
@testable import MartletSimulator

/// Others hold a partition from now on, while clients are at work.
@Suite struct PartitionChangeTests {
    /// Commands on keys of other partitions, or of the one that moves, at all nodes in turn.
    private struct Clients {
        let cluster: Cluster
        let keys: [String]
        private(set) var numbers: [UInt64] = []

        init(_ cluster: Cluster, _ keys: [String]) {
            self.cluster = cluster
            self.keys = keys
        }

        mutating func work(ms: Int) {
            for _ in 0..<ms {
                for node in 1...cluster.nodes.count {
                    let key = keys[numbers.count % keys.count]
                    let text =
                        numbers.count % 3 == 0 ? "GET \(key)" : "SET \(key) v\(numbers.count)"
                    numbers.append(cluster.submit(text, at: node))
                }
                cluster.wait(ms: 1)
            }
        }

        var failures: [Reply?] {
            numbers.map { cluster.clients[$0].reply }.filter {
                if case .error = $0 { true } else { $0 == nil }
            }
        }
    }

    private let moved = PartitionID(rawValue: 17)

    private func makeCluster() throws -> Cluster {
        var options = Cluster.Options()
        options.nodes = 5
        let cluster = try Cluster(options)
        cluster.profile.messageMs = 3
        return cluster
    }

    @Test func `a pipeline keeps its order while its node ceases to be a primary`() throws {
        var options = Cluster.Options()
        (options.nodes, options.comparesTrees) = (4, true)
        let cluster = try Cluster(options)
        cluster.profile.messageMs = 3
        cluster.wait(ms: 3000)
        let names = (0..<100).map { Array("k\($0)".utf8) }
        let key = try #require(names.first { cluster.replicas(of: ObjectKey($0)).contains(4) })
        let connection = try #require(cluster.connect(to: 4, loop: 0))
        cluster.governance.propose(.leave(cluster[4].description.id), at: 1)
        let partition = try #require(cluster[4].disk.facts.topology).partitioning
            .partition(of: ObjectKey(key).position)
        let first = cluster.clients.requests.count
        func isPrimary() -> Bool {
            cluster[4].disk.facts.topology?.placement.replicas(of: partition)
                .contains(cluster[4].number) ?? false
        }
        var left = 20
        for tag in 0..<30_000 where left > 0 {
            cluster.send([(tag: tag, words: [Array("INCR".utf8), key])], on: connection)
            cluster.wait(ms: 1)
            if !isPrimary() { left -= 1 }
        }
        try #require(left == 0)
        cluster.wait(ms: 200)
        let replies = cluster.clients.requests[first...].map(\.reply)
        #expect(replies.indices.filter { replies[$0] != .integer(Int64($0 + 1)) } == [])
    }

    private func keys(_ partitioning: Partitioning, inMoved isMoved: Bool) -> [String] {
        (0..<5000).lazy.map { "k\($0)" }.filter {
            let position = ObjectKey(Array($0.utf8)).position
            return (partitioning.partition(of: position) == moved) == isMoved
        }.prefix(50).map { $0 }
    }

    /// Each node hears of it at another moment, so that requests meet both topologies on their way.
    private func move(_ cluster: Cluster, _ clients: inout Clients) throws -> Topology {
        var topology = try #require(cluster[1].process?.shards[0].topology)
        for _ in 0..<6 {
            let holders = topology.placement.replicas(of: moved)
            let others = topology.members.map(\.number).filter { !holders.contains($0) }
            topology = topology.giving(moved, to: others + holders.prefix(holders.count - 2))
            for node in [3, 1, 5, 2, 4] {
                for shard in 0..<cluster.shardCount(node) {
                    cluster.post(.topologyAdopted(topology), to: node, shard: shard)
                }
                clients.work(ms: 2)
            }
        }
        return topology
    }

    private func sum(_ cluster: Cluster, _ path: KeyPath<ShardCounters, UInt64>) -> UInt64 {
        (1...cluster.nodes.count).reduce(0) { sum, node in
            let shards = cluster[node].process?.shards ?? []
            return sum + shards.reduce(0) { $0 + $1.plane.counters[keyPath: path] }
        }
    }

    @Test func `requests about other partitions go on undisturbed`() throws {
        let cluster = try makeCluster()
        let partitioning = try #require(cluster[1].process?.shards[0].topology.partitioning)
        var clients = Clients(cluster, keys(partitioning, inMoved: false))
        clients.work(ms: 50)
        _ = try move(cluster, &clients)
        clients.work(ms: 50)
        cluster.wait(ms: 50)
        #expect(clients.failures.isEmpty)
        // None was refused by a replica, and none begun a second time.
        #expect(sum(cluster, \.refusals) == 0)
        #expect(sum(cluster, \.quorumFailures) == 0)
        let writes = clients.numbers.indices.count { $0 % 3 != 0 }
        #expect(sum(cluster, \.writes) == UInt64(writes))
        #expect(sum(cluster, \.reads) == UInt64(clients.numbers.count - writes))
    }

    @Test func `requests about the partition itself begin anew under its new replicas`() throws {
        let cluster = try makeCluster()
        let partitioning = try #require(cluster[1].process?.shards[0].topology.partitioning)
        let keys = keys(partitioning, inMoved: true)
        var clients = Clients(cluster, keys)
        clients.work(ms: 20)
        let topology = try move(cluster, &clients)
        cluster.wait(ms: 1500)
        // Of a write that some replica has already it is told that it may have been made.
        #expect(clients.failures.allSatisfy { $0 == CoordinationError.abandoned })
        #expect(clients.failures.count < clients.numbers.count / 4)
        #expect(sum(cluster, \.refusals) > 0)
        let last = cluster.submit("SET \(keys[0]) last", at: 1)
        cluster.wait(ms: 50)
        #expect(cluster.clients[last].reply == .ok)
        let key = ObjectKey(Array(keys[0].utf8))
        let copies = topology.placement.replicas(of: moved).map { number in
            let node = Int(number.rawValue)
            let shard = cluster.sharding(of: node).shard(of: key.position)
            return cluster[node].process?.shards[shard].plane.cached(key)
        }
        #expect(copies.allSatisfy { $0?.hasValue ?? false && $0 == copies[0] })
    }

    /// What replicas confirm that hold the key no more counts for nothing; with the deliberate bug
    /// it does, and this would show it.
    @Test(arguments: [InjectedBug?.none, .keepsOldReplicas])
    func `a write does not count on who holds the key no more`(bug: InjectedBug?) throws {
        try injecting(bug) {
            var options = Cluster.Options()
            options.nodes = 5
            var replica = try Replica(options: options)
            replica.openLinks()
            let table = replica.topology.placement
            let own = NodeNumber(rawValue: 1)
            let partition = try #require(
                table.partitioning.all.first { table.replicas(of: $0).contains(own) })
            let key = try #require(
                (0..<5000).lazy.map { "k\($0)" }.first {
                    table.partitioning.partition(of: ObjectKey(Array($0.utf8)).position)
                        == partition
                })
            replica.request(key, .set([1]), w: 2, timeoutMs: 1000)
            replica.load()
            replica.commit()
            #expect(replica.replies == [])
            let id = try #require(
                replica.plane.coordination.writes.rounds.ids.first)
            let earlier = table.replicas(of: partition).filter { $0 != own }
            let others = replica.topology.members.map(\.number).filter {
                !table.replicas(of: partition).contains($0)
            }
            replica.apply(.topologyAdopted(replica.topology.giving(partition, to: [own] + others)))
            for node in earlier {
                replica.answer(.wrote(id: id, isDurable: true), from: node.rawValue)
            }
            #expect(replica.replies == [bug == .none ? CoordinationError.abandoned : .ok])
        }
    }
}
