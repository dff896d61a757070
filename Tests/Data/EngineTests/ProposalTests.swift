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
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// Each rule of ordered mode, with the sequence of events that needs it. Each returns whether it
/// has ended well.
private enum CounterExamples {
    static let all: [(bug: InjectedBug, play: @Sendable () throws -> Bool)] = [
        (.acceptsUnseenCopy, { try overwriteMissedValue(wipesWitness: false) }),
        (.unverifiedReplicaAccepts, { try overwriteMissedValue(wipesWitness: true) }),
        (.acceptsBesideLocks, setBesideIncrement),
        (.acceptsBesideOwnProposal, crossingSets),
        (.proposesWithoutOwnLock, ownLeaseEnds),
        (.choosesByOneAcceptance, minorityOfFive),
        (.proposesWithoutLocks, splitVoteOfFive),
        (.repeatsDoubtfulProposals, lostAcceptance),
        (.reusesDoubtfulDots, writeAfterAbandoning),
        (.fallsBackWhenSlow, stalledMajority),
        (.keepsNoReceipts, { try coordinatorIsCutOff(afterAcceptances: 2) }),
        (.proposesAfterReads, delayedCommit),
        (.storesIntentsWithoutLocks, updateAfterLostLocks),
        (.skipsLockConfirmation, readAfterLostLocks),
        (.bypassesSlowDecisions, slowDecision), (.showsUnrecordedExpiry, delayedPersist),
    ]

    // MARK: One key

    /// Node 3 has missed a value with a later timestamp, which node 1 has accepted. Without ballots
    /// only its context shows that.
    static func overwriteMissedValue(wipesWitness: Bool) throws -> Bool {
        let stage = try StagedCluster(level: wipesWitness ? .highest : .fifth)
        stage.cluster[2].hiddenSkewMs = 2000
        stage.cluster.network.rules[.init(from: 2, to: 3)] = .lose
        try stage.send("SET k first", at: 2)
        stage.releaseAll()
        if wipesWitness {
            stage.hold(from: [2], to: [1])
            stage.cluster.stop(1)
            stage.cluster.wipe(1)
            stage.cluster.start(1)
            stage.cluster.wait(ms: 100)
        }
        stage.hold(from: [3], to: [2])
        let set = try stage.send("SET k second", at: 3)
        stage.releaseAll()
        return try stage.reply(set) == "OK" && stage.ask("GET k", at: 2) == "second"
    }

    static func setBesideIncrement() throws -> Bool {
        let stage = try StagedCluster()
        // Node 2 then locks the key.
        try stage.send("SET k 0", at: 3)
        stage.hold(from: [1, 3], to: [2])
        let (increment, set) = try (stage.send("INCR k", at: 2), stage.send("SET k 100", at: 3))
        stage.release(from: [1], to: [2])
        stage.releaseAll()
        return try [stage.reply(increment), stage.reply(set), stage.ask("GET k", at: 1)] == [
            "1", "OK", "100",
        ]
    }

    static func crossingSets() throws -> Bool {
        let stage = try StagedCluster(level: .fifth)
        stage.hold(from: [1, 2], to: stage.nodes)
        let sets = try [stage.send("SET k a", at: 1), stage.send("SET k b", at: 2)]
        stage.release(from: [1, 2], to: [1, 2])
        stage.releaseAll()
        // The context and one value.
        return try sets.map(stage.reply) == ["OK", "OK"]
            && stage.test.ask("DGET k").strings.count == 2
    }

    static func ownLeaseEnds() throws -> Bool {
        let stage = try StagedCluster(level: .fifth)
        try stage.send("RPUSH k 1 2", at: 1)
        stage.hold(from: [1], to: [2])
        let first = try stage.send("LPOP k", at: 1)
        let lockRequests = stage.cluster.network.takeHeld(.init(from: 1, to: 2))
        stage.releaseAll()
        stage.cluster.wait(ms: 2100)
        let (second, _) = try stage.sendUntilProposed("LPOP k", at: 3)
        for envelope in lockRequests { stage.cluster.mail.planArrival(envelope) }
        stage.cluster.wait(ms: 1)
        stage.releaseAll()
        return try Set([stage.reply(first), stage.reply(second)]) == ["1", "2"]
    }

