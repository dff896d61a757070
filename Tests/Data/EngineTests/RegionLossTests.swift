import MartletControlPlane
import MartletEssentials
import MartletMembership
import MartletObjects
import MartletPlacement
import MartletRESP
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// What is acknowledged survives the loss of a region, and a cut leaves no half of a block.
///
/// Regions are 20 ms apart. Keys are local, except for those of `RegionKey` and linearizable `lin`.
@Suite struct RegionLossTests {
    private func makeCluster(
        _ sizes: [Int], hasLogs: Bool = false, _ change: (inout ClusterOptions) -> Void = { _ in }
    ) throws -> SessionCluster {
        let layout = RegionLayout(
            sizes: sizes, hasWitness: sizes.count == 2, delayMs: 20, hasRegionKeys: true)
        let test = try SessionCluster(nodes: layout.nodeCount) {
            ($0.regions, $0.comparesTrees, $0.control.settleNs) = (layout, hasLogs, 0)
            change(&$0)
        }
        if hasLogs {
            test.setKeyspace("lin", mode: .linearizable)
            try #require(test.cluster.wait(msMax: 60_000) { test.cluster.hasLinearizableKeys })
        }
        return test
    }

    private func cut(_ test: SessionCluster, around region: Int, isSilent: Bool) {
        if isSilent {
            test.cluster.wideArea?.silentRegion = region
        } else {
            test.cluster.setCut(true, around: region)
            test.cluster.wait(ms: 50)
        }
    }

    private func heal(_ test: SessionCluster, around region: Int) {
        test.cluster.wideArea?.silentRegion = nil
        test.cluster.setCut(false, around: region)
        test.cluster.wait(ms: 8000)
    }

    /// Sends all at once, each on its own connection. Returns those whose last reply is no error.
    private func acknowledged(_ commands: [String], _ test: SessionCluster) throws -> [String] {
        let connections = try commands.map { try test.send($0) }
        // A pop that may have been accepted waits for its outcome.
        test.cluster.wait(msMax: 30_000) { connections.allSatisfy { $0.openCount == 0 } }
        return zip(commands, connections).filter {
            $1.openCount == 0 && $1.answered.last?.reply.isError != true
        }.map(\.0)
    }

    /// Among more than three replicas, a proposal stays in doubt if a cut loses an acceptance.
    @Test(arguments: [([3, 3], false), ([3, 2], false), ([3, 3], true)], [0, 30, 90, 150])
    func `commands outlast ten seconds without the other region`(
        shape: (sizes: [Int], isCut: Bool), startMs: UInt64
    ) throws {
        let test = try makeCluster(shape.sizes, hasLogs: true) { $0.consistency.stallMs = 15_000 }
        let (cluster, others) = (test.cluster, 4...test.cluster.nodes.count)
        func send(_ round: Int) throws -> [ClientConnection] {
            try (shape.isCut ? ["qe"] : ["qe", "qg", "lin"]).map { "\($0)\(round)" }.flatMap {
                ["SET \($0)1 v", "INCR \($0)2", "DEL \($0)3", "[INCR \($0)6, INCR \($0)7]"]
            }.map { try test.send($0) }
        }
        var connections = try send(0)
        cluster.wait(ms: startMs)
        for other in others {
            if !shape.isCut { cluster.pause(other) }
            for node in 1...3 where shape.isCut { cluster.mail.cut(node, other, refuses: false) }
        }
        cluster.wait(ms: 8000)
        connections += try send(1)
        cluster.wait(ms: 2000)
        for other in others {
            if !shape.isCut { cluster.resume(other) }
            for node in 1...3 { cluster.mail.heal(node, other) }
        }
        let errors = try connections.flatMap(test.replies).enumerated().filter(\.1.isError)
        #expect(errors.map { "\($0): \($1)" } == [])
    }

    // MARK: Regions of different sizes

