public import MartletConsensus
public import MartletEssentials
internal import MartletHashing
public import MartletMembership
internal import MartletPlacement

// The log of the members, and what it is about: the state machine is the topology, an entry a step
// to the next one. An entry may also be a whole topology.

extension RaftStored {
    /// The log of nodes that all begin with this topology, as if it had been its steps so far.
    ///
    /// - Parameter voters: who decides about the next one. Nodes that begin with different
    ///   topologies of one history must name the one node that made it.
    public init(agreedOn topology: Topology, voters: [NodeNumber]) {
        self.init(
            ballot: RaftBallot(),
            snapshot: RaftSnapshot(
                position: LogPosition(index: topology.epoch, term: 0),
                electorate: Electorate(voters: voters), state: topology.encoded))
    }
}

extension Topology {
    var encoded: [UInt8] {
        var bytes: [UInt8] = []
        encode(into: &bytes)
        return bytes
    }

    /// Reads what a leader has written, after what was agreed on before. It throws for what a later
    /// release has written.
    ///
    /// Returns nil for a step from a topology that is not `earlier`: no leader makes one.
    static func agreed(
        _ bytes: [UInt8], after earlier: Topology? = nil
    ) throws(DecodingError) -> Topology? {
        guard !bytes.isEmpty else { return nil }
        var reader = ByteReader(bytes)
        guard TopologyStep.isStep(bytes) else { return try Topology(from: &reader) }
        let step = try TopologyStep(from: &reader)
        return earlier?.taking(step)
    }
}

/// The log as operators want to see it.
public struct ConsensusStatus: Sendable, Equatable {
    public var term: UInt64
    public var leader: NodeNumber?
    public var isLeader: Bool
    public var voters: [NodeNumber]
    public var learners: [NodeNumber]
    /// Voters that were heard lately, this node included.
    public var votersHeard: Int
    public var commitIndex: UInt64
    public var lastIndex: UInt64
    /// What the log takes without its snapshot.
    public var logBytes: Int
    /// Elections that this node has started since its start.
    public var elections: UInt64
    /// Whether this node knows all that it has ever agreed to: not so, for a while, when its disk
    /// was put back.
    public var isSure: Bool
}

extension ControlPlane {
    /// How long a change waits for a leader: a few elections, and shorter than whoever waits.
    static let patienceNs: UInt64 = 5_000_000_000
    /// Until a change is given up that a leader was asked for, again and again.
    private static let lifeNs: UInt64 = 30_000_000_000
    /// A change that the leader did not answer is sent again: the connection may have broken.
    static let askAgainNs: UInt64 = 2_000_000_000
    /// For a voter that is silent: longer than a restart takes.
    private static let seatKeptNs: UInt64 = 20_000_000_000
    /// A tick apart, unless there is no leader.
    private static let flushTriesMax = 20

    public func consensusStatus(now: Now) -> ConsensusStatus {
        ConsensusStatus(
            term: raft.term, leader: raft.leader, isLeader: authority != nil,
            voters: raft.electorate.voters, learners: raft.electorate.learners,
            votersHeard: raft.votersHeard(now: now), commitIndex: raft.commitIndex,
            lastIndex: raft.last.index,
            logBytes: raft.logSize, elections: raft.electionCount, isSure: raft.isSure)
    }

    // MARK: The log

    /// Gives an event to the log and carries its effects on.
    mutating func agree(_ event: Raft.Event, now: Now, into effects: inout [Effect]) {
        var produced: [Raft.Effect] = []
        raft.apply(event, now: now, into: &produced)
        for effect in produced where !isHalted {
            switch effect {
            case .store(let write): persist(write, into: &effects)
            case .send(let node, let message):
                if canRead(message, at: node) { effects.append(.send(node, .consensus(message))) }
            case .apply(let entry): noteAgreed(entry, now: now, into: &effects)
            case .restore(let snapshot): noteAgreed(snapshot.state, now: now, into: &effects)
            case .lead(let term):
                effects.append(.observed(.led(term: term)))
                startDeciding(term, now: now, into: &effects)
            case .follow(let term):
                effects.append(.observed(.followed(term: term)))
                decide(.deposed(reason: obstacle(now: now)), now: now, into: &effects)
                (authority, pending, deferredTerm) = (nil, nil, nil)
            case .decline(let reason):
                if case .proposed = event {
                    decide(.declined(reason: reason.text), now: now, into: &effects)
                }
            }
        }
        guard !isHalted, raft.wantsCompaction, let agreed else { return }
        produced = []
        raft.apply(.compacted(state: agreed.encoded), now: now, into: &produced)
        for effect in produced {
            if case .store(let write) = effect { effects.append(.persist(write)) }
        }
    }

