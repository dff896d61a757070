import Foundation
import MartletCausality
import MartletControlPlane
import MartletEssentials
import MartletInjection
import MartletMembership
import MartletObjects
import MartletPeerProtocol
import MartletPlacement
import MartletRESP
import MartletRecords
import MartletReplication
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// The rules of ballots, each with a sequence of events that needs it. Each returns whether it has
/// ended well.
private enum CounterExamples {
    static let all: [(bug: InjectedBug, play: @Sendable () throws -> Bool)] = [
        (.mergesOnAcceptance, { try loserOfSetNX(to: "SET k winner NX") }),
        (.commitsWithoutVersion, { try loserOfSetNX(to: "MSET k winner other 1") }),
        (.learnsFromMinority, ownIntentThatHasLost), (.retryOvertakesWrite, retryBehindLaterWrite),
        (.takesEarlierAttemptsReply, lateReplyOfFirstAttempt),
        (.purgesDoubtfulKeys, purgeDuringDoubt),
        (.movesPastIntents, intentOfEarlierEpoch), (.movesPastLastIntent, intentOfLostMajority),
        (.readsPassDoubts, readBehindDoubt), (.runsWithoutMajority, readDuringMove),
        (.ignoresPromises, { try lateProposal(restartsAcceptor: false) }),
        (.forgetsPromises, { try lateProposal(restartsAcceptor: true) }),
        (.skipsAdoption, { try lostNotice(then: "INCR k", gives: "2") }),
        (.readsPassIntents, { try lostNotice(then: "GET k", gives: "1") }),
        (
            .forgetsAcceptances,
            { try lostNotice(restartsAcceptor: true, then: "GET k", gives: "1") }
        ),
        (.directBesideIntent, directProposalAfterLostNotice),
        (.retryRepliesAtOnce, { try lateFirstAttempt(of: "LPOP k", releases: false) }),
        (.ignoresReleases, { try lateFirstAttempt(of: "LPOP k", releases: true) }),
        (.firstAttemptIgnoresReceipt, { try lateFirstAttempt(of: "LPOP k", releases: false) }),
        (.keepsStaleGrants, raisedBallot), (.purgesReceipts, purgeBeforeRetry),
    ]

    /// Node 2 accepts node 1's proposal, which a majority without node 2 then rules out.
    static func loserOfSetNX(to command: String) throws -> Bool {
        let stage = try StagedCluster()
        try stage.sendUntilProposed("SET k loser NX", at: 1)
        stage.hold(from: [2], to: [1, 3])
        stage.pass(from: [1], to: [2])
        _ = stage.cluster.network.takeHeld(.init(from: 1, to: 3))
        stage.cut(2, from: [1, 3])
        stage.restart(1)
        stage.release(from: [1, 3], to: [1, 3])
        let winner = try stage.ask(command, at: 3)
        stage.heal(2, with: [1, 3])
        stage.releaseAll()
        stage.cluster.wait(ms: 2000)
        // The context and one value.
        return try winner == "OK"
            && stage.test.ask("CONSISTENCY R ALL; DGET k").strings.dropFirst() == ["winner"]
    }

