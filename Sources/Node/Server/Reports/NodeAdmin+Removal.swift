internal import MartletAdmin
internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletPlatform

extension NodeAdmin {
    /// The control plane gives a change up sooner, and says why.
    private static let removalTimeoutMs: UInt64 = 20_000
    private static let lostLog = Loss(
        .data,
        "topology changes stored only by the lost voters are lost: the latest changes to members, "
            + "keyspaces and addresses, and flushes")

    func planRemoval(
        _ removal: Removal, of words: [String]
    ) throws(AdminError) -> RemovalReport {
        var report = try assess(removal, of: words)
        if removal == .forget, report.obstacle == nil { report.obstacle = try lackOfVoters() }
        return report
    }

    /// Why no change can be made now. Only for dry runs: a real one waits a while for a leader.
    func lackOfVoters() throws(AdminError) -> String? {
        guard let consensus = try consensus(), consensus.leader == nil else { return nil }
        let reachable = services.reachability.current.reachable
        let count = consensus.voters.count { $0 == number || reachable.contains($0) }
        guard count <= consensus.voters.count / 2 else { return nil }
        return "no majority of the voters can be reached: \(count) of \(consensus.voters.count). "
            + "If the others are permanently lost, see 'martletctl help recover'"
    }

    private func assess(_ removal: Removal, of words: [String]) throws(AdminError) -> RemovalReport
    {
        let state = services.currentState
        let members = try members(words, state.topology)
        let consensus = try consensus()
        var report = RemovalReport(
            nodes: nodes(members, state.topology), epoch: state.topology.epoch, isMade: false,
            obstacle: obstacle(to: removal, members, state, consensus),
            consequences: consequences(of: removal, members, state.topology, consensus))
        let change = TopologyChange.forget(members.map(\.id))
        report.losses = losses(by: [change]) + (removal == .recover ? [Self.lostLog] : [])
        report.warnings = warnings(about: change)
        return report
    }

    func remove(_ removal: Removal, _ words: [String]) throws(AdminError) -> RemovalReport {
        var report = try assess(removal, of: words)
        if let obstacle = report.obstacle { throw .refused(obstacle) }
        let members = try members(words, services.reachability.current.topology)
        let latch = Latch<String?>()
        services.mailboxes[0].send(
            .call { host in
                guard let control = host.shard?.control else { return }
                switch removal {
                case .forget:
                    control.propose(.forget(members.map(\.id))) { latch.open($0) }
                case .recover:
                    control.recover(without: members.map(\.number)) { latch.open($0) }
                }
            })
        guard let answer = latch.wait(timeoutMs: Self.removalTimeoutMs) else {
            throw NodeServices.silent
        }
        if let reason = answer {
            let isStuck = try consensus()?.leader == nil && removal == .forget
            let advice =
                ". If a majority of the voters is lost, or was restored from backups and cannot "
                + "vote yet, see 'martletctl help recover'"
            throw .refused(isStuck ? reason + advice : reason)
        }
        report.isMade = true
        report.epoch = services.reachability.current.topology.epoch
        return report
    }

    private func consensus() throws(AdminError) -> ConsensusStatus? {
        let readings = try services.collect(timeoutMs: Self.loopTimeoutMs) {
            $0.control?.consensus
        }
        return readings.compactMap { $0 }.first
    }

    // MARK: Who

    /// Nodes are named by their numbers, or by their ids.
    func members(_ words: [String], _ topology: Topology) throws(AdminError) -> [Member] {
        guard !words.isEmpty else { throw .refused("no nodes given: specify their numbers or ids") }
        guard words.count <= TopologyChange.forgottenMax else {
            throw .refused("at most \(TopologyChange.forgottenMax) nodes at once")
        }
        var members: [Member] = []
        for word in words {
            let number = UInt16(word).map { NodeNumber(rawValue: $0) }
            let found = topology.members.first {
                $0.number == number || $0.id.description == word.lowercased()
            }
            guard let found else {
                let isGone = number.map { topology.standing(of: $0) == .removed } ?? false
                throw .refused("node \(word) is not a member" + (isGone ? " any more" : ""))
            }
            if !members.contains(found) { members.append(found) }
        }
        return members.sorted { $0.number < $1.number }
    }

