internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRecords

/// The decision of a local transaction is coordinated in the region that its key names, as long as
/// that has a replica. A commit in one region and an abort in another would both succeed.
///
/// It looks at the locking rounds: a client would need much luck to notice.
final class DecisionChecker: Checker {
    let rule = Rule.decisionsStay
    private(set) var cases = 0

    func observe(_ observation: Observation, in scene: Scene) {
        guard case .lockedSystemKey(let node, let key, let topology) = observation,
            key.bytes.starts(with: TransactionID.regionalDecisions),
            case let number = key.bytes[TransactionID.regionalDecisions.count],
            let region = topology.regions.all.first(where: { $0.number == number }),
            topology.replicas(of: key).primaries.contains(where: {
                topology.member($0)?.region == region.name
            })
        else { return }
        cases += 1
        guard scene.cluster[node].description.site.region != region.name else { return }
        scene.fail(self, "\(scene.cluster[node].name) coordinates a decision of \(region.name)")
    }
}
