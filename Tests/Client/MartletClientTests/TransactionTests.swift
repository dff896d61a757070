import MartletRESP
import Testing

@testable import MartletClient

extension Reply {
    /// The replies to `MULTI`, `count` commands and `EXEC`.
    static func exec(_ count: Int, _ result: Reply) -> Reply {
        .array([.ok] + repeatElement(.simple("QUEUED"), count: count) + [result])
    }
}

/// Typed pipelines, transactions and watches, without a network.
@Suite struct TransactionTests {
    @Test func `a typed pipeline returns a tuple`() async throws {
        let recorder = Recorder([
            .array([.bulk("ada"), .integer(2), .null, .bulk("7"), .integer(-1)])
        ])
        let (name, visits, wasSet, number, ttl) = try await Martlet(carrier: recorder).pipeline(
            .get("a"), .incr("b"), .set("c", to: 1, if: .isAbsent), .get("d", as: Int.self),
            .ttl("e"))
        #expect(name == "ada" && visits == 2 && !wasSet && number == 7 && ttl == .unlimited)
        #expect(recorder.allTexts == ["GET a", "INCRBY b 1", "SET c 1 NX", "GET d", "PTTL e"])
    }

    @Test func `a handle finds its own result or error`() async throws {
        var pipeline = Pipeline()
        let (good, bad) = (pipeline.add(.incr("a").map { $0 + 1 }), pipeline.add(.incr("b")))
        let recorder = Recorder([.array([.integer(1), .error("ERR not an integer")])])
        let responses = try await Martlet(carrier: recorder).execute(pipeline)
        #expect(try responses[good] == 2)
        #expect(throws: ClientError(.invalid, "not an integer", .notDone)) { try responses[bad] }
        #expect(throws: ClientError.self) { try [Response]()[good] }
    }

    @Test func `an error beside a write that was executed is never notDone`() async {
        let result = Reply.array([.integer(1), .error("DISKFULL the disk is nearly full")])
        let recorder = Recorder([.exec(2, result)])
        let error = await #expect(throws: ClientError.self) {
            try await Martlet(carrier: recorder).transaction(.incr("a"), .incr("b"))
        }
        #expect(error?.outcome == .unknown && error?.isRetryable == false)
        #expect(error?.isPartlyDone == true)
        #expect(recorder.allTexts == ["MULTI", "INCRBY a 1", "INCRBY b 1", "EXEC"])
    }

    @Test func `a refused transaction is retried, and an aborted one names the cause`() async throws
    {
        let recorder = Recorder([
            .exec(2, .error("TRYAGAIN members are changing; writes are held for a moment")),
            .exec(2, .array([.integer(1), .integer(2)])),
            .array([
                .ok, .simple("QUEUED"), .error("ERR unknown command 'X'"),
                .error("EXECABORT discarded"),
            ]),
        ])
        let client = Martlet(carrier: recorder, timeout: .seconds(600))
        #expect(try await client.transaction(.incr("a"), .incr("a")) == (1, 2))
        await #expect(throws: ClientError(.invalid, "unknown command 'X'", .notDone)) {
            try await client.transaction(.incr("a"), .command("X"))
        }
    }

    @Test func `a watch runs its body again after a conflict, and releases each lease`()
        async throws
    {
        let recorder = Recorder([
            .ok, .bulk("1"), .exec(1, .null), .ok, .bulk("5"), .exec(1, .array([.ok])),
        ])
        let client = Martlet(carrier: recorder, timeout: .seconds(600))
        let result = try await client.watch("a") { reader, transaction in
            let doubled = 2 * (try await reader.get("a", as: Int.self) ?? 0)
            transaction.set("a", to: doubled)
            return doubled
        }
        #expect(result.value == 10)
        #expect(recorder.allTexts.suffix(5) == ["WATCH a", "GET a", "MULTI", "SET a 10", "EXEC"])
        #expect(
            recorder.commands.map(\.lease?.id) == recorder.released.flatMap { [$0, $0, $0] })
    }

    @Test func `a watch gives up with a conflict, and its reader does not write`() async {
        let recorder = Recorder([.ok, .exec(0, .null), .ok])
        let client = Martlet(carrier: recorder)
        let conflict = await #expect(throws: ClientError.self) {
            try await client.watch("a", attemptsMax: 1) { _, _ in }
        }
        #expect(conflict?.code == .conflict)
        let misuse = await #expect(throws: ClientError.self) {
            try await client.watch("a") { reader, _ in try await reader.incr("a") }
        }
        #expect(misuse?.code == .misuse)
        #expect(recorder.released.count == 2)
    }
}