    /// The same, but node 2 runs a round before it has heard of the winner.
    static func ownIntentThatHasLost() throws -> Bool {
        let stage = try StagedCluster()
        try stage.sendUntilProposed("SET k loser NX", at: 1)
        stage.hold(from: [2], to: [1, 3])
        stage.pass(from: [1], to: [2])
        _ = stage.cluster.network.takeHeld(.init(from: 1, to: 3))
        stage.cut(2, from: [1, 3])
        stage.restart(1)
        stage.release(from: [1, 3], to: [1, 3])
        let (client, _) = try stage.sendUntilProposed("SET k winner NX", at: 3)
        stage.pass(from: [3], to: [1])
        try #require(try stage.reply(client) == "OK")
        stage.heal(2, with: [1])
        stage.release(from: [1, 2], to: [1, 2])
        try stage.test.ask("SET k other NX", at: 2)
        return try stage.test.ask("DGET k", at: 2).strings.dropFirst() == ["winner"]
    }
    static func retryBehindLaterWrite() -> Bool {
        func ticket(_ number: UInt64) -> Ticket {
            var ticket = Ticket(
                origin: NodeNumber(rawValue: 4), run: 1, number: number, connection: 7, issuedMs: 1)
            ticket.releasedBelow = 1
            return ticket
        }
        var receipts = Receipts()
        receipts.record(.ok, for: ticket(2))
        return receipts.find(ticket(1)) == .ruledOut
    }
    /// The first attempt of a pop finds no element, and its retry takes one.
    static func lateReplyOfFirstAttempt() throws -> Bool {
        let stage = try StagedCluster(nodes: 4)
        let replicas = stage.test.replicas("k")
        let origin = stage.nodes.filter { !replicas.contains($0) }[0]
        try stage.test.ask("GET k", at: origin)
        stage.hold(from: [origin], to: replicas)
        stage.hold(from: replicas, to: [origin])
        let client = try stage.send("LPOP k", at: origin)
        let first = try #require(
            stage.cluster.network.held.first {
                $0.messages.contains { if case .forward = $0 { true } else { false } }
            }?.to)
        stage.pass(from: [origin], to: [first])
        stage.cluster.wait(ms: 700)
        try stage.test.ask("RPUSH k job", at: first)
        stage.pass(from: [origin], to: replicas)
        stage.pass(from: [first], to: [origin])
        stage.releaseAll()
        return try stage.reply(client) == "job"
    }
    static func purgeDuringDoubt() throws -> Bool {
        let stage = try StagedCluster()
        try stage.sendUntilProposed("INCR k", at: 1)
        stage.cut(1, from: [2, 3])
        let position = ObjectKey(Array("k".utf8)).position
        return try stage.test.plane(1).coordination.isWriting(
            in: position...position, startedNs: .max - 1)
    }
    static func intentOfEarlierEpoch() throws -> Bool {
        let stage = try acknowledgeWithoutNotice()
        stage.releaseAll()
        stage.cluster.governance.propose(.split(partitions: 128), at: 1)
        stage.cluster.wait(ms: 50)
        let plane = try stage.test.plane(2)
        return plane.store.acceptor.oldestEpoch(plane.context) < plane.context.routing.epoch
    }
    /// The only other replica is forgotten, so this intent may be all that is left of a write.
    static func intentOfLostMajority() throws -> Bool {
        let stage = try StagedCluster(nodes: 4, n: 2)
        let key = stage.test.keys { !$0.contains(1) }[0]
        let (lost, survivor) = (stage.test.replicas(key)[0], stage.test.replicas(key)[1])
        try stage.send("SET other 1", at: 1)
        try stage.sendUntilProposed("SET \(key) v", at: lost)
        stage.hold(from: [survivor], to: [lost])
        stage.pass(from: [lost], to: [survivor])
        stage.cluster.crash(lost, losesPower: true)
        stage.releaseAll()
        let (cluster, id) = (stage.cluster, stage.cluster[lost].description.id)
        _ = cluster.wait(msMax: 60_000, stepMs: 1) {
            if cluster.timeNs / 1_000_000 % 500 == 0 {
                cluster.governance.propose(.forget([id]), at: 1)
            }
            return (try? stage.test.plane(survivor))?.context.routing.isLost(cluster[lost].number)
                == true
        }
        let plane = try stage.test.plane(survivor)
        try #require(plane.context.routing.isLost(cluster[lost].number))
        try #require(!plane.store.acceptor.isEmpty)
        return plane.store.acceptor.oldestEpoch(plane.context) < plane.context.routing.epoch
    }

    /// Two of three primaries are left, which are no majority of the next set.
    static func readDuringMove() throws -> Bool {
        let stage = try StagedCluster()
        func leavesSecondNode(_ key: String, at node: Int) -> Bool {
            guard var plane = try? stage.test.plane(node) else { return false }
            let replicas = plane.context.routing.replicas(of: ObjectKey(Array(key.utf8)))
            let place = replicas.holderPlace(of: stage.cluster[2].number) ?? 0
            return replicas.primaries == 3 && replicas.nextPrimaries?.contains(place) == false
        }
        try stage.send("SET other 1", at: 1)
        stage.cluster.governance.propose(.replicate(n: 2), at: 1)
        var found: String?
        _ = stage.cluster.wait(msMax: 10_000, stepMs: 1) {
            found = (0..<20).map { "k\($0)" }.first { key in
                stage.nodes.allSatisfy { leavesSecondNode(key, at: $0) }
            }
            return found != nil
        }
        let key = try #require(found)
        let (client, _) = try stage.sendUntilProposed("CONSISTENCY PW 2; SET \(key) v", at: 3)
        stage.pass(from: [3], to: [1])
        try #require(try stage.reply(client) == "OK")
        for node in [1, 2] { _ = stage.cluster.network.takeHeld(.init(from: 3, to: node)) }
        stage.cluster.crash(3, losesPower: true)
        stage.releaseAll()
        stage.cluster.wait(ms: 300)
        return try stage.test.ask("DCALL PR 2 DO GET \(key)", at: 1) != .null
    }

    /// When the `SET` becomes a doubt, another connection's read is first to start a round.
    static func readBehindDoubt() throws -> Bool {
        let stage = try StagedCluster()
        let (client, _) = try stage.sendUntilProposed("CLIENT PIPELINE-ORDER KEY; SET k v", at: 1)
        try stage.send("GET k", at: 1)
        try stage.test.send("GET k", on: client)
        stage.cluster.wait(ms: 1)
        for node in [2, 3] {
            _ = stage.cluster.network.takeHeld(.init(from: 1, to: node))
            stage.cluster.mail.reconnect(1, node)
        }
        stage.releaseAll()
        return try stage.reply(client) == "v"
    }

    /// Node 2 has promised node 3's ballot when a lower one arrives.
    static func lateProposal(restartsAcceptor: Bool) throws -> Bool {
        let stage = try StagedCluster()
        stage.cluster.crash(1, losesPower: false)
        stage.cluster.wait(ms: 100)
        // It locks a majority, and finds nothing to write.
        try stage.test.ask("DEL k", at: 3)
        if restartsAcceptor { stage.restart(2) }
        let late = ProposalTerms(
            ballot: Ballot(counter: 1, node: stage.cluster[1].number), scope: 1, base: .zero,
            isDirect: false)
        return try stage.test.plane(2).store.acceptor.judge(
            late, on: ObjectKey(Array("k".utf8)), version: .zero, hasLock: false) != .accept
    }

    /// Node 1 acknowledges an `INCR` that only node 2 has accepted, and crashes before its notice.
    private static func acknowledgeWithoutNotice() throws -> StagedCluster {
        let stage = try StagedCluster()
        let (client, _) = try stage.sendUntilProposed("INCR k", at: 1)
        stage.pass(from: [1], to: [2])
        try #require(try stage.reply(client) == "1")
        for node in [2, 3] { _ = stage.cluster.network.takeHeld(.init(from: 1, to: node)) }
        return stage
    }

    static func lostNotice(
        restartsAcceptor: Bool = false, then command: String, gives reply: String
    ) throws -> Bool {
        let stage = try acknowledgeWithoutNotice()
        stage.cluster.crash(1, losesPower: false)
        if restartsAcceptor { stage.restart(2) }
        return try stage.ask(command, at: 3) == reply
    }

    static func directProposalAfterLostNotice() throws -> Bool {
        let stage = try acknowledgeWithoutNotice()
        stage.hold(from: [3], to: [1])
        return try stage.ask("INCR k", at: 3) == "2"
    }

    /// The first attempt of a pop reaches its coordinator after the retry has found the list empty.
    static func lateFirstAttempt(of command: String, releases: Bool) throws -> Bool {
        let stage = try StagedCluster(nodes: 4)
        let replicas = stage.test.replicas("k")
        let origin = stage.nodes.filter { !replicas.contains($0) }[0]
        try stage.test.ask("GET k", at: origin)
        stage.hold(from: [origin], to: replicas)
        let client = try stage.send(command, at: origin)
        let slow = try #require(
            stage.cluster.network.held.first {
                $0.messages.contains { if case .forward = $0 { true } else { false } }
            }?.to)
        stage.release(from: [origin], to: replicas.filter { $0 != slow })
        try #require(try stage.test.replies(client) == [.null])
        try stage.test.ask("RPUSH k job", at: releases ? origin : slow)
        stage.releaseAll()
        stage.cluster.wait(ms: 100)
        return try stage.ask("LLEN k", at: origin) == "1"
    }

    /// A pop has emptied its list, and its node has yet to learn that. Returns whether a purge has
    /// to wait.
    static func purgeBeforeRetry() throws -> Bool {
        let stage = try StagedCluster(nodes: 4)
        let replicas = stage.test.replicas("k")
        let origin = stage.nodes.filter { !replicas.contains($0) }[0]
        try stage.test.ask("RPUSH k job", at: origin)
        stage.hold(from: replicas, to: [origin])
        try stage.send("LPOP k", at: origin)
        let position = ObjectKey(Array("k".utf8)).position
        return try stage.test.plane(origin).coordination.isWriting(
            in: position...position, startedNs: .max - 1)
    }
    static func raisedBallot() throws -> Bool {
        let stage = try StagedCluster(nodes: 5, n: 5)
        try stage.send("SET k 0", at: 1)
        // Only node 2 knows of a higher ballot.
        stage.restart(2)
        stage.cluster.wait(ms: 1000)
        let messages = try stage.messages(of: "INCR k", at: 5)
        let asked = messages.compactMap {
            if case .lock(_, _, let mode, _, _) = $0 { mode.ballot } else { nil }
        }
        let proposed = messages.compactMap {
            if case .propose(_, _, let write) = $0 { write.terms?.ballot } else { nil }
        }
        // Two peers were asked to promise it, or the first has raised a ballot to it.
        return asked.count >= 2 && asked[asked.count - 2].counter + 1 >= proposed[0].counter
    }
}

