internal import MartletEngine
internal import MartletMembership

/// Everybody is answered: within the request's time while faults last, unless the node ends or
/// stands still; and once everything is healed, the cluster comes to rest within a bound.
final class LivenessChecker: Checker {
    let rule = Rule.allAnswered
    private(set) var cases = 0
    /// Past the time that a request may take: for the disk to take the answer's store.
    private static let graceNs: UInt64 = 2_000_000_000
    /// How long a command on a global key may be in line, behind rounds that each cross the WAN,
    /// and how long a pop may wait to learn its outcome.
    private static let longWaitNs: UInt64 = 15_000_000_000

    func observe(_ observation: Observation, in scene: Scene) {
        switch observation {
        case .answered: cases += 1
        case .sampled: checkOpen(scene)
        case .healed:
            let count = scene.cluster.clients.openCount
            if count > 0 { scene.fail(self, "\(count) requests were never answered") }
        default: break
        }
    }

    private func checkOpen(_ scene: Scene) {
        let cluster = scene.cluster
        for number in cluster.clients.open {
            let request = cluster.clients[number]
            let node = cluster[request.node]
            let isStill = node.isPaused || node.isStalled
            guard !isStill, !node.isDiskHeld, node.diskSlowness == 1 else {
                scene.excuse(self, .nodeStalled)
                continue
            }
            let sinceNs = max(request.atNs, scene.lastResumeNs)
            let timeoutNs = UInt64(request.consistency.waitMs) * 1_000_000
            guard cluster.timeNs > sinceNs + timeoutNs + Self.graceNs else { continue }
            if cluster.timeNs <= sinceNs + timeoutNs + Self.longWaitNs,
                isInGlobalLine(number, scene) || isPopInDoubt(request.words, at: node)
            {
                continue
            }
            let text = scene.history.operation(number)?.text ?? "request \(number)"
            scene.fail(self, "\(text) waits at \(node.name) past its timeout")
        }
    }

    /// A pop that may have taken an element has no deadline.
    private func isPopInDoubt(_ words: [[UInt8]], at node: Machine) -> Bool {
        ["LPOP", "RPOP", "SPOP", "ZPOPMIN", "ZPOPMAX"].contains { words[0] == Array($0.utf8) }
            && node.process?.shards.contains { $0.plane.leftovers.contains("doubts") } == true
    }

    private func isInGlobalLine(_ number: UInt64, _ scene: Scene) -> Bool {
        guard scene.cluster.options.regions != nil, let operation = scene.history.operation(number)
        else { return false }
        return scene.cluster.epochs.topologies(since: operation).contains {
            !$0.isLocal(operation.key)
        }
    }
}
