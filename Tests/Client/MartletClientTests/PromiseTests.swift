import MartletRESP
import Testing

@testable import MartletClient

/// Tokens, sessions, pipelines and word of the ring, without a network.
@Suite struct PromiseTests {
    private var tokened: Command {
        var command = Command(["INCR", "k"].map(\.storedBytes))
        command.hasToken = true
        return command
    }

    @Test(arguments: [false, true])
    func `a write with a token goes to another node when one is lost, or silent`(isLost: Bool) {
        var stage = Stage.ready([1, 2])
        let id = stage.call(tokened)
        let first = stage.busy([1, 2])[0]
        if isLost { stage.lose(first) } else { stage.pass(ms: 1000) }
        stage.reply(from: 3 - first, .error("UNDERWAY another attempt"))
        stage.pass(ms: 1000)
        for node in stage.busy([1, 2]) { stage.reply(from: node, .integer(1)) }
        #expect(stage.answers[id] == .success(.integer(1)))
    }

    @Test(arguments: [false, true])
    func `a refusal of the second attempt leaves the first in doubt`(isLost: Bool) {
        var stage = Stage.ready([1, 2])
        let id = stage.call(tokened)
        let first = stage.busy([1, 2])[0]
        if isLost { stage.lose(first) } else { stage.pass(ms: 1000) }
        stage.reply(from: 3 - first, .error("ERR unknown command"))
        #expect(stage.error(id)?.outcome == .unknown)
    }

    @Test func `options go with commands on keys, and tokens with writes`() async throws {
        let recorder = Recorder([.integer(1), .null, .integer(1)])
        let client = Martlet(carrier: recorder).with(consistency: Consistency(w: .all))
            .once(IdempotencyToken("99:t"))
        _ = try await (client.incr("k"), client.get("k"), client.dbsize())
        await #expect(throws: ClientError.self) { try await client.flushall() }
        #expect(
            recorder.texts == [
                "DCALL W ALL ONCE t UNTIL 99 DO INCRBY k 1", "DCALL W ALL DO GET k",
                "DGLOBAL DBSIZE",
            ])
    }

    @Test func `a session lets go of a key only when a majority has what it saw`() async throws {
        let recorder = Recorder(Array(repeating: .array([.bulk("c"), .array([])]), count: 99))
        let client = Martlet(carrier: recorder)
        var session = try client.session()
        for index in 0...Session.keysMax { _ = try await session.get("k\(index)") }
        session = try client.session(continuing: session.token)
        for key: Key in ["k1", "k0"] { _ = try await session.get(key) }
        #expect(
            recorder.texts.suffix(5) == [
                "DCALL AFTER c DO DGET k0 R QUORUM PR QUORUM", "DGET k64 PR QUORUM",
                "DCALL AFTER c DO DGET k1 PR ONE",
                "DCALL AFTER c DO DGET k2 R QUORUM PR QUORUM", "DGET k0 PR QUORUM",
            ])
        for bad in [[2], Array(session.token.dropLast()), session.token + [0]] {
            #expect(throws: ClientError.self) { try client.session(continuing: bad) }
        }
    }

    @Test func `half of a pipeline's replies go with their connection`() {
        var stage = Stage.ready([1])
        var pipeline = Pipeline()
        for key: Key in ["a", "b"] { pipeline.get(key) }
        let id = stage.call(pipeline.encode(nil, options: []))
        stage.reply(from: 1, .bulk("lost"))
        stage.lose(1)
        stage.pass(ms: 100)
        stage.greet(1)
        for value in ["1", "2"] { stage.reply(from: 1, .bulk(value)) }
        #expect(stage.answers[id] == .success(.array([.bulk("1"), .bulk("2")])))
    }

    @Test func `word of a change brings one question a second, and one after the last`() throws {
        var stage = Stage.ready([1])
        let connection = try #require(stage.connection(to: 1))
        var asked: [Int] = []
        for step in 1...100 {
            stage.pass(ms: 100)
            if step <= 30 {
                stage.apply(.received(connection, Array(">2\r\n$4\r\nring\r\n:7\r\n".utf8)))
            }
            if !stage.sent.isEmpty { asked.append(step) }
            stage.tellSlots(Cluster.shared(by: [1]))
        }
        #expect(asked == [10, 20, 30, 40])
    }
}
