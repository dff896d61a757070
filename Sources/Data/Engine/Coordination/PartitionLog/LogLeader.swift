internal import MartletEssentials
internal import MartletInjection
internal import MartletPeerProtocol
internal import MartletPlacement

/// The second phase of Paxos for one ballot: replicating the log, committing, and confirming reads.
///
/// An entry is committed when a quorum has it durably, and leaves the log when a quorum has applied
/// it durably. So a log is short, and needs no snapshot.
struct LogLeader: Sendable {
    private struct Member: Sendable {
        let node: NodeNumber
        /// The last entry, commit index and round that it was sent, and when.
        var sent: UInt64 = 0
        var sentCommit: UInt64 = 0
        var sentRound: UInt64 = 0
        var sentNs: UInt64 = 0
        /// Its latest acknowledgement, of each field.
        var known = LogMessage.Acknowledgement()
        /// Gaps that it reports for earlier rounds are being filled.
        var resentRound: UInt64 = 0
        /// Whether this node has been found to store all that the member did.
        var isMatched = false
    }

    /// Without further writes, followers hear of a commit after this long.
    private static let noticeNs: UInt64 = 50_000_000
    /// The same for dropped entries, a message without a response, and a log that is not empty.
    static let heartbeatNs: UInt64 = 200_000_000

    let ballot: LogBallot
    private(set) var quorum: LogQuorum
    /// The ballot's first own entry.
    let start: UInt64
    /// See `LogCandidate.isRecovery`. It ends when `start` is committed.
    private(set) var isRecovery: Bool
    private var members: [Member]
    private var round: UInt64 = 0
    private(set) var confirmedRound: UInt64 = 0
    /// The round that the latest read waits for.
    private var wantedRound: UInt64 = 0
    /// The first entry under the current `quorum`.
    private var settling: UInt64
    /// Whether this node's store has every entry that has left the log under earlier ballots.
    private(set) var isComplete = false
    /// Since when a commit or a confirmation has been awaited without progress.
    private(set) var stalledNs: UInt64?

    init(_ ballot: LogBallot, _ election: LogCandidate, start: UInt64) {
        (self.ballot, quorum, isRecovery) = (ballot, election.quorum, election.isRecovery)
        (self.start, settling) = (start, start)
        members = quorum.members.map { Member(node: $0) }
        distrustStore()
    }

    private var needed: LogQuorum { isRecovery ? quorum.unanimous : quorum }

    private func reached(_ value: (Member) -> UInt64) -> UInt64 {
        needed.reached { node in members.first { $0.node == node }.map(value) ?? 0 }
    }

    /// How many entries the slowest follower has yet to apply.
    func lag(_ replica: LogReplica) -> UInt64 {
        replica.applied - min(replica.applied, members.map(\.known.applied).min() ?? 0)
    }

    /// Continues with other replicas. The caller appends the entry `index` for them.
    mutating func follow(_ next: LogQuorum, from index: UInt64) {
        invariant(index > settling, "a new quorum needs a new entry")
        (quorum, settling) = (next, index)
        members = next.members.map { node in members.first { $0.node == node } ?? Member(node: node)
        }
    }

    /// The store may have lost records.
    mutating func distrustStore() {
        for place in members.indices {
            members[place].isMatched = members[place].node == ballot.node
        }
        isComplete = quorum.isMet { $0 == ballot.node }
        if injected(.trustsOwnStore) { isComplete = true }
    }

    // MARK: Sending

    /// The round that confirms a read which is evaluated now.
    mutating func wantRound() -> UInt64 {
        wantedRound = round + 1
        return wantedRound
    }

    /// Sends the new entries to every follower that can be reached.
    mutating func replicate(_ replica: LogReplica, counter: UInt64, _ context: inout ShardContext) {
        send(replica, counter: counter, &context) { member, _ in member.sent < replica.last }
    }

    /// Tells the followers of new commits, without asking them to sync.
    mutating func announce(_ replica: LogReplica, counter: UInt64, _ context: inout ShardContext) {
        send(replica, counter: counter, isRead: true, &context) { member, _ in
            member.sentCommit < replica.applied
        }
    }

    /// Starts a round for the waiting reads, unless one is in flight. Only a quorum is asked: those
    /// that have answered last.
    mutating func confirm(_ replica: LogReplica, counter: UInt64, _ context: inout ShardContext) {
        guard wantedRound > round, stalledNs == nil || confirmedRound == round else { return }
        var asked = [ballot.node]
        for member in members.sorted(by: { $0.known.round > $1.known.round })
        where context.routing.canReach(member.node) && !needed.isMet(by: asked.contains) {
            asked.append(member.node)
        }
        send(replica, counter: counter, isRead: true, &context) { member, _ in
            asked.contains(member.node)
        }
    }

