import MartletEngine
import MartletInjection
import MartletMembership
import MartletPlacement
import MartletRESP
import Testing

@testable import MartletSimulator

/// What each atomicity does on five nodes while a key has only one primary left.
@Suite struct WithoutMajorityTests {
    private static let dependent = [
        "INCR K", "SET K v NX", "GETDEL K", "DEL K", "EXPIRE K 100", "[INCR K, INCR K]",
        "MULTI; INCR K; INCR K; EXEC",
    ]

    private struct Minority {
        let test: SessionCluster
        let key: String

        /// Node 1 is the key's only primary that runs. It has missed the key's last write.
        init(
            _ atomicity: Keyspace.AtomicitySetting?,
            default fallback: Keyspace.Atomicity = .majority
        ) throws {
            test = try SessionCluster(nodes: 5) { $0.atomicity = fallback }
            test.setKeyspace("k", atomicity)
            key = test.keys { Set($0) == [1, 4, 5] }[0]
            try test.ask("SET \(key) 100")
            test.cluster.crash(1, losesPower: false)
            try test.ask("SET \(key) 500", at: 4)
            for node in 2...5 { test.cluster.crash(node, losesPower: false) }
            for node in 1...3 { test.cluster.start(node) }
            test.cluster.wait(ms: 8000)
        }

        func ask(_ text: String, at node: Int = 1) throws -> Reply {
            try test.ask(text.replacing("K", with: key), at: node)
        }
    }

    @Test(arguments: [InjectedBug?.none, .runsWithoutMajority])
    func `a new cluster refuses what depends on the value`(bug: InjectedBug?) throws {
        try injecting(bug) {
            let minority = try Minority(nil)
            let errors = try Self.dependent.flatMap { text in
                try [1, 2].map { try minority.ask(text, at: $0).errorLine }
            }
            #expect(
                errors.allSatisfy { $0?.code == "NOQUORUM" && $0?.outcome == .notDone }
                    == (bug == nil))
        }
    }

    @Test func `a new cluster keeps its sloppy quorums`() throws {
        let minority = try Minority(nil)
        for text in ["GET K", "SET K v", "DGET K"] {
            #expect(try !minority.ask(text).isError, "\(text)")
        }
    }

    @Test(arguments: [InjectedBug?.none, .strictReadsFallBack])
    func `a strict key is not read or set unless the quorum is lowered`(bug: InjectedBug?) throws {
        try injecting(bug) {
            let minority = try Minority(.strict)
            #expect(try minority.ask("GET K").isError == (bug == nil))
            #expect(try minority.ask("SET K 1").isError == (bug == nil))
            #expect(try minority.ask("DGET K").isError == (bug == nil))
            #expect(try !minority.ask("DCALL R 1 DO GET K").isError)
            #expect(try minority.ask("DCALL W 1 DO SET K 1") == .ok)
        }
    }

    @Test(arguments: [false, true])
    func `available atomicity goes on, for a keyspace or by default`(isDefault: Bool) throws {
        let minority = try isDefault ? Minority(nil, default: .available) : Minority(.available)
        for text in Self.dependent { #expect(try !minority.ask(text).isError, "\(text)") }
    }

    @Test func `a block needs a majority of all its keys if one of them does`() throws {
        let minority = try Minority(.available)
        let other = minority.test.keys("m") { Set($0) == [1, 2, 3] }[0]
        #expect(
            try minority.ask("MULTI; INCR \(other); INCR K; EXEC").errorLine?.outcome == .notDone)
        #expect(try minority.ask("GET \(other)") == .null)
    }

    @Test(arguments: [ConsistencyMode.ordered, .available])
    func `writes at a lowered quorum go on with one node of three`(mode: ConsistencyMode) throws {
        let test = try SessionCluster { ($0.mode, $0.atomicity) = (mode, .available) }
        for node in 2...3 { test.cluster.crash(node, losesPower: false) }
        test.cluster.wait(ms: 8000)
        #expect(try test.ask("CONSISTENCY W 1; MSET a 1 b 1") == .ok)
        #expect(
            try test.ask("CONSISTENCY W 1; MULTI; SET a 2; SET b 2; EXEC") == .array([.ok, .ok]))
        let client = try #require(test.cluster.connect(to: 1, loop: 0, isObserved: false))
        let block = [
            ["MULTI"], ["DPUT", "c", "", "x", "W", "1"], ["DGET", "c", "R", "1"], ["EXEC"],
        ]
        test.cluster.send(block, on: client) { _ in }
        #expect(try test.replies(client).last?.strings.last == "x")
    }

    @Test func `a keyspace can need a majority in an upgraded cluster`() throws {
        #expect(try Minority(.majority, default: .available).ask("INCR K").isError)
    }

    @Test(
        arguments: [InjectedBug?.none, .locksAvailableKeysAlone],
        ["[INCR k, INCR k]", "MULTI; INCR k; INCR k; EXEC"])
    func `blocks on available keys are isolated while their replicas are up`(
        bug: InjectedBug?, block: String
    ) throws {
        try injecting(bug) {
            let test = try SessionCluster { $0.mode = .available }
            var firsts: [Reply] = []
            for _ in 0..<10 {
                for client in try (1...3).map({ try test.send(block, at: $0) }) {
                    guard case .array(let sums)? = try test.replies(client).last else { continue }
                    firsts.append(sums[0])
                }
            }
            let isIsolated = (0..<30).allSatisfy { firsts.contains(.integer(2 * $0 + 1)) }
            #expect(isIsolated == (bug == nil))
        }
    }

    /// Release 0.4.0 takes its only exclusive lock there.
    @Test(arguments: [FeatureLevel.fifth, .sixth])
    func `an available key's slow first replica is skipped only after the upgrade`(
        level: FeatureLevel
    ) throws {
        let stage = try StagedCluster(level: level)
        stage.test.setKeyspace("k", mode: .available)
        stage.cluster.wait(ms: 2000)
        let block = "[INCR k, INCR k]"
        stage.hold(from: [1], to: [2])
        let first = try stage.send(block, at: 2)
        stage.cluster.wait(ms: 250)
        stage.releaseAll()
        #expect(try stage.reply(first) == "[1, 2]")
        stage.cluster.wait(ms: 100)

        stage.hold(from: [2], to: [1])
        let second = try stage.send(block, at: 2)
        stage.cluster.wait(ms: 20)
        #expect((second.openCount == 0) == (level == .sixth))
        stage.releaseAll()
        #expect(try stage.reply(second) == "[3, 4]")
    }
}
