import MartletEssentials
import Testing

@testable import MartletConsensus

/// Nodes whose disks were put back to an earlier state.
@Suite struct DoubtTests {
    private func number(_ index: Int) -> NodeNumber { NodeNumber(rawValue: UInt16(index)) }

    /// Puts the disk of a node back and starts it.
    private func restore(
        _ index: Int, to stored: RaftStored, in cluster: inout RaftCluster
    ) {
        cluster.crash(index)
        var earlier = stored
        earlier.doubt()
        cluster.nodes[index]?.stored = earlier
        cluster.start(index)
    }

    @Test func `it helps nobody into office who lacks what it has confirmed`() throws {
        var cluster = RaftCluster(voters: 3)
        let leader = cluster.elect()
        let restored = leader % 3 + 1
        let behind = restored % 3 + 1
        cluster.wait(1)
        cluster.crash(behind)
        let copy = try #require(cluster.nodes[restored]?.stored)
        cluster.propose("kept", at: leader)
        cluster.wait(1)
        let machine = cluster.nodes[leader]?.machine
        cluster.crash(leader)
        restore(restored, to: copy, in: &cluster)
        cluster.start(behind)
        cluster.wait(30)
        #expect(cluster.leader == nil)
        #expect(!cluster[restored].isSure)
        // Who knows more decides it.
        cluster.start(leader)
        let next = cluster.elect()
        cluster.propose("more", at: next)
        cluster.wait(5)
        #expect(cluster[restored].isSure)
        #expect(cluster.nodes[restored]?.stored.ballot.isCertain == true)
        #expect(cluster.nodes[restored]?.machine == cluster.nodes[next]?.machine)
        #expect(cluster.nodes[next]?.machine.index ?? 0 > machine?.index ?? 0)
        #expect(cluster.checks.violations == [])
    }

    @Test func `its leader sends again what it once confirmed`() throws {
        var cluster = RaftCluster(voters: 3)
        let leader = cluster.elect()
        let restored = leader % 3 + 1
        cluster.wait(1)
        let copy = try #require(cluster.nodes[restored]?.stored)
        for text in ["a", "b", "c"] { cluster.propose(text, at: leader) }
        cluster.wait(1)
        restore(restored, to: copy, in: &cluster)
        cluster.wait(3)
        #expect(cluster.leader == leader)
        #expect(cluster[restored].isSure)
        #expect(cluster.nodes[restored]?.machine == cluster.nodes[leader]?.machine)
        #expect(cluster.checks.violations == [])
    }

