import MartletEssentials
import MartletInjection
import MartletMembership
import MartletObjects
import MartletPeerProtocol
import MartletRESP
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletSimulator

@Suite struct KeyBatchTests {
    enum Phase: CaseIterable { case check, lock, prepare, commit }
    enum Fault: CaseIterable { case loss, cut, pause, restart }

    private static let keys = (0..<10).map { "k\($0)" }
    private static let get = "MGET " + keys.joined(separator: " ")

    private static func set(_ value: Int) -> String {
        "MSET " + keys.map { "\($0) \(value)" }.joined(separator: " ")
    }

    /// Every replica has the keys in memory, and knows when they last changed.
    private func stage(level: FeatureLevel = .highest) throws -> StagedCluster {
        let stage = try StagedCluster(level: level)
        try stage.send(Self.set(0), at: 1)
        for _ in 0..<20 {
            stage.cluster.wait(ms: 100)
            for node in stage.nodes { try stage.send(Self.get, at: node) }
        }
        return stage
    }

    /// Runs a command at node 1 until it sends the batch of this phase, which stays held.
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

    private struct Unreached: Error {}

    private func copies(_ key: String, _ stage: StagedCluster) -> Set<UInt64?> {
        Set(stage.nodes.map { stage.cluster.held(ObjectKey(Array(key.utf8)), by: $0)?.fingerprint })
    }

