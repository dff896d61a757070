internal import MartletControlPlane
internal import MartletEssentials
internal import MartletMembership

/// A node that is in contact with a peer never declares it dead, whatever it hears from others.
final class ContactChecker: Checker {
    let rule = Rule.contactOutweighsRumours
    private(set) var cases = 0
    /// A suspect is pinged in each of its last two periods.
    private static let contactNs: UInt64 = 1_000_000_000
    /// The members that each node knows, and since when. Looked up and never iterated.
    private var known: [Int: (members: [NodeNumber], sinceNs: UInt64)] = [:]

    func observe(_ observation: Observation, in scene: Scene) {
        switch observation {
        case .followed(let node, let topology):
            let members = topology.activeMembers.map(\.number)
            if known[node]?.members != members { known[node] = (members, scene.cluster.timeNs) }
        case .declaredDead(let peer, let node): check(peer, by: node, scene)
        default: break
        }
    }

    private func check(_ peer: Int, by node: Int, _ scene: Scene) {
        let cluster = scene.cluster
        let sinceNs = cluster.timeNs - min(cluster.timeNs, Self.contactNs)
        cases += 1
        // A detector ignores the probes of a node that it does not know as a member.
        guard let topology = cluster[peer].process?.control.topology,
            [node, peer].allSatisfy({ topology.standing(of: cluster[$0].number) == .member }),
            known[peer]?.sinceNs ?? 0 <= sinceNs,
            cluster.outages.parts(during: sinceNs...cluster.timeNs, among: [node, peer]).isEmpty
        else { return }
        scene.fail(
            self, "\(cluster[node].name) declares \(cluster[peer].name) dead, but has reached it")
    }
}
