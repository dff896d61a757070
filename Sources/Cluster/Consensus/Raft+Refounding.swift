public import MartletEssentials

// What no majority has agreed to: the log of a cluster that has lost one begins anew. An admin
// answers for it that those who are left out stay out.

extension LogPosition {
    /// Terms and epochs of a cluster that was recovered are past all that anybody can have reached
    /// before: a generation has room for an election a second for a century.
    public static let generationBits: UInt64 = 32

    /// Where the generation after that of `number` begins. Two parts of a cluster that each take
    /// the other for lost do not begin at the same.
    public static func nextGeneration(
        after number: UInt64, foundedBy node: NodeNumber
    ) -> UInt64 {
        (number >> generationBits + 1) << generationBits + UInt64(node.rawValue)
    }
}

extension Raft {
    /// Whether there is somebody who leads, as far as this node was told lately.
    public func hasLeader(now: Now) -> Bool { hasLeader(now.monotonicNs) }

    /// Whether the node may be there: it was heard a moment ago, or would not have been heard yet.
    ///
    /// - Parameter patienceNs: a silence that means nothing, where that is longer.
    public func mayBeThere(_ other: NodeNumber, patienceNs: UInt64 = 0, now: Now) -> Bool {
        let windowNs = max(patienceNs, timing.electionNsMax, 2 * timing.learnerHeartbeatNs)
        if other == node || isHeard(other, within: windowNs, now.monotonicNs) { return true }
        return role == .leader && now.monotonicNs < leadingSinceNs + windowNs
    }

    /// Whether the voter can help to decide: not while it may have forgotten what it has agreed to.
    public func counts(_ voter: NodeNumber) -> Bool {
        voter == node ? isSure : !doubtful.contains(voter)
    }

    /// What makes the state after the last entry of the log, whether that is committed or not: the
    /// snapshot's, and the commands after it.
    public var newestState: (snapshot: [UInt8], commands: [[UInt8]]) {
        (log.snapshot.state, log.entries.compactMap(\.payload.command))
    }

    /// Begins a log with this node as the only voter, who makes voters of the others one after the
    /// other; in a later term than the snapshot's. Returns what must be durable before anybody
    /// hears of it.
    public mutating func refound(on snapshot: RaftSnapshot) -> RaftWrite {
        doubt = nil
        return restart(RaftBallot(term: snapshot.position.term), on: snapshot)
    }

    /// Drops a log that is not the cluster's. The node continues like one that has lost its
    /// directory. Returns what must be durable before anybody hears from it.
    public mutating func discardLog() -> RaftWrite {
        var ballot = ballot
        ballot.isCertain = false
        doubt = LogVerification(inquiry: random.next())
        return restart(ballot, on: RaftStored.empty.snapshot)
    }

    private mutating func restart(_ ballot: RaftBallot, on snapshot: RaftSnapshot) -> RaftWrite {
        self.ballot = ballot
        log = RaftLog(snapshot, [])
        commitIndex = snapshot.position.index
        role = .follower
        leader = nil
        electionNs = nil
        leaderHeardNs = nil
        grants = []
        followers = []
        isLeading = false
        transferNs = nil
        incoming = nil
        var write = RaftWrite()
        write.ballot = ballot
        write.removedFrom = 0
        write.snapshot = snapshot
        return write
    }
}
