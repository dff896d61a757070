import MartletCommands
import MartletEssentials
import MartletRESP
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// `DCALL` on five simulated nodes.
@Suite struct CallTests {
    private func makeCluster(seed: UInt64 = 1) throws -> Cluster {
        var options = Cluster.Options()
        options.nodes = 5
        options.seed = seed
        return try Cluster(options)
    }

    /// - Parameter context: stands in the place of the word `CONTEXT`.
    private func send(
        _ text: String, context: [UInt8] = [], at node: Int, _ cluster: Cluster
    ) -> ClientConnection? {
        guard let connection = cluster.connect(to: node, loop: 0) else { return nil }
        let words = text.split(separator: " ").map { $0 == "CONTEXT" ? context : Array($0.utf8) }
        cluster.send([(0, words)], on: connection)
        return connection
    }

    private func ask(
        _ text: String, context: [UInt8] = [], at node: Int = 1, _ cluster: Cluster
    ) -> Reply? {
        let connection = send(text, context: context, at: node, cluster)
        for _ in 0..<500 where connection?.answered.isEmpty == true { cluster.wait(ms: 10) }
        return connection?.answered.first?.reply
    }

    private func code(_ reply: Reply?) -> String? {
        if case .error(let text) = reply { ErrorLine(text).code } else { nil }
    }

    private func once(_ token: String, _ cluster: Cluster) -> String {
        "DCALL ONCE \(token) UNTIL \(cluster.now(1).wallMs + 60_000) DO"
    }

    @Test(arguments: [
        "DCALL R 1 W 1", "DCALL R 1 DO", "DCALL R 0 DO GET k", "DCALL X 1 DO GET k",
        "DCALL ONCE t DO INCR k", "DCALL ONCE t UNTIL 9223372036854775807 DO INCR k",
        "DCALL R 1 DO FLUSHALL", "DCALL DO DCALL DO GET k", "DCALL DO martlet.read k",
        "DCALL AFTER x DO DGET k", "DCALL AFTER x DO GET k", "DCALL DO GET k l",
    ])
    func `what makes no sense is refused`(text: String) throws {
        #expect(code(ask(text, try makeCluster())) == "ERR")
    }

    @Test(arguments: ["GET k", "DGET k", "INCR k", "MGET k k"])
    func `quorums hold for one command, at any node`(command: String) throws {
        let cluster = try makeCluster()
        let away = cluster.replicas(of: ObjectKey(Array("k".utf8)))[0]
        cluster.crash(away, losesPower: false)
        for node in 1...5 where node != away {
            #expect(ask("DCALL R 1 W 1 DO \(command)", at: node, cluster)?.isError == false)
            #expect(code(ask("DCALL PR 3 PW 3 DO \(command)", at: node, cluster)) == "NOQUORUM")
        }
    }

