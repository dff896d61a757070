import MartletRESP
import Testing

@testable import MartletClient

/// Sessions whose deleted keys were purged, while a node is down.
@Suite struct SessionTests {
    private let unreachable = Reply.error("NOQUORUM 2 of 3 replicas can be reached")

    private func siblings(_ context: String, _ values: String...) -> Reply {
        .array([.bulk(context), .array(values.map { .bulk($0) })])
    }

    /// Has deleted `k`, and was continued from its token.
    private func session(_ recorder: Recorder) async throws -> Session {
        var first = try Martlet(carrier: Recorder([siblings("c", "v"), .bulk("d")])).session()
        try await first.delete("k")
        return try Martlet(carrier: recorder).session(continuing: first.token)
    }

    @Test func `a deleted key is absent, and its context is kept`() async throws {
        let recorder = Recorder([unreachable, siblings(""), siblings("d")])
        var session = try await session(recorder)
        for _ in 0..<2 { #expect(try await session.get("k") == []) }
        #expect(recorder.texts.last == "DCALL AFTER d DO DGET k PR ONE")
    }

    @Test func `a value is shown only after the deletion was repeated`() async throws {
        let recorder = Recorder([
            unreachable, siblings("x", "v", "new"), .bulk("e"), siblings("y", "new"),
        ])
        var session = try await session(recorder)
        #expect(try await session.get("k") == ["new"])
        #expect(recorder.texts.suffix(2) == ["DDEL k d PW ONE", "DCALL AFTER e DO DGET k PR ONE"])
    }

    @Test func `a key that was only read as absent is never deleted`() async throws {
        let recorder = Recorder([
            siblings("c"), unreachable, siblings(""), unreachable, siblings("b", "old"),
            unreachable,
        ])
        var session = try Martlet(carrier: recorder).session()
        _ = try await session.get("k")
        session = try Martlet(carrier: recorder).session(continuing: session.token)
        #expect(try await session.get("k") == [])
        await #expect(throws: ClientError.self) { try await session.get("k") }
        #expect(!recorder.texts.contains { $0.contains("DDEL") })
    }

    @Test func `a deleted key does not keep a full session from reading others`() async throws {
        let others = Array(repeating: siblings("c", "v"), count: Session.keysMax - 2)
        let recorder = Recorder(others + [unreachable, .bulk("e"), siblings("c", "last")])
        var session = try await session(recorder)
        for index in others.indices { _ = try await session.get("k\(index)") }
        session = try Martlet(carrier: recorder).session(continuing: session.token)
        #expect(try await session.get("more") == ["last"])
        #expect(recorder.texts.contains("DDEL k d W QUORUM PW QUORUM"))
    }
}
