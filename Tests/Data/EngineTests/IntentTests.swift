import MartletCommands
import MartletEssentials
import MartletMembership
import MartletPeerProtocol
import MartletPlacement
import MartletRESP
import MartletRecords
import MartletSessions
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// All of a transaction or none survives any crash.
@Suite struct IntentTests {
    @Test(arguments: [[2, 3], [1, 3], [4, 5, 2, 3]])
    func `a crash of all nodes at any moment keeps a bank's total`(returning: [Int]) throws {
        var outcomes: Set<String> = []
        for step in 0..<30 {
            let test = try SessionCluster(nodes: returning.count + 1) { $0.shards = 2 }
            let all = 1...returning.count + 1
            try test.ask("MSET a 10 b 10")
            try test.send("MULTI; DECRBY a 3; INCRBY b 3; EXEC")
            test.cluster.wait(ms: UInt64(2 * step))
            for node in all { test.cluster.crash(node, losesPower: step % 2 == 0) }
            // The intents of one record are then on several shards.
            for node in all { test.cluster[node].shards = 3 }
            for node in returning { test.cluster.start(node) }
            for _ in 0..<500 where !test.cluster.isServing(3) { test.cluster.wait(ms: 10) }
            #expect(try !test.ask("[GET a, GET b, SET a $0-1, SET b $1+1]", at: 3).isError)
            for node in all where !returning.contains(node) { test.cluster.start(node) }
            test.cluster.wait(ms: 2000)
            outcomes.insert(try test.ask("MGET a b").strings.joined(separator: " "))
            for node in all { #expect(test.cluster[node].disk.intents.isEmpty) }
        }
        #expect(outcomes == ["9 11", "6 14"])
    }

    @Test func `a crash of all nodes keeps all of a commit above 16 MiB`() throws {
        // Without pages, these strings are stored with their zeros.
        let test = try SessionCluster(nodes: 5) { $0.plainStringSizeMax = .max }
        let keys = [test.keys { $0.contains(1) }[0], test.keys { !$0.contains(1) }[0]]
        try test.send("[SETRANGE \(keys[0]) 9000000 x, SETRANGE \(keys[1]) 9000000 x]")
        let first = ObjectKey(Array(keys[0].utf8))
        for _ in 0..<5000 where test.cluster[1].disk.records[first] == nil {
            test.cluster.wait(ms: 1)
        }
        test.restartAll()
        for key in keys { #expect(try test.ask("STRLEN \(key)") == .integer(9_000_001)) }
    }

    @Test func `a crash of all nodes during RENAME leaves a paged list under one name`() throws {
        for step in 0..<12 {
            let test = try SessionCluster(nodes: 5) { $0.bounds.inlineCells = 2 }
            try test.ask("RPUSH a " + (0..<40).map(String.init).joined(separator: " "))
            try test.send("RENAME a b")
            test.cluster.wait(ms: UInt64(5 * step))
            test.restartAll()
            let lengths = try test.replies(test.send("LLEN a; LLEN b")).map(\.summary)
            #expect(lengths.sorted() == ["0", "40"], "after \(5 * step) ms")
        }
    }

    /// Crashes the node once it has acknowledged the intents of node 1's transaction.
    private func crashWithIntents(_ node: Int, in test: SessionCluster) throws {
        let proposals = try test.plane(1).counters.proposals
        for _ in 0..<1000
        where try test.cluster[node].disk.intents.isEmpty
            || test.plane(1).coordination.participant.preparations.count > 0
                && test.plane(1).counters.proposals == proposals
        {
            test.cluster.wait(ms: 1)
        }
        test.cluster.crash(node, losesPower: false)
        try #require(!test.cluster[node].disk.intents.isEmpty)
    }

    @Test(arguments: [Int64(0), 70_000])
    func `a replica that returns after the decision is gone gets the write by repair`(skewMs: Int64)
        throws
    {
        let test = try SessionCluster()
        try test.ask("MSET a 10 b 10")
        test.cluster.wait(ms: 100)
        let call = try test.send("MULTI; DECRBY a 3; INCRBY b 3; EXEC")
        try crashWithIntents(3, in: test)
        #expect(try test.replies(call).last == .array([.integer(7), .integer(13)]))
        test.cluster.wait(ms: 3000)
        test.cluster[3].skewMs = skewMs
        test.cluster.start(3)
        test.cluster.wait(ms: 3000)
        #expect(test.cluster[3].disk.intents.isEmpty)
        test.cluster[3].skewMs = 0
        test.cluster.wait(ms: 3000)
        #expect(try test.ask("INCR a", at: 3) == .integer(8))
        #expect(try test.ask("MGET a b", at: 3).strings == ["8", "13"])
    }

    @Test(arguments: [ConsistencyMode.ordered, .available])
    func `a key is served by a replica that has dropped its intent`(mode: ConsistencyMode) throws {
        let test = try SessionCluster()
        test.setKeyspace("k", mode: mode)
        let call = try test.send("[RPUSH k1 a, RPUSH k2 b]")
        try crashWithIntents(3, in: test)
        #expect(try test.replies(call) == [.array([.integer(1), .integer(1)])])
        test.cluster.wait(ms: 3000)
        test.cluster.start(3)
        test.cluster.wait(ms: 3000)
        #expect(try !test.plane(3).coordination.locks.intents.hasDropped)
        #expect(try test.ask("CONSISTENCY R 3; LLEN k1") == .integer(1))
        #expect(try test.ask("CONSISTENCY R 3; LPOP k2") == .bulk("b"))
    }

    @Test func `a commit without a majority for its decision is counted`() throws {
        let test = try SessionCluster(nodes: 5) { $0.atomicity = .available }
        let nodes = test.replicas("{a}")
        for node in nodes.suffix(2) { test.cluster.crash(node, losesPower: false) }
        test.cluster.wait(ms: 100)
        #expect(try test.ask("CONSISTENCY R 1 W 1; MSET t{a} 1 u{a} 1", at: nodes[0]) == .ok)
        #expect(try test.statistics(nodes[0]).fallbacks == [.noDecision: 1])
    }

    @Test(arguments: [Keyspace.AtomicitySetting.strict, .majority, .available])
    func
        `without its decision a key stays blocked, unless its atomicity is available`(
            atomicity: Keyspace.AtomicitySetting
        ) throws
    {
        let test = try SessionCluster(nodes: 5)
        test.setKeyspace("k", atomicity)
        let other = "k0"
        let up = test.replicas(other)
        let first = try #require(test.keys { $0.count(where: up.contains) == 1 }.first)
        let down = (1...5).filter { !up.contains($0) }
        try test.send("MSET \(first) 1 \(other) 1", at: down[0])
        for _ in 0..<1000
        where try !up.allSatisfy({
            try test.plane($0).coordination.locks.intents.contains(
                ObjectKey(Array(other.utf8)))
        }) {
            test.cluster.wait(ms: 1)
        }
        for node in down { test.cluster.crash(node, losesPower: false) }
        test.cluster.wait(ms: 6000)
        #expect(
            try test.ask("GET \(other)", at: up[0]).errorLine?.code
                == (atomicity == .available ? nil : "NOQUORUM"))
        #expect(try test.plane(up[0]).counters.bypassedIntents == (atomicity == .available ? 1 : 0))
        for node in down { test.cluster.start(node) }
        test.cluster.wait(ms: 5000)
        #expect(try test.ask("MGET \(first) \(other)") == .array([.null, .null]))
        #expect(!test.cluster.hasTransactions)
    }

    @Test func `strict keys are refused where others go on`() throws {
        let test = try SessionCluster(nodes: 5) { $0.atomicity = .available }
        test.setKeyspace("s", .strict)
        let nodes = test.replicas("{a}")
        for node in nodes.suffix(2) { test.cluster.crash(node, losesPower: false) }
        test.cluster.wait(ms: 100)
        for text in [
            "MSET s{a} 1 t{a} 1", "MULTI; SET s{a} 1; SET t{a} 1; EXEC",
            "MULTI; SET s{a} 1; DGET u; EXEC",
        ] {
            #expect(try test.ask(text, at: nodes[0]).errorLine?.outcome == .notDone)
        }
        #expect(try test.ask("MSET t{a} 1 u{a} 1", at: nodes[0]) == .ok)
        #expect(try test.statistics(nodes[0]).fallbacks == [.noDecision: 1])
    }

    @Test func `a transaction needs no replicas but those of its keys`() throws {
        let test = try SessionCluster(nodes: 5) { $0.comparesTrees = true }
        test.setKeyspace("k", mode: .linearizable)
        let up = test.replicas("k0")
        let keys = test.keys { Set($0) == Set(up) }
        for node in 1...5 where !up.contains(node) { test.cluster.crash(node, losesPower: false) }
        test.cluster.wait(ms: 2000)
        for (index, key) in keys.dropFirst().enumerated() {
            #expect(try test.ask("MSET \(key) 1 k0 1", at: up[index % 3]) == .ok)
        }
    }

    @Test(arguments: [false, true])
    func `a leftover lock blocks others for its lease, however long it was willing to wait`(
        isExclusive: Bool
    ) {
        let (key, node) = (ObjectKey([1]), NodeNumber(rawValue: 1))
        let now = Now(monotonicNs: 0, wallMs: 0)
        var locks = KeyLocks()
        for serial in UInt64(1)...2 {
            var id = TransactionID(driver: node, run: serial, serial: 1)
            id.decisionSlot = 0
            let claim = TransactionClaim(id: id, leaseMs: 3000, mayWrite: true, mayWait: true)
            let mode = isExclusive ? LockMode(sinceNs: 1, claim: claim) : .shared(claim)
            _ = locks.add(
                .init(owner: .init(round: serial, link: nil), mode: mode, timeoutMs: 60_000, now),
                on: key
            )
            if serial == 1 { _ = locks.grant(on: key, now) }
        }
        locks.trimLeases(on: key, ofAll: !isExclusive, now)
        let (early, late) = (
            locks.expired(nowNs: 3_000_000_000), locks.expired(nowNs: 5_000_000_000)
        )
        #expect(early.isEmpty)
        #expect(late.map(\.lock.owner.round) == [1])
    }

    @Test func `the decision is in the slot that the ID names`() {
        for slot in stride(from: UInt16(0), to: 16_384, by: 7) {
            var id = TransactionID(driver: NodeNumber(rawValue: 1), run: 2, serial: 3)
            (id.decisionSlot, id.isLinearizable) = (slot, slot % 2 == 0)
            #expect(Position(of: TransactionDecision.propose(nil, for: id).key).slot == slot)
        }
    }
}
