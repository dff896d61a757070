internal import MartletConsensus
internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletRESP
internal import MartletSessions

/// Control planes: their messages, and that nothing follows a topology before it is stored.
struct Governance {
    let cluster: Cluster

    func control(_ event: ControlPlane.Event, at index: Int) {
        guard let process = cluster[index].process else { return }
        var effects: [ControlPlane.Effect] = []
        let now = cluster.now(index)
        process.control.apply(event, now: now, into: &effects)
        process.controlQueue.append(effects)
        runControlEffects(index)
    }

    private func runControlEffects(_ index: Int) {
        while let effect = cluster[index].process?.controlQueue.next() {
            guard cluster.step(index) else { return }
            carryOut(effect, index)
        }
    }

    private func carryOut(_ effect: ControlPlane.Effect, _ index: Int) {
        var name: String { cluster[index].name }
        switch effect {
        case .send(let node, let message):
            if case .consensus(let message) = message {
                cluster.agreement.note(
                    message, from: index, stored: cluster[index].disk.facts.consensus)
            }
            cluster.mail.send(message, to: Int(node.rawValue), from: index)
        case .answer(let link, let message):
            let connection = Connection(link)
            cluster.mail.sendAnswer(
                .control(message.encoded()), from: index, shard: 0, on: connection)
        case .persist(let write):
            cluster[index].process?.persisting = write
            cluster.plan(
                .persisted(node: index, life: cluster[index].life),
                inNs: cluster.random.durationNs(
                    upToMs: cluster.profile.syncMs * cluster[index].diskSlowness))
        case .raiseDirectory(let level): raiseDirectory(to: level, at: index)
        case .rollBack: rollBack(index)
        case .store(let topology):
            if topology.flushStamp > cluster[index].disk.facts.topology?.flushStamp ?? .max {
                cluster[index].disk.facts.flushBegun = topology.flushStamp
            }
            cluster[index].disk.facts.topology = topology
            cluster.observer?(.followed(node: index, topology))
            planStored(index)
        case .adopt(let topology):
            cluster.trace.note(.control, name, "adopt epoch \(topology.epoch)")
            cluster[index].process?.adopting = topology.epoch
            cluster[index].process?.book.update(topology)
            adopt(level: topology.featureLevel, at: index)
            for shard in 0..<cluster.shardCount(index) {
                cluster.post(.topologyAdopted(topology), to: index, shard: shard)
            }
        case .holdWrites(let areHeld): holdWrites(areHeld, at: index)
        case .promise(let preparation):
            cluster[index].disk.facts.promise = preparation
            planStored(index)
        case .inspect(let preparation):
            cluster[index].process?.inspections.append(preparation)
            checkInspections(index)
        case .gather(let node):
            guard let shards = cluster[index].process?.shards else { return }
            var progress = shards[0].plane.maintenanceStatus.moveProgress
            for shard in shards.dropFirst() {
                progress.join(shard.plane.maintenanceStatus.moveProgress)
            }
            for host in cluster[index].process?.sessions.hosts ?? [] {
                progress = host.desk.holdingBack(progress)
            }
            control(.gathered(progress, for: node), at: index)
        case .accepted(let id):
            cluster.trace.note(.control, name, "change \(id.rawValue) is made")
            cluster.observer?(.decided(id, isMade: true))
        case .refused(let id, let reason):
            cluster.trace.note(.control, name, "change \(id.rawValue) is refused: \(reason)")
            if reason.hasPrefix("flushed, but") { cluster.observer?(.flushedBut(id)) }
            cluster.observer?(.decided(id, isMade: false))
        case .report(let text): cluster.trace.note(.control, name, "\(text)")
        case .diverged(let reason):
            cluster.trace.note(.control, name, "\(reason)")
            cluster.crash(index, losesPower: false)
        case .observed(let observation):
            guard let status = status(of: index) else { return }
            cluster.agreement.note(
                observation, by: index, status, stored: cluster[index].disk.facts.consensus)
            if case .applied = observation, status.leader == cluster[index].number {
                cluster.spring(.commit, at: index)
            }
        }
    }

    private func rollBack(_ index: Int) {
        guard let topology = cluster[index].disk.facts.topology else { return }
        cluster[index].disk.openGaps(topology)
        cluster[index].wasFoundRolledBack = true
        for shard in 0..<cluster.shardCount(index) {
            cluster.post(.rolledBack, to: index, shard: shard)
        }
        planStored(index)
    }

    private func planStored(_ index: Int) {
        cluster.plan(
            .topologyStored(node: index, life: cluster[index].life),
            inNs: cluster.random.durationNs(
                upToMs: cluster.profile.syncMs * cluster[index].diskSlowness))
    }

    func holdWrites(_ areHeld: Bool, at index: Int) {
        for shard in 0..<cluster.shardCount(index) {
            cluster.post(.writesHeld(areHeld), to: index, shard: shard)
        }
    }

    func persisted(_ index: Int) {
        finishRaising(index)
        if let write = cluster[index].process?.persisting { persist(write, index) }
        cluster[index].process?.persisting = nil
        cluster[index].process?.controlQueue.persisted()
        runControlEffects(index)
    }

    /// The write has reached the disk.
    func persist(_ write: RaftWrite, _ index: Int) {
        let number = cluster[index].number
        if write.appended.contains(where: { $0.payload.electorate?.voters == [number] }) {
            cluster[index].soleVoterNs = cluster.timeNs
        }
        cluster.observer?(.persisted(node: index, write))
        let before = cluster[index].disk.facts.consensus
        cluster[index].disk.facts.consensus.apply(write)
        cluster.agreement.note(
            write, by: index, before: before, after: cluster[index].disk.facts.consensus)
    }

