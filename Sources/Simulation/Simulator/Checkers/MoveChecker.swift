internal import MartletCausality
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRecords

/// A partition goes on to its next stage only when no request from before the present one is under
/// way; and its newcomer is read only when it has, past an fsync, what any replica had as filling
/// began.
///
/// It looks when the first node hears of a step: a client would need much luck to notice either.
final class MoveChecker: Checker {
    let rule = Rule.moveStages
    private(set) var cases = 0

    private struct Write {
        let key: ObjectKey
        let dot: Dot
        let holder: NodeNumber
    }

    private var newest: Topology?
    /// What newcomers have to get. Looked up and never iterated.
    private var due: [PartitionID: [Write]] = [:]

    func observe(_ observation: Observation, in scene: Scene) {
        guard case .followed(_, let topology) = observation, topology.epoch > newest?.epoch ?? 0
        else { return }
        defer { newest = topology }
        guard let earlier = newest, earlier.epoch + 1 == topology.epoch,
            earlier.partitioning == topology.partitioning
        else { return due = [:] }
        for transfer in topology.transfers where transfer.since == topology.epoch {
            // A withdrawal reads the same replicas as before, and may pass over silent members.
            guard let before = earlier.transfer(of: transfer.partition), before.isCopying,
                before.isJoint, transfer.stage != .withdrawn
            else { continue }
            // So does the cancellation for a lost node, after which this is another transfer.
            if let node = before.newcomer, topology.standing(of: node) != .member { continue }
            checkDrained(before, topology, scene)
            if transfer.stage == .filling { noteDue(transfer.partition, topology, scene) }
            if transfer.stage == .serving { checkFilled(transfer, topology, scene) }
        }
    }

    private func checkDrained(_ before: Transfer, _ topology: Topology, _ scene: Scene) {
        for holder in topology.holders(of: before.partition) {
            let node = scene.cluster[Int(holder.rawValue)]
            // One that is behind a split tells of other partitions, and is waited for.
            let flights = (node.process?.shards ?? [])
                .filter { $0.topology.partitioning == topology.partitioning }
                .flatMap(\.plane.maintenanceStatus.flights)
            for (partition, epoch) in flights where partition == before.partition {
                cases += 1
                guard epoch < before.since else { continue }
                scene.fail(
                    self, "partition \(partition) advances while \(node.name) uses epoch \(epoch)")
            }
        }
    }

    private func noteDue(_ partition: PartitionID, _ topology: Topology, _ scene: Scene) {
        let keys = scene.history.keys.filter {
            topology.partitioning.partition(of: $0.position) == partition
                && topology.replicas(of: $0).transfer != nil
        }
        due[partition] = keys.flatMap { key in
            let primaries = topology.replicas(of: key).primaries
            return (scene.cluster.ledger.made[key] ?? []).flatMap { dot in
                func disk(_ node: NodeNumber) -> Disk { scene.cluster[Int(node.rawValue)].disk }
                let holders = primaries.filter { disk($0).isDurable(dot, of: key, orFor: []) }
                // A minority's intent is not chosen, and may be left behind.
                return holders.filter {
                    2 * holders.count > primaries.count || disk($0).hasMerged(dot, of: key)
                }.map { Write(key: key, dot: dot, holder: $0) }
            }
        }
    }
    private func checkFilled(_ transfer: Transfer, _ topology: Topology, _ scene: Scene) {
        guard let newcomer = transfer.newcomer else { return }
        let node = scene.cluster[Int(newcomer.rawValue)]
        for write in due[transfer.partition] ?? [] {
            guard topology.standing(of: write.holder) == .member,
                scene.damage.nodeCount(write.key, durableOnly: true) == 0
            else {
                scene.excuse(self, .copyLost)
                continue
            }
            guard !scene.cluster.buried(key: write.key).contains(write.dot),
                scene.madeSinceFlush(of: write.key).contains(write.dot)
            else { continue }
            cases += 1
            guard !node.disk.isDurable(write.dot, of: write.key, orFor: []) else { continue }
            if scene.excuses(self, .dotPruned, if: scene.mayBePruned(write.key)) { continue }
            let key = Text.show(write.key.bytes)
            scene.fail(self, "\(node.name) is read without what node \(write.holder) had of \(key)")
        }
    }
}