@Suite struct BallotTests {
    private let key = ObjectKey(Array("k".utf8))

    @Test(arguments: CounterExamples.all.map(\.bug))
    func `a counter-example ends well, and only with its rule`(bug: InjectedBug) throws {
        let play = try #require(CounterExamples.all.first { $0.bug == bug }).play
        #expect(try play())
        #expect(try !injecting(bug, play))
    }

    @Test func `a replica finishes an intent that stays open`() throws {
        let stage = try StagedCluster()
        try stage.sendUntilProposed("SET k v", at: 1)
        stage.hold(from: [2], to: [1])
        stage.pass(from: [1], to: [2])
        stage.cluster.crash(1, losesPower: false)
        #expect(stage.cluster.held(key, by: 2)?.hasValue != true)
        stage.cluster.wait(ms: 1500)
        for node in [2, 3] {
            #expect(stage.cluster.held(key, by: node)?.hasValue == true)
            #expect(stage.cluster[node].disk.ballots?.accepted.isEmpty == true)
        }
    }

    /// With room for one command, the doubt fills the shard.
    @Test(arguments: [false, true], [nil, 1])
    func `a pop outlasts its deadline, and takes one element`(wasAccepted: Bool, room: Int?) throws
    {
        let stage = try StagedCluster(inFlightMax: room)
        try stage.send("RPUSH k a b", at: 1)
        let (client, _) = try stage.sendUntilProposed("LPOP k", at: 1)
        stage.hold(from: [2, 3], to: [1])
        if wasAccepted { stage.pass(from: [1], to: [2, 3]) }
        stage.cut(1, from: [2, 3])
        stage.cluster.wait(ms: 20_000)
        #expect(client.openCount == 1)
        stage.heal(1, with: [2, 3])
        stage.releaseAll()
        #expect(try stage.reply(client) == "a")
        #expect(try stage.test.ask("LRANGE k 0 -1", at: 2).strings == ["b"])
    }

