import MartletCommands
import MartletEngineInterface
import MartletMembership
import MartletPlacement
import MartletRESP
import MartletRecords
import Testing

@testable import MartletSessions

/// The states of a session, driven over a memory stream.
@Suite struct SessionStateTests {
    @Test func `only the listed transitions exist`() {
        let paused = SessionState.PausedCommand(
            invocation: .failure(.ok), id: .ping, arguments: ArgumentList([[UInt8]]()))
        let states: [SessionState] = [
            .ready, .deferred, .awaitingReplies(.ping, arguments: []), .paused(paused),
            .closing(.normal), .aborted, .closed,
        ]
        let events: [SessionState.Event] = [
            .commandDeferred, .commandHeld(.ping, arguments: []), .commandPaused(paused), .resumed,
            .closeRequested(.normal), .aborted, .streamClosed,
        ]
        func name(_ state: SessionState?) -> String {
            state.map { String("\($0)".prefix { $0 != "(" }) } ?? "-"
        }
        let table = states.map { state in
            events.map { name(state.next(after: $0)) }.joined(separator: " ")
        }
        #expect(
            table == [
                "deferred awaitingReplies paused - closing aborted closed",
                "- - - ready closing aborted closed",
                "- - - ready closing aborted closed",
                "- - - ready closing aborted closed",
                "- - - - closing aborted closed",
                "- - - - aborted aborted closed",
                "- - - - closed - -",
            ])
    }

    // MARK: Pipelines

    @Test func `replies leave in the order of their commands`() throws {
        try SessionHarness.run { node in
            let client = node.connect()
            node.send(["GET a", "PING", "GET b"], from: client)
            #expect(node.requestedKeys == ["a", "b"])
            try node.answer("b", .integer(2))
            #expect(client.stream.takeLines().isEmpty)
            try node.answer("a", .integer(1))
            #expect(client.stream.takeLines() == [":1", "+PONG", ":2"])
            #expect(client.session.state.isReady)
        }
    }

    @Test func `a command that runs alone waits for earlier replies`() throws {
        try SessionHarness.run { node in
            let client = node.connect()
            node.send(["GET a", "INFO", "GET b"], from: client)
            #expect(client.session.state.isAwaitingReplies)
            #expect(client.session.readSuspension == .barrier)
            #expect(node.requestedKeys == ["a"])
            try node.answer("a", .integer(1))
            #expect(client.stream.takeLines() == [":1", "+report"])
            #expect(node.requestedKeys == ["b"])
        }
    }

    @Test func `a large command is deferred while the pass is full`() throws {
        try SessionHarness.run { node in
            let client = node.connect()
            let keys = (0..<Turns.longWordCount).map { "k\($0)" }
            node.desk.turns.note(1 << 20)
            client.stream.send(["MGET " + keys.joined(separator: " ")])
            #expect(client.stream.poll(client.session))
            #expect(client.session.state.isDeferred)
            #expect(client.session.readSuspension == .yielded)
            #expect(node.requestedKeys.isEmpty)
            node.settle()
            #expect(node.requestedKeys == keys)
        }
    }

    // MARK: Back pressure

    @Test func `a full pipeline suspends reading until replies come`() throws {
        try SessionHarness.run { node in
            let client = node.connect()
            // Small replies lower the size that is expected of later ones.
            node.send(Array(repeating: "PING", count: 32), from: client)
            let count = ClientSession.pendingMax
            node.send((0..<count + 10).map { "GET k\($0)" }, from: client)
            #expect(node.requestedKeys.count == count)
            #expect(client.session.readSuspension == .pipelineFull)
            #expect(client.stream.isReadingPaused)
            try node.answer("k0", .null)
            #expect(node.requestedKeys.last == "k\(count)")
        }
    }

    @Test func `unread replies suspend reading until the client reads`() throws {
        try SessionHarness.run { node in
            let client = node.connect()
            client.stream.isClientReading = false
            node.send(["GET a"], from: client)
            let size = client.session.output.window
            try node.answer("a", .bulk(Array(repeating: 0, count: size)))
            node.send(["GET b"], from: client)
            #expect(client.session.readSuspension == .unreadReplies)
            #expect(client.stream.isReadingPaused)
            #expect(node.requestedKeys.isEmpty)
            client.stream.isClientReading = true
            node.settle()
            #expect(node.requestedKeys == ["b"])
            #expect(!client.stream.isReadingPaused)
        }
    }

    @Test func `replies over the output limit wait for a client that reads`() throws {
        try SessionHarness.run { node in
            var settings = node.desk.configuration
            (settings.clientOutputBytesMax, settings.clientMemoryBytesMax) = (1 << 20, 1 << 20)
            node.desk.configure(settings)
            let client = node.connect()
            node.send(Array(repeating: "PING", count: 64), from: client)
            _ = client.stream.takeLines()
            client.stream.isClientReading = false
            node.send((0..<20).map { "GETDEL k\($0)" }, from: client)
            let value = Reply.bulk(Array(repeating: 1, count: 100_000))
            for key in node.requestedKeys { try node.answer(key, value) }
            #expect(client.stream.queuedBytes < 400_000)
            client.stream.isClientReading = true
            node.settle()
            #expect(client.stream.takeLines().count == 40)
            #expect(client.session.state.isOpen && node.desk.totals.bufferedBytes < 4096)
        }
    }

    @Test func `a client over its output limit is aborted once it has read nothing for a minute`()
        throws
    {
        try SessionHarness.run { node in
            var settings = node.desk.configuration
            (settings.valueBytesMax, settings.clientOutputBytesMax) = (64 << 10, 1 << 20)
            node.desk.configure(settings)
            let client = node.connect()
            client.stream.isClientReading = false
            node.send(["GET a"], from: client)
            try node.answer("a", .bulk(Array(repeating: 0, count: 1 << 20)))
            for _ in 0..<59 { node.desk.secondPassed() }
            #expect(client.session.state.isOpen)
            for _ in 0..<2 { node.desk.secondPassed() }
            node.settle()
            #expect(client.session.state.isClosed)
            #expect(node.desk.totals.bufferedBytes == 0)
        }
    }

    @Test func `a storage backlog suspends reading until it is gone`() throws {
        try SessionHarness.run { node in
            let client = node.connect()
            node.isStorageBehind = true
            node.send(["SET a 1"], from: client)
            #expect(client.session.readSuspension == .storageBacklog)
            #expect(node.requestedKeys.isEmpty)
            node.isStorageBehind = false
            node.desk.sessions.resumeHeld()
            node.settle()
            #expect(node.requestedKeys == ["a"])
        }
    }

    // MARK: CLIENT PAUSE

    @Test func `a paused write holds back later commands until the pause ends`() throws {
        try SessionHarness.run { node in
            let (admin, client) = (node.connect(), node.connect())
            node.send(["CLIENT PAUSE 600000 WRITE"], from: admin)
            node.send(["GET a", "SET b 1", "GET c"], from: client)
            #expect(client.session.state.isPaused)
            try node.answer("a", .integer(1))
            #expect(client.stream.takeLines() == [":1"])
            #expect(client.session.readSuspension == .clientPause)
            #expect(node.requestedKeys.isEmpty)
            node.send(["CLIENT UNPAUSE"], from: admin)
            #expect(node.requestedKeys == ["b", "c"])
        }
    }

    @Test func `a pause is confirmed only once earlier writes have ended`() throws {
        try SessionHarness.run { node in
            let (admin, writer, reader, waiter) = (
                node.connect(), node.connect(), node.connect(), node.connect()
            )
            node.send(["BLPOP q 0"], from: waiter)
            try node.notify(.joined(mayTry: true), "q")
            try node.answer("q", .nullArray)
            node.send(["SET a 1"], from: writer)
            node.send(["GET b"], from: reader)
            node.send(["CLIENT PAUSE 600000 WRITE"], from: admin)
            #expect(admin.stream.takeLines().isEmpty && !node.desk.pause.isSettled(except: 0))
            // Its duration has not begun, so it cannot run out meanwhile.
            #expect(node.desk.pause.isOn && node.topology.pause == .lifted)
            try node.answer("a", .ok)
            #expect(node.desk.pause.isSettled(except: 0))
        }
    }

    @Test func `a pause holds the writes of jobs, and of a block that ends during a drain`() throws
    {
        try SessionHarness.run { node in
            let (admin, client) = (node.connect(), node.connect())
            node.send(["MULTI", "SET a 1"], from: client)
            node.send(["CLIENT PAUSE 600000 WRITE"], from: admin)
            var codes: [String?] = []
            let deletion = (key: ObjectKey(Array("k".utf8), in: .zero), operation: Operation("DEL"))
            node.desk.run([deletion]) { codes = $0.map(\.errorLine?.code) }
            #expect(codes == ["TRYAGAIN"])
            node.desk.beginDrain()
            node.send(["EXEC"], from: client)
            #expect(node.requestedKeys.isEmpty && !client.session.state.isOpen)
        }
    }

    @Test func `the paused command of a killed client never runs`() throws {
        try SessionHarness.run { node in
            let (admin, client) = (node.connect(), node.connect())
            node.send(["CLIENT PAUSE 600000 WRITE"], from: admin)
            node.send(["SET a 1"], from: client)
            node.send(["CLIENT KILL ID \(client.session.info.id)", "CLIENT UNPAUSE"], from: admin)
            #expect(admin.stream.takeLines() == ["+OK", ":1", "+OK"])
            #expect(client.session.state.isClosed)
            #expect(node.requestedKeys.isEmpty)
        }
    }

    // MARK: Closing

    @Test(arguments: [true, false])
    func `commands in flight are answered before the connection closes`(quits: Bool) throws {
        try SessionHarness.run { node in
            let client = node.connect()
            client.stream.endInput()
            node.send(quits ? ["GET a", "QUIT", "GET b"] : ["GET a"], from: client)
            #expect(!client.session.state.isOpen)
            #expect(client.stream.ending == nil)
            try node.answer("a", .integer(1))
            #expect(client.stream.takeLines() == (quits ? [":1", "+OK"] : [":1"]))
            #expect(client.stream.ending == .whenDrained)
            #expect(client.session.state.isClosed)
            #expect(node.requestedKeys.isEmpty)
            #expect(node.desk.sessions.count == 0)
        }
    }

    @Test func `a protocol error follows earlier replies and ends with a half-close`() throws {
        try SessionHarness.run { node in
            let client = node.connect()
            node.send(["GET a", "*x", "GET b"], from: client)
            #expect(client.stream.ending == nil)
            try node.answer("a", .integer(1))
            #expect(
                client.stream.takeLines() == [
                    ":1", "-ERR Protocol error: invalid multibulk length",
                ])
            #expect(client.stream.ending == .whenHeard)
            #expect(node.requestedKeys.isEmpty)
        }
    }

    @Test func `input after a protocol error is discarded also when the pass is full`() throws {
        try SessionHarness.run { node in
            let client = node.connect()
            node.desk.turns.note(1 << 20)
            node.send(["*x", String(repeating: "a", count: 32 << 10)], from: client)
            #expect(client.stream.ending == .whenHeard)
            #expect(!client.stream.isReadingPaused)
        }
    }

    @Test func `a late reply for a killed client does not reach its successor`() throws {
        try SessionHarness.run { node in
            let (admin, client) = (node.connect(), node.connect())
            node.send(["GET a"], from: client)
            node.send(["CLIENT KILL ID \(client.session.info.id)"], from: admin)
            #expect(client.stream.ending == .closed)
            let successor = node.connect()
            #expect(successor.session.index == client.session.index)
            node.send(["GET b"], from: successor)
            try node.answer("a", .integer(1))
            try node.answer("b", .integer(2))
            #expect(client.stream.takeLines().isEmpty)
            #expect(successor.stream.takeLines() == [":2"])
        }
    }

    @Test(arguments: [[], ["GET b", "PING"], ["MULTI", "SET b 1", "EXEC"]])
    func `a drain closes a plain client's connection in place of a refusal`(later: [String]) throws
    {
        try SessionHarness.run { node in
            let client = node.connect()
            node.send(["GET a"], from: client)
            node.desk.beginDrain()
            node.send(later, from: client)
            #expect(client.stream.ending == nil)
            try node.answer("a", .integer(1))
            #expect(client.stream.takeLines() == [":1"])
            #expect(client.stream.ending == .whenHeard)
            #expect(node.requestedKeys.isEmpty)
        }
    }

    @Test func `a drain finishes what is in flight, refuses the rest and half-closes`() throws {
        try SessionHarness.run { node in
            let client = node.connect()
            client.session.noteFetchedSlotMap()
            node.send(["GET a"], from: client)
            node.desk.beginDrain()
            node.send(["GET b"], from: client)
            #expect(node.desk.drainTicked().busyCount == 1)
            try node.answer("a", .integer(1))
            #expect(client.stream.takeLines().map { $0.prefix(12) } == [":1", "-CLUSTERDOWN"])
            #expect(node.requestedKeys.isEmpty)
            #expect(node.desk.drainTicked().openCount == 1)
            #expect(client.stream.ending == nil)
            for _ in 0..<50 { _ = node.desk.drainTicked() }
            #expect(client.stream.ending == .whenHeard)
            #expect(node.desk.drainTicked().openCount == 0)
        }
    }
}
