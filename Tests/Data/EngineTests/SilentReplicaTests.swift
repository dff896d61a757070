import MartletEssentials
import MartletMembership
import MartletPlacement
import MartletRESP
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// Commands whose quorum needs replicas that are paused or cut off.
@Suite struct SilentReplicaTests {
    private static let commands = ["INCR a", "SET b 1", "GET c", "LPUSH d x", "DEL e"]

    private static func makeCluster(
        nodes: Int = 3, mode: ConsistencyMode = .ordered, inFlightMax: Int = 65_536
    ) throws -> Cluster {
        var options = ClusterOptions(seed: 1, hasDetectors: true)
        (options.nodes, options.mode, options.inFlightMax) = (nodes, mode, inFlightMax)
        (options.mode, options.consistency.stallMs) = (.ordered, 15_000)
        let cluster = try Cluster(options)
        cluster.wait(ms: 3000)
        return cluster
    }

    /// Submits the commands at the start of the outage, and again when the peers count as dead.
    @Test(
        arguments: [(3, ConsistencyMode.ordered), (3, .available), (5, .ordered)], [false, true])
    func `commands outlast ten seconds without peers`(
        shape: (nodes: Int, mode: ConsistencyMode), isCut: Bool
    ) throws {
        let cluster = try Self.makeCluster(nodes: shape.nodes, mode: shape.mode)
        for peer in 2...shape.nodes {
            if isCut { cluster.mail.cut(1, peer, refuses: false) } else { cluster.pause(peer) }
        }
        var numbers = Self.commands.map { cluster.submit($0, at: 1) }
        cluster.wait(ms: 8000)
        numbers += Self.commands.map { cluster.submit($0, at: 1) }
        cluster.wait(ms: 2000)
        for peer in 2...shape.nodes {
            if isCut { cluster.mail.heal(1, peer) } else { cluster.resume(peer) }
        }
        cluster.wait(ms: 4000)
        for number in numbers { #expect(cluster.clients[number].reply?.isError == false) }
        #expect(cluster.clients[numbers[Self.commands.count]].reply == .integer(2))
    }

    @Test(arguments: [ConsistencyMode.ordered, .available])
    func `a write whose connections break is sent again`(mode: ConsistencyMode) throws {
        let cluster = try Self.makeCluster(mode: mode)
        for peer in 2...3 { cluster.network.rules[Network.Way(from: 1, to: peer)] = .lose }
        let number = cluster.submit("SET a 1", at: 1)
        cluster.wait(ms: 100)
        cluster.network.rules = [:]
        for peer in 2...3 { cluster.mail.cut(1, peer, refuses: false) }
        cluster.wait(ms: 9000)
        for peer in 2...3 { cluster.mail.heal(1, peer) }
        cluster.wait(ms: 4000)
        #expect(cluster.clients[number].reply == .ok)
    }

    @Test func `the wait ends, and later commands then fail at once`() throws {
        let cluster = try Self.makeCluster()
        for peer in 2...3 { cluster.mail.cut(1, peer, refuses: false) }
        let first = cluster.submit("INCR a", at: 1)
        cluster.wait(ms: 15_500)
        #expect(cluster.clients[first].reply == nil)
        cluster.wait(ms: 1000)
        let second = cluster.submit("INCR a", at: 1)
        cluster.wait(ms: 20)
        for number in [first, second] {
            #expect(cluster.clients[number].reply?.errorLine?.outcome == .notDone)
        }
    }

    @Test func `only half of a shard's commands wait`() throws {
        let cluster = try Self.makeCluster(inFlightMax: 20)
        for peer in 2...3 { cluster.mail.cut(1, peer, refuses: false) }
        let numbers = (0..<30).map { cluster.submit("GET {a}\($0)", at: 1) }
        cluster.wait(ms: 100)
        #expect(numbers.count { cluster.clients[$0].reply == nil } == 10)
    }

    @Test func `the locks of a closed connection end with it`() throws {
        let cluster = try Self.makeCluster()
        // The first node grants a lock, and never hears of its round again.
        cluster.network.rules[Network.Way(from: 1, to: 3)] = .lose
        _ = cluster.submit("LPOP q", at: 3)
        cluster.wait(ms: 20)
        let link = Connection(opener: 3, shard: 0, generation: 0).link
        let number = cluster.submit("LPOP q", at: 2)
        cluster.wait(ms: 20)
        #expect(cluster.clients[number].reply == nil)
        cluster.post(.acceptedLinkClosed(link), to: 1, shard: 0)
        cluster.wait(ms: 20)
        #expect(cluster.clients[number].reply == .null)
    }
}
