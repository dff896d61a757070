internal import MartletAdmin
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlatform

extension NodeAdmin {
    func upgrade() throws(AdminError) -> UpgradeReport {
        let state = services.currentState
        let members = state.topology.activeMembers
        let latch = Latch<[NodeBuild?]>()
        services.mailboxes[0].send(
            .call { host in
                guard let control = host.shard?.control else { return }
                latch.open(members.map { control.build(of: $0.number) })
            })
        guard let builds = latch.wait(timeoutMs: Self.loopTimeoutMs) else {
            throw NodeServices.silent
        }
        let reachable = state.reachable
        return UpgradeReport(
            level: state.topology.featureLevel, highestLevel: .highest,
            members: zip(members, builds).map { member, build in
                UpgradeReport.Node(
                    number: member.number, peerAddress: member.peerAddress,
                    isReachable: member.number == number || reachable.contains(member.number),
                    build: build)
            })
    }

    func finalizeUpgrade() throws(AdminError) -> UpgradeReport {
        var report = try upgrade()
        guard report.level < report.highestLevel else { return report }
        if let obstacle = report.obstacle { throw .refused(obstacle) }
        try decide(.finalize(report.highestLevel))
        // The leader has heard from every member; their announcements may still be in flight.
        report.level = report.highestLevel
        for index in report.members.indices {
            report.members[index].build?.directoryLevel = report.highestLevel
        }
        return report
    }
}