    @Test(arguments: [[3, 2], [3, 1, 1]], [false, true])
    func `the region with most replicas acknowledges no global write alone`(
        sizes: [Int], isSilent: Bool
    ) throws {
        let test = try makeCluster(sizes, hasLogs: true)
        let commands = ["qg", "lin"].flatMap {
            [
                "SET \($0)1 v", "INCR \($0)2", "LPOP \($0)3", "MSET \($0)4 v \($0)5 v",
                "[INCR \($0)6, INCR \($0)7]",
            ]
        }
        try test.ask("RPUSH qg3 a b c; RPUSH lin3 a b c")
        #expect(try acknowledged(commands, test) == commands)
        cut(test, around: 0, isSilent: isSilent)
        #expect(try acknowledged(commands, test) == [])
        #expect(try test.ask("CONSISTENCY W 1; SET qg8 v") == .ok)
        #expect(try test.ask("SET ql v") == .ok)
        heal(test, around: 0)
        #expect(try acknowledged(commands, test) == commands)
    }

    @Test(arguments: ["qg", "lin"])
    func `a write survives the loss of the larger region`(key: String) throws {
        let test = try makeCluster([2, 3], hasLogs: true)
        let cluster = test.cluster
        try test.ask("SET \(key) old", at: 3)
        // Without a route to the first region, the second has a majority by itself.
        cut(test, around: 1, isSilent: false)
        let isAcknowledged = try !test.ask("SET \(key) new", at: 3).isError
        for node in 3...5 {
            cluster.crash(node, losesPower: false)
            cluster[node].isRetired = true
        }
        let isForgotten = cluster.wait(msMax: 120_000, stepMs: 1500) {
            cluster.governance.propose(.forget((3...5).map { cluster[$0].description.id }), at: 1)
            return cluster.newestTopology?.regions.areSeveral == false
        }
        try #require(isForgotten)
        cluster.wait(ms: 1000)
        #expect(try test.ask("GET \(key)") == .bulk(isAcknowledged ? "new" : "old"))
    }

    @Test(arguments: [[3, 3], [3, 2], [1, 2], [3, 2, 2], [3, 2, 1], [1, 3, 1], [1, 1, 1]])
    func `a layout in which one region outweighs the others is reported`(sizes: [Int]) throws {
        var options = ClusterOptions(nodes: sizes.reduce(0, +), mode: .ordered)
        options.regions = RegionLayout(sizes: sizes)
        let warning = try TopologyStore.shared.topology(options).layoutWarning()
        let isSound = [[3, 3], [3, 2, 2], [1, 1, 1]].contains(sizes)
        #expect(warning?.contains("unavailable") == (isSound ? nil : sizes.count > 2))
    }

    @Test func `global writes are in two regions while one of them shrinks`() throws {
        let test = try makeCluster([3, 3]) { $0.comparesTrees = true }
        let cluster = test.cluster
        try test.ask("SET qg v")
        cluster.governance.propose(.leave(cluster[6].description.id), at: 1)
        var (count, unsafeKeys) = (0, [String]())
        while count < 40 || cluster.newestTopology?.isMoving == true {
            count += 1
            try #require(count < 3000)
            guard try test.ask("SET qg\(count) v") == .ok else { continue }
            let key = ObjectKey(Array("qg\(count)".utf8))
            // An intent is merged if the other region is lost before its notice.
            if !(4...6).contains(where: {
                cluster.known(key, by: $0)?.hasValue == true
                    || cluster[$0].disk.ballots?.accepted.contains { $0.key == key } == true
            }) {
                unsafeKeys.append("qg\(count)")
            }
        }
        #expect(unsafeKeys == [])
    }

    // MARK: Commands that change nothing