    /// Adopts the topology that admitted a node, if the log names the node and the stored topology
    /// does not: the log's write can overtake the topology's. A node in doubt waits for that node,
    /// so no leader may ever commit the entry again. It is committed, because a leader names only
    /// members of a committed topology.
    mutating func recallAdmission(now: Now, into effects: inout [Effect]) {
        guard !raft.isSure, let served = member.topology, var topology = agreed,
            let stranger = raft.electorate.nodes.max(), served.standing(of: stranger) == .unknown
        else { return }
        for command in raft.unappliedCommands where topology.standing(of: stranger) == .unknown {
            topology = (try? Topology.agreed(command, after: topology)) ?? topology
        }
        guard topology.standing(of: stranger) != .unknown else { return }
        tell(.received(topology), now: now, into: &effects)
    }

    /// Decides whose answers a node in doubt waits for: not those of members that have left.
    mutating func chooseWitnesses(now: Now) {
        guard !raft.isSure, let topology = member.topology else { return }
        // The log may not name the others: a member becomes a learner one entry after it has
        // joined, and a salvage keeps only the snapshot.
        if raft.electorate.voters == [raft.node] {
            raft.consult(topology.activeMembers.map(\.number))
        }
        // The only voter has lost its log. A learner has it, but waits until it is asked.
        if raft.hasNobodyToAsk(now: now) { raft.consult(topology.activeMembers.map(\.number)) }
        raft.excuse {
            switch topology.standing(of: $0) {
            case .removed, .lost: true
            case .member, .unknown: false
            }
        }
    }

    /// A voter that is a member no more votes no more from the same entry on: else the others could
    /// need it when it is gone already. Only one voter can go with an entry, and none while another
    /// change of voters is not committed. So where several are to go the others stop voting before
    /// it, and it waits for its turn.
    mutating func append(_ topology: Topology, now: Now, into effects: inout [Effect]) {
        pending = topology
        appendPending(now: now, into: &effects)
    }

    mutating func appendPending(now: Now, into effects: inout [Effect]) {
        guard let topology = pending else { return }
        guard authority != nil, let agreed else { return pending = nil }
        let leaving = raft.electorate.voters.filter { topology.standing(of: $0) != .member }
        let going = leaving.first { !raft.isCaughtUp($0, now: now) } ?? leaving.first
        let next = going.map(electorate(without:))
        if let next {
            // The change before it must be committed.
            guard raft.isSettled else { return }
            let responding = next.voters.filter { raft.mayBeThere($0, now: now) && raft.counts($0) }
            guard next.isMajority(responding) else {
                // Waiting would also hold up the change that forgets the silent voters.
                pending = nil
                let reason = Raft.Decline.votersBehind.text
                return decide(.declined(reason: reason), now: now, into: &effects)
            }
            guard raft.hasCaughtUpMajority(of: next, now: now) else { return }
            guard leaving.count == 1 else {
                return agree(.electorateProposed(next), now: now, into: &effects)
            }
        }
        pending = nil
        var step: [UInt8] = []
        TopologyStep(from: agreed, to: topology).encode(into: &step)
        agree(.proposed(step, next), now: now, into: &effects)
    }

    /// The voter goes on learning until it has heard that it is gone.
    private func electorate(without voter: NodeNumber) -> Electorate {
        let electorate = raft.electorate
        return Electorate(
            voters: electorate.voters.filter { $0 != voter },
            learners: electorate.learners + [voter])
    }

    private mutating func noteAgreed(_ entry: RaftEntry, now: Now, into effects: inout [Effect]) {
        effects.append(
            .observed(
                .applied(
                    index: entry.index, term: entry.term, digest: xxh3(entry.encodeRecord()))))
        guard let bytes = entry.payload.command else { return }
        noteAgreed(bytes, now: now, into: &effects)
    }

    /// - Parameter bytes: a command or a snapshot.
    private mutating func noteAgreed(_ bytes: [UInt8], now: Now, into effects: inout [Effect]) {
        let topology: Topology
        do {
            guard let next = try Topology.agreed(bytes, after: agreed) else { return }
            topology = next
        } catch {
            return halt(error, into: &effects)
        }
        agreed = topology
        tell(.received(topology), now: now, into: &effects)
        decide(.committed(topology), now: now, into: &effects)
        if let term = deferredTerm.take() { startDeciding(term, now: now, into: &effects) }
    }