    /// Sends what followers have missed. Returns false once those that can be reached know all.
    mutating func tick(_ replica: LogReplica, counter: UInt64, _ context: inout ShardContext)
        -> Bool
    {
        let (nowNs, waits, wanted) = (
            context.now.monotonicNs, wantedRound > confirmedRound, wantedRound
        )
        var isBusy = waits || replica.count > 0
        send(replica, counter: counter, &context) { member, isAnswered in
            let known = member.known
            let isBehind =
                known.applied < replica.applied || known.settledEpoch < replica.settledEpoch
            guard isBehind || known.base < replica.base || waits || replica.count > 0 else {
                return false
            }
            isBusy = true
            if member.sent < replica.last || waits && member.sentRound < wanted { return true }
            return nowNs >= member.sentNs
                + (isBehind && isAnswered ? Self.noticeNs : Self.heartbeatNs)
        }
        return isBusy
    }

    private mutating func send(
        _ replica: LogReplica, counter: UInt64, isRead: Bool = false, _ context: inout ShardContext,
        to isDue: (Member, _ isAnswered: Bool) -> Bool
    ) {
        invariant(replica.promised == ballot, "a leader has promised another ballot")
        var append = LogMessage.Append()
        (append.ballot, append.round, append.counter) = (ballot, round + 1, counter)
        (append.base, append.commit) = (replica.base, replica.applied)
        (append.settledEpoch, append.wantsSync) = (replica.settledEpoch, !isRead)
        (append.wantsDigest, append.isSpaceLow) = (!isComplete, context.space.isLow)
        // If a majority needs followers below their disk floor, only draining writes are admitted.
        if !context.fullPeers.isEmpty, !append.isSpaceLow {
            append.isSpaceLow = !needed.isMet {
                $0 == ballot.node
                    || context.routing.canReach($0) && !context.fullPeers.low.contains($0)
            }
        }
        var isSent = wantedRound > round && needed.isMet { $0 == ballot.node }
        for place in members.indices where members[place].node != ballot.node {
            let member = members[place]
            guard context.routing.canReach(member.node),
                isDue(member, member.known.round >= member.sentRound)
            else { continue }
            append.previous = max(member.sent, replica.base)
            append.entries = replica.entries(after: append.previous)
            context.send(.append(append), about: replica.positions, to: member.node)
            (members[place].sent, members[place].sentRound) = (replica.last, append.round)
            members[place].sentCommit = append.commit
            (members[place].sentNs, isSent) = (context.now.monotonicNs, true)
        }
        guard isSent else { return }
        round += 1
        update(ballot.node) { [round] in $0.known.round = round }
    }

    // MARK: Responses

    private mutating func update(_ node: NodeNumber, _ change: (inout Member) -> Void) {
        if let place = members.firstIndex(where: { $0.node == node }) { change(&members[place]) }
    }

    /// Also for this node's own disk. Returns whether entries must be sent again.
    ///
    /// - Parameter isMatched: whether the sender stores the same as this node.
    mutating func note(_ ack: LogMessage.Acknowledgement, from node: NodeNumber, isMatched: Bool)
        -> Bool
    {
        guard ack.ballot == ballot else { return false }
        var resends = false
        update(node) { [round, isRecovery] member in
            guard !ack.hasGap else {
                resends = ack.round > member.resentRound
                if resends { (member.sent, member.resentRound) = (0, round) }
                return
            }
            member.known.base = max(member.known.base, ack.base)
            member.known.settledEpoch = max(member.known.settledEpoch, ack.settledEpoch)
            member.known.applied = max(member.known.applied, ack.base)
            guard !ack.isDoubtful || isRecovery else { return }
            member.known.round = max(member.known.round, ack.round)
            member.known.stored = max(member.known.stored, ack.stored)
            member.known.applied = max(member.known.applied, ack.applied)
            if isMatched { member.isMatched = true }
        }
        if isMatched, !isComplete { isComplete = reached { $0.isMatched ? 1 : 0 } > 0 }
        return resends
    }

    /// The node's connection is new, and it may have restarted.
    mutating func noteReachable(_ node: NodeNumber) { update(node) { $0.known.settledEpoch = 0 } }

    /// Commits what a quorum has stored, and confirms the rounds that it has answered.
    mutating func review(_ replica: inout LogReplica, nowNs: UInt64) {
        invariant(replica.accepted == ballot, "a leader has the log of another ballot")
        let before = (replica.commit, confirmedRound)
        replica.commit(through: reached(\.known.stored))
        confirmedRound = max(confirmedRound, reached(\.known.round))
        if replica.commit >= start { isRecovery = false }
        if replica.commit >= settling { replica.settledEpoch = quorum.epoch }
        if replica.commit == replica.last, confirmedRound >= wantedRound {
            stalledNs = nil
        } else if stalledNs == nil || replica.commit > before.0
            || confirmedRound > before.1 && replica.commit == replica.last
        {
            stalledNs = nowNs
        }
    }

    /// The last entry that may leave the log.
    func drained(_ replica: LogReplica) -> UInt64 { min(replica.applied, reached(\.known.applied)) }
}
