internal import MartletMembership

/// A node takes itself for one that has forgotten dots only where its disk has lost something: for
/// each time all its keys go on under new actors.
final class ActorChecker: Checker {
    let rule = Rule.actorChanges
    private(set) var cases = 0
    /// Doubts that flushes have still to bring about: one for each shard. By node; looked up and
    /// never iterated.
    private var due: [Int: Int] = [:]
    /// Nodes that get keys which they may have had before. Looked up and never iterated.
    private var filled: Set<Int> = []

    func observe(_ observation: Observation, in scene: Scene) {
        switch observation {
        case .stored: cases += 1
        case .flushed(let node, _, _, _) where scene.cluster[node].isRunning:
            due[node, default: 0] += 1
        case .ended(let node):
            due[node] = nil
            filled.remove(node)
        case .started(let node): note(scene.cluster[node].disk.facts.topology, at: node, scene)
        case .followed(let node, let topology): note(topology, at: node, scene)
        case .doubted(let node):
            if let count = due[node], count > 0 {
                due[node] = count - 1
                return
            }
            guard !filled.contains(node) else { return scene.excuse(self, .partitionReceived) }
            // Even a disk without keys knew which actors its node had used.
            guard !scene.damage.nodes.contains(node), !scene.cluster[node].wasRestored else {
                return scene.excuse(self, .copyLost)
            }
            let name = scene.cluster[node].name
            scene.fail(self, "\(name) changed its actors without a loss of data")
        default: break
        }
    }

    private func note(_ topology: Topology?, at node: Int, _ scene: Scene) {
        let number = scene.cluster[node].number
        if topology?.transfers.contains(where: { $0.newcomer == number }) == true {
            filled.insert(node)
        }
    }
}
