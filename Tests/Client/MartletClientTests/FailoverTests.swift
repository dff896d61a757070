import MartletRESP
import Testing

@testable import MartletClient

/// One node or connection fails while many calls are in flight.
@Suite struct FailoverTests {
    enum Fault: CaseIterable { case killed, paused, refusing }

    @Test(arguments: Fault.allCases)
    func `all reads of a failed node move to the others, however many`(fault: Fault) {
        var stage = Stage.ready([1, 2, 3]) { $0.callsMax = 2000 }
        let calls = (0..<900).map { _ in stage.call("GET", "a", isRead: true) }
        func answerHealthyNodes() {
            for node in [2, 3] {
                for _ in stage.commands(at: node) { stage.reply(from: node, .null) }
            }
        }
        #expect(stage.commands(at: 1).count == 300)
        answerHealthyNodes()
        switch fault {
        case .killed: stage.lose(1)
        case .paused: stage.pass(ms: 1001)
        case .refusing:
            for _ in 0..<300 { stage.refuse(from: 1, "NOQUORUM 1 of 2 replicas can be reached") }
        }
        answerHealthyNodes()
        #expect(calls.count { stage.answers[$0] == .success(.null) } == 900)
    }

    @Test func `a read that was hedged to a paused node moves on`() {
        var stage = Stage.ready([1, 2]) { $0.hedgesReads = true }
        let call = stage.call("GET", "a", isRead: true)
        let healthy = stage.busy([1, 2])[0]
        stage.pass(ms: 20)
        stage.refuse(from: healthy, "NOQUORUM 1 of 2 replicas answered in 10 ms")
        stage.pass(ms: 1000)
        stage.reply(from: healthy, .null)
        #expect(stage.answers[call] == .success(.null))
    }

    @Test func `a read leaves a second paused node, too`() {
        var stage = Stage.ready([1, 2, 3])
        _ = stage.call("GET", "a", isRead: true)
        stage.pass(ms: 2001)
        #expect(stage.busy([1, 2, 3]) == [1, 2, 3])
    }

    @Test func `when all nodes refuse, the retry budget still bounds the attempts`() {
        var stage = Stage.ready([1, 2])
        for _ in 0..<600 {
            let call = stage.call("GET", "a", isRead: true, timeoutMs: 1)
            while stage.answers[call] == nil, let node = stage.busy([1, 2]).first {
                stage.refuse(from: node, "NOQUORUM 1 of 2 replicas can be reached")
            }
        }
        let retries = stage.events.count { $0.label == "repeated" }
        #expect(retries <= 200 + 600 / 5 + 10)
    }

    @Test func `writes behind a command that is too large are sent again`() {
        var stage = Stage.ready([1])
        let large = stage.call("SET", "a", "large")
        let other = stage.call("INCR", "b")
        stage.reply(from: 1, .error("ERR Protocol error: invalid bulk length"))
        #expect(stage.error(large)?.outcome == .notDone)
        #expect(stage.error(large)?.message.contains("value-max") == true)
        stage.pass(ms: 100)
        stage.greet(1)
        #expect(stage.commands(at: 1) == ["INCR b"])
        stage.reply(from: 1, .integer(1))
        #expect(stage.answers[other] == .success(.integer(1)))
    }

    @Test func `a pipeline with a command that is too large tells what was executed`() throws {
        var stage = Stage.ready([1])
        var pipeline = Pipeline()
        for key: Key in ["a", "b", "c"] { pipeline.set(key, to: 1) }
        let call = stage.call(pipeline.encode(nil, options: []))
        stage.reply(from: 1, .ok)
        stage.reply(from: 1, .error("ERR Protocol error: too big command"))
        let replies = try #require(stage.answers[call]).get().items()
        #expect(replies.count == 3 && replies[0] == .ok)
        for reply in replies.dropFirst() {
            let error: ClientError? =
                if case .error(let error) = Response(reply) { error } else { nil }
            #expect(error?.outcome == .notDone)
        }
    }

    @Test(arguments: ["GET", "GETDEL"])
    func `a connection that is closed for its replies carries no plain write`(name: String) throws {
        var stage = Stage([1]) { $0.pool.isolatesReads = true }
        let write = stage.call("INCR", "b")
        _ = stage.call(name, "a", isRead: name == "GET")
        stage.greetAll()
        stage.apply(.lost(try #require(stage.connection(of: name)), "closed"))
        stage.answer("INCR", .integer(1))
        #expect(stage.answers[write] == .success(.integer(1)))
    }

    @Test func `after a large reply fewer reads are in flight on a connection`() {
        var stage = Stage([1]) { $0.pool.isolatesReads = true }
        stage.greetAll()
        _ = stage.call("GET", "a", isRead: true)
        stage.answer("GET", .bulk([UInt8](repeating: 0, count: 1 << 20)))
        for _ in 0..<300 { _ = stage.call("GET", "a", isRead: true) }
        #expect(stage.sent.count { $0.words[0] == "GET" } == 31)
    }

    @Test func `a node that is silent on one connection gets no writes on another`() {
        var stage = Stage([1, 2]) { $0.pool.isolatesReads = true }
        stage.greetAll()
        stage.tellSlots(Cluster.shared(by: [1, 2]))
        _ = stage.call("GET", "a", isRead: true)
        stage.pass(ms: 600)
        for _ in 0..<4 { _ = stage.call("INCR", "b") }
        #expect(stage.nodes(of: "INCR").count == 4)
        #expect(Set(stage.nodes(of: "INCR")).isDisjoint(with: stage.nodes(of: "GET")))
    }

    @Test func `a new password is used at once where the old one was refused`() {
        var stage = Stage([1, 2])
        stage.greet(1)
        let open = stage.connection(to: 1)
        stage.lose(2)
        stage.apply(.helloChanged(Martlet.Configuration.hello(password: "new")))
        if let connection = stage.connection(to: 2) { stage.apply(.connected(connection)) }
        #expect(stage.commands(at: 2) == ["HELLO 3 AUTH default new"])
        #expect(stage.connection(to: 1) == open)
    }
}