    @Test(arguments: [1, 2, 3, 4, 5])
    func `nodes that were all copied elect a leader`(count: Int) throws {
        var cluster = RaftCluster(voters: count)
        let leader = cluster.elect()
        cluster.propose("a", at: leader)
        cluster.wait(1)
        let copies = cluster.indices.map { cluster.nodes[$0]?.stored }
        for index in cluster.indices { cluster.crash(index) }
        for index in cluster.indices {
            restore(index, to: try #require(copies[index - 1]), in: &cluster)
        }
        cluster.wait(5)
        let next = try #require(cluster.leader)
        cluster.propose("b", at: next)
        cluster.wait(1)
        #expect(cluster.indices.allSatisfy { cluster[$0].isSure && cluster[$0].isSettled })
        #expect(cluster.checks.violations == [])
    }

    @Test(arguments: [2, 4]) func `of an even number all but it are enough`(count: Int) throws {
        var cluster = RaftCluster(voters: count)
        let leader = cluster.elect()
        cluster.wait(1)
        let restored = leader % count + 1
        let copy = try #require(cluster.nodes[restored]?.stored)
        cluster.propose("a", at: leader)
        cluster.wait(1)
        for index in cluster.indices where index != restored { cluster.crash(index) }
        restore(restored, to: copy, in: &cluster)
        cluster.wait(3)
        for index in cluster.indices where index != restored { cluster.start(index) }
        let next = cluster.elect()
        cluster.propose("b", at: next)
        cluster.wait(3)
        #expect(cluster[restored].isSure)
        #expect(cluster.nodes[restored]?.machine == cluster.nodes[next]?.machine)
        #expect(cluster.checks.violations == [])
    }

    /// Of two voters one more change of them may have been agreed on with a third alone.
    @Test func `two of three do not decide what one of them and the third agreed`() throws {
        var cluster = RaftCluster(voters: 2, learners: 1)
        let restored = cluster.elect()
        let behind = 3 - restored
        cluster.wait(1)
        let copy = try #require(cluster.nodes[restored]?.stored)
        cluster.cut(behind)
        cluster.apply(
            .electorateProposed(Electorate(voters: (1...3).map { number($0) })), at: restored)
        cluster.propose("kept", at: restored)
        cluster.wait(0.5)
        #expect(cluster[restored].isSettled)
        cluster.crash(3)
        restore(restored, to: copy, in: &cluster)
        cluster.cuts = []
        cluster.wait(30)
        #expect(cluster.leader == nil)
        cluster.start(3)
        let next = cluster.elect()
        cluster.propose("more", at: next)
        cluster.wait(5)
        #expect(cluster.indices.allSatisfy { cluster[$0].isSure && cluster[$0].isSettled })
        #expect(cluster.checks.violations == [])
    }

    @Test(arguments: [1, 2])
    func `a learner with the newest log hands it to the voters`(voters: Int) throws {
        var cluster = RaftCluster(voters: voters, learners: 1)
        let restored = cluster.elect()
        let learner = voters + 1
        cluster.wait(2)
        let copy = try #require(cluster.nodes[restored]?.stored)
        if voters == 2 { cluster.cut(3 - restored) }
        cluster.propose("only the learner keeps this", at: restored)
        cluster.wait(0.2)
        let newest = cluster[learner].last
        restore(restored, to: copy, in: &cluster)
        cluster.cuts = []
        cluster.wait(20)
        let leader = try #require(cluster.leader)
        #expect(leader != learner)
        #expect(cluster[leader].log.term(at: newest.index) == newest.term)
        #expect(cluster.indices.allSatisfy { cluster[$0].isSure && cluster[$0].isSettled })
        #expect(cluster.checks.violations == [])
    }

    @Test func `it does not wait for a log that has since been rolled back too`() throws {
        var cluster = RaftCluster(voters: 3)
        let leader = cluster.elect()
        let restored = leader % 3 + 1
        let behind = restored % 3 + 1
        cluster.wait(1)
        let copies = try [leader, restored].map { try #require(cluster.nodes[$0]?.stored) }
        cluster.crash(behind)
        cluster.cut(leader)
        cluster.propose("never committed", at: leader)
        cluster.wait(0.2)
        cluster.crash(leader)
        cluster.cuts = []
        cluster.start(leader)
        restore(restored, to: copies[1], in: &cluster)
        cluster.wait(0.5)
        restore(leader, to: copies[0], in: &cluster)
        cluster.start(behind)
        cluster.wait(0.6)
        #expect(cluster[restored].isSure)
        #expect(cluster.checks.violations == [])
    }

    /// A leader vouches for it, whoever else is away.
    @Test(arguments: [3, 4, 5, 7]) func `a majority of the others is enough`(count: Int) throws {
        var cluster = RaftCluster(voters: count)
        let leader = cluster.elect()
        cluster.wait(1)
        let restored = leader % count + 1
        let copy = try #require(cluster.nodes[restored]?.stored)
        cluster.propose("a", at: leader)
        cluster.wait(1)
        let others = cluster.indices.filter { $0 != restored && $0 != leader }
        for index in others.dropFirst(count / 2) { cluster.crash(index) }
        restore(restored, to: copy, in: &cluster)
        cluster.wait(2)
        #expect(cluster.leader == leader)
        #expect(cluster[restored].isSure)
        // Now its vote counts again.
        cluster.crash(others[0])
        if cluster.running.count > count / 2 {
            cluster.propose("b", at: leader)
            cluster.wait(3)
            #expect(cluster.nodes[restored]?.machine == cluster.nodes[leader]?.machine)
            #expect(cluster[leader].isSettled)
        }
        #expect(cluster.checks.violations == [])
    }

    @Test func `a doubt that comes while it leads ends that, and is kept over a restart`() {
        var cluster = RaftCluster(voters: 3)
        let leader = cluster.elect()
        cluster.cut(leader)
        cluster.apply(.doubted, at: leader)
        #expect(cluster[leader].role == .follower)
        cluster.crash(leader)
        cluster.start(leader)
        cluster.wait(5)
        #expect(!cluster[leader].isSure)
        cluster.cuts = []
        cluster.wait(5)
        #expect(cluster.indices.allSatisfy { cluster[$0].isSure })
        #expect(cluster.leader != nil)
    }

    @Test func `a snapshot that names it alone does not settle a doubt while another leads`() {
        var stored = RaftStored.empty
        stored.doubt()
        var raft = Raft(node: number(1), stored: stored, seed: 1, limits: RaftLimits())
        var effects: [Raft.Effect] = []
        let first = RaftSnapshot(
            position: LogPosition(index: 1, term: 0), electorate: Electorate(voters: [number(1)]),
            state: [])
        let bytes = first.encode()
        let chunk = RaftMessage(
            term: 3, .chunk(first.position, size: bytes.count, offset: 0, bytes))
        raft.apply(.ticked, now: Now(monotonicNs: 1, wallMs: 0), into: &effects)
        let later = Now(monotonicNs: 60_000_000_000, wallMs: 0)
        raft.apply(.received(chunk, from: number(2)), now: later, into: &effects)
        #expect(effects.contains(.restore(first)))
        #expect(!raft.isSure)
    }

    @Test func `marks and questions arrive as they were sent`() throws {
        let messages = [
            RaftMessage(term: 3, .appended(matchIndex: 4), isSure: false),
            RaftMessage(term: 3, .positionRequest(inquiry: .max)),
            RaftMessage(
                term: 3, .position(Testimony(last: LogPosition(index: 5, term: 2)), inquiry: 7),
                isSure: false),
            RaftMessage(
                term: 3,
                .position(
                    Testimony(
                        last: LogPosition(index: 5, term: 2), witnesses: [number(1), number(300)],
                        anchor: LogPosition(index: 4, term: 2)), inquiry: .max)),
        ]
        for message in messages {
            var bytes: [UInt8] = []
            message.encode(into: &bytes)
            var reader = ByteReader(bytes)
            #expect(try RaftMessage(from: &reader) == message)
            #expect(reader.isAtEnd)
        }
        var ballot = RaftBallot(term: 9, vote: number(2))
        ballot.isCertain = false
        var reader = ByteReader(ballot.encode())
        #expect(try RaftBallot(from: &reader) == ballot)
    }
}