    static func minorityOfFive() throws -> Bool {
        let stage = try StagedCluster(nodes: 5, n: 5)
        let (first, _) = try stage.sendUntilProposed("INCR k", at: 1)
        stage.release(from: [1], to: [2])
        stage.cut(1, from: [3])
        stage.cut(5, from: [1, 2])
        let second = try stage.ask("INCR k", at: 5)
        stage.releaseAll()
        return try second == "1" && stage.reply(first) != "1"
    }

    static func splitVoteOfFive() throws -> Bool {
        let stage = try StagedCluster(nodes: 5, n: 5, level: .fifth)
        stage.hold(from: [1, 5], to: stage.nodes)
        let sets = try [stage.send("SET k a", at: 1), stage.send("SET k b", at: 5)]
        stage.release(from: [1], to: [2])
        stage.release(from: [5], to: [3, 4])
        stage.release(from: [1], to: stage.nodes)
        stage.releaseAll()
        return try sets.map(stage.reply) == ["OK", "OK"]
    }

    static func lostAcceptance() throws -> Bool {
        let stage = try StagedCluster()
        let (increment, _) = try stage.sendUntilProposed("INCR k", at: 2)
        stage.hold(from: [1], to: [2])
        stage.pass(from: [2], to: [1])
        for node in [1, 3] { stage.cluster.mail.reconnect(2, node) }
        stage.releaseAll()
        return try stage.reply(increment) == "1" && stage.ask("GET k", at: 1) == "1"
    }

    static func writeAfterAbandoning() throws -> Bool {
        let stage = try StagedCluster()
        try stage.send("SET k old", at: 2)
        let (abandoned, _) = try stage.sendUntilProposed("SET k a", at: 2)
        stage.hold(from: [1], to: [2])
        stage.pass(from: [2], to: [1])
        stage.cut(2, from: [1, 3])
        _ = try stage.reply(abandoned)
        stage.heal(2, with: [3])
        stage.releaseAll()
        return try stage.ask("SET k b", at: 2) == "OK"
            && stage.cluster.ledger.takeViolations().isEmpty
    }

    /// A write that no other replica has accepted must not be stored.
    static func stalledMajority() throws -> Bool {
        let stage = try StagedCluster()
        for node in [1, 3] { stage.cluster.pause(node) }
        for text in ["INCR other", "SET k v"] { try stage.test.ask(text, at: 2) }
        return stage.cluster[2].disk.records[ObjectKey(Array("k".utf8))] == nil
    }

    // MARK: Receipts

    /// An `INCR` through a node that is no replica, up to its proposal.
    static func forwardIncrement() throws -> (
        stage: StagedCluster, client: ClientConnection, coordinator: Int, others: [Int]
    ) {
        let stage = try StagedCluster(nodes: 4)
        let replicas = stage.test.replicas("k")
        let origin = stage.nodes.filter { !replicas.contains($0) }[0]
        let (client, coordinator) = try stage.sendUntilProposed("INCR k", at: origin)
        return (stage, client, coordinator, replicas.filter { $0 != coordinator }.sorted())
    }

    static func coordinatorIsCutOff(afterAcceptances count: Int) throws -> Bool {
        let (stage, client, coordinator, others) = try forwardIncrement()
        let accepting = Array(others.prefix(count))
        stage.pass(from: [coordinator], to: accepting)
        stage.hold(from: accepting, to: [client.node])
        stage.cut(client.node, from: [coordinator])
        stage.releaseAll()
        return try stage.reply(client) == "1" && stage.ask("GET k", at: coordinator) == "1"
    }

    static func coordinatorMovesOn() throws -> Bool {
        let (stage, client, coordinator, others) = try forwardIncrement()
        stage.hold(from: [others[0]], to: [coordinator])
        stage.pass(from: [coordinator], to: [others[0]])
        stage.hold(from: [client.node], to: others)
        stage.restart(coordinator)
        stage.release(from: [coordinator], to: stage.nodes)
        stage.cut(others[0], from: [coordinator])
        let second = try stage.ask("INCR k", at: coordinator)
        stage.releaseAll()
        return try second == "1" && stage.reply(client) != "1"
    }

    // MARK: Transactions