    private func repeatable(_ key: String) -> [String] {
        [
            "DEL \(key)1", "SREM \(key)2 a", "SET \(key)3 v NX", "HDEL \(key)4 f",
            "PERSIST \(key)5", "LPOP \(key)6", "DEL \(key)7 \(key)8", "MSETNX \(key)9 v \(key)a v",
            "SMOVE \(key)b \(key)c a", "MULTI; DEL \(key)d; EXEC", "[SREM \(key)e a]",
            "MULTI; SET \(key)f v NX; INCR ql; EXEC",
        ]
    }

    private func fill(_ key: String, _ test: SessionCluster) throws {
        try test.ask(
            "MSET \(key)1 v \(key)7 v \(key)8 v \(key)d v; SADD \(key)2 a b c; HSET \(key)4 f v; "
                + "SET \(key)5 v EX 900; RPUSH \(key)6 a; SADD \(key)b a; SADD \(key)e a b c")
    }

    /// The first attempts are stored in one region, as if the cut had begun just after they did.
    @Test(arguments: ["qe", "qg"], [false, true])
    func `a retry that changes nothing fails during a cut`(
        key: String, isSilent: Bool
    ) throws {
        let test = try makeCluster(key == "qe" ? [3, 3] : [3, 2])
        try fill(key, test)
        let commands = repeatable(key)
        cut(test, around: 0, isSilent: isSilent)
        for (index, command) in commands.enumerated() {
            // Transactions follow. One that began before the cut is noticed would stay in doubt.
            if index == 6 { test.cluster.wait(ms: 2000) }
            try test.ask("CONSISTENCY W 1; " + command)
        }
        let count = try test.ask("GET ql")
        #expect(try acknowledged(commands + ["DEL \(key)z", "[GET \(key)3]"], test) == [])
        #expect(try test.ask("GET ql") == count)
        guard key == "qe" else { return }
        let reads = ["GET qe3", "MGET qe3 qe9", "MULTI; GET qe3; INCR ql; EXEC", "DEL ql1"]
        #expect(try acknowledged(reads, test) == reads)
    }

    @Test(arguments: [false, true])
    func `a retry that changes nothing delivers the first attempt`(isPaged: Bool) throws {
        let test = try makeCluster([3, 3]) { if isPaged { $0.bounds.inlineCells = 1 } }
        try fill("qe", test)
        try test.ask("SADD qe2 d e f g h i; SADD qee d e f g h i")
        // The frames are lost, and become hints only after seconds.
        cut(test, around: 0, isSilent: true)
        let first = try repeatable("qe").map { try test.send("CONSISTENCY W QUORUM; " + $0) }
        for connection in first { try test.replies(connection) }
        test.cluster.wideArea?.silentRegion = nil
        let read =
            "EXISTS qe1 qe4 qe6 qe7 qe8 qeb qed; EXISTS qe3 qe9 qef; TTL qe5; "
            + "SISMEMBER qe2 a; SISMEMBER qee a"
        #expect(try test.ask("EXISTS qe1", at: 4) == .integer(1))
        #expect(try acknowledged(repeatable("qe"), test) == repeatable("qe"))
        let expected: [Int64] = [0, 3, -1, 0, 0]
        #expect(try test.replies(test.send(read, at: 4)) == expected.map(Reply.integer))
    }

    @Test func `a command that changes nothing stores nothing, and keeps a watch`() throws {
        let test = try makeCluster([3, 3])
        let watcher = try test.send("WATCH qe")
        try test.replies(watcher)
        #expect(try test.ask("DEL qe") == .integer(0))
        test.cluster.wait(ms: 200)
        #expect(test.cluster.nodes.allSatisfy { $0.disk.records[ObjectKey([0x71, 0x65])] == nil })
        #expect(try test.ask("MULTI; SET qe v; EXEC", on: watcher) == .array([.ok]))
    }

    // MARK: Blocks that mix scopes

