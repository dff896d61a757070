import MartletConsensus
import MartletControlPlane
import MartletEssentials
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// A node that was admitted and never got the response.
@Suite struct ReadmissionTests {
    /// The restored voters wait for its answer, and it needs their response before it can give one.
    @Test(arguments: [1, 2], [false, true])
    func `it is readmitted without a leader while restored voters wait for it`(
        voters: Int, isInLogOnly: Bool
    ) throws {
        var options = Cluster.Options()
        options.nodes = voters
        let cluster = try Cluster(options)
        cluster.addNode()
        let joiner = voters + 1
        let earlier = cluster[1].disk.facts.topology
        let response = Network.Way(from: 1, to: joiner)
        cluster.network.rules[response] = .lose
        cluster.governance.join(joiner, at: 1)
        cluster.wait(ms: 4000)
        try #require(cluster.governance.status(of: 1)?.learners == [cluster[joiner].number])
        try #require(!cluster[joiner].isRunning)
        for voter in 1...voters { cluster.stop(voter) }
        for voter in 1...voters {
            var disk = cluster[voter].disk
            if isInLogOnly { disk.facts.topology = earlier }
            cluster.putBack(voter, to: disk)
            cluster.start(voter)
        }
        cluster.network.rules[response] = nil
        cluster.wait(ms: 3000)
        try #require(cluster.governance.status(of: 1)?.leader == nil)
        cluster.governance.join(joiner, at: 1)
        cluster.wait(ms: 8000)
        for node in 1...joiner {
            let status = try #require(cluster.governance.status(of: node))
            #expect(status.isSure && status.leader != nil)
        }
        #expect(!cluster.isBroken)
    }

    /// Node 2 has missed the promotion, and its restart has reset its commit index.
    @Test func `a wiped voter is not readmitted while the others can elect a leader`() throws {
        let cluster = try Cluster(ClusterOptions(nodes: 4))
        cluster.wait(ms: 3000)
        cluster.addNode()
        cluster.network.rules[.init(from: 1, to: 5)] = .lose
        cluster.governance.join(5, at: 1)
        cluster.wait(ms: 1000)
        try #require(cluster.governance.status(of: 2)?.learners == [cluster[5].number])
        cluster.stop(2)
        cluster.network.rules = [:]
        cluster.governance.join(5, at: 1)
        cluster.wait(ms: 4000)
        try #require(cluster.governance.status(of: 1)?.voters.count == 5)
        for node in [1, 3, 4, 5] { cluster.crash(node, losesPower: false) }
        cluster.putBack(3, to: cluster[3].disk)
        for node in [2, 3] { cluster.start(node) }
        var outcomes: [Bool] = []
        cluster.observer = { if case .decided(_, let isMade) = $0 { outcomes.append(isMade) } }
        cluster.governance.join(5, at: 2, as: cluster[5].description)
        cluster.wait(ms: 10_000)
        #expect(outcomes == [false])
    }
}
