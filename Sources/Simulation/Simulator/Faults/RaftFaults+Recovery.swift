internal import MartletConsensus
internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership

extension RaftFaults {
    func endFaults() {
        for node in cluster.nodes { cluster[node.index].traps = [] }
        while let way = blocks.popFirst() { cluster.network.rules[way] = nil }
        while let node = slowed.popFirst() { cluster[node].diskSlowness = 1 }
    }

    /// All requested joins and removals complete, and the members agree.
    func awaitAgreement() {
        guard letNewcomerIn(), removeLeavers() else { return }
        scene.wait(.availability, msMax: Self.changeMsMax) {
            areAgreed ? nil : "no agreement: \(cluster.nodes.map(describe))"
        }
    }

    private func letNewcomerIn() -> Bool {
        guard newcomer != nil else { return true }
        return scene.retry("a join", msMax: Self.changeMsMax, request: askForNewcomer) {
            self.noteArrival()
            return self.newcomer == nil
        }
    }

    private func removeLeavers() -> Bool {
        for leaver in leavers {
            guard let admin = drawStaying() else { return false }
            let id = cluster[leaver].description.id
            let isGone = scene.retry("a removal", msMax: Self.changeMsMax) {
                self.remove(leaver, at: admin)
            } until: {
                let topology = self.cluster[admin].process?.control.topology
                return topology?.member(id: id) == nil
            }
            guard isGone else { return false }
            cluster.crash(leaver, losesPower: false)
            cluster[leaver].isRetired = true
        }
        return true
    }

    /// Whether all follow one leader and one topology, have all that is in its log, and the voters
    /// are who they should be.
    private var areAgreed: Bool {
        let staying = cluster.nodes.filter { !$0.isRetired }
        let statuses = staying.compactMap { cluster.governance.status(of: $0.index) }
        let epochs = staying.flatMap { $0.process?.shards.map(\.plane.epoch) ?? [] }
        guard let one = statuses.first, statuses.count == staying.count, one.leader != nil,
            Set(epochs).count == 1
        else { return false }
        return one.voters.count == min(staying.count, Electorate.votersMax)
            && one.voters.count + one.learners.count == staying.count
            && statuses.allSatisfy {
                $0.term == one.term && $0.leader == one.leader && $0.voters == one.voters
                    && $0.lastIndex == one.lastIndex && $0.commitIndex == one.lastIndex
            }
    }

    private func describe(_ node: Machine) -> String {
        guard let status = cluster.governance.status(of: node.index) else {
            return "\(node.name) is down"
        }
        let epoch = node.process?.control.topology?.epoch ?? 0
        return "\(node.name): term \(status.term), leader \(status.leader?.description ?? "none"), "
            + "voters \(status.voters), learners \(status.learners), "
            + "\(status.commitIndex) of \(status.lastIndex), epoch \(epoch)"
    }
}
