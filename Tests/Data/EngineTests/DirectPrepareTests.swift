import MartletCausality
import MartletCommands
import MartletEssentials
import MartletInjection
import MartletMembership
import MartletObjects
import MartletPeerProtocol
import MartletPlacement
import MartletRESP
import MartletRecords
import MartletReplication
import MartletSessions
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// Transactions that skip their locking rounds, and multi-key reads.
@Suite struct DirectPrepareTests {
    enum Phase: CaseIterable { case check, prepare, decide, commit }
    enum Fault: CaseIterable { case loss, cut, pause, restart }
    enum Event: CaseIterable { case fullDisk, emptyDisk, oldDisk, join, split, flush }
    private struct Unreached: Error {}

    private static let keys = (0..<10).map { "k\($0)" }
    private static let get = "MGET " + keys.joined(separator: " ")
    private static let increment = "MULTI; INCR k0; INCR k1; EXEC"
    private static let writePhases = [Phase.prepare, .decide, .commit]

    private static func set(_ value: Int) -> String {
        "MSET " + keys.map { "\($0) \(value)" }.joined(separator: " ")
    }

    /// Every replica has the keys in memory, and knows when they last changed.
    private func stage(nodes: Int = 3) throws -> StagedCluster {
        let stage = try StagedCluster(nodes: nodes, n: nodes)
        try stage.send(Self.set(0), at: 1)
        for _ in 0..<20 {
            stage.cluster.wait(ms: 100)
            for node in stage.nodes { try stage.send(Self.get, at: node) }
        }
        return stage
    }

    /// Runs a command at node 1 until it sends the messages of this phase, which stay held.
    private func send(_ text: String, until phase: Phase, _ stage: StagedCluster) throws -> (
        client: ClientConnection, peers: [Int]
    ) {
        stage.hold(from: stage.nodes, to: stage.nodes)
        let client = try stage.send(text, at: 1)
        for _ in 0..<20 {
            let peers = stage.cluster.network.held.filter {
                $0.messages.contains { $0.phase == phase }
            }.map(\.to)
            if !peers.isEmpty { return (client, peers) }
            stage.step()
        }
        throw Unreached()
    }

    private func copies(_ key: String, _ stage: StagedCluster) -> Set<UInt64?> {
        Set(stage.nodes.map { stage.cluster.held(ObjectKey(Array(key.utf8)), by: $0)?.fingerprint })
    }

    private func inflict(_ fault: Fault, on node: Int, _ stage: StagedCluster) {
        switch fault {
        case .loss: _ = stage.cluster.network.takeHeld(.init(from: 1, to: node))
        case .cut: stage.cut(node, from: [1])
        case .pause: stage.cluster.pause(node)
        case .restart: stage.restart(node)
        }
        stage.releaseAll()
    }

    @Test(arguments: [
        (set(1), 2), (increment, 2), ("MULTI; GET k0; SET k1 1; EXEC", 2),
        ("MULTI; INCR k0; INCR k0; EXEC", 1),
        ("MULTI; SETNX k0 1; SETNX k1 1; EXEC", 1), (get, 1),
    ])
    func `an uncontended transaction takes no locking round`(text: String, roundTrips: Int) throws {
        let stage = try stage()
        stage.hold(from: stage.nodes, to: stage.nodes)
        let client = try stage.send(text, at: 1)
        for _ in 0..<2 * roundTrips {
            #expect(client.openCount > 0)
            stage.step()
        }
        #expect(client.openCount == 0)
        stage.releaseAll()
        #expect(Self.keys.allSatisfy { copies($0, stage).count == 1 })
    }

    @Test func `five replicas prepare directly too`() throws {
        let stage = try stage(nodes: 5)
        let (client, peers) = try send(Self.set(1), until: .prepare, stage)
        #expect(try stage.test.plane(1).counters.lockRounds == 0 || peers.count == 4)
        stage.release(from: [1, 2, 3], to: [1, 2, 3])
        #expect(try stage.reply(client) == "OK")
    }

