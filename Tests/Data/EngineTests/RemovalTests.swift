import MartletControlPlane
import MartletEssentials
import MartletMembership
import MartletPlacement
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// What is left of a cluster when members leave.
@Suite struct RemovalTests {
    @Test func `a voter that stays silent gives its seat to a learner`() throws {
        var options = Cluster.Options()
        options.nodes = 8
        let cluster = try Cluster(options)
        cluster.wait(ms: 20_000)
        let seated = try #require(cluster.governance.status(of: 1)?.voters)
        cluster.crash(Int(seated[6].rawValue), losesPower: false)
        cluster.wait(ms: 10_000)
        #expect(cluster.governance.status(of: 1)?.voters == seated)
        cluster.wait(ms: 20_000)
        let others = (1...8).map { cluster[$0].number }.filter { $0 != seated[6] }
        #expect(cluster.governance.status(of: 1)?.voters == others)
    }

    @Test(arguments: [1, 3])
    func `the only voter hands its vote to the node that replaces it`(n: Int) throws {
        var options = Cluster.Options()
        (options.nodes, options.n, options.comparesTrees) = (1, n, true)
        options.consistency = Consistency(r: 1, w: 1, timeoutMs: 1000)
        options.control.settleNs = 5_000_000_000
        let cluster = try Cluster(options)
        cluster.submit("SET key value", at: 1)
        cluster.wait(ms: 1000)
        cluster.addNode()
        cluster.governance.join(2, at: 1)
        cluster.wait(ms: 2000)
        cluster.governance.propose(.leave(cluster[1].description.id), at: 1)
        cluster.wait(ms: 60_000)
        let topology = try #require(cluster[2].process?.control.topology)
        #expect(topology.members.count == 1 && !topology.isMoving && !cluster.isBroken)
        #expect(cluster.governance.status(of: 2)?.voters == [cluster[2].number])
    }

    /// A witness has no partitions to hand over, so nothing else waits for the node that is down.
    @Test func `a leaving voter stays while the majority depends on it`() throws {
        let test = try SessionCluster {
            $0.regions = RegionLayout(sizes: [1, 1], hasWitness: true)
            ($0.comparesTrees, $0.control.settleNs) = (true, 0)
        }
        let cluster = test.cluster
        try test.ask("SET key value")
        cluster.wait(ms: 5000)
        cluster.crash(2, losesPower: false)
        cluster.wait(ms: 5000)
        cluster.governance.propose(.leave(cluster[3].description.id), at: 1)
        cluster.wait(ms: 10_000)
        #expect(cluster.governance.status(of: 1)?.leader != nil)
        #expect(cluster[1].process?.control.topology?.member(cluster[3].number)?.isLeaving == true)
        cluster.start(2)
        cluster.wait(ms: 30_000)
        #expect(cluster[1].process?.control.topology?.members.count == 2)
        #expect(!cluster.isBroken)
    }

    /// Found by the simulator: it had asked twice, and the second came when it had left again.
    @Test func `a late request to join does not let in again who has left`() throws {
        var options = Cluster.Options()
        options.nodes = 3
        let cluster = try Cluster(options)
        cluster.governance.propose(.leave(cluster[3].description.id), at: 1)
        cluster.wait(ms: 10_000)
        try #require(cluster[1].process?.control.topology?.members.count == 2)
        cluster.governance.propose(.join(cluster[3].description), at: 2)
        cluster.wait(ms: 10_000)
        #expect(cluster[1].process?.control.topology?.members.count == 2)
    }

    /// An admin's script may ask all that survive. Each would begin a log of its own.
    @Test func `of two that recover the members at once, one does`() throws {
        var options = Cluster.Options()
        options.nodes = 5
        let cluster = try Cluster(options)
        cluster.wait(ms: 20_000)
        #expect(cluster[1].process?.control.consensusStatus(now: cluster.now(1)).voters.count == 5)
        for index in 3...5 { cluster.crash(index, losesPower: false) }
        cluster.wait(ms: 20_000)
        let lost = (3...5).map { cluster[$0].number }
        for index in 1...2 {
            let id = ProposalID(rawValue: UInt64(1000 + index))
            cluster.governance.control(.recoveryWanted(id, lost: lost), at: index)
        }
        cluster.wait(ms: 20_000)
        let found = (1...2).compactMap { index in
            cluster[index].process.map {
                ($0.control.topology, $0.control.consensusStatus(now: cluster.now(index)))
            }
        }
        #expect(found.count == 2)
        #expect(found[0].0 == found[1].0)
        #expect(found[0].0?.activeMembers.count == 2)
        #expect(found.count { $0.1.isLeader } == 1)
        #expect(found[0].1.voters.count == 2)
    }

    /// Whoever is told that a member is gone ends it, perhaps at once, and everybody may restart
    /// then. Found by the simulator: what was left still needed the vote of the one that was gone.
    @Test(arguments: [1, 2]) func `nobody who is known to be gone is needed`(leaver: Int) throws {
        var options = Cluster.Options()
        options.nodes = 2
        let cluster = try Cluster(options)
        let other = 3 - leaver
        cluster.governance.propose(.leave(cluster[leaver].description.id), at: other)
        for _ in 0..<5000 where cluster[other].process?.control.topology?.members.count == 2 {
            cluster.wait(ms: 1)
        }
        #expect(cluster[other].process?.control.topology?.members.count == 1)

        cluster.crash(1, losesPower: false)
        cluster.crash(2, losesPower: false)
        cluster.start(other)
        var decisions: [Bool] = []
        cluster.observer = { if case .decided(_, let isMade) = $0 { decisions.append(isMade) } }
        cluster.governance.propose(.setKeyspace(prefix: [0x61], Quorums()), at: other)
        cluster.wait(ms: 10_000)
        #expect(decisions == [true])
        #expect(!cluster.isBroken)
    }
}
