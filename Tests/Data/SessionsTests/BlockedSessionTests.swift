import MartletEngineInterface
import MartletRESP
import Testing

@testable import MartletSessions

/// A session's side of blocking commands, with the test in the role of the keys' homes.
@Suite struct BlockedSessionTests {
    private static func steps(_ harness: SessionHarness) -> String {
        harness.waitRequests.map { "\($0.step)".prefix { $0 != "(" } }.joined(separator: " ")
    }

    /// Returns a client that has found `q` empty.
    private static func block(_ commands: [String], _ harness: SessionHarness) throws
        -> SessionHarness.Client
    {
        let client = harness.connect()
        harness.send(commands, from: client)
        try harness.notify(.joined(mayTry: true), "q")
        try harness.answer("q", .nullArray)
        return client
    }

    @Test func `it joins every line before it tries a key, and skips keys that others wait for`()
        throws
    {
        try SessionHarness.run { harness in
            let client = harness.connect()
            harness.send(["BLPOP a b a c 0"], from: client)
            try harness.notify(.joined(mayTry: true), "c")
            try harness.notify(.joined(mayTry: false), "a")
            #expect(harness.requestedKeys == [])
            try harness.notify(.joined(mayTry: true), "b")
            try harness.answer("b", .nullArray)
            try harness.answer("c", .array([.bulk("x")]))
            #expect(client.stream.takeLines() == ["*2", "$1", "c", "$1", "x"])
            #expect(Self.steps(harness) == "join join join leave leave leave")
        }
    }

    @Test func `later commands wait, also through fruitless turns`() throws {
        try SessionHarness.run { harness in
            let client = try Self.block(["BLPOP q 0", "PING"], harness)
            for reply in [
                Reply.nullArray, .error("NOQUORUM", .notDone, "none"),
                .error("WRONGTYPE Operation against a key holding the wrong kind of value"),
            ] {
                try harness.notify(.turn, "q")
                try harness.answer("q", reply)
            }
            harness.send(["ECHO e"], from: client)
            #expect(client.stream.takeLines() == [])
            try harness.notify(.turn, "q")
            try harness.answer("q", .array([.bulk("x")]))
            #expect(client.stream.takeLines() == ["*2", "$1", "q", "$1", "x", "+PONG", "$1", "e"])
            #expect(Self.steps(harness) == "join pass pass pass leave")
        }
    }

    @Test func `a first attempt without a quorum is repeated, also past the timeout`() throws {
        try SessionHarness.run { harness in
            let client = harness.connect()
            harness.send(["BLPOP q 0"], from: client)
            try harness.notify(.joined(mayTry: true), "q")
            client.session.blocked?.stop(with: .nullArray)
            for _ in 0..<2 {
                try harness.answer("q", .error("NOQUORUM", .notDone, "none"))
                #expect(client.stream.takeLines() == [])
                harness.desk.secondPassed()
            }
            #expect(client.session.isBlocked)
            try harness.answer("q", .array([.bulk("x")]))
            #expect(client.stream.takeLines().last == "x")
        }
    }

    @Test(arguments: [Reply.nullArray, .error("NOQUORUM", .notDone, "none")])
    func `a drain closes the connection of a blocked client`(first: Reply) throws {
        try SessionHarness.run { harness in
            let client = harness.connect()
            harness.send(["BLPOP q 0"], from: client)
            try harness.notify(.joined(mayTry: true), "q")
            try harness.answer("q", first)
            harness.desk.beginDrain()
            harness.settle()
            #expect(client.stream.takeLines() == [])
            #expect(client.stream.ending == .whenHeard)
        }
    }

    @Test func `a client that is unblocked during a pop still gets the element`() throws {
        try SessionHarness.run { harness in
            let client = try Self.block(["BLPOP q 0"], harness)
            try harness.notify(.turn, "q")
            harness.send(["CLIENT UNBLOCK \(client.session.info.id)"], from: harness.connect())
            #expect(client.stream.takeLines() == [])
            try harness.answer("q", .array([.bulk("x")]))
            #expect(client.stream.takeLines().last == "x")
        }
    }

    @Test(arguments: [
        (
            "BLMPOP 0 1 q RIGHT COUNT 2", Reply.array([.bulk("z"), .bulk("y")]),
            ["martlet.return q RIGHT y", "martlet.return q RIGHT z"]
        ),
        ("BZPOPMIN q 0", .pairs([.bulk("m"), .double(-.infinity)]), ["ZADD q NX -inf m"]),
    ])
    func `what was popped for a client that has gone is put back`(
        command: String, popped: Reply, undoing: [String]
    ) throws {
        try SessionHarness.run { harness in
            let client = try Self.block([command, "PING"], harness)
            try harness.notify(.turn, "q")
            client.stream.endInput()
            harness.settle()
            #expect(client.session.state.isClosed && Self.steps(harness) == "join leave")
            try harness.answer("q", popped)
            for expected in undoing {
                #expect(harness.nextCommand == expected)
                try harness.answer("q", .integer(1))
            }
            #expect(harness.requestedKeys == [] && client.session.orphanedPlans.isEmpty)
        }
    }

    @Test(arguments: [(Reply.array([.bulk("x")]), ["x", "+PONG"]), (.nullArray, [])])
    func `a client that has finished sending gets one attempt`(popped: Reply, last: [String])
        throws
    {
        try SessionHarness.run { harness in
            let client = harness.connect()
            client.stream.endInput()
            harness.send(["BLPOP q 0", "PING"], from: client)
            try harness.notify(.joined(mayTry: true), "q")
            try harness.answer("q", popped)
            #expect(client.stream.takeLines().suffix(2) == last && client.session.state.isClosed)
        }
    }

    @Test func `a message waits for earlier writes`() throws {
        try SessionHarness.run { harness in
            let (listener, writer) = (harness.connect(), harness.connect())
            harness.send(["SUBSCRIBE c"], from: listener)
            _ = listener.stream.takeLines()
            harness.send(["PUBLISH c 1", "SET k v", "PUBLISH c 2"], from: writer)
            #expect(listener.stream.takeLines().last == "1")
            try harness.answer("k", .ok)
            #expect(listener.stream.takeLines().last == "2")
        }
    }
}
