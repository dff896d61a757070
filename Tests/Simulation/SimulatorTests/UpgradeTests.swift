import MartletControlPlane
import MartletEngine
import MartletMembership
import Testing

@testable import MartletSimulator

@Suite struct UpgradeTests {
    private let old = FeatureLevel.lowest

    /// Three nodes, of which the last runs the previous release.
    private func mixedCluster() throws -> Scene {
        var options = Cluster.Options()
        options.builds = [.highest, .highest, old]
        options.featureLevel = old
        let scene = Scene(try Cluster(options))
        let checker = LevelChecker()
        scene.cluster.observer = { [unowned scene] in checker.observe($0, in: scene) }
        return scene
    }

    private func restart(_ node: Int, with level: FeatureLevel, in cluster: Cluster) {
        cluster.install(level, on: node)
        cluster.start(node)
        cluster.wait(ms: 3000)
    }

    private func finalize(_ cluster: Cluster) -> [FeatureLevel?] {
        cluster.governance.propose(.finalize(.highest), at: 2)
        cluster.wait(ms: 1000)
        return cluster.nodes.map { $0.disk.facts.topology?.featureLevel }
    }

    @Test func `a directory from before finalization rejoins only with the new release`() throws {
        let scene = try mixedCluster()
        let cluster = scene.cluster
        #expect(finalize(cluster) == [old, old, old])
        #expect(cluster.nodes.allSatisfy { $0.disk.facts.directoryLevel == old })
        let backup = cluster[3].disk
        restart(3, with: .highest, in: cluster)
        #expect(finalize(cluster) == [.highest, .highest, .highest])

        cluster.stop(3)
        cluster.putBack(3, to: backup)
        restart(3, with: old, in: cluster)
        #expect(cluster[3].disk.facts.topology?.featureLevel == old)
        restart(3, with: .highest, in: cluster)
        #expect(cluster[3].disk.facts.topology?.featureLevel == .highest)
        #expect(cluster[3].disk.facts.directoryLevel == .highest)
        #expect(scene.findings == [])
    }

    @Test func `a node that is downgraded during its join stays out until it is upgraded`() throws {
        let scene = try mixedCluster()
        let cluster = scene.cluster
        restart(3, with: .highest, in: cluster)
        #expect(finalize(cluster) == [.highest, .highest, .highest])
        cluster.addNode()
        cluster.governance.join(4, at: 1)
        restart(4, with: old, in: cluster)
        #expect(cluster[1].disk.facts.topology?.members.count == 4)

        cluster.governance.join(4, at: 1)
        cluster.wait(ms: 3000)
        #expect(!cluster[4].isRunning)

        cluster.install(.highest, on: 4)
        cluster.governance.join(4, at: 1)
        cluster.wait(ms: 3000)
        #expect(cluster[4].isRunning)
        #expect(scene.findings == [])
    }

    @Test func `the checker sees a level that reaches an old node`() throws {
        let scene = try mixedCluster()
        let cluster = scene.cluster
        let topology = try #require(cluster[1].disk.facts.topology)
        let finalized = try topology.applying(.finalize(.highest), clusterIsEmpty: false)
        cluster.mail.send(.topology(finalized), to: 3, from: 1)
        cluster.wait(ms: 100)
        #expect(scene.findings.first?.checker == Rule.levelsHold.rawValue)
    }
}