    @Test(arguments: 0...2)
    func `a forwarded pipeline runs once and in order although its coordinator crashes`(
        acceptances: Int
    ) throws {
        let stage = try StagedCluster(nodes: 4)
        let replicas = stage.test.replicas("k")
        let origin = stage.nodes.filter { !replicas.contains($0) }[0]
        try stage.test.ask("GET k", at: origin)
        let (client, coordinator) = try stage.sendUntilProposed(
            "APPEND k a; APPEND k b; APPEND k c; GET k", at: origin)
        let others = replicas.filter { $0 != coordinator }
        stage.hold(from: others, to: [coordinator])
        stage.pass(from: [coordinator], to: Array(others.prefix(acceptances)))
        for node in stage.nodes {
            _ = stage.cluster.network.takeHeld(.init(from: coordinator, to: node))
        }
        stage.cluster.crash(coordinator, losesPower: false)
        #expect(try stage.test.replies(client).map(\.summary) == ["1", "2", "3", "abc"])
    }

    @Test
    func `a round that finds an intent at a majority neither waits for its notice nor adopts it`()
        throws
    {
        let stage = try StagedCluster()
        try stage.sendUntilProposed("INCR k", at: 3)
        stage.hold(from: [1, 2], to: [3])
        stage.pass(from: [3], to: [1, 2])
        let client = try stage.send("INCR k", at: 2)
        #expect(client.openCount == 0)
        #expect(try stage.reply(client) == "2")
        #expect(try stage.test.plane(2).counters.proposalsAdopted == 0)
    }
    @Test func `a replica that refuses a chosen proposal loses its lock`() throws {
        let stage = try StagedCluster()
        try stage.send("SADD k a", at: 1)
        try stage.send("SADD k b", at: 2)
        try stage.sendUntilProposed("CONSISTENCY W ALL; SADD k c", at: 1)
        stage.cluster.post(.spaceChanged(isLow: true), to: 3, shard: 0)
        stage.pass(from: [1], to: [2])
        stage.releaseAll()
        #expect(try stage.test.plane(3).coordination.locks.keyLocks.isEmpty)
    }