    @Test(arguments: writePhases, Fault.allCases)
    func `a write outlives a replica's fault in any phase`(phase: Phase, fault: Fault) throws {
        let stage = try stage()
        let (client, _) = try send(Self.set(1), until: phase, stage)
        inflict(fault, on: 3, stage)
        stage.cluster.wait(ms: 100)
        #expect(client.openCount == 0)
        #expect(try stage.reply(client) == "OK")
        if fault == .pause { stage.cluster.resume(3) }
        if fault == .cut { stage.heal(3, with: [1]) }
        stage.cluster.wait(ms: 15_000)
        #expect(Self.keys.allSatisfy { copies($0, stage).count == 1 })
        #expect(try stage.ask(Self.set(2), at: 3) == "OK")
        stage.cluster.wait(ms: 2000)
        for node in stage.nodes { #expect(try stage.test.plane(node).leftovers == []) }
    }

    @Test func `a transaction that was acknowledged before its notices survives its driver`() throws
    {
        let stage = try stage()
        let (client, _) = try send(Self.set(1), until: .commit, stage)
        #expect(client.openCount == 0)
        for node in [2, 3] { _ = stage.cluster.network.takeHeld(.init(from: 1, to: node)) }
        stage.cluster.crash(1, losesPower: true)
        stage.releaseAll()
        #expect(try stage.test.ask(Self.get, at: 3).strings == Self.keys.map { _ in "1" })
    }

    @Test(arguments: writePhases, Event.allCases)
    func `a write stays whole through an event in any phase`(phase: Phase, event: Event) throws {
        let stage = try stage()
        let (cluster, oldDisk) = (stage.cluster, stage.cluster[3].disk)
        try stage.send(Self.set(1), at: 1)
        let (client, _) = try send(Self.set(2), until: phase, stage)
        // These messages stay held, and all that is sent after them goes ahead.
        let late = [2, 3].flatMap { cluster.network.takeHeld(.init(from: 1, to: $0)) }
        stage.releaseAll()
        switch event {
        case .fullDisk: cluster.post(.spaceChanged(isLow: true), to: 3, shard: 0)
        case .emptyDisk, .oldDisk:
            cluster.crash(3, losesPower: false)
            cluster.putBack(3, to: event == .oldDisk ? oldDisk : oldDisk.wiped)
            cluster.start(3)
        case .join:
            cluster.addNode()
            cluster.governance.join(4, at: 1)
        case .split: cluster.governance.propose(.split(partitions: 128), at: 1)
        case .flush: cluster.governance.flush(at: 2)
        }
        cluster.wait(ms: 20)
        for envelope in late { cluster.mail.planArrival(envelope) }
        let reply = try stage.reply(client)
        if event == .flush {
            cluster.wait(ms: 500)
            for node in 1...3 {
                #expect(try stage.test.plane(node).coordination.locks.keyLocks.isEmpty)
            }
        }
        cluster.post(.spaceChanged(isLow: false), to: 3, shard: 0)
        cluster.wait(ms: 15_000)
        #expect(reply == "OK" || event == .flush)
        for node in [1, 2] {
            let values = Set(
                try stage.test.ask(Self.get, at: node).summary.split(separator: " ").map {
                    $0.filter(\.isNumber)
                })
            #expect(values == ["2"] || event == .flush && values == [""])
            #expect(try stage.test.plane(node).leftovers == [])
        }
    }

    @Test(arguments: writePhases)
    func `keys that expire in any phase get the new value`(phase: Phase) throws {
        let stage = try stage()
        for key in Self.keys { try stage.send("PEXPIRE \(key) 100", at: 1) }
        let (client, _) = try send(Self.set(1), until: phase, stage)
        stage.cluster.wait(ms: 120)
        stage.cluster.sweepAll()
        stage.releaseAll()
        #expect(try stage.reply(client) == "OK")
        stage.cluster.wait(ms: 1000)
        #expect(try stage.test.ask(Self.get, at: 3).strings == Self.keys.map { _ in "1" })
        #expect(Self.keys.allSatisfy { copies($0, stage).count == 1 })
    }

    @Test func `a peer with more shards takes each key in its own`() throws {
        let stage = try stage()
        stage.cluster[3].shards = 3
        stage.restart(3)
        stage.cluster.crash(2, losesPower: false)
        stage.cluster.wait(ms: 3000)
        #expect(try stage.ask(Self.set(1), at: 1) == "OK")
        stage.cluster.wait(ms: 2000)
        #expect(
            try !stage.messages(of: Self.set(2), at: 1).contains {
                if case .lock(_, _, .transaction, _, _) = $0 { true } else { false }
            })
        #expect(try stage.test.ask(Self.get, at: 3).strings == Self.keys.map { _ in "2" })
    }

    @Test func `a replica that commits for its janitor releases the lock`() throws {
        let stage = try stage()
        _ = try send(Self.set(1), until: .commit, stage)
        let lock = try #require(try stage.test.plane(3).coordination.locks.keyLocks.all.first?.lock)
        stage.release(from: [2, 3], to: [2, 3])
        try #require(stage.cluster[3].process).sessions.hosts[0].desk.recover(
            try #require(lock.claim?.id))
        stage.cluster.wait(ms: 350)
        #expect(try stage.test.plane(3).coordination.locks.keyLocks.isEmpty)
    }
    @Test func `a decision removes the one before it`() throws {
        let stage = try stage()
        for value in 1...20 { try stage.send("MSET a\(value) 1 b\(value) 1", at: 1) }
        let records = try stage.messages(of: Self.set(1), at: 1).compactMap { message in
            if case .propose(_, _, let write) = message, write.prepare == nil {
                try? Object(decoding: write.record)
            } else {
                nil
            }
        }
        #expect(records.map(\.cellCount) == [1, 1])
    }

    // MARK: Reads

