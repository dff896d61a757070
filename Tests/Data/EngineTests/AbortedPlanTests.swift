import MartletCommands
import MartletControlPlane
import MartletEssentials
import MartletMembership
import MartletPlacement
import MartletRESP
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// An abort on whole nodes. `AbortTests` has more plans, on the topology alone.
@Suite struct AbortedPlanTests {
    private static let keys = (0..<24).map { "k\($0)" }

    /// Sends a command for each key, which needs all of its primaries.
    private func askAll(_ command: (String) -> String, _ cluster: Cluster) -> [Reply?] {
        var wanted = ConsistencyOverride()
        for name in [Quorums.Name.r, .w, .pr, .pw] { wanted.quorums[name] = .all }
        let numbers = Self.keys.map { cluster.submit(command($0), at: 1, wanted) }
        cluster.wait(ms: 2000)
        return numbers.map { cluster.clients[$0].reply }
    }

    @Test(arguments: [Transfer.Stage.announced, .filling, .serving])
    func `an abort restores all quorums while the joining node is down`(stage: Transfer.Stage)
        throws
    {
        var options = ClusterOptions(seed: 1, hasDetectors: true, comparesTrees: true)
        (options.mode, options.control.settleNs) = (.ordered, 0)
        options.profile = FaultProfile(
            messageMs: 3, passMs: 1, loadMs: 0, syncMs: 3, keepsOrder: true)
        let cluster = try Cluster(options)
        var topology: Topology? { cluster[1].disk.facts.topology }
        cluster.wait(ms: 3000)
        #expect(askAll({ "SET \($0) a" }, cluster).allSatisfy { $0 == .ok })
        cluster.addNode()
        cluster.governance.join(4, at: 1)
        let isReached = cluster.wait(msMax: 20_000, stepMs: 1) {
            cluster[4].isRunning && topology?.transfers.contains { $0.stage == stage } == true
        }
        try #require(isReached)
        cluster.crash(4, losesPower: false)
        let plan = try #require(topology?.plan)
        cluster.governance.propose(.steer(.abort, plan: plan.number), at: 1)
        let isUndone = cluster.wait(msMax: 30_000) {
            topology?.plan?.isAborted != false
                && topology?.transfers.contains(where: \.isJoint) == false
        }
        try #require(isUndone)
        cluster.wait(ms: 500)
        #expect(askAll({ "APPEND \($0) b" }, cluster).allSatisfy { $0 == .integer(2) })
        cluster.start(4)
        try #require(cluster.wait(msMax: 60_000) { topology?.members.count == 3 })
        #expect(askAll({ "GET \($0)" }, cluster).allSatisfy { $0 == .bulk("ab") })
    }
}