    @Test func `the messages of a command do not grow with its keys`() throws {
        let stage = try stage()
        #expect(try stage.messages(of: Self.get, at: 1).count == 2)
        // For each peer: three batches and the decision, with their responses.
        let messages = try stage.messages(of: Self.set(1), at: 1)
        #expect(
            messages.compactMap(\.phase) == [.lock, .lock, .prepare, .prepare, .commit, .commit])
        #expect(messages.count <= 20)
        #expect(Self.keys.allSatisfy { copies($0, stage).count == 1 })
    }

    @Test(arguments: [Phase.lock, .prepare, .commit], Fault.allCases)
    func `a write outlives a replica's fault in any phase`(phase: Phase, fault: Fault) throws {
        let stage = try stage()
        let (client, _) = try send(Self.set(1), until: phase, stage)
        inflict(fault, on: 3, stage)
        stage.cluster.wait(ms: fault == .loss ? 1600 : 900)
        #expect(client.openCount == 0)
        #expect(try stage.reply(client) == "OK")
        if fault == .pause { stage.cluster.resume(3) }
        if fault == .cut { stage.heal(3, with: [1]) }
        stage.cluster.wait(ms: 8000)
        #expect(Self.keys.allSatisfy { copies($0, stage).count == 1 })
        #expect(try stage.ask(Self.set(2), at: 3) == "OK")
        for node in stage.nodes { #expect(try stage.test.plane(node).leftovers == []) }
    }

    enum Event: CaseIterable { case fullDisk, emptyDisk, oldDisk, join, split, flush }

    @Test(arguments: [Phase.lock, .prepare, .commit], Event.allCases)
    func `a write stays whole through an event in any phase`(phase: Phase, event: Event) throws {
        let stage = try stage()
        let (cluster, oldDisk) = (stage.cluster, stage.cluster[3].disk)
        try stage.send(Self.set(1), at: 1)
        let (client, _) = try send(Self.set(2), until: phase, stage)
        // The batch stays held, and all that is sent after it goes ahead.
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
        case .flush: try stage.send("FLUSHALL", at: 2)
        }
        cluster.wait(ms: 20)
        for envelope in late { cluster.mail.planArrival(envelope) }
        let reply = try stage.reply(client)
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

    @Test(arguments: [Phase.lock, .prepare, .commit])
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

    @Test func `a command with more keys than a message holds takes several`() throws {
        let stage = try stage()
        let keys = (0..<KeyBatch.itemsMax + 44).map { "m\($0)" }
        let set = { (value: Int) in "MSET " + keys.map { "\($0) \(value)" }.joined(separator: " ") }
        #expect(try stage.ask(set(0), at: 1) == "OK")
        stage.cluster.wait(ms: 100)
        let counts = try stage.messages(of: set(1), at: 1).compactMap { message in
            if case .batch(_, let batch) = message { batch.items.count } else { nil }
        }
        // Three phases, each to two peers.
        #expect(counts.reduce(0, +) == 6 * keys.count)
        #expect(counts.allSatisfy { $0 <= KeyBatch.itemsMax })
        let get = "MGET " + keys.joined(separator: " ")
        #expect(try stage.test.ask(get, at: 2).strings == keys.map { _ in "1" })
    }

    @Test func `a peer with more shards gets a batch for each`() throws {
        let stage = try stage()
        stage.cluster[3].shards = 3
        stage.restart(3)
        stage.cluster.post(.peerSupportsTrees(NodeNumber(rawValue: 3), shards: 3), to: 1, shard: 0)
        stage.cluster.wait(ms: 3000)
        #expect(try stage.ask(Self.set(1), at: 1) == "OK")
        stage.cluster.wait(ms: 100)
        let before = try stage.test.plane(1).counters.unbatchedKeys
        let phases = try stage.messages(of: Self.set(2), at: 1).compactMap(\.phase)
        #expect(phases.count { $0 == .commit } > 2)
        #expect(try stage.test.plane(1).counters.unbatchedKeys == before)
        #expect(Self.keys.allSatisfy { copies($0, stage).count == 1 })
    }

    @Test(arguments: Fault.allCases)
    func `a read asks the other replica soon`(fault: Fault) throws {
        let stage = try stage()
        let (client, peers) = try send(Self.get, until: .check, stage)
        inflict(fault, on: peers[0], stage)
        stage.cluster.wait(ms: 400)
        #expect(client.openCount == 0)
        #expect(try stage.test.replies(client).last?.strings == Self.keys.map { _ in "0" })
    }

    @Test func `a read that leaves its batch joins the lane of a later one`() throws {
        let stage = try stage()
        let (client, _) = try send(Self.get, until: .check, stage)
        try stage.test.send("GET k0", at: 1, on: client)
        stage.cluster.wait(ms: 300)
        stage.releaseAll()
        #expect(try stage.test.replies(client).allSatisfy { !$0.isError })
    }

    @Test func `acknowledged keys that leave their batch take no room from commands`() throws {
        let stage = try stage()
        let (client, _) = try send(Self.set(1), until: .commit, stage)
        inflict(.loss, on: 3, stage)
        stage.cluster.wait(ms: 50)
        #expect(try stage.reply(client) == "OK")
        let before = try stage.test.plane(1).counters.unbatchedKeys
        stage.hold(from: [1], to: [2])
        stage.cut(3, from: [1])
        stage.cluster.wait(ms: 20)
        let plane = try stage.test.plane(1)
        #expect(plane.counters.unbatchedKeys == before + UInt64(Self.keys.count))
        // The decision may be being removed.
        #expect(plane.inFlightCount <= 1)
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

    @Test(arguments: [InjectedBug?.none, .locksDifferingCopy])
    func `a key whose copies differ leaves its batch`(bug: InjectedBug?) throws {
        // With ballots, the replica would also refuse one that is below its version.
        let stage = try stage(level: .fifth)
        stage.cluster.network.rules[.init(from: 2, to: 1)] = .lose
        try stage.send("SET k0 5", at: 2)
        stage.releaseAll()
        let reply = try injecting(bug) {
            try stage.reply(stage.send("MULTI; INCR k0; INCR k1; EXEC", at: 1))
        }
        #expect(reply == (bug == nil ? "[6, 1]" : "[1, 1]"))
    }

    @Test(arguments: [InjectedBug?.none, .acknowledgesMissingIntent])
    func `a replica without the intent counts only once it has the write`(bug: InjectedBug?) throws
    {
        let stage = try stage()
        let (client, _) = try send(Self.set(1), until: .prepare, stage)
        _ = stage.cluster.network.takeHeld(.init(from: 1, to: 3))
        while !stage.cluster.network.held.contains(where: {
            $0.messages.contains { $0.phase == .commit }
        }) {
            try #require(!stage.cluster.network.held.isEmpty)
            stage.step()
        }
        injecting(bug) { stage.release(from: [1, 3], to: [1, 3]) }
        #expect(try stage.reply(client) == "OK")
        let key = ObjectKey(Array("k0".utf8))
        let (own, third) = (stage.cluster.held(key, by: 1), stage.cluster.held(key, by: 3))
        #expect((own?.fingerprint == third?.fingerprint) == (bug == nil))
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
}

extension PeerMessage {
    fileprivate var phase: KeyBatchTests.Phase? {
        guard case .batch(_, let batch) = self else { return nil }
        return switch batch.action {
        case .check: .check
        case .lock: .lock
        case .prepare: .prepare
        case .commit: .commit
        }
    }
}
