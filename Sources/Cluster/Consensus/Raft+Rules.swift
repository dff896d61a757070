internal import MartletEssentials
internal import MartletInjection

/// The rules of elections, commitment and membership changes that injected bugs break.
extension Raft {
    /// The electorate in force.
    var electorateInForce: Electorate {
        if injected(.adoptsVotersLate) { return log.electorate(at: commitIndex) }
        return log.electorate.value
    }

    /// Whether a log that ends at `last` may lead this node's.
    func isNewEnough(_ last: LogPosition) -> Bool {
        if injected(.ignoresLogAge) { return true }
        return last.isAsNew(as: log.last)
    }

    mutating func vote(for candidate: NodeNumber) {
        set(RaftBallot(term: term, vote: candidate))
        if injected(.forgetsVote) { write.ballot?.vote = nil }
    }

    mutating func takeMessages(into effects: inout [Effect]) {
        let isMessage = { (effect: Effect) in if case .send = effect { true } else { false } }
        effects.append(contentsOf: outgoing.filter(isMessage))
        outgoing.removeAll(where: isMessage)
    }

    /// The greatest index that enough nodes have.
    func agreedIndex(_ index: (NodeNumber) -> UInt64) -> UInt64 {
        if injected(.countsLearners) { return agreedIndexWithLearners(index) }
        return electorate.agreedIndex(index)
    }

    /// The next step towards `wanted`, see `Electorate.step`.
    func nextElectorate(
        towards wanted: [NodeNumber], members: [NodeNumber], isReady: (NodeNumber) -> Bool
    ) -> Electorate? {
        if injected(.changesVotersAtOnce) { return jump(to: wanted, members, isReady) }
        return electorate.step(towards: wanted, members: members, isReady: isReady)
    }

    /// Whether a leader may replace the electorate by `next`.
    func mayFollow(_ next: Electorate) -> Bool {
        if injected(.changesVotersAtOnce) { return true }
        return electorate.overlaps(next)
    }
}

// MARK: Injected bugs

extension Raft {
    private func agreedIndexWithLearners(_ index: (NodeNumber) -> UInt64) -> UInt64 {
        electorate.nodes.map(index).sorted(by: >)[electorate.majority - 1]
    }

    private func jump(
        to wanted: [NodeNumber], _ members: [NodeNumber], _ isReady: (NodeNumber) -> Bool
    ) -> Electorate? {
        let voters = wanted.filter { electorate.isVoter($0) || isReady($0) }
        let next = Electorate(voters: voters, learners: members)
        return next == electorate ? nil : next
    }
}
