import MartletCommands
import MartletEssentials
import MartletInjection
import MartletPeerProtocol
import MartletPlacement
import MartletRESP
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletSessions
@testable import MartletSimulator

/// Transactions whose keys are on another loop or node.
@Suite struct ForwardedTransactionTests {
    enum Fault: CaseIterable { case crash, pause, cut, isolation }

    /// Five nodes, and a hash tag whose keys node 1 does not have.
    private struct Scene {
        let stage: StagedCluster
        let tag: String
        let replicas: [Int]

        var home: Int { replicas[0] }

        init(shards: Int = 1) throws {
            stage = try StagedCluster(nodes: 5, shards: shards)
            let key = stage.test.keys { !$0.contains(1) }[0]
            (tag, replicas) = ("{\(key)}", stage.test.replicas(key))
            try stage.send(text("MSET #a 0 #b 0"), at: home)
            stage.cluster.wait(ms: 2000)
        }

        func text(_ pattern: String) -> String { pattern.replacing("#", with: tag) }
    }

    private static func mset(_ keys: some Sequence<String>) -> String {
        "MSET " + keys.map { "\($0) 1" }.joined(separator: " ")
    }

    private func cost(of text: String, at node: Int, _ stage: StagedCluster) throws -> (
        trips: Int, messages: Int
    ) {
        for _ in 0..<2 { try stage.send(text, at: node) }
        stage.cluster.wait(ms: 2000)
        stage.hold(from: stage.nodes, to: stage.nodes)
        defer { stage.releaseAll() }
        let client = try stage.send(text, at: node)
        var (steps, messages) = (0, 0)
        while client.openCount > 0, steps < 40 {
            messages += stage.cluster.network.held.flatMap(\.messages).count {
                if case .control = $0 { false } else { true }
            }
            stage.step()
            steps += 1
        }
        #expect(client.answered.allSatisfy { !$0.reply.isError })
        return (steps / 2, messages)
    }

    @Test(arguments: [
        ("[INCR #a, PEXPIRE #a 100000]", 1), (mset((0..<10).map { "#\($0)" }), 2),
        ("MULTI; INCR #a; INCR #b; EXEC", 2), ("MULTI; GET #a; MSET #b 1 #c 1; PING; EXEC", 2),
        ("INCR #a", 1),
    ])
    func `another node costs one round trip and two messages more than a replica`(
        pattern: String, trips: Int
    ) throws {
        let scene = try Scene()
        let near = try cost(of: scene.text(pattern), at: scene.home, scene.stage)
        let far = try cost(of: scene.text(pattern), at: 1, scene.stage)
        #expect((near.trips, far.trips) == (trips, trips + 1))
        // A replica's notices leave with its reply, so they are counted only through another node.
        #expect(far.messages <= 2 + near.messages * 3 / 2 + 4)
        #expect(try scene.stage.test.statistics(1).transactions == 0)
    }

    @Test func `keys that are spread over five nodes take four round trips`() throws {
        let stage = try StagedCluster(nodes: 5)
        let keys =
            stage.test.keys { !$0.contains(1) }.prefix(5)
            + stage.test.keys { $0.contains(1) }.prefix(5)
        #expect(try cost(of: Self.mset(keys), at: 1, stage).trips == 4)
        let block = "MULTI; " + keys.map { "SETNX \($0) 2" }.joined(separator: "; ") + "; EXEC"
        #expect(try cost(of: block, at: 1, stage).trips == 4)
    }