    func status(of index: Int) -> ConsensusStatus? {
        cluster[index].process?.control.consensusStatus(now: cluster.now(index))
    }

    func topologyStored(_ index: Int) {
        cluster[index].process?.controlQueue.followed()
        runControlEffects(index)
    }

    /// Lets the first voters make the others voters, too.
    func formElectorate() {
        let wanted = cluster.voterCount
        for _ in 0..<100 {
            let statuses = cluster.nodes.indices.compactMap { status(of: $0 + 1) }
            if statuses.allSatisfy({ $0.leader != nil && $0.voters.count == wanted }) { break }
            cluster.wait(ms: 100)
        }
        _ = cluster.trace.take()
    }

    /// Goes on once every shard serves by the new topology, and what it drops is gone durably.
    func checkAdoption(_ index: Int) {
        guard let process = cluster[index].process, let epoch = process.adopting,
            process.shards.allSatisfy({ $0.plane.epoch >= epoch && $0.changes.isEmpty })
        else { return }
        guard process.unwritten.isEmpty, cluster[index].disk.unsynced.isEmpty else {
            return cluster.sync(index)
        }
        cluster[index].process?.adopting = nil
        cluster[index].process?.controlQueue.followed()
        runControlEffects(index)
    }

    /// Answers the authority once no client's write is under way. Held commands do not count.
    func checkInspections(_ index: Int) {
        guard let process = cluster[index].process, !process.inspections.isEmpty else { return }
        let occupancy = process.shards.map(\.plane.occupancy).max()
        let isEmpty = occupancy != .locked && cluster[index].disk.records.isEmpty
        guard
            !isEmpty
                || occupancy != .writing && process.unwritten.isEmpty
                    && process.shards.allSatisfy(\.isIdle)
        else { return }
        let inspections = process.inspections
        process.inspections = []
        for preparation in inspections {
            control(.inspected(preparation, isEmpty: isEmpty), at: index)
        }
    }

    /// - Parameter mayBeMade: false for a change that has to be refused.
    func propose(_ change: TopologyChange, at index: Int, mayBeMade: Bool = true) {
        let id = cluster.drawProposalID()
        cluster.observer?(.proposed(id, change, mayBeMade: mayBeMade))
        control(.proposed(id, change), at: index)
    }

    /// Somebody proposes other voters to a node that may lead.
    func propose(_ electorate: Electorate, at index: Int) {
        var effects: [ControlPlane.Effect] = []
        cluster[index].process?.control.propose(electorate, now: cluster.now(index), into: &effects)
        cluster[index].process?.controlQueue.append(effects)
        runControlEffects(index)
    }

    /// A node that is no member asks `seed` to let it in.
    ///
    /// - Parameter stranger: what a process says that was started in the place of a member, on
    ///   another disk: it has to be refused.
    func join(_ index: Int, at seed: Int, as stranger: MemberDescription? = nil) {
        let id = ProposalID(
            joiningUpTo: cluster[index].highestLevel, random: cluster.drawProposalID().rawValue)
        let description = stranger ?? cluster[index].description
        cluster.observer?(.proposed(id, .join(description), mayBeMade: stranger == nil))
        let message = ControlMessage.joinRequest(id, description)
        cluster.trace.note(.control(message.encoded()), from: index, to: seed)
        let connection = Connection(
            opener: index, shard: 0, generation: cluster.network.generation(index, seed))
        control(.joinRequested(message, link: connection.link), at: seed)
    }

    func takeControl(_ bytes: [UInt8], from: Int, to index: Int, _ connection: Connection) {
        if let excess = cluster.talk.note(from: from, to: index, atNs: cluster.timeNs) {
            cluster.violations.append(excess)
        }
        do {
            let message = try ControlMessage(decoding: bytes)
            if cluster.options.builds != nil {
                cluster.observer?(.controlArrived(node: index, message))

            }
            if case .clock(let message) = message {
                return clock(
                    .received(message, from: cluster[from].number), at: index, on: connection)
            }
            if case .detector(let message) = message {
                return detect(
                    .received(message, from: cluster[from].number), at: index, on: connection)
            }
            if case .addresses(let notices) = message {
                return cluster.mail.noteAddresses(notices, from: from, at: index, connection)
            }
            if case .consensus(let message) = message {
                cluster.agreement.noteArrival(
                    of: message, from: from, at: index, cluster[index].disk.facts.consensus)
            }
            control(.received(message, from: cluster[from].number), at: index)
        } catch {
            cluster.violations.append("a control message could not be read: \(error)")
        }
    }

    /// What a node that has asked to join is answered.
    func takeJoinAnswer(_ bytes: [UInt8], to index: Int) {
        do {
            switch try ControlMessage(decoding: bytes) {
            case .accepted(let id, let topology):
                cluster.observer?(.decided(id, isMade: true))
                guard cluster[index].disk.facts.topology == nil else { return }
                cluster.observer?(.controlArrived(node: index, .accepted(id, topology)))
                cluster[index].disk.facts.directoryLevel = topology.featureLevel
                cluster[index].disk.facts.topology = topology
                cluster[index].disk.facts.consensus = .empty
                cluster.start(index)
            case .refused(let id, _, _): cluster.observer?(.decided(id, isMade: false))
            default: break
            }
        } catch {
            cluster.violations.append("a control message could not be read: \(error)")
        }
    }
}