    private func nodes(_ members: [Member], _ topology: Topology) -> [RemovalReport.RemovedMember] {
        members.map { member in
            RemovalReport.RemovedMember(
                number: Int(member.number.rawValue), id: member.id.description,
                peerAddress: member.peerAddress, vnodes: vnodes(of: [member], topology))
        }
    }

    /// Places that these members have in the table.
    private func vnodes(of members: [Member], _ topology: Topology) -> Int {
        topology.partitioning.all.reduce(0) { count, partition in
            count
                + topology.placement.replicas(of: partition).count { replica in
                    members.contains { $0.number == replica }
                }
        }
    }

    // MARK: Whether

    /// What this node can say before anybody else is asked.
    private func obstacle(
        to removal: Removal, _ members: [Member], _ state: Reachability.State,
        _ consensus: ConsensusStatus?
    ) -> String? {
        if members.contains(where: { $0.number == number }) {
            return "node \(number) received this request and cannot remove itself: stop "
                + "it and use another node's admin port"
        }
        let reachable = state.reachable
        for member in members where reachable.contains(member.number) {
            return "node \(member.number) is reachable: stop it first, or decommission it "
                + "with 'martletctl leave'"
        }
        guard let consensus else { return "the node is starting or stopping" }
        let voters = consensus.voters
        let left = voters.filter { voter in !members.contains { $0.number == voter } }
        switch removal {
        case .forget: return quorumLoss(by: [.forget(members.map(\.id))])?.description
        case .recover:
            // Restored voters may not count. The control plane knows which.
            guard consensus.isSure, left.count > voters.count / 2 else { return nil }
            return "a majority of the voters remains without them (\(left.count) of "
                + "\(voters.count)): start those, and use 'martletctl forget'"
        }
    }

    // MARK: What it costs

    private func consequences(
        of removal: Removal, _ members: [Member], _ topology: Topology,
        _ consensus: ConsensusStatus?
    ) -> [String] {
        let isOne = members.count == 1
        let numbers = members.map(\.number.description).joined(separator: ", ")
        let who = (isOne ? "Node " : "Nodes ") + numbers
        let it = isOne ? "it" : "they"
        var texts = [
            "\(who) \(isOne ? "is" : "are") refused from now on: if restarted, \(it) "
                + "\(isOne ? "exits" : "exit") on contact with any member. Rejoining requires "
                + "an empty data directory.",
            "Writes that only \(it) \(isOne ? "has" : "have") acknowledged are lost: those at "
                + "w = 1, and those whose other replicas are also lost.",
        ]
        let emptied = removal == .forget ? topology.regions(emptiedWithout: members) : []
        texts += emptied.map {
            "Region \($0) is removed, and w=EACH no longer waits for it. Writes that it had not "
                + "yet sent to another region are lost. Its vnodes are dropped, not copied."
        }
        if removal == .forget, let warning = topology.layoutWarning(without: members) {
            texts.append("Afterwards \(warning).")
        }
        let placed = vnodes(of: members.filter { !emptied.contains($0.region) }, topology)
        let places = topology.partitioning.count * topology.placement.replicaCount
        switch removal {
        case .forget where placed == 0: texts.append("No vnodes need to be reassigned.")
        case .forget:
            texts.append(
                "\(placed) of \(places) vnodes are reassigned and copied from the "
                    + "remaining replicas: until then \(isOne ? "it stays" : "they stay") listed "
                    + "as lost. 'martletctl transfers' shows the progress.")
        case .recover:
            texts.append(
                "The lost nodes must stay off or isolated permanently: until they contact a "
                    + "survivor, they can run as a separate cluster.")
            if placed > 0 {
                texts.append(
                    "Nothing is moved: their \(placed) vnodes count as unreachable "
                        + "until 'martletctl forget' reassigns them. Until then, requests fail "
                        + "where fewer than r or w replicas are left, "
                        + "except for reads and plain SETs with lower quorums.")
            }
        }
        let voters = consensus?.voters ?? []
        let left = voters.filter { voter in !members.contains { $0.number == voter } }
        if left.count < voters.count, !left.isEmpty {
            texts.append(
                "Of \(voters.count) voters \(left.count) \(left.count == 1 ? "is" : "are") left: "
                    + "\((left.count - 1) / 2) of them may fail.")
        }
        return texts
    }
}