    @Test(arguments: [("qg", false), ("qg", true), ("qe", false), ("lin", false)])
    func `a cut refuses a block whole`(other: String, isSilent: Bool) throws {
        let test = try makeCluster([3, 3], hasLogs: other == "lin")
        try test.ask("SET ql 10; RPUSH ql2 a")
        cut(test, around: 0, isSilent: isSilent)
        if isSilent { test.cluster.wait(ms: 6000) }
        for command in [
            "MULTI; DECRBY ql 1; RPUSH \(other)1 x; EXEC", "[DECR ql, RPUSH \(other)2 x]",
            "MSET ql 0 \(other)3 v", "DEL ql \(other)4", "LMOVE ql2 \(other)5 LEFT LEFT",
            "MULTI; DECR ql; SET \(other)6 v; DGET ql3; EXEC",
        ] {
            #expect(try test.ask(command).errorLine?.outcome == .notDone, "\(command)")
        }
        #expect(try test.replies(test.send("GET ql; LLEN ql2")) == [.bulk("10"), .integer(1)])
    }

    @Test func `a cut refuses a block of available keys whole`() throws {
        let test = try makeCluster([3, 3]) { $0.mode = .available }
        try test.ask("SET ql 10")
        cut(test, around: 0, isSilent: false)
        let commands = ["qg", "qe"].flatMap {
            ["MULTI; DECR ql; RPUSH \($0)1 x; EXEC", "MSET ql 0 \($0)2 v"]
        }
        #expect(try acknowledged(commands, test) == [])
        #expect(try test.ask("GET ql") == .bulk("10"))
        #expect(try test.ask("MSET ql 0 ql2 v") == .ok)
    }

    /// The block takes some round trips of 40 ms, and the cut meets each of its steps in turn.
    @Test func `a block that a cut interrupts is not halved`() throws {
        let test = try makeCluster([3, 3])
        for delayMs in stride(from: UInt64(10), through: 210, by: 20) {
            let block = "MULTI; INCR ql\(delayMs); INCR qg\(delayMs); EXEC"
            let connection = try test.send(block)
            test.cluster.wait(ms: delayMs)
            cut(test, around: 0, isSilent: false)
            try test.replies(connection)
            heal(test, around: 0)
            let values = try test.replies(test.send("GET ql\(delayMs); GET qg\(delayMs)"))
            #expect(values[0] == values[1], "after \(delayMs) ms")
        }
    }

    // MARK: The backlog

    @Test func `a reply that waits for a region does not hold up hints`() throws {
        let test = try makeCluster([3, 3]) { $0.consistency.timeoutMs = 30_000 }
        cut(test, around: 1, isSilent: true)
        // Both keys are in one partition, so one shard coordinates both writes.
        _ = try test.send("SET qe{a} v")
        test.cluster.wait(ms: 50)
        #expect(try test.ask("SET ql{a} v") == .ok)
        test.cluster.wait(ms: 50)
        test.cluster.wideArea?.silentRegion = nil
        func copies() -> Int {
            ["qe{a}", "ql{a}"].count { test.cluster.known(ObjectKey(Array($0.utf8)), by: 4) != nil }
        }
        test.cluster.wait(ms: 1000)
        try #require(copies() == 0)
        #expect(test.cluster.wait(msMax: 6000) { copies() == 2 })
    }

    @Test func `the backlog counts writes to a large collection`() throws {
        let test = try makeCluster([3, 3]) {
            ($0.bounds.inlineCells, $0.comparesTrees) = (1, true)
        }
        func backlog() throws -> Int {
            try test.plane(1).remoteBacklogs(now: Now(monotonicNs: 0, wallMs: 0))
                .reduce(0) { $0 + $1.records }
        }
        try test.ask("RPUSH ql a b c")
        test.cluster.wait(ms: 200)
        cut(test, around: 0, isSilent: false)
        for _ in 0..<20 { try test.ask("RPUSH ql x") }
        #expect(try backlog() == 3 * 20)
        heal(test, around: 0)
        #expect(test.cluster.wait(msMax: 60_000) { (try? backlog()) == 0 })
    }
}
