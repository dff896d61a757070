import MartletEssentials
import MartletPeerProtocol
import MartletPlacement
import Testing

@testable import MartletEngine

/// Node 1 leads, and has sent two entries to nodes 2 and 3 in round 1.
@Suite struct LogLeaderTests {
    private var log: LogFixture
    private var leader: LogLeader

    init() throws { try self.init(isRecovery: false) }

    private init(isRecovery: Bool) throws {
        log = try LogFixture()
        let partition = log.context.routing.partitioning.partition(of: Position(rawValue: 0))
        let quorum = LogQuorum(of: partition, &log.context.routing)
        let election = LogCandidate(quorum, isRecovery: isRecovery, promised: .none, log.context)
        leader = LogLeader(LogFixture.ballot(1), election, start: 1)
        log.append(10, 20)
        leader.replicate(log.replica, counter: 0, &log.context)
        log.context.effects = []
    }

    /// By default the node has stored both entries. Returns whether they must be resent.
    @discardableResult
    private mutating func acknowledge(
        from node: UInt16, isMatched: Bool = false,
        _ adjust: (inout LogMessage.Acknowledgement) -> Void = { _ in }
    ) -> Bool {
        var ack = LogMessage.Acknowledgement()
        (ack.ballot, ack.round, ack.stored) = (leader.ballot, 1, 2)
        adjust(&ack)
        defer { leader.review(&log.replica, nowNs: log.context.now.monotonicNs) }
        return leader.note(ack, from: NodeNumber(rawValue: node), isMatched: isMatched)
    }

    /// The number of entries in each append since the first round.
    private var sent: [Int] {
        log.context.effects.compactMap {
            guard case .send(_, .log(let message), _, _, _) = $0,
                case .append(let append) = message.body
            else { return nil }
            return append.entries.count
        }
    }

    @Test mutating func `an entry commits when a majority has stored it`() {
        for _ in 0..<2 { acknowledge(from: 2) }
        #expect(log.replica.commit == 0)
        acknowledge(from: 1) { $0.stored = 1 }
        #expect(log.replica.commit == 1)
        acknowledge(from: 3)
        #expect(log.replica.commit == 2)
    }

    @Test mutating func `other ballots, unverified replicas and non-members do not count`() {
        acknowledge(from: 1)
        acknowledge(from: 2, isMatched: true) { $0.ballot = LogFixture.ballot(2) }
        acknowledge(from: 3, isMatched: true) { $0.isDoubtful = true }
        acknowledge(from: 4, isMatched: true)
        #expect(log.replica.commit == 0 && leader.confirmedRound == 0 && !leader.isComplete)
        acknowledge(from: 2, isMatched: true)
        #expect(leader.isComplete)
    }

    @Test mutating func `a recovery needs every replica`() throws {
        self = try Self(isRecovery: true)
        acknowledge(from: 1)
        acknowledge(from: 2)
        #expect(log.replica.commit == 0)
        acknowledge(from: 3) { $0.isDoubtful = true }
        #expect(log.replica.commit == 2 && !leader.isRecovery)
    }

    @Test mutating func `reads share a round that begins after them`() {
        let round = leader.wantRound()
        #expect(leader.wantRound() == round)
        acknowledge(from: 2)
        #expect(leader.confirmedRound < round)
        leader.confirm(log.replica, counter: 0, &log.context)
        #expect(sent == [0])
        acknowledge(from: 2) { $0.round = round }
        #expect(leader.confirmedRound == round)
    }

    @Test mutating func `a gap is filled once`() {
        let resends = (0..<2).map { _ in acknowledge(from: 2) { $0.hasGap = true } }
        #expect(resends == [true, false])
        leader.replicate(log.replica, counter: 0, &log.context)
        #expect(sent == [2])
    }

    @Test mutating func `an entry leaves when the leader and a majority have applied it`() {
        acknowledge(from: 2) { $0.applied = 2 }
        acknowledge(from: 3) { $0.applied = 1 }
        #expect(leader.drained(log.replica) == 0)
        log.apply()
        #expect(leader.drained(log.replica) == 1)
    }

    @Test mutating func `confirmations without a commit do not end a stall`() {
        acknowledge(from: 1)
        log.context.now = Now(monotonicNs: 5, wallMs: 0)
        acknowledge(from: 2) { $0.stored = 0 }
        #expect(leader.stalledNs == 0)
        acknowledge(from: 2)
        #expect(leader.stalledNs == nil)
    }
}