    @Test func `a token gets the first reply everywhere, then none, and never another run`() throws
    {
        let cluster = try makeCluster()
        let call = once("t", cluster)
        for node in 1...5 { #expect(ask("\(call) INCR k", at: node, cluster) == .integer(1)) }
        #expect(code(ask("\(call) DECR k", cluster)) == "ERR")
        cluster.wait(ms: 181_000)
        #expect(code(ask("\(call) INCR k", cluster)) == "EXPIRED")
        #expect(ask("GET k", cluster) == .bulk("1"))
    }

    @Test func `a command that was refused leaves its token unused`() throws {
        let cluster = try makeCluster()
        let call = once("t", cluster) + " RENAME a b"
        #expect(ask(call, cluster) == .error("ERR no such key"))
        #expect(ask("SET a 1", cluster) == .ok)
        for node in 1...2 { #expect(ask(call, at: node, cluster) == .ok) }
    }

    @Test func `an attempt that hears no majority leaves nothing behind`() throws {
        let cluster = try makeCluster()
        let calls = (0..<10).map { once("t\($0)", cluster) + " INCR k\($0)" }
        for node in 2...5 { cluster.pause(node) }
        for call in calls { #expect(ask(call, cluster)?.isError == true) }
        for node in 2...5 { cluster.resume(node) }
        cluster.wait(ms: 3000)
        for call in calls { #expect(ask(call, cluster) == .integer(1)) }
    }

    @Test func `any number of repetitions at once get the reply`() throws {
        let cluster = try makeCluster()
        let call = once("t", cluster) + " INCR k"
        #expect(ask(call, cluster) == .integer(1))
        cluster.profile.messageMs = 3
        let connections = (0..<200).map { _ in send(call, at: 1, cluster) }
        cluster.wait(ms: 2000)
        #expect(connections.allSatisfy { $0?.answered.first?.reply == .integer(1) })
    }

    @Test(arguments: 1...30 as ClosedRange<UInt64>)
    func `attempts that race, while nodes die and are cut off, count once`(seed: UInt64) throws {
        let cluster = try makeCluster(seed: seed)
        var random = SeededRandom(seed: seed)
        func draw(below bound: Int) -> Int { Int.random(in: 0..<bound, using: &random) }
        cluster.profile = FaultProfile(messageMs: 3, syncMs: 2, lossOneIn: 300, duplicateOneIn: 50)
        let calls = (0..<20).map { once("t\($0)", cluster) + " INCR k\($0)" }
        var attempts = calls.map { _ in [ClientConnection?]() }
        for (index, call) in calls.enumerated() {
            let (victim, moment) = (draw(below: 5) + 1, draw(below: 8))
            let others = (1...5).filter { $0 != victim }
            for step in 0..<4 {
                attempts[index].append(send(call, at: draw(below: 5) + 1, cluster))
                cluster.wait(ms: UInt64(draw(below: [1, 10, 60][index % 3])))
                if step == moment { cluster.crash(victim, losesPower: true) }
                if step + 4 == moment { for other in others { cluster.mail.cut(victim, other) } }
            }
            cluster.wait(ms: 100)
            if moment < 4 { cluster.start(victim) }
            for other in others { cluster.mail.heal(victim, other) }
            cluster.wait(ms: 300)
        }
        cluster.profile = .calm
        cluster.wait(ms: 5000)
        var made = 0
        for (index, call) in calls.enumerated() {
            let replies = attempts[index].map { $0?.answered.first?.reply } + [ask(call, cluster)]
            let good = replies.filter { $0?.isError == false }
            let count = ask("DCALL PR ALL DO GET k\(index)", cluster)
            #expect(good.allSatisfy { $0 == .integer(1) })
            #expect(count == .bulk("1") || good.isEmpty && count == .null)
            if !good.isEmpty { made += 1 }
        }
        #expect(made >= 3)
        #expect(cluster.violations == [])
    }

    @Test func `a read after a context asks as many as it takes, or fails`() throws {
        let cluster = try makeCluster()
        let replicas = cluster.replicas(of: ObjectKey(Array("k".utf8)))
        let (writer, reader) = (replicas[0], replicas[1])
        for other in 1...5 where other != writer { cluster.mail.cut(writer, other) }
        guard case .bulk(let seen) = ask("DPUT k CONTEXT v W 1", at: writer, cluster) else {
            throw CommandFailure("not written")
        }
        let read = "DCALL AFTER CONTEXT DO DGET k R 1"
        let found = Reply.array([.bulk(seen), .array([.bulk("v")])])
        #expect(ask(read, context: seen, at: writer, cluster) == found)
        #expect(ask("DGET k R 2", at: reader, cluster) == .array([.bulk(""), .array([])]))
        #expect(code(ask(read, context: seen, at: reader, cluster)) == "NOQUORUM")
        cluster.mail.heal(writer, reader)
        cluster.settle()
        #expect(ask(read, context: seen, at: reader, cluster) == found)
    }
}