    /// Only node 2 accepts the script's first proposal. Once `y` has changed and `x` was read, that
    /// must not set `x` from the old `y`.
    static func delayedCommit() throws -> Bool {
        let stage = try StagedCluster()
        try stage.send("MSET x 0 y 10", at: 1)
        stage.cluster.wait(ms: 2000)
        try stage.sendUntilProposed("[GET y, SET x $0+1]", at: 1)
        stage.hold(from: [2], to: [1, 3])
        stage.pass(from: [1], to: [2])
        _ = stage.cluster.network.takeHeld(.init(from: 1, to: 3))
        stage.cut(2, from: [1, 3])
        for node in [1, 3] { stage.restart(node) }
        stage.release(from: [1, 3], to: [1, 3])
        try stage.test.ask("SET y 20", at: 3)
        let before = try stage.ask("GET x", at: 3)
        stage.heal(2, with: [1, 3])
        stage.releaseAll()
        stage.cluster.wait(ms: 5000)
        return try before != "0" || stage.ask("GET x", at: 3) == "0"
    }
    /// Runs a script at node 1. While it sleeps, the others forget its locks and run `between`.
    private static func interrupt(_ script: String, by between: String) throws -> (
        stage: StagedCluster, values: [String]
    ) {
        let stage = try StagedCluster()
        try stage.send("MSET a 10 b 10", at: 1)
        let client = try stage.send(script, at: 1)
        stage.cluster.wait(ms: 20)
        for node in [2, 3] { stage.restart(node) }
        stage.cut(2, from: [1])
        stage.hold(from: [3], to: [1])
        try stage.test.ask(between, at: 2)
        stage.releaseAll()
        return (stage, try stage.test.replies(client)[0].strings)
    }

    static func delayedPersist() throws -> Bool {
        // The sweeper would drop the value first.
        let stage = try StagedCluster(expiryGraceMs: 10_000)
        try stage.send("SET k v PX 300", at: 1)
        stage.cluster.wait(ms: 200)
        stage.hold(from: [1], to: [2, 3])
        try stage.send("PERSIST k", at: 1)
        stage.cluster.wait(ms: 200)
        let before = try stage.ask("EXISTS k", at: 2)
        stage.releaseAll()
        stage.cluster.wait(ms: 3000)
        return try stage.ask("EXISTS k", at: 2) == before
    }
    static func updateAfterLostLocks() throws -> Bool {
        let (stage, _) = try interrupt("[GET a, SLEEP 900, SET a $0+1, SET b 0]", by: "SET a 20")
        return try stage.ask("GET a", at: 3) == "21"
    }

    static func readAfterLostLocks() throws -> Bool {
        try interrupt("[GET a, SLEEP 900, GET b]", by: "SET a 20; SET b 20").values == ["20", "20"]
    }

    static func slowDecision() throws -> Bool {
        let test = try SessionCluster(nodes: 5) {
            ($0.hasDetectors, $0.atomicity) = (false, .available)
        }
        let (key, up) = (ObjectKey(Array("k0".utf8)), test.replicas("k0"))
        let decisive = test.keys { $0.count(where: up.contains) == 1 }[0]
        let slow = (1...5).filter { !up.contains($0) }
        try test.send("MSET \(decisive) 1 k0 1", at: slow[0])
        for _ in 0..<1000
        where try !test.plane(up[0]).coordination.locks.intents.contains(key) {
            test.cluster.wait(ms: 1)
        }
        for node in slow { test.cluster.pause(node) }
        test.cluster.wait(ms: 10_000)
        let get = try test.send("GET k0", at: up[0])
        test.cluster.wait(ms: 3000)
        return get.answered.allSatisfy(\.reply.isError)
    }
}

@Suite struct ProposalTests {
    @Test(arguments: CounterExamples.all.map(\.bug))
    func `a counter-example ends well, and only with its rule`(bug: InjectedBug) throws {
        let play = try #require(CounterExamples.all.first { $0.bug == bug }).play
        #expect(try play())
        #expect(try !injecting(bug, play))
    }

    /// The coordinator hears nothing, so the write is retried through another.
    @Test func `replicas are equal after a coordinator has given up a forwarded write`() throws {
        let (stage, client, coordinator, others) = try CounterExamples.forwardIncrement()
        stage.hold(from: stage.nodes, to: [coordinator])
        stage.cluster.wait(ms: 3500)
        #expect(try stage.reply(client) == "1")
        stage.releaseAll()
        stage.cluster.wait(ms: 3000)
        let key = ObjectKey(Array("k".utf8))
        let copies = (others + [coordinator]).map { stage.cluster.held(key, by: $0)?.context }
        #expect(copies.allSatisfy { $0 != nil && $0 == copies[0] })
    }