    /// With a wrong clock, a node forwards its settlement, and gets the reply before the notice.
    @Test(arguments: 1...3)
    func `a proposal that a peer has completed keeps its dots until it is merged`(node: Int) throws
    {
        let stage = try StagedCluster()
        let others = stage.nodes.filter { $0 != node }
        try stage.send("SET k 1", at: node)
        let (client, _) = try stage.sendUntilProposed("INCR k", at: node)
        stage.hold(from: others, to: [node])
        stage.pass(from: [node], to: others)
        for other in others { _ = stage.cluster.network.takeHeld(.init(from: other, to: node)) }
        stage.cluster.post(.clockJudged(.ahead(100_000)), to: node, shard: 0)
        stage.cut(node, from: others)
        stage.heal(node, with: others)
        stage.releaseAll()
        #expect(try stage.reply(client) == "2")
        stage.cluster.wait(ms: 1000)
        #expect(stage.cluster.held(key, by: node) == stage.cluster.held(key, by: others[0]))
        #expect(try stage.test.plane(node).counters.amnesias == 0)
    }

    @Test func `a read waits for a tick after the record of an expiry was refused`() throws {
        let stage = try StagedCluster()
        try stage.send("SET k v PX 50", at: 1)
        for node in [2, 3] {
            stage.cluster.post(.spaceChanged(isLow: true, isExhausted: true), to: node, shard: 0)
        }
        stage.cluster.wait(ms: 60)
        let client = try stage.send("GET k", at: 1)
        stage.cluster.wait(ms: 100)
        #expect(1...20 ~= (try stage.test.plane(1).counters.proposalsRefused))
        for node in [2, 3] { stage.cluster.post(.spaceChanged(isLow: false), to: node, shard: 0) }
        #expect(try stage.test.replies(client) == [.null])
    }

    @Test(arguments: zip([0, 1, 2, 3], [0, 2, 2, 3]))
    func `a proposal that must be synced is synced by a majority`(dw: Int, raised: Int) throws {
        var routing = try StagedCluster().test.plane(1).context.routing
        let wanted = Consistency(r: 2, w: 2, dw: dw, timeoutMs: 1000)
        #expect(wanted.withMajorities(of: routing.replicas(of: key)).dw == raised)
    }

    @Test func `a version adds at most 16 bytes to a record`() throws {
        let stage = try StagedCluster()
        try stage.send("SET k v", at: 1)
        var object = try #require(stage.cluster.held(key, by: 2))
        let size = object.encoded().count
        object.versions = Versions()
        #expect(1...16 ~= size - object.encoded().count)
    }
}