    private mutating func startDeciding(
        _ term: UInt64, now: Now, into effects: inout [Effect]
    ) {
        guard let agreed else { return }
        // A new leader has applied every entry that any log still has. So a newer topology was
        // committed by entries that a salvage has lost, and the log has to continue from there.
        if let served = member.topology, served.epoch > agreed.epoch {
            deferredTerm = term
            return agree(.proposed(served.encoded, nil), now: now, into: &effects)
        }
        authority = TopologyAuthority(topology: agreed, node: raft.node, term: term)
        authority?.driftMsMax = driftMsMax
        authority?.settleNs = settleNs
        authority?.quorums = quorums
        route(now: now, into: &effects)
    }

    mutating func noteAbsent(now: Now) {
        guard let members = authority?.topology.members else { return }
        let absent = members.map(\.number).filter { !raft.mayBeThere($0, now: now) }
        authority?.absent = Set(absent)
    }

    /// Brings the voters nearer to what the members' regions and zones ask for. One that has long
    /// been silent gives its seat to a learner, where there is one.
    mutating func adjustElectorate(now: Now, into effects: inout [Effect]) {
        guard raft.role == .leader, pending == nil, let agreed else { return }
        var present = agreed.activeMembers
            .filter { raft.mayBeThere($0.number, patienceNs: Self.seatKeptNs, now: now) }
        if present.count == 2, !areAllVotersAboutToLeave(agreed) {
            // As the second voter, a joining node that dies would make its own abort impossible.
            present.removeAll {
                !raft.electorate.voters.contains($0.number)
                    && (agreed.isJoining($0) || $0.isLeaving && agreed.plan?.isAborted == true)
            }
        }
        let candidates = present.map {
            Candidate(node: $0.number, region: $0.region, zone: $0.zone)
        }
        let wanted = raft.electorate.choosing(from: candidates)
        let members = agreed.activeMembers.map(\.number)
        var next = raft.electorate(towards: wanted, members: members, now: now)
        if next == nil, raft.isSettled {
            next = raft.electorate.shrinking(towards: wanted, of: candidates)
        }
        guard let next else { return }
        agree(.electorateProposed(next), now: now, into: &effects)
    }

    /// If so, the plan cannot end until another member votes.
    private func areAllVotersAboutToLeave(_ topology: Topology) -> Bool {
        raft.electorate.voters.allSatisfy {
            topology.member($0)?.isLeaving == true && !topology.placement.members.contains($0)
        }
    }

    /// For the simulator: somebody proposes other voters, with no regard to who should vote.
    package mutating func propose(
        _ electorate: Electorate, now: Now, into effects: inout [Effect]
    ) {
        agree(.electorateProposed(electorate), now: now, into: &effects)
    }

    // MARK: The way of a proposal to the leader

    /// Takes a change that somebody wants, and sees to it that it is decided or refused.
    mutating func propose(
        _ id: ProposalID, _ change: TopologyChange, for proposer: Proposer, now: Now,
        into effects: inout [Effect]
    ) {
        // Who hears no answer asks again.
        guard !proposals.contains(where: { $0.id == id }) else { return }
        if case .own = proposer, let reason = levelRefusal(of: change) {
            return effects.append(.refused(id, reason: reason))
        }
        guard proposals.count < TopologyAuthority.proposalsMax else {
            let refusal = ControlMessage.refused(
                id, reason: "too many topology changes are pending: try again later",
                isFinal: false)
            return answer(proposer, refusal, into: &effects)
        }
        var proposal = Proposal(
            id: id, change: change, proposer: proposer, firstNs: now.monotonicNs,
            sinceNs: now.monotonicNs)
        if case (.flush, .own) = (change, proposer) { proposal.triesLeft = Self.flushTriesMax }
        proposals.append(proposal)
        route(now: now, into: &effects)
    }