    @Test func `a write takes locks only if a collision is likely or costly`() throws {
        let stage = try StagedCluster()
        func locks(_ text: String, at node: Int = 1) throws -> Bool {
            try stage.messages(of: text, at: node).contains {
                if case .lock = $0 { true } else { false }
            }
        }
        #expect(try !locks("INCR k") && !locks("INCR k") && !locks("RPUSH list a b"))
        #expect(try !locks("RPOP list"))
        #expect(try locks("SET k 0 NX"), "it seems to change nothing")
        #expect(try locks("INCR k", at: 2), "another coordinator has just written the key")
        stage.cluster.wait(ms: 1100)
        #expect(try !locks("INCR k"))
        stage.cluster.pause(3)
        try stage.send("INCR first", at: 1)
        stage.cluster.wait(ms: 10)
        #expect(try locks("INCR second"), "a replica is silent")
    }

    @Test func `a write that is evaluated on a stale copy runs again`() throws {
        let stage = try StagedCluster()
        stage.cluster.network.rules[.init(from: 2, to: 1)] = .lose
        try stage.send("SET k 5", at: 2)
        stage.releaseAll()
        #expect(try stage.ask("INCR k", at: 1) == "6")
        #expect(try stage.test.plane(1).counters.proposalsRefused == 1)
    }

    @Test func `a SET is stored beside a restored replica only once the third is gone`() throws {
        let stage = try StagedCluster()
        try stage.send("SET k old", at: 1)
        stage.cluster.pause(3)
        stage.cluster.stop(2)
        stage.cluster.wipe(2)
        stage.cluster.start(2)
        stage.cluster.wait(ms: 2000)
        #expect(try stage.test.ask("SET k early").isError)
        stage.cluster.crash(3, losesPower: false)
        stage.cluster.wait(ms: 1000)
        #expect(try stage.ask("SET k new", at: 1) == "OK")
        #expect(try stage.test.ask("INCR n").errorLine?.outcome == .notDone)
    }

    @Test func `a command that needs a stalled replica fails with NOQUORUM`() throws {
        let test = try SessionCluster {
            ($0.profile, $0.hasDetectors) = (.calm, false)
            $0.consistency = Consistency(r: 3, w: 2, timeoutMs: 2000)
        }
        test.cluster.pause(3)
        for _ in 0..<2 {
            let reply = try test.ask("INCR k", at: 1)
            #expect(reply.summary.contains("NOQUORUM"))
            #expect(reply.errorLine?.outcome == .notDone)
        }
    }

    /// Such a block runs as a slot transaction. The two coordinators cannot both reach `third`.
    @Test(arguments: 1...3)
    func `a watched block with DGET and an INCR take turns`(third: Int) throws {
        let stage = try StagedCluster()
        let pair = stage.nodes.filter { $0 != third }
        stage.cut(pair[1], from: [third])
        var random = SeededRandom(seed: 1)
        for key in (0..<40).map({ "k\($0)" }) {
            let watcher = try stage.send("WATCH \(key)", at: pair[0])
            stage.hold(from: stage.nodes, to: stage.nodes)
            try stage.test.send("MULTI; SET \(key) 10; DGET \(key); EXEC", on: watcher)
            let increment = try stage.send("INCR \(key)", at: pair[1])
            for _ in 0..<60 {
                stage.pass(
                    from: [.random(in: 1...3, using: &random)],
                    to: [.random(in: 1...3, using: &random)])
            }
            stage.releaseAll()
            let sum = try stage.reply(increment)
            let isDiscarded = try stage.test.replies(watcher).last == .nullArray
            #expect(sum == (isDiscarded ? "1" : "11"))
            #expect(try stage.ask("GET \(key)", at: pair[0]) == sum)
        }
    }

    /// Node 2 is silent, and node 3 refuses the proposal for a write that only it has.
    @Test(arguments: [FeatureLevel.fifth, .sixth])
    func `a read that shares a proposal outlives its failure`(level: FeatureLevel) throws {
        let stage = try StagedCluster(level: level)
        for node in [1, 2] { stage.cluster.network.rules[.init(from: 3, to: node)] = .lose }
        try stage.send("CONSISTENCY W ONE; SET k 5", at: 3)
        let (client, _) = try stage.sendUntilProposed("INCR k; GET k", at: 1)
        stage.release(from: [1], to: [3])
        try stage.send("GET k", at: 1)
        stage.cluster.wait(ms: 1500)
        let replies = try stage.test.replies(client)
        #expect(replies.first?.errorLine?.outcome == (level == .fifth ? .unknown : nil))
        #expect(replies.last == .bulk(level == .fifth ? "5" : "6"))
    }

