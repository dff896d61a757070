internal import MartletEngine
internal import MartletPlacement

/// Every queue stays within its bound, and nothing is left in any of them in the end.
final class BoundChecker: Checker {
    let rule = Rule.queuesBounded
    private(set) var cases = 0
    private let requestsMax: Int

    /// Transactions and recoveries have a reserve.
    init(_ plan: Plan) {
        let hasReserve =
            plan.workloads != nil || plan.regions != nil || plan.options.mode == .ordered
            || plan.pipelines != nil
        requestsMax = (hasReserve ? 2 : 1) * plan.options.inFlightMax
    }

    func observe(_ observation: Observation, in scene: Scene) {
        switch observation {
        case .sampled: checkBounds(scene)
        case .healed: checkLeaks(scene)
        default: break
        }
    }

    private func checkBounds(_ scene: Scene) {
        let options = scene.cluster.options
        let cacheBytesMax = options.cacheBytesMax
        for node in scene.cluster.nodes {
            for shard in node.process?.shards ?? [] {
                if shard.plane.inFlightCount > 0 || shard.pass.heldCount > 0 { cases += 1 }
                check("requests", shard.plane.inFlightCount, requestsMax, node, scene)
                check("parked", shard.plane.parkedCount, options.parkedMax, node, scene)
                // What is not written yet cannot be evicted.
                guard !node.isDiskHeld, cacheBytesMax >= Self.cacheBytesRelevant else {
                    scene.excuse(self, .cachePinned)
                    continue
                }
                check("cache", shard.plane.cacheBytes, 2 * cacheBytesMax, node, scene)
            }
        }
    }

    /// In a smaller cache, what is in use may be more than the bound.
    private static let cacheBytesRelevant = 1 << 16

    private func check(_ what: String, _ count: Int, _ most: Int, _ node: Machine, _ scene: Scene) {
        if count > most { scene.fail(self, "\(node.name): \(count) \(what), bound \(most)") }
    }

    private func isVerified(_ node: Machine) -> Bool {
        (node.process?.shards ?? []).allSatisfy { $0.plane.readUnverifiedCount() == 0 }
    }

    private func checkLeaks(_ scene: Scene) {
        // Without trees a copied disk stays unverified, and the janitor's sweep retries for ever.
        guard scene.cluster.options.comparesTrees || scene.cluster.nodes.allSatisfy(isVerified)
        else { return scene.excuse(self, .unverifiedReplica) }
        for node in scene.cluster.nodes {
            for shard in node.process?.shards ?? [] {
                for part in shard.plane.leftovers {
                    scene.fail(self, "\(node.name) is left with \(part)")
                }
                let (running, parked) = (shard.plane.inFlightCount, shard.plane.parkedCount)
                guard running > 0 || parked > 0 || shard.pass.heldCount > 0 else { continue }
                let text = "requests \(running), parked \(parked), held \(shard.pass.heldCount)"
                scene.fail(self, "\(node.name) is left with \(text)")
            }
        }
    }
}