    /// Sends what waits to whoever leads; refuses what has waited too long for a leader.
    mutating func route(now: Now, into effects: inout [Effect]) {
        for proposal in proposals {
            guard let index = proposals.firstIndex(where: { $0.id == proposal.id }) else {
                continue
            }
            let waitedNs = now.monotonicNs - proposal.sinceNs
            let doubt = proposal.wasPassedOn ? "this change may still be made: " : ""
            if hasDeparted(proposal.change) {
                let reason =
                    "a node with this id has left the cluster: start it with an empty data-dir"
                answer(proposal.id, .refused(proposal.id, reason: reason), into: &effects)
            } else if authority != nil {
                guard proposal.target != raft.node else { continue }
                if let node = livingMember(forgottenBy: proposal.change, now: now) {
                    // It may have ended a moment ago.
                    guard waitedNs >= Self.patienceNs else { continue }
                    let reason =
                        node == raft.node
                        ? "node \(node) is the leader: it is not lost"
                        : "node \(node) is running: stop it first, or decommission it instead"
                    answer(proposal.id, .refused(proposal.id, reason: reason), into: &effects)
                    continue
                }
                proposals[index].target = raft.node
                decide(proposal, now: now, into: &effects)
            } else if let leader = raft.leader, leader != raft.node {
                // Whoever has asked has given up by then, and does something else.
                guard now.monotonicNs - proposal.firstNs < Self.lifeNs else {
                    proposals[index].triesLeft = 0
                    let reason =
                        doubt + "the Raft leader, node \(leader), is not responding"
                    answer(
                        proposal.id, .refused(proposal.id, reason: reason, isFinal: false),
                        into: &effects)
                    continue
                }
                guard proposal.target != leader || waitedNs >= Self.askAgainNs else { continue }
                proposals[index].target = leader
                proposals[index].wasPassedOn = true
                proposals[index].sinceNs = now.monotonicNs
                effects.append(.send(leader, .propose(proposal.id, proposal.change)))
            } else if let topology = topologyReadmitting(proposal.change, now: now) {
                // It may have been downgraded since it was admitted.
                let levels = FeatureLevel.initial...proposal.id.joinerLevel
                let refusal = topology.featureLevel.refusal(ofNodeSupporting: levels).map {
                    ControlMessage.refused(proposal.id, reason: $0, isFinal: true)
                }
                answer(proposal.id, refusal ?? .accepted(proposal.id, topology), into: &effects)
            } else if proposal.target != nil {
                proposals[index].target = nil
                proposals[index].sinceNs = now.monotonicNs
            } else if waitedNs >= Self.patienceNs {
                let reason = doubt + obstacle(now: now)
                proposals[index].triesLeft = 0
                answer(
                    proposal.id, .refused(proposal.id, reason: reason, isFinal: false),
                    into: &effects)
            }
        }
    }

    private mutating func decide(
        _ proposal: Proposal, now: Now, into effects: inout [Effect]
    ) {
        if let number = lostVoter(proposal.change) {
            let reason =
                "node \(number) has this node's id, and acknowledged topology changes missing from "
                + "this data-dir: start it with an empty one"
            return answer(proposal.id, .refused(proposal.id, reason: reason), into: &effects)
        }
        decide(.proposed(proposal.id, proposal.change), now: now, into: &effects)
    }

    /// The topology for a node that was admitted, never got the response and asks again, while no
    /// leader can be elected without hearing from that node. A leader would send the same response.
    private func topologyReadmitting(_ change: TopologyChange, now: Now) -> Topology? {
        guard case .join(let joiner) = change, let topology = member.topology,
            let admitted = topology.member(id: joiner.id), !admitted.isLost,
            raft.awaitsAnswer(of: admitted.number, now: now)
        else { return nil }
        return topology
    }

    /// Whether somebody wants to join who has been a member.
    private func hasDeparted(_ change: TopologyChange) -> Bool {
        guard case .join(let joiner) = change else { return false }
        return departed.contains(joiner.id) && member.topology?.member(id: joiner.id) == nil
    }

    /// Who is to be forgotten and is there.
    private func livingMember(forgottenBy change: TopologyChange, now: Now) -> NodeNumber? {
        let ids = change.forgotten
        guard !ids.isEmpty, let agreed else { return nil }
        return agreed.activeMembers.first {
            ids.contains($0.id) && raft.mayBeThere($0.number, now: now)
        }?.number
    }

    /// The member that somebody wants to join as, though it has confirmed entries of the log: its
    /// memory of them, and of its votes, is lost. One that never began is only asking again.
    private func lostVoter(_ change: TopologyChange) -> NodeNumber? {
        guard case .join(let description) = change, let agreed,
            let member = agreed.member(id: description.id), raft.hasConfirmed(member.number)
        else { return nil }
        return member.number
    }

    /// Why nothing can be decided.
    private func obstacle(now: Now) -> String {
        let heard = raft.votersHeard(now: now)
        let count = raft.electorate.voters.count
        guard heard < raft.electorate.majority else {
            return "there is no Raft leader at the moment (\(heard) of \(count) voters can be "
                + "reached): try again"
        }
        return "no majority of the voters can be reached: \(heard) of \(count); "
            + "the topology cannot change now"
    }
}

extension Raft.Decline {
    fileprivate var text: String {
        switch self {
        case .notLeader: "the Raft leader has changed: try again"
        case .tooMuchWaiting: "too many topology changes are pending: try again later"
        case .tooLarge: "the topology would be too large"
        case .electorateChanging, .electorateTooFar, .learnerBehind:
            "the set of Raft voters is changing: try again"
        case .votersBehind:
            "the remaining Raft voters would have no majority: start or forget those that are down"
        }
    }
}
