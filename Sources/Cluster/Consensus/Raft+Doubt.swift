public import MartletEssentials
internal import MartletInjection

// A node whose disk may be an earlier state of itself: a directory that was restored, or copied.
// It may have voted, confirmed entries and led since, and has forgotten that. Taken for the node
// that it was, it could vote twice in a term, or help a leader that lacks what was committed.
//
// Think of two nodes instead: the old one, which has ended for good, and a new one with its number.
// What the old one has said goes on counting, like the last words of any dead voter. What the new
// one says is marked, and counts for nothing, until it keeps all that the old one can have
// promised. Then it takes the old one's place. There are two ways to know that.
//
// **A leader vouches for it.** It makes an entry after the new node has asked it, in its term T,
// and other voters commit that. Every leader of a later term has this entry (leader completeness).
// So nobody whom the old node has voted for or confirmed to in a later term leads it, then or ever:
// their logs ended before the entry was made. What the old node has confirmed until T and what is
// committed of it stands before that entry in the leader's log. A node that has the entry, and
// votes no more in the term it is in, therefore keeps all promises that can still matter.
//
// **Everybody has answered.** Two voters elect nobody without the new one, nor do nodes whose
// directories were all copied. Whoever can still use what the old node has said, a candidate that
// it voted for or a leader that it confirmed to, is one of those that are asked, and tells its term
// and the end of its log. So in a later term than all these the old node has not voted; and a log
// that is as new as all these has whatever the old one has confirmed and is, or will be, committed.
// The new node takes the old one's place when its own log is so new. It may lack entries that only
// a leader can send: until then its vote counts for a candidate whose log is that new, in a term
// that is later than all that it was told.
//
// Whom it must ask: the voters of the newest electorate that it knows, and of the one before, which
// may be the last that is committed; and those whom answers name in the same way, until nobody is
// new. A majority that has committed the next electorate has one of them besides the old node, but
// where there were up to two voters: there a learner that became the third may be the only one, so
// learners are asked as well.
//
// A learner's log may then be the newest one, and no voter could ever match it. So a learner that
// is being asked, and hears no leader, stands for election itself. That is safe for the same reason
// as a leader that removes itself: only the voters' votes and confirmations count. It replicates
// its log and steps down at its first commit.

/// What a node tells another that is in doubt.
public struct Testimony: Hashable, Sendable {
    /// Where its log ends.
    let last: LogPosition
    /// Who else may know what was forgotten.
    var witnesses: [NodeNumber] = []
    /// From a leader: an entry that it has made since it was asked, and that is committed.
    var anchor: LogPosition?
}

extension Raft {
    /// Whether this node's votes and confirmations count.
    public var isSure: Bool { doubt == nil }

    mutating func beginDoubt(_ nowNs: UInt64) {
        doubt = LogVerification(inquiry: random.next())
        if role != .follower { become(.follower, term: term, leader: nil, nowNs) }
        set(ballot)
    }

    /// Who may know what this node has forgotten, ascending.
    private func witnesses(of doubt: LogVerification) -> [NodeNumber] {
        let named = log.witnesses(from: commitIndex) + doubt.answers.flatMap(\.witnesses)
        return Electorate(voters: named + doubt.candidates).voters.filter {
            $0 != node && !doubt.departed.contains($0)
        }
    }

    /// Whoever is no member any more need not answer a node in doubt.
    public mutating func excuse(where isGone: (NodeNumber) -> Bool) {
        guard var doubt else { return }
        doubt.departed = []
        doubt.departed = witnesses(of: doubt).filter(isGone)
        self.doubt = doubt
    }

    /// These nodes may know what this one has forgotten, although its log does not name them.
    public mutating func consult(_ others: [NodeNumber]) {
        for other in others { doubt?.note(candidate: other) }
    }

    /// Whether this node is in doubt, has no log that names anybody to ask, and has not been
    /// contacted by a leader or a candidate for two election timeouts.
    public func hasNobodyToAsk(now: Now) -> Bool {
        guard let doubt, let sinceNs = doubt.sinceNs, electorate.voters.isEmpty else {
            return false
        }
        return leader == nil && doubt.candidates.isEmpty
            && now.monotonicNs >= sinceNs + 2 * timing.electionNsMax
    }

    // MARK: The node in doubt

    /// Asks again from time to time: voters come and go.
    mutating func tickDoubt(_ nowNs: UInt64) {
        guard var doubt else { return }
        if doubt.sinceNs == nil { doubt.sinceNs = nowNs }
        if nowNs >= doubt.askNs {
            doubt.askNs = nowNs + timing.electionNsMin / 4
            // Whoever leads may be none of them.
            let asked = Electorate(
                voters: witnesses(of: doubt) + electorate.voters + [leader].compactMap(\.self))
            for other in asked.voters where other != node {
                send(other, .positionRequest(inquiry: doubt.inquiry))
            }
        }
        self.doubt = doubt
        settleDoubt(nowNs)
    }

    mutating func noteTestimony(
        _ testimony: Testimony, inquiry: UInt64, term told: UInt64, from sender: NodeNumber,
        _ nowNs: UInt64
    ) {
        guard doubt?.inquiry == inquiry else { return }
        if told > term { become(.follower, term: told, leader: nil, nowNs) }
        doubt?.note(testimony, term: told, from: sender)
        settleDoubt(nowNs)
    }