    @Test func `a read of one replica does not depend on a proposal`() throws {
        let stage = try StagedCluster()
        let (client, _) = try stage.sendUntilProposed(
            "CONSISTENCY R ONE; INCR k; GET k; INCR k", at: 1)
        stage.cut(1, from: [2, 3])
        stage.cluster.wait(ms: 8000)
        #expect(try stage.test.replies(client).map(\.isError) == [false, true, false, true])
    }

    /// The coordinator hears of no acceptance, and the client gets its reply from receipts.
    @Test func `a write that was answered from its receipts does not outlive a flush`() throws {
        let (stage, client, coordinator, others) = try CounterExamples.forwardIncrement()
        stage.hold(from: others, to: [coordinator])
        stage.pass(from: [coordinator], to: others)
        stage.cut(client.node, from: [coordinator])
        try #require(try stage.reply(client) == "1")
        for node in others {
            _ = stage.cluster.network.takeHeld(.init(from: node, to: coordinator))
        }
        stage.heal(client.node, with: [coordinator])
        stage.releaseAll()
        stage.cluster.governance.flush(at: 1)
        stage.cluster.wait(ms: 1000)
        #expect(try stage.test.ask("GET k") == .null)
    }

    @Test func `a write that was answered from its receipts reaches its coordinator`() throws {
        let (stage, client, coordinator, others) = try CounterExamples.forwardIncrement()
        stage.hold(from: others, to: [coordinator])
        stage.pass(from: [coordinator], to: others)
        stage.cut(coordinator, from: others + [client.node])
        try #require(try stage.reply(client) == "1")
        stage.cluster.wait(ms: 4000)
        for node in others {
            _ = stage.cluster.network.takeHeld(.init(from: node, to: coordinator))
        }
        stage.heal(coordinator, with: others + [client.node])
        stage.releaseAll()
        stage.cluster.wait(ms: 5000)
        #expect(try stage.ask("CONSISTENCY R ONE; GET k", at: coordinator) == "1")
    }

    /// While n rises from 3 to 4, `W 3` and `W ALL` differ only among the new replicas.
    @Test func `a write shares no proposal that needs fewer replicas in a move`() throws {
        let stage = try StagedCluster(nodes: 4)
        try stage.send("SET other v", at: 1)
        stage.cluster.governance.propose(.replicate(n: 4), at: 1)
        func isFilling(_ key: String) -> Bool {
            stage.cluster.nodes.allSatisfy {
                $0.process?.control.topology?.replicas(of: ObjectKey(Array(key.utf8))).transfer?
                    .stage == .filling
            }
        }
        let keys = (0..<20).map { "k\($0)" }
        for _ in 0..<30_000 where !keys.contains(where: isFilling) { stage.cluster.wait(ms: 1) }
        let key = try #require(keys.first(where: isFilling))
        let topology = try #require(stage.cluster[1].process?.control.topology)
        let primaries = topology.replicas(of: ObjectKey(Array(key.utf8))).primaries.map {
            Int($0.rawValue)
        }
        stage.hold(from: stage.nodes, to: stage.nodes)
        let clients = try ["3", "3", "ALL"].map {
            try stage.send("CONSISTENCY W \($0); SET \(key) v", at: primaries[0])
        }
        var isProposed: Bool {
            stage.cluster.network.held.flatMap(\.messages).contains {
                if case .propose = $0 { true } else { false }
            }
        }
        for _ in 0..<20 where !isProposed { stage.step() }
        stage.release(from: primaries, to: primaries)
        stage.cluster.wait(ms: 100)
        #expect(clients.map(\.openCount) == [0, 0, 1])
        stage.releaseAll()
        #expect(try clients.map(stage.reply) == ["OK", "OK", "OK"])
    }