    @Test(arguments: ["[INCR #a, PEXPIRE #a 100000]", mset((0..<10).map { "#\($0)" })], [1, 3, 5])
    func `another loop changes threads twice`(pattern: String, nodes: Int) throws {
        let stage = try StagedCluster(nodes: nodes, shards: 4)
        let sharding = stage.cluster.sharding(of: 1)
        let key = try #require(
            stage.test.keys { $0.contains(1) == (nodes < 5) }.first {
                sharding.shard(of: ObjectKey(Array($0.utf8)).position) != 0
            })
        let sessions = try #require(stage.cluster[1].process).sessions
        for _ in 0..<2 {
            sessions.threadChanges = 0
            #expect(try !stage.test.ask(pattern.replacing("#", with: "{\(key)}")).isError)
        }
        #expect(sessions.threadChanges == 2)
    }

    @Test(
        arguments: [
            "[INCR #b]", "MULTI; INCR #a; INCR #b; EXEC", "MULTI; GET #absent; INCR #b; EXEC",
        ], Fault.allCases)
    func `the client learns the outcome whenever the host fails`(pattern: String, fault: Fault)
        throws
    {
        for steps in 0..<7 {
            let scene = try Scene()
            let (stage, home) = (scene.stage, scene.home)
            try stage.send(scene.text(pattern), at: 1)
            stage.cluster.wait(ms: 2000)
            stage.hold(from: stage.nodes, to: stage.nodes)
            let client = try stage.send(scene.text(pattern), at: 1)
            for _ in 0..<steps { stage.step() }
            switch fault {
            case .crash: stage.cluster.crash(home, losesPower: true)
            case .pause: stage.cluster.pause(home)
            case .cut: stage.cut(home, from: [1])
            case .isolation: stage.cut(home, from: stage.nodes.filter { $0 != home })
            }
            let startNs = stage.cluster.timeNs
            stage.releaseAll()
            #expect(try stage.reply(client)?.hasSuffix("2]") == true, "after \(steps) steps")
            #expect(stage.cluster.timeNs - startNs < 1_000_000_000, "after \(steps) steps")
            switch fault {
            case .crash: stage.cluster.start(home)
            case .pause: stage.cluster.resume(home)
            case .cut, .isolation: stage.heal(home, with: stage.nodes.filter { $0 != home })
            }
            stage.cluster.wait(ms: 6000)
            #expect(try stage.ask(scene.text("GET #b"), at: home) == "2", "after \(steps) steps")
            for node in stage.nodes { #expect(try stage.test.plane(node).leftovers == []) }
        }
    }

    @Test func `a receipt in a key that was only read is no change for WATCH`() throws {
        let scene = try Scene()
        let watcher = try scene.stage.send(scene.text("WATCH #a #absent"), at: scene.home)
        for key in ["#a", "#absent"] {
            try scene.stage.send(scene.text("MULTI; GET \(key); INCR #b; EXEC"), at: 1)
        }
        #expect(
            try scene.stage.test.ask(scene.text("MULTI; INCR #b; EXEC"), on: watcher).summary
                == "[3]")
        #expect(try scene.stage.ask("DBSIZE", at: 1) == "2")
    }

    @Test(arguments: [InjectedBug.hostIgnoresReceipts, .hostsPastFlush])
    func `a host that was given up does not commit, and only with its rule`(bug: InjectedBug) throws
    {
        func play() throws -> Bool {
            let (scene, flushes) = (try Scene(), bug == .hostsPastFlush)
            // After a flush, only a transaction on several keys knows that it has not committed.
            let block = scene.text("MULTI; INCR #b; \(flushes ? "INCR #c; " : "")EXEC")
            let stage = scene.stage
            try stage.send(block, at: 1)
            stage.cluster.wait(ms: 2000)
            stage.hold(from: [scene.home], to: stage.nodes)
            let reply = try stage.ask(block, at: 1)
            if flushes {
                stage.cluster.governance.flush(at: 1)
                stage.cluster.wait(ms: 100)
            }
            stage.releaseAll()
            stage.cluster.wait(ms: 5000)
            return try reply.hasPrefix("[2")
                && stage.ask(scene.text("INCR #b"), at: 1) == (flushes ? "1" : "3")
        }
        #expect(try play())
        #expect(try !injecting(bug, play))
    }

    @Test func `a script that needs its client's node is not forwarded again at once`() throws {
        let scene = try Scene()
        let script = scene.text("[INCR #b, DBSIZE]")
        let scripts = try #require(scene.stage.cluster[scene.home].process).sessions.hosts[0].desk
            .scripts
        let runs = try (1...3).map { count in
            let reply = try scene.stage.ask(script, at: 1)
            #expect(reply == "[\(count), 2]")
            return scripts.runCount
        }
        #expect(runs[0] > 0 && runs[2] == runs[0] && scripts.abortCount == 0)
    }

    @Test func `a long script is aborted when its client is gone`() throws {
        let scene = try Scene()
        let client = try scene.stage.send(scene.text("[INCR #b, SLEEP 500]"), at: 1)
        scene.stage.cluster.wait(ms: 100)
        client.close()
        scene.stage.cluster.wait(ms: 2000)
        #expect(try scene.stage.ask(scene.text("GET #b"), at: 1) == "0")
    }

    @Test func `a script's error and its writes come back unchanged`() throws {
        let scene = try Scene()
        let script = scene.text("[INCR #b, LPOP #a]")
        #expect(
            try scene.stage.test.ask(script, at: 1) == scene.stage.test.ask(script, at: scene.home))
        #expect(try scene.stage.ask(scene.text("GET #b"), at: 1) == "2")
    }

    @Test func `single writes from every node go to the first primary`() throws {
        let scene = try Scene()
        for node in scene.stage.nodes where !scene.replicas.contains(node) {
            for _ in 0..<20 { try scene.stage.send(scene.text("INCR #b"), at: node) }
        }
        let proposals = try scene.replicas.map { try scene.stage.test.plane($0).counters.proposals }
        #expect(proposals[0] >= 40 && proposals[1...] == [0, 0])
    }

    @Test func `a message has the same words after decoding`() throws {
        let stage = try StagedCluster()
        defer { withExtendedLifetime(stage) {} }
        let rules = try #require(stage.cluster[1].process).sessions.hosts[0].desk.rules
        var wanted = ConsistencyOverride()
        (wanted.quorums.w, wanted.timeoutMs, wanted.leavesUseUnchanged) = (.all, 250, true)
        let words: [[UInt8]] = [[1], [], [2, 3]]
        let caller = TransactionMessage.Caller(epoch: 7, userID: .max, userName: [4], code: [5, 6])
        for body in [
            TransactionMessage.Body.command(words), .block([words, [[9]]]), .script(words, caller),
        ] {
            let encoded = TransactionMessage(body, wanted, rules).words
            let decoded = try TransactionMessage(words: encoded[...])
            #expect(
                decoded.words == encoded && decoded.consistency == wanted
                    && decoded.agrees(with: rules))
            for size in 0..<encoded[0].count {
                #expect(throws: DecodingError.self) {
                    try TransactionMessage(words: [Array(encoded[0].prefix(size))] + encoded[1...])
                }
            }
        }
    }
}