    @Test(arguments: Fault.allCases)
    func `a read asks the other replica soon`(fault: Fault) throws {
        let stage = try stage()
        let (client, peers) = try send(Self.get, until: .check, stage)
        inflict(fault, on: peers[0], stage)
        stage.cluster.wait(ms: 400)
        #expect(client.openCount == 0)
        #expect(try stage.test.replies(client).last?.strings == Self.keys.map { _ in "0" })
    }

    @Test func `a read without locks passes another that has taken them`() throws {
        let stage = try stage()
        _ = try send(Self.get, until: .check, stage)
        // The first read finds this write too recent, and locks its keys.
        stage.release(from: [2, 3], to: [1, 2, 3])
        try stage.send("SET k0 1", at: 2)
        stage.hold(from: stage.nodes, to: stage.nodes)
        while try stage.test.plane(1).counters.branches < 20 {
            try #require(!stage.cluster.network.held.isEmpty)
            stage.step()
        }
        stage.release(from: [2, 3], to: [2, 3])
        let second = try stage.send("MGET k1 k2", at: 2)
        stage.cluster.wait(ms: 200)
        #expect(second.openCount == 0)
        #expect(try stage.reply(second) == "[0, 0]")
    }

    // MARK: Counter-examples

    @Test(arguments: [InjectedBug?.none, .locksDifferingCopy])
    func `an outdated copy is not prepared`(bug: InjectedBug?) throws {
        let stage = try stage()
        stage.cluster.network.rules[.init(from: 2, to: 1)] = .lose
        try stage.send("SET k0 5", at: 2)
        stage.releaseAll()
        // Its next ballot is above the version that it has missed.
        for _ in 0..<5 { try stage.send("SET other 1", at: 1) }
        let reply = try injecting(bug) { try stage.reply(stage.send(Self.increment, at: 1)) }
        #expect(reply == (bug == nil ? "[6, 1]" : "[1, 1]"))
    }

    @Test(arguments: [InjectedBug?.none, .preparesBesideIntent])
    func `a write whose notice is lost is not passed`(bug: InjectedBug?) throws {
        let stage = try stage()
        let (client, _) = try stage.sendUntilProposed("INCR k0", at: 1)
        stage.pass(from: [1], to: [2])
        try #require(try stage.reply(client) == "1")
        for node in [2, 3] { _ = stage.cluster.network.takeHeld(.init(from: 1, to: node)) }
        stage.hold(from: [3], to: [1])
        for _ in 0..<5 { try stage.send("SET other 1", at: 3) }
        let reply = try injecting(bug) { try stage.reply(stage.send(Self.increment, at: 3)) }
        #expect(reply == (bug == nil ? "[2, 1]" : "[1, 1]"))
    }

    @Test(arguments: [InjectedBug?.none, .commitsAfterAbort])
    func `a slow driver finds that it was aborted`(bug: InjectedBug?) throws {
        let stage = try stage()
        let (client, _) = try send(Self.increment, until: .decide, stage)
        stage.release(from: [2, 3], to: [2, 3])
        try #require(try stage.ask(Self.increment, at: 3) == "[1, 1]")
        let reply = try injecting(bug) {
            stage.releaseAll()
            return try stage.reply(client)
        }
        #expect(reply == (bug == nil ? "[2, 2]" : "[1, 1]"))
    }
    /// A client may have read `k1` after the expiry time.
    @Test(
        arguments: [InjectedBug?.none, .preparesPastExpiry],
        ["PEXPIRE h 50", "HPEXPIRE h 50 FIELDS 1 f"])
    func `a key that expires before the last prepare is seen as expired`(
        bug: InjectedBug?, expiry: String
    ) throws {
        let stage = try stage()
        try stage.send("HSET h f seen g 1; \(expiry)", at: 1)
        let (client, _) = try send("MULTI; HGET h f; SET k1 1; EXEC", until: .prepare, stage)
        stage.cluster.wait(ms: 60)
        let reply = try injecting(bug) {
            stage.releaseAll()
            return try stage.reply(client)
        }
        #expect(reply?.contains("seen") == (bug != nil))
    }
    /// Otherwise two attempts that each write what the other reads could both commit.
    @Test(arguments: [InjectedBug?.none, .directReadsGetNoIntent])
    func `a key that was only read stays blocked through a restart`(bug: InjectedBug?) throws {
        let stage = try stage()
        try injecting(bug) { _ = try send("MULTI; GET k0; SET k1 1; EXEC", until: .decide, stage) }
        stage.restart(2)
        #expect(
            try stage.test.plane(2).coordination.locks.intents.contains(ObjectKey(Array("k0".utf8)))
                == (bug == nil))
    }
}

extension PeerMessage {
    fileprivate var phase: DirectPrepareTests.Phase? {
        switch self {
        case .check: .check
        case .propose(_, _, let write): write.prepare == nil ? .decide : .prepare
        case .write(_, let key, _, _, _, _, _, _, _) where ObjectKey(key).database != .system:
            .commit
        default: nil
        }
    }
}