    @Test func `a redundant SADD ends beside a replica that is behind`() throws {
        let stage = try StagedCluster()
        #expect(try stage.ask("SADD k a", at: 1) == "1")
        stage.cluster.post(.spaceChanged(isLow: true), to: 3, shard: 0)
        #expect(try stage.ask("SADD k b", at: 1) == "1")
        #expect(try stage.ask("SADD k a", at: 1) == "0")
        #expect(!stage.cluster.isBroken)
    }

    /// Its intents would otherwise hold back the moves that replace the lost members.
    @Test func `a decided write of a strict key is stored at its last replica`() throws {
        let stage = try StagedCluster()
        stage.test.setKeyspace("s", .strict)
        stage.cluster.wait(ms: 100)
        let (client, node) = try stage.sendUntilProposed("MSET s1 1 s2 2", at: 1)
        stage.cluster[node].isDiskHeld = true
        stage.pass(from: [node], to: stage.nodes)
        for other in stage.nodes where other != node {
            stage.cluster.crash(other, losesPower: false)
        }
        stage.cluster.wait(ms: 10)
        stage.cluster.releaseDisk(node)
        stage.cluster.wait(ms: 5000)
        #expect(try stage.reply(client) == "OK")
        #expect(stage.cluster[node].disk.records[ObjectKey(Array("s2".utf8))] != nil)
    }

    @Test func `a read behind a write ignores the stalled coordinator that both have left`() throws
    {
        let stage = try StagedCluster(nodes: 4)
        let replicas = stage.test.replicas("k")
        let origin = stage.nodes.filter { !replicas.contains($0) }[0]
        func forwardTarget(among nodes: [Int]) -> Int? {
            stage.cluster.network.held.first {
                nodes.contains($0.to)
                    && $0.messages.contains { if case .forward = $0 { true } else { false } }
            }?.to
        }
        try stage.test.ask("SET k old", at: origin)
        stage.hold(from: [origin], to: replicas)
        let client = try stage.send("SET k new; GET k", at: origin)
        let stalled = try #require(forwardTarget(among: replicas))
        let others = replicas.filter { $0 != stalled }
        for _ in 0..<2000 where forwardTarget(among: others) == nil {
            stage.pass(from: [origin], to: others)
        }
        try #require(forwardTarget(among: others) != nil)
        stage.release(from: [origin], to: [stalled])
        stage.cluster.wait(ms: 50)
        stage.releaseAll()
        #expect(try stage.test.replies(client).map(\.summary) == ["OK", "new"])
    }

    @Test func `KEYS passes over a hung node`() throws {
        let test = try SessionCluster(nodes: 5) { $0.hasDetectors = false }
        try test.ask("SET k v")
        test.cluster.pause(5)
        let startNs = test.cluster.timeNs
        #expect(try test.ask("KEYS *").strings == ["k"])
        #expect(test.cluster.timeNs - startNs < 1_000_000_000)
    }

    @Test(arguments: 0..<3)
    func `a forwarded read outwaits a transaction beside a hung replica`(place: Int) throws {
        let test = try SessionCluster(nodes: 5) { $0.hasDetectors = false }
        let replicas = test.replicas("k")
        let others = (1...5).filter { !replicas.contains($0) }
        try test.send("[SET k v, SET other v, SLEEP 1500]", at: others[0])
        test.cluster.wait(ms: 100)
        test.cluster.pause(replicas[place])
        #expect(try !test.ask("GET k", at: others[1]).isError)
    }

    /// It has a locking round, but makes no proposal.
    @Test func `a DPUT that has waited for a transaction leaves the key queues intact`() throws {
        let test = try SessionCluster()
        try test.send("[INCR k, SLEEP 100]")
        test.cluster.wait(ms: 50)
        let put = test.cluster.submit(["DPUT", "k", "", "v"].map { Array($0.utf8) }, at: 2)
        test.cluster.wait(ms: 200)
        #expect(test.cluster.clients[put].reply?.isError == false)
        for client in try (0..<8).map({ try test.send("INCR n\($0)", at: 2) }) {
            #expect(try test.replies(client) == [.integer(1)])
        }
    }

    private static let firstSeed =
        ProcessInfo.processInfo.environment["MARTLET_FUZZ_SEED"].flatMap { UInt32($0) } ?? 0

    @Test(arguments: UInt64(firstSeed)..<UInt64(firstSeed) + 48)
    func `commands are strictly serializable under dense faults`(seed: UInt64) throws {
        #expect(try Adversary.run(seed: seed) == nil)
    }
}