    mutating func settleDoubt(_ nowNs: UInt64) {
        guard let doubt, !electorate.voters.isEmpty, keepsPromises(doubt, nowNs) else { return }
        self.doubt = nil
        // In the greatest term that it was told it may have voted.
        set(RaftBallot(term: term, vote: ballot.vote ?? node))
    }

    private func keepsPromises(_ doubt: LogVerification, _ nowNs: UInt64) -> Bool {
        if let anchor = doubt.anchor, log.last.isAsNew(as: anchor) { return true }
        guard let sinceNs = doubt.sinceNs, hasHeardAll(doubt) else { return false }
        // Where it knows of nobody else, those whom it has forgotten are heard by then.
        if doubt.answers.isEmpty, nowNs < sinceNs + timing.electionNsMax { return false }
        return doubt.isMatched(by: log.last)
    }

    private func hasHeardAll(_ doubt: LogVerification) -> Bool {
        if injected(.trustsFewAnswers) { return !doubt.answers.isEmpty }
        return doubt.silent(among: witnesses(of: doubt)).isEmpty
    }

    /// Whether this node's vote counts for a candidate whose log ends at `last`.
    func isSure(of last: LogPosition, term asked: UInt64) -> Bool {
        guard let doubt else { return true }
        return !doubt.answers.isEmpty && hasHeardAll(doubt)
            && doubt.answers.allSatisfy { asked > $0.term && last.isAsNew(as: $0.last) }
    }

    // MARK: The others

    /// Whether a node in doubt may be waiting for a leader with this node's log.
    func mayHoldAwaitedLog(_ nowNs: UInt64) -> Bool {
        guard isSure, !electorate.voters.isEmpty, let inquiredNs else { return false }
        return nowNs < inquiredNs + timing.electionNsMax
    }

    /// Whether a voter in doubt is waiting for an answer from `learner`, and `learner` has never
    /// been a voter as far as any reachable log tells.
    public func awaitsAnswer(of learner: NodeNumber, now: Now) -> Bool {
        let electorates = log.electorates(from: commitIndex)
        func isVoter(_ other: NodeNumber) -> Bool { electorates.contains { $0.isVoter(other) } }
        guard !isVoter(learner), electorates.contains(where: \.needsLearnersAsWitnesses) else {
            return false
        }
        guard let doubt else {
            // A majority of sure voters elects a leader, which knows whether `learner` has voted.
            let waiting = doubtful.count {
                isHeard($0, within: timing.electionNsMax, now.monotonicNs)
            }
            return waiting > 0 && 2 * waiting >= electorate.voters.count
        }
        let silent = doubt.silent(among: witnesses(of: doubt))
        return silent.contains(learner) && !silent.contains(where: isVoter)
            && doubt.isMatched(by: log.last)
    }

    mutating func answer(inquiry: UInt64, of sender: NodeNumber) {
        var testimony = Testimony(last: log.last, witnesses: log.witnesses(from: commitIndex))
        if role == .leader, let index = followerIndex(sender),
            let doubt = followers[index].doubt, doubt.inquiry == inquiry,
            doubt.firstIndex <= commitIndex
        {
            testimony.anchor = LogPosition(index: doubt.firstIndex, term: term)
        }
        send(sender, .position(testimony, inquiry: inquiry))
    }

    /// A leader's view of a follower in doubt: what it had once confirmed it may lack now.
    mutating func noteDoubt(of sender: NodeNumber, _ message: RaftMessage, _ nowNs: UInt64) {
        guard role == .leader, let index = followerIndex(sender) else { return }
        let doubt = followers[index].doubt
        switch message.kind {
        case .positionRequest(let inquiry):
            if doubt?.inquiry != inquiry { mark(index, inquiry, nowNs) }
        case .appended(let match) where message.isSure:
            // What the old node has confirmed ends before that.
            if let doubt, match >= doubt.firstIndex { followers[index].doubt = nil }
        case .voteRequest, .vote, .append, .appended, .mismatched, .chunk, .chunkTaken,
            .takeOver, .position:
            guard !message.isSure else { return }
            if case .mismatched(let previous, let hint) = message.kind, message.term == term {
                followers[index].noteForgotten(previous, hint: hint)
            }
            if doubt == nil { mark(index, nil, nowNs) }
        }
    }

    /// Nothing that the follower confirms counts before it has the entry made now, and is sure.
    private mutating func mark(_ index: Int, _ inquiry: UInt64?, _ nowNs: UInt64) {
        let firstIndex = log.last.index + 1
        followers[index].doubt = Follower.PendingVerification(
            inquiry: inquiry, firstIndex: firstIndex)
        add(.nothing)
        advanceCommit(nowNs)
        broadcast(nowNs)
    }
}

extension Electorate {
    /// Whether one voter and a promoted learner can commit without any other present voter.
    fileprivate var needsLearnersAsWitnesses: Bool { voters.count <= 2 }
}

extension RaftLog {
    /// Whom a node has to ask that has forgotten something, as far as this log tells.
    func witnesses(from commitIndex: UInt64) -> [NodeNumber] {
        // An electorate is replaced only once it is committed: one of the last two is in force.
        let named = electorates(from: commitIndex).suffix(2).flatMap {
            $0.needsLearnersAsWitnesses ? $0.nodes : $0.voters
        }
        return Electorate(voters: named).voters
    }
}
